//! Tests whether as many workers of each role make calls under load as before the faults.
//!
//! A silent worker may just have nothing to do. So at the deadline the workers are restarted, and
//! the silence counts if more of the new processes work under the same load, or if they make no
//! call even at their start.

use super::{ProbeStep, Progress};
use crate::runner::scheduler::{Scheduler, Sweep};
use checkers::recovery::{Availability, Capability};
use harness_case::TestCase;
use nemesis::engine::{WorkerActivity, WorkerCalls};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;

/// The pause before each request.
const PAUSE_NS: u64 = 20_000_000;

/// The calls of a start come in a burst. A call that recurs for this long is part of the work.
const WORKING_NS_MIN: u64 = 500_000_000;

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
    /// The most frequent call of each role, which tells its work from its heartbeats.
    main_calls: BTreeMap<String, String>,
    control: Option<Control>,
}

#[derive(Default)]
struct Control {
    began_ns: u64,
    /// When all workers were running again.
    ready_ns: Option<u64>,
    /// The new processes that have made any call, and those that work after their start.
    callers: BTreeSet<NodeId>,
    working: BTreeSet<NodeId>,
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
            main_calls: BTreeMap::new(),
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
                self.control = Some(Control { began_ns: now_ns, ..Control::default() });
                Ok(Some(ProbeStep::RestartWorkers))
            }
            Some(Control { ready_ns: Some(ns), callers, working, .. })
                if now_ns >= ns + 2 * CONTROL_NS =>
            {
                let count = |nodes: &BTreeSet<NodeId>, role: &str| {
                    nodes.iter().filter(|it| self.labels[usize::from(it.0)].role == role).count()
                };
                let stuck = roles.iter().find(|(role, it)| {
                    count(working, role) > it.serving.len()
                        || !it.is_presumed && count(callers, role) < it.required
                });
                stuck.map_or(Ok(None), |(_, it)| {
                    Err(Availability { is_presumed: false, ..it.clone() }.into())
                })
            }
            _ => {
                self.last_node = (self.last_node + 1) % self.client_nodes;
                let (start_ns, nodes) = (now_ns + PAUSE_NS, vec![NodeId(self.last_node)]);
                scheduler.sweep = Some(Sweep { start_ns, nodes, ..Sweep::default() });
                Ok(Some(ProbeStep::ObserveWorkers))
            }
        }
    }

    /// Notes the main call of each role, and returns how many of its workers have to make it.
    fn expected_roles(
        &mut self,
        calls: &WorkerCalls,
        is_presumed: bool,
    ) -> BTreeMap<String, Availability> {
        let mut roles = BTreeMap::new();
        for role in BTreeSet::from_iter(self.labels.iter().map(|it| &it.role)) {
            let workers =
                calls.iter().filter(|(node, _)| self.labels[usize::from(node.0)].role == *role);
            let mut recurring = BTreeMap::<_, (u64, usize)>::new();
            for (name, seen) in workers.clone().flat_map(|(_, calls)| calls) {
                if seen.last_ns >= seen.first_ns + WORKING_NS_MIN {
                    let (count, callers) = recurring.entry(name).or_default();
                    (*count, *callers) = (*count + seen.count, *callers + 1);
                }
            }
            let Some((name, (_, callers))) = recurring.into_iter().max_by_key(|it| it.1) else {
                continue;
            };
            let required = if is_presumed { workers.count() } else { callers };
            let expected = Availability::new(Capability::Work(role.clone()), required);
            roles.insert(role.clone(), Availability { is_presumed, ..expected });
            self.main_calls.insert(role.clone(), name.clone());
        }
        roles
    }

    pub(crate) fn observe(&mut self, activity: &WorkerActivity, now_ns: u64) {
        let Some(roles) = &mut self.roles else {
            // A role may not have begun to work before the first fault. The calls until now show
            // what it does, but not that it has recovered.
            let mut roles = self.expected_roles(&activity.recent, true);
            roles.retain(|_, it| it.required > 1);
            roles.extend(self.expected_roles(&activity.before_faults, false));
            self.roles = Some(roles);
            return;
        };
        for (node, calls) in &activity.recent {
            let NodeLabel { role, name, .. } = &self.labels[usize::from(node.0)];
            let is_working = self.main_calls.get(role).is_some_and(|it| calls.contains_key(it));
            if let Some(Control { began_ns, ready_ns, callers, working }) = &mut self.control {
                if activity.are_all_running || now_ns >= *began_ns + RESTART_NS_MAX {
                    ready_ns.get_or_insert(now_ns);
                }
                let has_started = ready_ns.is_some_and(|ns| now_ns >= ns + CONTROL_NS);
                callers.extend((!calls.is_empty()).then_some(node));
                working.extend((has_started && is_working).then_some(node));
            } else if let Some(availability) = roles.get_mut(role) {
                availability.add_attempt(name, now_ns, (!is_working).then_some("silent"));
            }
        }
        // Without any report, nothing could end the wait.
        roles.retain(|_, it| !it.is_restored() && !activity.recent.is_empty());
    }
}
