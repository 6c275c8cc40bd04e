//! The checks of whether a system serves when it has to.

use super::{Basis, Finding, Run};
use crate::verdict::recovery::{self, stopped_by_damage};
use checkers::progress;
use checkers::recovery::CHECKER as RECOVERY;
use checkers_core::timeline::{Timeline, length};
use checkers_core::verdict::{Verdict, decisive};
use nemesis::registry::display_name;

/// What a run without a rate is expected to attempt.
const UNLIMITED_RATE_PER_S: u32 = 1000;

pub(super) fn liveness(run: &Run<'_>) -> Option<Finding> {
    let bound_ms = run.claims.answers_within_ms?;
    Some((checkers::liveness::check(run.claims.target, run.history, bound_ms), Basis::Outage))
}

pub(super) fn progress(run: &Run<'_>) -> Option<Finding> {
    // Test commands run for as long as they like.
    let case = run.case.filter(|it| !it.workload.runs_test_commands && !it.has_listed_calls())?;
    let deadline =
        run.settings.recover_within.filter(|_| stopped_by_damage(case, run.history).is_empty());
    let recovery_ms = deadline.map(|time| time.as_millis() as u64);
    let rate_per_s = run.claims.settings.rate_per_s.unwrap_or(UNLIMITED_RATE_PER_S);
    let mut main_ms = case.spec.time.as_millis() as u64;
    if case.spec.scenario.is_some() {
        // A scenario may end long before `--time`, as those of hunts do.
        main_ms = main_ms.min(length(Timeline::of(run.history).main) / 1_000_000);
    }
    // Random arguments make any share of the calls fail.
    let generated = if case.compares_views() { 0 } else { u64::from(rate_per_s) * main_ms / 1000 };
    let planned = case.operations.as_ref().map_or(generated, |script| script.len() as u64);
    let check = if case.workload.has_lasting_conflicts {
        progress::check_with_conflicts
    } else {
        progress::check
    };
    let result = check(run.claims.target, run.history, case.workload.looks, planned, recovery_ms);
    Some((result, Basis::Outage))
}

pub(super) fn recovery(run: &Run<'_>) -> Option<Finding> {
    if run.case?.is_exec() {
        return run.of_exploration(RECOVERY);
    }
    let case = run.case.filter(|_| run.settings.enforces(RECOVERY))?;
    let Some(expected) = recovery::expectation_after_faults(case, run.history) else {
        let name = display_name(&recovery::destructive_fault(case, run.history)?.name);
        let why = format!("the system may need an operator after {name}");
        return Some((
            super::result_of(RECOVERY, Verdict::Valid).skipped_if(true, &why),
            Basis::Records,
        ));
    };
    // The final reads of a simulated protocol do not wait for this deadline.
    let state = run.final_state.as_ref().filter(|_| !case.runs_in_memory());
    let mut results = vec![expected.check(run.claims.target, run.history, state)];
    results
        .extend(recovery::judge_roll_call(case, run.history).filter(|it| it.checker == RECOVERY));
    decisive(&results).map(|result| (result.clone(), Basis::Outage))
}

pub(super) fn majority(run: &Run<'_>) -> Option<Finding> {
    recovery::judge_majority(run.case?, run.history).map(|it| (it, Basis::Outage))
}
