//! Replaces a fault that has hit a file operation by luck with a step that waits for it.

use super::Shrinker;
use crate::analysis::recipe::Recipe;
use crate::space::event_relations::anchor_of;
use checkers_core::sorting::SharedSort;
use harness_run::verdict::injected::{EVENT_WITHIN_MS_MIN, TimedStep};
use nemesis::registry::{self, Verb};
use nemesis::scenario::step::{Action, EventStep, StepKind, Target};
use std::cmp::Reverse;
use targets_core::events::EventCount;

/// So many operations are tried for a fault.
const AIMS_MAX: usize = 3;

impl Shrinker<'_> {
    /// The operations that faults of the original run have hit. The rarest comes first, because
    /// a repetition hits the frequent ones anyway.
    fn hit_operations(&self, has_failed: bool) -> Vec<&EventCount> {
        let seen = &self.original.events;
        let hits = seen.hits.iter().filter(|it| it.has_failed == has_failed);
        let mut counts = Vec::from_iter(hits.filter_map(|hit| {
            seen.events
                .iter()
                .find(|it| it.event == hit.event && it.while_starting == hit.while_starting)
        }));
        counts.shared_sort_by_key(|it| it.times);
        counts.truncate(AIMS_MAX);
        counts
    }

    /// Each has the last step at a frequent event at one of the first occurrences since its anchor.
    pub(super) fn anchored_steps(&self, recipe: &Recipe) -> Vec<Recipe> {
        let anchored = |(position, step): (usize, &TimedStep)| {
            let step = step.kind.event_step().filter(|it| !it.while_starting)?;
            let anchor = anchor_of(&self.original.events.events, &step.event)?;
            let step = EventStep { anchor: Some(anchor.clone()), context: None, ..step.clone() };
            Some((position, step))
        };
        let Some((position, step)) = recipe.steps.iter().enumerate().rev().find_map(anchored)
        else {
            return Vec::new();
        };
        let at_occurrence = |skipped| {
            let mut variant = recipe.clone();
            let within_ms = step.within_ms.max(EVENT_WITHIN_MS_MIN);
            variant.steps[position].kind =
                StepKind::AtEvent(EventStep { skipped, within_ms, ..step.clone() });
            variant
        };
        (0..AIMS_MAX as u32).map(at_occurrence).collect()
    }

    /// Each has one error in place of the last fault that fails operations at random.
    pub(super) fn aimed_errors(&self, recipe: &Recipe) -> Vec<Recipe> {
        let is_of_disk =
            |it: &TimedStep| registry::class_of(&it.fault) == registry::class_of(Verb::FAIL.on_one);
        let Some(position) = recipe.steps.iter().rposition(is_of_disk) else { return Vec::new() };
        let aim = |count: &EventCount| {
            let mut steps = recipe.steps.clone();
            let (target, step) = (Target::OneOf(recipe.roster.victims()), &steps[position]);
            let aimed = at_operation(step, count, (Action::FailOperation, target.clone()), 5);
            // Only a crash makes a node start.
            let kind = StepKind::Inject { action: Action::Kill, target, length_ms: Some(50) };
            let crash = TimedStep { kind, fault: Verb::KILL.name.to_owned(), ..step.clone() };
            let crash = count.while_starting.then_some(crash);
            steps.splice(position..=position, crash.into_iter().chain([aimed]));
            recipe.with_steps(&steps)
        };
        let variants = self.hit_operations(true).into_iter().map(aim);
        variants
            .filter(|it| it.is_permitted() && it.faults() <= self.original.steps.len())
            .collect()
    }

    /// A single crash is moved to the operations that crashes have followed, and before the most
    /// frequent ones.
    pub(super) fn aimed_crashes(&self, recipe: &Recipe) -> Vec<Recipe> {
        let [step] = &recipe.steps[..] else { return Vec::new() };
        let Some((action @ (Action::Kill | Action::PowerOff(_)), target)) = step.kind.action()
        else {
            return Vec::new();
        };
        // At an event, a crash hits one node or all, and the run may have excluded the latter.
        if step.hits_most && step.victims.len() < recipe.roster.victims().len() {
            return Vec::new();
        }
        let target = if let Target::Relative(_) = target {
            &Target::OneOf(recipe.roster.victims())
        } else {
            target
        };
        let mut events = Vec::from_iter(
            self.original
                .events
                .events
                .iter()
                .filter(|it| it.event.can_fail() && !it.while_starting),
        );
        events.shared_sort_by_key(|it| Reverse(it.times));
        let hit = self.hit_operations(false).into_iter().filter(|it| !it.while_starting).take(2);
        let aims = hit.chain(events.iter().copied().take(AIMS_MAX)).map(|it| (it, 10));
        // During a long hold, background work may save what a short one would lose.
        let variants = aims.chain(events.first().map(|it| (*it, 100))).map(|(count, hold_ms)| {
            recipe.with_steps(&[at_operation(
                step,
                count,
                (action.clone(), target.clone()),
                hold_ms,
            )])
        });
        variants.filter(Recipe::is_permitted).collect()
    }
}

fn at_operation(
    step: &TimedStep,
    count: &EventCount,
    (action, target): (Action, Target),
    hold_ms: u64,
) -> TimedStep {
    let fault = action.name().to_owned();
    let kind = StepKind::AtEvent(EventStep {
        hold_ms,
        hits_all: step.hits_most,
        length_ms: step.kind.length_ms(),
        within_ms: EVENT_WITHIN_MS_MIN.max(2 * step.healed_ms),
        while_starting: count.while_starting,
        is_in_background: false,
        ..EventStep::new(count.event.clone(), target, action)
    });
    TimedStep { kind, fault, ..step.clone() }
}
