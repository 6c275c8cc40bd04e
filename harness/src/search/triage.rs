//! Decides whether a violation that resembles an earlier finding is a different bug.

use super::observation::Observation;
use super::runner::{AttemptError, Runner};
use super::symptom::{Cause, Symptom, rarest};

const REPETITIONS: u64 = 2;

/// A simulated repetition is the same each time, unless its steps are moved.
const SHIFT_MS: u64 = 37;

pub(super) enum Triage {
    /// The case does not fail without the suspected causes.
    Attributed,
    /// This run has failed without them.
    Different(Box<Observation>),
    Undecided,
}

/// Repeats a case without a cause of each suspected finding; the caller has a slot. If the result
/// `decides_verdict`, the deadline does not end the repetitions.
pub(super) fn triage(
    runner: &Runner<'_>,
    (observed, symptom): (&Observation, &Symptom),
    suspects: &[Vec<Cause>],
    decides_verdict: bool,
) -> Triage {
    let mut recipe = observed.recipe();
    let removed = Vec::from_iter(suspects.iter().filter_map(|causes| rarest(causes)));
    recipe.steps.retain(|step| !removed.iter().any(|cause| Cause::of(step).includes(cause)));
    // Nothing can be removed from a crash state, or for a finding that needs no fault.
    if recipe.steps.is_empty() || recipe.is_rewound() || removed.len() < suspects.len() {
        return Triage::Attributed;
    }
    recipe.skips_missing_events = true;
    let mut result = Triage::Undecided;
    for number in 0..REPETITIONS {
        recipe.shift_ms = number * SHIFT_MS;
        let Ok(case) = recipe.spec() else { break };
        let repeated = match decides_verdict {
            true => runner.repeat_to_the_end(&case),
            false => runner.repeat(&case, &|| false),
        };
        match repeated.map(|mut it| it.focus_on(symptom).then_some(it)) {
            Ok(Some(failed)) => return Triage::Different(Box::new(failed)),
            Ok(None) => result = Triage::Attributed,
            Err(AttemptError::Interrupted) => return Triage::Undecided,
            Err(_) => {}
        }
    }
    result
}
