//! Decides by an experiment whether a failing case is the bug of a similar finding: it is if it
//! passes without that finding's event and action, or its operation. Most cases have many kinds of
//! fault, so the effects alone would let one finding absorb other bugs.

use super::Search;
use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::{Cause, Symptom};
use crate::execution::triage::{Triage, repeat_remaining_steps, weaken};
use crate::findings::finding::Finding;
use crate::space::coverage::Coverage;
use checkers_core::reason::Reason;
use harness_run::verdict::injected::TimedStep;
use nemesis::registry::Verb;
use std::time::{Duration, Instant};
use workloads::call_list::Entry;

/// A comparison with an accepted finding goes on for so long after `--time`.
const OVERTIME: Duration = Duration::from_secs(30);

/// Once all their remaining faults have passed an experiment, one case in so many gets another.
const SAMPLED_ONE_IN: u64 = 4;

/// What the experiments of a hunt have shown so far.
#[derive(Default)]
pub(super) struct Comparisons {
    /// The faults that have not caused a symptom by themselves.
    cleared: Vec<(Symptom, Cause)>,
    familiar_cases: u64,
}

impl Comparisons {
    fn clear(&mut self, faults: Vec<(Symptom, Cause)>) {
        for fault in faults {
            if !self.cleared.contains(&fault) {
                self.cleared.push(fault);
            }
        }
    }

    fn is_due(&mut self, faults: &[(Symptom, Cause)]) -> bool {
        if faults.iter().any(|it| !self.cleared.contains(it)) {
            return true;
        }
        self.familiar_cases += 1;
        self.familiar_cases.is_multiple_of(SAMPLED_ONE_IN)
    }
}

impl Search<'_> {
    /// Returns a run that has failed without the faults of the similar findings; the caller has a
    /// slot.
    pub(super) fn compare(
        &self,
        case: &Finding,
        observed: &Observation,
        similar: &[Finding],
    ) -> Option<Observation> {
        let journal = self.journal();
        // With an accepted finding, the result decides the verdict.
        let decides_verdict = journal.entry_of(case).is_some();
        let mut recipe = Recipe { admission: self.hunt.strategy.admission(), ..observed.recipe() };
        recipe.admission.profile.clone_from(&journal.knowledge.profile);
        drop(journal);
        let with_fewer_calls = without_operations(&recipe, observed, similar);
        let is_of_calls = with_fewer_calls.is_some();
        let recipe = with_fewer_calls.or_else(|| {
            without_triggers(&recipe, case, similar, &self.journal().knowledge.coverage)
        })?;
        let faults =
            Vec::from_iter(recipe.steps.iter().map(|it| (case.symptom.clone(), Cause::of(it))));
        let comparisons = || self.comparisons.lock();
        (is_of_calls || comparisons().is_due(&faults)).then_some(())?;
        let overtime = if decides_verdict { OVERTIME } else { Duration::ZERO };
        let is_late = || self.runner.deadline.is_some_and(|it| Instant::now() >= it + overtime);
        let stop = || self.runner.is_aborted() || is_late();
        let add_if_unseen =
            |observed: &mut Observation, symptom: &Symptom| self.add_if_unseen(observed, symptom);
        match repeat_remaining_steps(self.runner, recipe, &case.symptom, &stop, &add_if_unseen) {
            Triage::Different(failed) => return Some(*failed),
            Triage::Attributed => comparisons().clear(faults),
            Triage::Undecided if decides_verdict && !self.runner.is_aborted() => {
                let why = if is_late() {
                    "time ran out"
                } else {
                    "its repetitions had an unknown verdict"
                };
                let text = format!(
                    "whether a case with the symptom of a known finding has another bug: {why}"
                );
                self.journal().add_limit(Reason::Other, &text);
            }
            Triage::Undecided => {}
        }
        None
    }
}

/// The calls of a case without the operations that the similar findings need, if they need any.
fn without_operations(
    recipe: &Recipe,
    observed: &Observation,
    similar: &[Finding],
) -> Option<Recipe> {
    let needed = Vec::from_iter(similar.iter().filter_map(|it| it.needed_operation.as_deref()));
    (!needed.is_empty()).then_some(())?;
    let mut calls = observed.call_lists().pop()?;
    calls.entries.retain(|it| !matches!(it, Entry::Call { op, .. } if needed.contains(&op.f)));
    Some(recipe.with_calls(calls, &observed.case))
}

/// Nothing if no experiment is possible, because no fault would be removed or none would be left.
fn without_triggers(
    recipe: &Recipe,
    case: &Finding,
    similar: &[Finding],
    coverage: &Coverage,
) -> Option<Recipe> {
    let hit = coverage.with_neighbors(case.hit_events.clone());
    let is_trigger = |fault: &Cause, finding: &Finding| {
        let needed = &finding.needed_events;
        match fault.event_name() {
            _ if needed.is_empty() => has_action_of(fault, finding),
            Some(event) => coverage.with_neighbors([event]).iter().any(|it| needed.contains(it)),
            // Nothing says which of the faults at fixed times has hit the event.
            None => needed.iter().any(|it| hit.contains(it)) && has_action_of(fault, finding),
        }
    };
    let is_kept = |step: &TimedStep| !similar.iter().any(|it| is_trigger(&Cause::of(step), it));
    // Another bug may show only after the restart that a power failure brings.
    let as_kill = |mut step: TimedStep| {
        let kill = Cause::new(Verb::KILL.name, step.hits_most);
        (Cause::of(&step).includes(&kill) && weaken(&mut step, &kill)).then_some(step)
    };
    let remaining = |keeps_restarts: bool| {
        let steps = recipe.steps.iter().cloned().filter_map(|step| match is_kept(&step) {
            true => Some(step),
            false => as_kill(step).filter(|it| keeps_restarts && is_kept(it)),
        });
        recipe.with_steps(&Vec::from_iter(steps))
    };
    let rest =
        Some(remaining(true)).filter(Recipe::is_permitted).unwrap_or_else(|| remaining(false));
    // No node starts without another fault.
    let has_faults = !rest.steps.iter().all(TimedStep::is_at_startup);
    (has_faults && rest.steps != recipe.steps && !recipe.is_rewound()).then_some(rest)
}

/// Whether a fault does what the most specific fault of a finding does, at whatever moment.
fn has_action_of(fault: &Cause, finding: &Finding) -> bool {
    let specificity = |it: &&Cause| (!it.is_interruption(), it.event.is_some(), it.hits_most);
    let action = finding.causes.iter().max_by_key(specificity);
    action.is_some_and(|it| fault.includes(&Cause { event: None, ..it.clone() }))
}
