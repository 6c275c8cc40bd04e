//! Turns the error exits of a node's permanent child processes into records. Pure.

use checkers_core::crashes::{FailureKind, LoggedPanic};
use checkers_core::history::History;
use checkers_core::history::model::Exit;
use checkers_core::history::notes::Phase;
use harness_case::TestCase;
use nemesis::plan::WARM_UP_MS;
use regex::bytes::Regex;
use std::collections::BTreeSet;
use targets_core::child_exits::{ChildExit, CommandHash};
use targets_core::links::NodeId;

pub(super) struct ChildErrors {
    ignored: Vec<Regex>,
    /// The commands that fail even in the baseline, as a loop that polls for something does. The
    /// program is not enough, since a helper and the server may share an interpreter.
    ordinary: BTreeSet<(NodeId, CommandHash)>,
}

impl ChildErrors {
    pub(super) fn new(case: &TestCase) -> Self {
        Self { ignored: case.checks().ignored_panics, ordinary: BTreeSet::new() }
    }

    /// Nothing for an exit that says nothing about the node. The exits have to come in order.
    pub(super) fn record_of(
        &mut self,
        history: &History,
        time_ns: u64,
        node: NodeId,
        child: &ChildExit,
    ) -> Option<LoggedPanic> {
        let model = history.model();
        let warm_ns = model.phase_start(Phase::Main)?.time_ns + WARM_UP_MS * 1_000_000;
        let baseline_end_ns = model.first_fault().map_or(warm_ns, |at| at.time_ns.min(warm_ns));
        let process = (node, child.permanent_command?);
        if time_ns < baseline_end_ns || self.ordinary.contains(&process) {
            self.ordinary.insert(process);
            return None;
        }
        let program = harness_config::terminal::screen::harmless(&child.program);
        let line = match child.exit {
            Exit::Code(code) => format!("the child process {program} exited with code {code}"),
            Exit::Signal(signal) => format!("the child process {program} died of signal {signal}"),
            _ => return None,
        };
        let is_ignored = self.ignored.iter().any(|pattern| pattern.is_match(line.as_bytes()));
        (!is_ignored).then(|| LoggedPanic {
            node: node.to_string(),
            time_ns: Some(time_ns),
            lines: vec![line],
            kind: Some(if child.is_helper {
                FailureKind::HelperFailed
            } else {
                FailureKind::ChildFailed
            }),
        })
    }
}
