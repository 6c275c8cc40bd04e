//! Counts the calls between roles during the main phase, and observes those of supervised nodes.

use super::Cluster;
use crate::roster::Roster;
use std::collections::BTreeMap;
use targets_core::connections::{
    Call, CallActivity, ConnectionEffect, ConnectionFault, OBSERVER_ID, Replies,
};
use targets_core::environment::Environment;
use targets_core::links::{Endpoint, NodeId};

#[derive(Default)]
pub(super) struct CallObserver {
    count: CallCount,
    before_faults: Option<WorkerCalls>,
}

#[derive(Default)]
enum CallCount {
    #[default]
    NotBegun,
    Running,
    Ended(Option<Vec<Call>>),
}

/// The calls that each supervised node has made, by name.
pub type WorkerCalls = BTreeMap<NodeId, BTreeMap<String, CallActivity>>;

#[derive(Debug, Default)]
pub struct WorkerActivity {
    pub before_faults: WorkerCalls,
    /// Since the previous report.
    pub recent: WorkerCalls,
    pub are_all_running: bool,
}

impl Roster {
    /// Begins to count calls, or begins again; returns whether the environment can. HTTP/2
    /// connections can be read only if this is first done before the nodes start.
    pub fn observe_calls(&self, environment: &mut dyn Environment) -> bool {
        let nodes = self.labels.iter().zip(0..);
        let ends = nodes.map(|(label, id)| (Endpoint::Node(NodeId(id)), Some(&label.role)));
        let clients = (!self.spares_clients).then_some((Endpoint::Clients, None));
        let ends = Vec::from_iter(ends.chain(clients));
        let mut observer = ConnectionFault::new(ConnectionEffect::Observe, Replies::All);
        for (server, role) in &ends {
            let callers = ends.iter().filter(|(_, other)| other != role);
            observer.links.extend(callers.map(|(caller, _)| (*server, *caller)));
        }
        environment.begin_connection_fault(OBSERVER_ID, &observer).is_ok()
    }
}

impl Cluster<'_> {
    pub(crate) fn begin_counting_calls(&mut self) {
        if let CallCount::NotBegun = self.calls.count {
            let is_running =
                self.roster.counts_calls && self.roster.observe_calls(&mut self.environment);
            self.calls.count = if is_running { CallCount::Running } else { CallCount::Ended(None) };
            for node in self.roster.supervised.clone().into_iter().filter(|_| is_running) {
                self.observe_activity(node);
            }
        }
    }

    /// Unlike the count of calls, this lasts beyond the main phase.
    fn observe_activity(&mut self, node: NodeId) {
        let mut observer = ConnectionFault::new(ConnectionEffect::Observe, Replies::All);
        let servers = self.all_nodes().filter(|it| *it != node);
        observer.links.extend(servers.map(|it| (Endpoint::Node(it), Endpoint::Node(node))));
        let _ = self.environment.begin_connection_fault(observer_of(node), &observer);
    }

    fn take_worker_calls(&mut self) -> WorkerCalls {
        let mut calls = WorkerCalls::new();
        for node in self.roster.supervised.clone() {
            if self.roster.counts_calls
                && let Ok(seen) = self.environment.end_interception(observer_of(node))
            {
                self.observe_activity(node);
                calls.insert(node, seen.activity);
            }
        }
        calls
    }

    pub(super) fn note_workers_before_faults(&mut self) {
        if self.calls.before_faults.is_none() {
            self.calls.before_faults = Some(self.take_worker_calls());
        }
    }

    pub(crate) fn take_worker_activity(&mut self) -> WorkerActivity {
        let are_all_running = !self.is_replacing_workers() && self.strays().is_empty();
        let before_faults = self.calls.before_faults.clone().unwrap_or_default();
        WorkerActivity { before_faults, recent: self.take_worker_calls(), are_all_running }
    }

    pub(crate) fn restart_counting_calls(&mut self) {
        let has_begun = !matches!(self.calls.count, CallCount::NotBegun);
        if has_begun && self.roster.counts_calls && self.roster.observe_calls(&mut self.environment)
        {
            self.calls.count = CallCount::Running;
        }
    }

    pub(crate) fn end_counting_calls(&mut self) {
        if let CallCount::Running = self.calls.count {
            let hits = self.environment.end_interception(OBSERVER_ID);
            self.calls.count = CallCount::Ended(hits.ok().map(|it| it.calls));
        }
    }

    pub(crate) fn take_calls(&mut self) -> Option<Vec<Call>> {
        match &mut self.calls.count {
            CallCount::Ended(calls) => calls.take(),
            CallCount::NotBegun | CallCount::Running => None,
        }
    }
}

fn observer_of(node: NodeId) -> u32 {
    OBSERVER_ID - 1 - u32::from(node.0)
}
