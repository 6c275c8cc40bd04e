//! The contract between a simulated world and whoever steps it.

pub use crate::program_output::ProgramOutput;

use crate::environment::Environment;
use crate::links::NodeId;
use crate::seed::Seed;
use checkers_core::history::trace::Trace;
use checkers_core::history::{Op, Outcome};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Receiver;

/// What a world is like while nothing goes wrong. Times are drawn uniformly between the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calm {
    /// One way over a link; at least a microsecond, or time could stand still.
    pub link_delay_us: (u32, u32),
    /// To make a write durable.
    pub sync_us: (u32, u32),
    /// From the start of a node until it serves.
    pub boot_ms: (u32, u32),
}

impl Default for Calm {
    /// Machines in one data centre, with disks that sync.
    fn default() -> Self {
        Self { link_delay_us: (100, 400), sync_us: (300, 1500), boot_ms: (5, 20) }
    }
}

/// An operation is back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    /// Who had invoked it.
    pub client: u32,
    /// What came of it.
    pub outcome: Outcome,
}

/// Why [`World::advance`] returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advanced {
    /// An operation is back; the time is when.
    Completed(Completion),
    /// Nodes have news, see [`crate::environment::Environment::news`]; the time is when.
    News,
    /// The time that was asked for has come.
    Time,
}

/// What can be done with a simulated world, whatever its protocol. Each method is that of the same
/// name.
pub trait Simulation: Environment {
    /// See [`World::now_ns`](crate::sim::World::now_ns).
    fn now_ns(&self) -> u64;

    /// See [`World::advance`](crate::sim::World::advance).
    fn advance(&mut self, until_ns: u64) -> Advanced;

    /// See [`World::invoke`](crate::sim::World::invoke).
    fn invoke(&mut self, client: u32, node: NodeId, op: &Op);

    /// See [`World::places`](crate::sim::World::places).
    fn places(&self) -> Vec<(String, u64)>;

    /// See [`World::keep_trace`](crate::sim::World::keep_trace).
    fn keep_trace(&mut self, window_ns: (u64, u64));

    /// See [`World::take_trace`](crate::sim::World::take_trace).
    fn take_trace(&mut self) -> Option<Trace>;

    /// Draws all further delays, schedules and random numbers from another seed.
    fn reseed(&mut self, _seed: Seed) {}

    /// Lets a bundled system report [events](Environment::events). Call it before a node starts.
    fn watch_events(&mut self) {}

    /// Whether a node's program could not be simulated. Nothing that follows means anything.
    fn has_failed(&self) -> bool {
        false
    }

    /// What the nodes leave, if they are external programs.
    fn take_program_output(&mut self) -> Option<ProgramOutput> {
        None
    }

    /// Copies the files of an external program to a directory.
    fn export_files(&mut self, _node: NodeId, _directory: &Path) {}

    /// Leaves the processes of an external program stopped, for a debugger, and gives their ids and
    /// names. The world must not be advanced afterwards.
    fn detach(&mut self, _node: NodeId) -> Vec<(u32, String)> {
        Vec::new()
    }

    /// Present if the nodes are external programs.
    fn servers(&mut self) -> Option<&mut dyn SimulatedServers> {
        None
    }
}

/// What a run wants to know of simulated servers. Both cost time.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ServerOptions {
    /// Whether their events are counted, and can trigger faults.
    pub watches_events: bool,
    /// Whether the leader is probed as often as on real nodes.
    pub follows_leader: bool,
}

/// Starts the command of a fault on a node, or its undo. The result comes in virtual time.
pub type FaultCommands =
    Arc<dyn Fn(&str, NodeId, bool) -> Receiver<Result<String, String>> + Send + Sync>;

/// What only a world of external programs can do.
pub trait SimulatedServers {
    /// Starts all nodes, and lets time pass until the cluster is set up, the world has failed, or
    /// `stop` says so.
    fn set_up(&mut self, options: ServerOptions, stop: &dyn Fn() -> bool);

    /// What runs the faults that are commands.
    fn fault_commands(&self) -> FaultCommands;

    /// What runs listings and invariants.
    fn queries(&self) -> Option<crate::inspection::StartQuery> {
        None
    }

    /// Replaces the clients from this one on, which have to be idle, by new ones without a session.
    fn replace_clients(&mut self, _first: u32) {}

    /// See [`crate::child_exits::ChildExits::take_permanent_errors`].
    fn take_permanent_errors(&mut self) -> Vec<(NodeId, crate::child_exits::ChildExit)> {
        Vec::new()
    }

    /// The log of a node so far.
    fn log(&self, node: NodeId) -> &str;
}
