//! Asks every node whether it serves, in sweeps. Pure.
//!
//! ```text
//!   preparation | baseline | main | heal, [final roll call] | settle | final reads
//! ```
//!
//! The final roll call is for workloads whose final reads do not go to every node.

use super::scheduler::{Scheduler, Sweep};
use crate::verdict::{recovery, run_checks};
use checkers::audit::{CHECKER, RollCall};
use checkers_core::client_error::ErrorCode;
use checkers_core::history::{Datum, History, Op, Outcome};
use harness_case::TestCase;
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_system_file::greeting::look;

const PAUSE_NS: u64 = 100_000_000;

/// One failure may be a stale connection, so every node gets several attempts even after the
/// deadline.
const SWEEPS_MIN: u32 = 3;

/// A run with an opening waits so long for a node that does not serve yet, before it takes that
/// node for a standby. Hunts cannot afford it.
const WARM_UP_MAX: Duration = Duration::from_secs(5);

/// No workload reaches this key, so a probe that arrives late changes nothing that is checked.
const UNUSED_KEY: i64 = 999_999;

/// One roll call in progress.
#[derive(Debug)]
pub(super) struct RollCaller<'a> {
    case: &'a TestCase,
    /// Without one, the nodes get operations of the workload.
    probe: Option<Op>,
    /// What a final roll call is compared with, and the nodes that need not answer it.
    expected: Option<(RollCall, Vec<String>)>,
    began_ns: u64,
    patience: Duration,
    sweeps: u32,
    is_complete: bool,
    result: RollCall,
}

impl<'a> RollCaller<'a> {
    pub(super) fn baseline(case: &'a TestCase, began_ns: u64) -> Option<Self> {
        let probe = match case.workload.interface {
            _ if !case.checks().enforces(CHECKER) => return None,
            // Commands choose their own nodes.
            _ if case.workload.runs_test_commands => return None,
            Interface::Commit => {
                Some(Op { f: "decide", key: Some(UNUSED_KEY), value: Datum::Int(UNUSED_KEY) })
            }
            Interface::Queue => Some(Op { f: "dequeue", key: Some(UNUSED_KEY), value: Datum::Nil }),
            Interface::Ids => Some(Op { f: "generate", key: None, value: Datum::Nil }),
            interface => look(interface),
        };
        let (patience, result) =
            (recovery::SUSPECTED_AFTER.min(case.spec.time), RollCall::default());
        Some(Self {
            case,
            probe,
            expected: None,
            began_ns,
            patience,
            sweeps: 0,
            is_complete: false,
            result,
        })
    }

    /// The final roll call of a run whose faults were healed at this time, if it needs one.
    pub(super) fn after_heal(
        case: &'a TestCase,
        history: &History,
        healed_ns: u64,
    ) -> Option<Self> {
        let checks = case.checks();
        if !checks.enforces("convergence") || run_checks::requirements(case, &[], &checks).is_some()
        {
            return None;
        }
        Some(Self {
            expected: Some((RollCall::baseline(history)?, recovery::excused_nodes(case, history))),
            patience: recovery::expectation(case, history)
                .map_or(checks.converge_within, |it| it.deadline),
            result: RollCall { is_final: true, ..RollCall::default() },
            ..Self::baseline(case, healed_ns)?
        })
    }

    /// Gives the scheduler the next sweep, and says whether there is one.
    pub(super) fn begin_sweep(&mut self, now_ns: u64, scheduler: &mut Scheduler) -> bool {
        let finished = scheduler.sweep.take();
        // Operations of the workload must not use up the time of its main phase.
        let can_ask = self.probe.is_some() || scheduler.extend_main(0, self.case.spec.time);
        if !can_ask || scheduler.is_stopped() {
            return false;
        }
        if finished.is_some_and(|sweep| self.is_complete_after(sweep)) {
            self.is_complete = true;
            return false;
        }
        let start_ns = now_ns + PAUSE_NS * u64::from(self.sweeps.min(10));
        (self.sweeps, self.result.waited_ns) = (self.sweeps + 1, start_ns - self.began_ns);
        let nodes = scheduler.routing.members().collect();
        // No final read shows a stale node that no watcher uses, so the checker gets these.
        let is_judged = self.result.is_final && self.case.workload.has_subscriptions;
        let get = is_judged.then_some(Op { f: "get", key: Some(0), value: Datum::Nil });
        let (probe, is_recorded) = (get.or(self.probe.clone()), is_judged || self.probe.is_none());
        scheduler.sweep = Some(Sweep { probe, is_recorded, start_ns, nodes, ..Sweep::default() });
        true
    }

    /// The result, unless the run was stopped first.
    pub(super) fn finish(mut self) -> Option<RollCall> {
        let RollCall { is_final, serving, errors, .. } = &mut self.result;
        // If every member serves, a spare node has to serve too once it has joined.
        if !*is_final && errors.is_empty() && serving.len() > 1 {
            serving
                .extend(self.case.node_names().into_iter().take(self.case.client_nodes().into()));
        }
        self.is_complete.then_some(self.result)
    }

    fn is_complete_after(&mut self, sweep: Sweep) -> bool {
        let result = &mut self.result;
        let earlier = std::mem::take(&mut result.serving);
        result.errors.clear();
        let accepts_refusals = self.probe.is_none() && self.case.workload.accepts_refusals;
        let names = self.case.node_names();
        for (node, outcome) in sweep.nodes.iter().zip(sweep.outcomes) {
            let node = names[usize::from(node.0)].clone();
            let error = match outcome {
                Outcome::Ok(_) => None,
                Outcome::Fail(why)
                    if accepts_refusals || ErrorCode::of(&why) == ErrorCode::MissingKey =>
                {
                    None
                }
                Outcome::Fail(why) | Outcome::Info(why) => {
                    Some(targets_core::secrets::mask_error(&why).into_owned())
                }
            };
            match error {
                None => _ = result.serving.insert(node),
                Some(why) => _ = result.errors.insert(node, why),
            }
        }
        let probe = self.probe.as_ref().filter(|_| !result.errors.is_empty());
        result.probe = probe.map(|op| op.f.to_owned());
        let is_late =
            self.sweeps >= SWEEPS_MIN && Duration::from_nanos(result.waited_ns) >= self.patience;
        let is_settled = match &self.expected {
            Some((baseline, excused)) => {
                result.serving.extend(earlier);
                result.missing_node(baseline, excused).is_none()
            }
            // Standbys never serve. Two sweeps that agree rule out a failover during one.
            None => {
                let may_warm_up =
                    self.case.spec.opening && Duration::from_nanos(result.waited_ns) < WARM_UP_MAX;
                result.errors.is_empty()
                    || !may_warm_up && !earlier.is_empty() && earlier == result.serving
            }
        };
        is_settled || is_late
    }
}
