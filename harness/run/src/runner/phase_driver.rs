//! What the phases of a run need of a driver that is real or simulated.

use super::first_queries::FirstQueries;
use super::recorder::Recorder;
use super::scheduler::Scheduler;
use nemesis::engine::Engine;
use nemesis::engine::WorkerActivity;
use nemesis::scenario::Scenario;
use std::time::Duration;
use targets_core::child_exits::ChildExit;
use targets_core::environment::{Environment, EnvironmentError};
use targets_core::inspection::{CommandResult, Query};
use targets_core::links::NodeId;

/// Why the main phase lasts longer than planned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overtime {
    /// An audit step or the boot of a host is not over.
    UnfinishedStep,
    UntriedFaults,
}

impl Overtime {
    pub(super) fn is_needed_by(self, engine: &Engine<impl Environment>) -> bool {
        match self {
            Self::UnfinishedStep => {
                let is_behind = engine.makes_up_for_boots() || engine.has_unfinished_upgrade();
                engine.is_auditing() || is_behind && !engine.is_ended()
            }
            Self::UntriedFaults => engine.needs_more_time() && !engine.is_ended(),
        }
    }
}

/// Connects a scheduler and a recorder to clients, faults and a clock. Whatever the cluster reports
/// during a wait is recorded.
pub(super) trait PhaseDriver {
    fn now_ns(&self) -> u64;

    fn parts(&mut self) -> (&mut Scheduler, &mut Recorder);

    /// Whether the run has to end early, for another reason than a violation.
    fn is_stopped(&self) -> bool;

    fn show_progress(&mut self, activity: &'static str);

    /// Carries out operations until the scheduler has no more.
    async fn operate(&mut self);

    /// Returns early if the run is stopped.
    async fn wait(&mut self, length: Duration);

    /// Nothing if the run is stopped, or its nodes run no commands.
    async fn query(&mut self, query: Query) -> Option<Vec<CommandResult>>;

    /// The last moment at which the clock may be reset.
    fn end_baseline(&mut self) {}

    async fn sync_disks(&mut self) -> Result<(), EnvironmentError>;

    async fn start_faults(&mut self, first: &FirstQueries);

    /// As [`Self::operate`], but the faults may slow the workload down or end it.
    async fn operate_under_faults(&mut self, overtime: Option<Overtime>);

    fn needs_overtime(&self, overtime: Overtime) -> bool;

    /// Lets the faults go on until this time, unless a scenario ends the main phase.
    async fn wait_for_faults(&mut self, until_ms: u64);

    /// Undoes all faults, and records what the engine has gathered.
    async fn heal(&mut self);

    /// Takes steps after the heal, and waits until their faults are confirmed. Another heal has to
    /// follow.
    async fn take_steps(&mut self, steps: Scenario) -> Result<(), String>;

    fn replace_workers(&mut self);

    /// Closes the connections of the clients from this one on. All are idle.
    fn replace_clients(&mut self, first: u32);

    /// The error exits of permanent child processes since the last call, with their times.
    fn take_child_errors(&mut self) -> Vec<(u64, NodeId, ChildExit)>;

    async fn take_worker_activity(&mut self) -> WorkerActivity;
}
