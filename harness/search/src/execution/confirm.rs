//! Follows up a case in which the system did not recover. A busy machine can cause that once, so it
//! is a finding only if a repetition with a longer wait fails too.

use super::runner::Runner;
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Symptom;
use harness_config::checks;
use harness_run::verdict::recovery::{CONFIRMED_AFTER, SUSPECTED_AFTER};
use std::time::Duration;

/// Real faults hit another moment each time.
const REPETITIONS: usize = 4;

/// What the repetitions have shown.
pub(crate) enum Confirmation {
    Violation(Box<Observation>),
    /// The long outage came again, and ended.
    SlowRecovery,
    NotReproduced,
}

/// Repeats the faults that the case has injected, and the case as it was drawn, in turn. The
/// caller has a slot.
pub(crate) fn confirm(
    runner: &Runner<'_>,
    suspect: &Observation,
    is_new: &dyn Fn(&Symptom) -> bool,
    stop: &dyn Fn() -> bool,
) -> Confirmation {
    let deadline = checks::CheckSetting::RecoverWithin(CONFIRMED_AFTER);
    let mut recipe = suspect.recipe();
    let mut drawn = suspect.case.draft();
    if suspect.case.checks().recover_within.is_none() {
        recipe.options.spec.checks.push(deadline.clone());
        drawn.spec.checks.push(deadline);
    }
    let specs = (0..REPETITIONS).filter_map(|number| match number % 2 {
        0 => recipe.spec().ok(),
        _ => drawn.clone().resolve().ok(),
    });
    for spec in specs.take_while(|_| !stop()) {
        let Ok(observed) = runner.repeat_until(&spec, stop) else { continue };
        // Another symptom, such as a known crash, says nothing about the outage.
        if observed.violations.iter().any(|it| it.symptom.is_outage() || is_new(&it.symptom)) {
            return Confirmation::Violation(Box::new(observed));
        }
        let recovery = Duration::from_millis(observed.longest_recovery_ms);
        if !observed.has_unexplained_outage() && recovery >= SUSPECTED_AFTER {
            return Confirmation::SlowRecovery;
        }
    }
    Confirmation::NotReproduced
}
