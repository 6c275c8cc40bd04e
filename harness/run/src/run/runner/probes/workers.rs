//! Tests whether as many workers of each role make calls under load as before the faults.
//!
//! A silent worker may just have nothing to do. So at the deadline the workers are restarted, and
//! the silence counts only if more of the new processes make calls under the same load.

use super::{ProbeStep, Progress};
use crate::case::TestCase;
use crate::run::runner::scheduler::{Scheduler, Sweep};
use checkers::recovery::{Availability, Capability};
use nemesis::engine::WorkerActivity;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets::links::NodeId;
use targets::node_names::NodeLabel;

/// The pause before each request.
const PAUSE_NS: u64 = 20_000_000;

/// New processes are left this long for the calls of their start, and are then watched as long.
const CONTROL_NS: u64 = 5_000_000_000;

/// The longest wait for workers to shut down and become ready again.
const RESTART_NS_MAX: u64 = 60_000_000_000;

pub(crate) struct WorkerProbe {
    labels: Vec<NodeLabel>,
    client_nodes: u8,
    last_node: u8,
    deadline: Duration,
    /// The roles that lack workers so far; nothing before the first observation.
    roles: Option<BTreeMap<String, Availability>>,
    control: Option<Control>,
}

struct Control {
    began_ns: u64,
    /// When all workers were running again.
    ready_ns: Option<u64>,
    callers: BTreeSet<NodeId>,
}

impl WorkerProbe {
    pub(super) fn new(case: &TestCase, deadline: Duration) -> Self {
        let is_possible = !case.runs_in_memory() && case.has_replaceable_workers();
        let (labels, roles) = (case.roster().labels, (!is_possible).then(BTreeMap::new));
        Self {
            labels,
            client_nodes: case.client_nodes(),
            last_node: 0,
            deadline,
            roles,
            control: None,
        }
    }

    pub(super) fn next(&mut self, now_ns: u64, scheduler: &mut Scheduler) -> Progress {
        let Some(roles) = &self.roles else {
            scheduler.sweep = Some(Sweep::default());
            return Ok(Some(ProbeStep::ObserveWorkers));
        };
        if roles.is_empty() || !scheduler.resume_main(self.deadline) {
            return Ok(None);
        }
        match &self.control {
            None if roles
                .values()
                .any(|it| Duration::from_nanos(it.failed_for_ns()) >= self.deadline) =>
            {
                self.control =
                    Some(Control { began_ns: now_ns, ready_ns: None, callers: BTreeSet::new() });
                Ok(Some(ProbeStep::RestartWorkers))
            }
            Some(Control { ready_ns: Some(ns), callers, .. }) if now_ns >= ns + 2 * CONTROL_NS => {
                let count = |role| {
                    callers.iter().filter(|it| &self.labels[usize::from(it.0)].role == role).count()
                };
                let stuck = roles.iter().find(|(role, it)| count(*role) > it.serving.len());
                stuck.map_or(Ok(None), |(_, it)| Err(it.clone().into()))
            }
            _ => {
                self.last_node = (self.last_node + 1) % self.client_nodes;
                let (start_ns, nodes) = (now_ns + PAUSE_NS, vec![NodeId(self.last_node)]);
                scheduler.sweep = Some(Sweep { start_ns, nodes, ..Sweep::default() });
                Ok(Some(ProbeStep::ObserveWorkers))
            }
        }
    }

    pub(crate) fn observe(&mut self, activity: &WorkerActivity, now_ns: u64) {
        let label = |node: &NodeId| &self.labels[usize::from(node.0)];
        match (&mut self.roles, &mut self.control) {
            // The calls until now may be older than the last fault.
            (None, _) => {
                let roles = self.roles.insert(BTreeMap::new());
                for NodeLabel { role, .. } in activity.before_faults.iter().map(label) {
                    let new = Availability::new(Capability::Work(role.clone()), 0);
                    roles.entry(role.clone()).or_insert(new).required += 1;
                }
            }
            (Some(roles), None) => {
                for node in activity.recent.iter().chain(&activity.before_faults) {
                    let error = (!activity.recent.contains(node))
                        .then_some("silent until it was restarted");
                    roles
                        .entry(label(node).role.clone())
                        .and_modify(|it| it.add_attempt(&label(node).name, now_ns, error));
                }
                roles.retain(|_, it| !it.is_restored());
            }
            (_, Some(Control { began_ns, ready_ns, callers })) => {
                if activity.are_all_running || now_ns >= *began_ns + RESTART_NS_MAX {
                    ready_ns.get_or_insert(now_ns);
                }
                if ready_ns.is_some_and(|ns| now_ns >= ns + CONTROL_NS) {
                    callers.extend(&activity.recent);
                }
            }
        }
    }
}
