//! The repetitions that decide whether a failing case is a bug that is already known.

use super::runner::{AttemptError, Runner};
use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::{Cause, Symptom, rarest};
use harness_run::executor::outcome::CaseOutcome;
use harness_run::verdict::injected::TimedStep;
use nemesis::scenario::step::{Action, StepKind, Target};

const REPETITIONS: usize = 2;

pub(crate) enum Triage {
    /// The case does not fail without the suspected causes.
    Attributed,
    /// This run has failed without them.
    Different(Box<Observation>),
    Undecided,
}

/// Repeats a case without a cause of each suspected entry of an earlier release; the caller has a
/// slot.
pub(crate) fn triage(
    runner: &Runner<'_>,
    (observed, symptom): (&Observation, &Symptom),
    suspects: &[Vec<Cause>],
) -> Triage {
    let mut recipe = observed.recipe();
    let removed = Vec::from_iter(suspects.iter().filter_map(|causes| rarest(causes)));
    let is_suspected = |fault: Cause| {
        removed
            .iter()
            .any(|it| fault.includes(it) || !symptom.anomaly().is_damage() && fault.is_within(it))
    };
    recipe.steps.retain(|step| !is_suspected(Cause::of(step)));
    // Nothing can be removed from a crash state, or for a finding that needs no fault.
    if recipe.steps.is_empty() || recipe.is_rewound() || removed.len() < suspects.len() {
        return Triage::Attributed;
    }
    repeat_remaining_steps(runner, recipe, symptom, &|| runner.is_aborted(), &|_, _| {})
}

/// Runs what is left of a case once the suspected faults are removed; the caller has a slot.
pub(crate) fn repeat_remaining_steps(
    runner: &Runner<'_>,
    mut recipe: Recipe,
    symptom: &Symptom,
    stop: &dyn Fn() -> bool,
    on_other_symptom: &dyn Fn(&mut Observation, &Symptom),
) -> Triage {
    recipe.skips_missing_events = true;
    let mut result = Triage::Undecided;
    for number in 0..REPETITIONS {
        let Ok(case) = recipe.in_try(number).spec() else { break };
        match runner.repeat_until(&case, stop) {
            Ok(mut observed) => {
                if observed.focus_on(symptom) {
                    return Triage::Different(Box::new(observed));
                } else if observed.tried.outcome == CaseOutcome::Valid
                    || observed.has_otherwise_passed()
                {
                    result = Triage::Attributed;
                }
                for other in observed.symptoms().iter().filter(|it| !it.is_ambiguous()) {
                    on_other_symptom(&mut observed, other);
                }
            }
            Err(AttemptError::Interrupted) => return Triage::Undecided,
            Err(_) => {}
        }
    }
    result
}

/// Repeats a case with no stronger faults than the accepted ones, and gives a run that has the
/// symptom even so; the caller has a slot.
pub(crate) fn repeat_with_weaker_faults(
    runner: &Runner<'_>,
    (observed, symptom): (&Observation, &Symptom),
    accepted: &[Cause],
) -> Option<Observation> {
    let mut recipe = observed.recipe();
    recipe
        .steps
        .retain_mut(|step| Cause::of(step).exceeds(accepted).is_none_or(|it| weaken(step, it)));
    (recipe.steps != observed.recipe().steps).then_some(())?;
    (recipe.options.spec.crash_states, recipe.skips_missing_events) = (None, true);
    (0..REPETITIONS).find_map(|number| {
        let mut repeated = runner.repeat_to_the_end(&recipe.in_try(number).spec().ok()?).ok()?;
        repeated.focus_on(symptom).then_some(repeated)
    })
}

/// Gives a step the class and the reach of a cause, and says whether that is possible.
pub(crate) fn weaken(step: &mut TimedStep, cause: &Cause) -> bool {
    let mut actions = [Action::Kill, Action::PowerOff(None), Action::Pause].into_iter();
    let Some(weaker) = actions.find(|it| it.name() == cause.class) else { return false };
    (step.fault, step.hits_most) = (cause.class.clone(), cause.hits_most);
    while step.victims.len() > 1 && !cause.hits_most {
        step.victims.pop_last();
    }
    match &mut step.kind {
        StepKind::AtEvent(step) => (step.action, step.hits_all) = (weaker, cause.hits_most),
        StepKind::Inject { action, target, .. } => {
            (*action, *target) = (weaker, Target::Nodes(step.victims.iter().copied().collect()));
        }
        _ => return false,
    }
    true
}
