//! The checks of whether a system serves when it has to.

use super::{Check, Run};
use crate::verdict::recovery::{self, stopped_by_damage};
use checkers::progress;
use checkers::verdict::Judgement;

/// What a run without a rate is expected to attempt.
const UNLIMITED_RATE_PER_S: u32 = 1000;

pub(super) struct Liveness;

impl Check for Liveness {
    const NAME: &str = "liveness";
    const ABOUT: &str = "a healed cluster elects a leader and responds within a virtual-time bound (only in \
        simulation, where a slow machine cannot be the cause)";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let bound_ms = run.claims.answers_within_ms?;
        Some(run.of_outages(checkers::liveness::check(run.claims.target, run.history, bound_ms)))
    }
}

pub(super) struct Progress;

impl Check for Progress {
    const NAME: &str = "progress";
    const ABOUT: &str = "reads and writes succeed for most of the fault-free time, and recover within the \
        deadline if one is set";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        // Test commands run for as long as they like.
        let case = run.case.filter(|it| !workloads::catalogue::runs_test_commands(it.workload))?;
        let deadline =
            run.settings.recover_within.filter(|_| stopped_by_damage(case, run.history).is_empty());
        let recovery_ms = deadline.map(|time| time.as_millis() as u64);
        let rate_per_s = run.claims.settings.rate_per_s.unwrap_or(UNLIMITED_RATE_PER_S);
        let generated = u64::from(rate_per_s) * case.spec.time.as_millis() as u64 / 1000;
        let planned = case.operations.as_ref().map_or(generated, |script| script.len() as u64);
        let is_custom = workloads::user_operations::are_used_by(case.workload);
        let check = if is_custom { progress::check_with_conflicts } else { progress::check };
        let result =
            check(run.claims.target, run.history, case.workload.looks, planned, recovery_ms);
        Some(run.of_outages(result))
    }
}

pub(super) struct Recovery;

impl Check for Recovery {
    const NAME: &str = "recovery";
    const ABOUT: &str = "reads and writes that succeeded before the faults succeed again after all faults \
        are healed";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        if run.case?.is_exec() {
            return run.of_exploration(Self::NAME);
        }
        let expected = recovery::expectation(run.case?, run.history)?;
        Some(run.of_outages(expected.check(
            run.claims.target,
            run.history,
            run.final_state.as_ref(),
        )))
    }
}

pub(super) struct Majority;

impl Check for Majority {
    const NAME: &str = "majority";
    const ABOUT: &str = "a connected majority serves, if the system claims that";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        recovery::judge_majority(run.case?, run.history).map(|it| run.of_outages(it))
    }
}

pub(super) struct Audit;

impl Check for Audit {
    const NAME: &str = "audit";
    const ABOUT: &str = "as many nodes serve after the faults as before them";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let excused = stopped_by_damage(run.case?, run.history);
        let recovery = recovery::expectation(run.case?, run.history);
        let result =
            checkers::audit::check(run.claims.target, run.history, &excused, recovery.as_ref())?;
        Some(run.of_outages(result))
    }
}
