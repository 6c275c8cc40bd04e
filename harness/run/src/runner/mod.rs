//! A run: from a cluster that serves to a recorded history.
//!
//! ```text
//!   phase        clients                       faults
//!   preparation  what has to be there, if any  none
//!   baseline     one request to every node     none
//!   main         the workload's generator      the plan, as drawn from the seed
//!   heal         idle, or waiting to recover   every fault undone, and seen to be
//!   settle       idle, or waiting to converge  none
//!   final-reads  every key on every node       none
//!                or rounds of calls and views  those between two views
//!   probes       what worked before the faults none
//!   done
//! ```
//!
//! Two threads share the work: the *driver* asks clients and records, the *nemesis* acts on the
//! environment. They talk through channels, and only the driver writes to the history. When the
//! user ends a run early, or a violation does (`--stop-on violation`), the main phase ends, the
//! faults are undone, and there are no final reads.

mod attempt;
mod attempt_checks;
mod attempt_outcome;
mod attempt_recovery;
mod branches;
mod calls;
mod child_errors;
pub(crate) mod crash_states;
pub(crate) mod disks;
pub mod driver;
mod every_node;
mod final_queries;
mod first_queries;
pub mod interrupt;
mod loopback_servers;
mod member_routing;
pub mod nemesis_thread;
mod phase_driver;
mod phases;
mod probes;
mod real;
pub mod recorder;
mod recovery_wait;
mod refusals;
mod retries;
mod roll_call;
mod round;
pub mod scheduler;
pub mod script;
mod servers;
mod service_watch;
pub(crate) mod session;
pub mod simulated;
mod test_command;
mod test_turns;
mod views;

pub use real::{RealRun, event_loop};

use checkers_core::history::History;
use checkers_linearizable::Violation;
use std::io;

/// What a run leaves for the checkers.
#[derive(Debug)]
pub struct Recorded {
    /// Everything that happened.
    pub history: History,
    /// Whether the history's file is complete.
    pub file: io::Result<()>,
    /// Whether every key was read once more.
    pub final_reads: bool,
    /// Whether the user ended the run early.
    pub interrupted: bool,
    /// Whether every fault is undone.
    pub healed: bool,
    /// What ended the run early, if that was asked for (`--stop-on violation`).
    pub violation: Option<Violation>,
}
