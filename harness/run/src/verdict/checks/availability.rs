//! The checks of whether a system serves when it has to.

use super::{Check, Run};
use crate::verdict::recovery::{self, stopped_by_damage};
use checkers::progress;
use checkers_core::timeline::{Timeline, length};
use checkers_core::verdict::{Judgement, Verdict};
use nemesis::registry::display_name;

/// What a run without a rate is expected to attempt.
const UNLIMITED_RATE_PER_S: u32 = 1000;

pub(super) struct Liveness;

impl Check for Liveness {
    const NAME: &str = "liveness";
    const ABOUT: &str = "a healed cluster elects a leader and responds within a virtual-time bound (only in \
        simulation, where a slow machine cannot be the cause)";
    const NEEDS: &[&str] = &["phase", "fault", "died"];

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
    const NEEDS: &[&str] = &["phase", "fault"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        // Test commands run for as long as they like.
        let case = run.case.filter(|it| !workloads::catalogue::runs_test_commands(it.workload))?;
        let deadline =
            run.settings.recover_within.filter(|_| stopped_by_damage(case, run.history).is_empty());
        let recovery_ms = deadline.map(|time| time.as_millis() as u64);
        let rate_per_s = run.claims.settings.rate_per_s.unwrap_or(UNLIMITED_RATE_PER_S);
        let mut main_ms = case.spec.time.as_millis() as u64;
        if case.spec.scenario.is_some() {
            // A scenario may end long before `--time`, as those of hunts do.
            main_ms = main_ms.min(length(Timeline::of(run.history).main) / 1_000_000);
        }
        let generated = u64::from(rate_per_s) * main_ms / 1000;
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
    const ABOUT: &str = "after healing, every function works on as many nodes and for the same \
        keys as before the faults, and so do workers";
    const NEEDS: &[&str] = &["phase", "fault", "roll-call", "probes"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        if run.case?.is_exec() {
            return run.of_exploration(Self::NAME);
        }
        let case = run.case.filter(|_| run.settings.enforces(Self::NAME))?;
        let Some(expected) = recovery::expectation_after_faults(case, run.history) else {
            let name = display_name(&recovery::destructive_fault(case, run.history)?.name);
            return Some(
                Self::result(Verdict::Valid)
                    .skipped_if(true, &format!("the system may need an operator after {name}")),
            );
        };
        // The final reads of a simulated protocol do not wait for this deadline.
        let state = run.final_state.as_ref().filter(|_| !case.runs_in_memory());
        Some(run.of_outages(expected.check(run.claims.target, run.history, state)))
    }
}

pub(super) struct Majority;

impl Check for Majority {
    const NAME: &str = "majority";
    const ABOUT: &str = "a connected majority serves, if the system claims that";
    const NEEDS: &[&str] = &["fault", "died", "supervised"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        recovery::judge_majority(run.case?, run.history).map(|it| run.of_outages(it))
    }
}

pub(super) struct Audit;

impl Check for Audit {
    const NAME: &str = "audit";
    const ABOUT: &str = "as many nodes serve after the faults as before them";
    const NEEDS: &[&str] = &["roll-call", "audit"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let excused = recovery::excused_nodes(run.case?, run.history);
        let recovery = recovery::expectation(run.case?, run.history);
        let result =
            checkers::audit::check(run.claims.target, run.history, &excused, recovery.as_ref())?;
        Some(run.of_outages(result))
    }
}
