//! What the simulated driver needs only for a user's programs.

use harness_case::TestCase;
use nemesis::engine::CommandRunner;
use std::sync::mpsc::Receiver;
use targets_core::inspection::{CommandResult, Query, StartQuery};
use targets_core::links::NodeId;
use targets_core::sim::{FaultCommands, ServerOptions};
use targets_system_file::SystemFile;

pub(super) fn server_options(case: &TestCase) -> ServerOptions {
    let mut options = ServerOptions::default();
    let needs_leader = |name: &str| {
        nemesis::catalogue::fault(name).is_some_and(nemesis::catalogue::Entry::needs_leader)
    };
    options.watches_events = case.watches_events();
    options.follows_leader = case.spec.ask.contains("leader")
        || !case.scenarios().is_empty()
        || case.plan.iter().any(|planned| needs_leader(&planned.fault));
    options
}

/// The faults of a system's file that are commands.
pub(super) struct SimulatedCommands {
    pub(super) file: SystemFile,
    pub(super) start: FaultCommands,
    pub(super) queries: Option<StartQuery>,
}

impl CommandRunner for SimulatedCommands {
    fn start(&self, fault: &str, node: NodeId, is_undo: bool) -> Receiver<Result<String, String>> {
        (self.start)(fault, node, is_undo)
    }

    fn query(&self, query: Query) -> Option<Receiver<Vec<CommandResult>>> {
        Some(self.queries.as_ref()?(query))
    }

    fn has_undo(&self, fault: &str) -> bool {
        self.file.has_undo(fault)
    }

    fn lasting_undo(&self, _: &str, _: NodeId) -> Option<(String, Vec<String>)> {
        None
    }
}
