//! Measures the baseline of an explored test again for `verify`, since it may have been edited.

use crate::analysis::observation::Observation;
use crate::execution::runner::{AttemptError, Runner};
use crate::space::baseline::{BASELINE_STEP, case_without_fault, common_baseline};
use checkers_core::service::exploration::{AttemptResult, TestEnd};
use harness_case::CaseDraft;
use harness_config::values::Baseline;

/// Two of them have to agree. The others allow for a test that is flaky at times.
const RUNS_MAX: usize = 4;

/// Why the runs of a finding have nothing to be compared with.
pub(super) enum NoBaseline {
    /// The test did not pass in this run.
    Failed(Box<Observation>),
    /// It had a fixed number of effects. Without one, a lost write would pass.
    UncountedEffects,
    NotCompleted(AttemptError),
}

/// Does nothing unless the draft runs an explored test under a fault.
pub(super) fn renew_baseline(draft: &mut CaseDraft, runner: &Runner<'_>) -> Result<(), NoBaseline> {
    let has_fault = draft.spec.scenario.as_deref() != Some(BASELINE_STEP);
    let Some(stored) = draft.spec.baseline.clone().filter(|_| has_fault) else { return Ok(()) };
    // If it does not resolve, the runs of the finding report why.
    let Some(case) = case_without_fault(draft.clone()) else { return Ok(()) };
    let (mut passes, mut failure) = (Vec::<AttemptResult>::new(), None);
    for _ in 0..RUNS_MAX {
        let run = runner.repeat(&case, &|| runner.is_stopped());
        let observed = run.map_err(NoBaseline::NotCompleted)?;
        let Some(result) = observed.attempt.clone().filter(|it| it.test.end == TestEnd::Passed)
        else {
            failure = Some(observed);
            continue;
        };
        if let Some(previous) = passes.last()
            && let Some(renewed) = with_measurement(&stored, common_baseline([previous, &result]))
        {
            draft.spec.baseline = Some(renewed);
            return Ok(());
        }
        passes.push(result);
    }
    Err(match failure {
        Some(observed) if passes.len() < 2 => NoBaseline::Failed(Box::new(observed)),
        _ => NoBaseline::UncountedEffects,
    })
}

/// Nothing if the effects were counted before, and can no longer be.
fn with_measurement(stored: &Baseline, measured: Baseline) -> Option<Baseline> {
    let mut renewed = Baseline {
        // The exploration has seen more runs, so a number that varied there is not trusted here.
        effects: if stored.effects > 0 { measured.effects } else { 0 },
        accepted_writes: measured.accepted_writes,
        calling_sites: measured.calling_sites,
        ..stored.clone()
    };
    if renewed != *stored {
        (renewed.last_line, renewed.effects_until_line) = (0, 0);
    }
    (renewed.effects > 0 || stored.effects == 0).then_some(renewed)
}
