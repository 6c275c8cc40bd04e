//! The pass that gives faults fewer victims and less strength. A finding then names the least that
//! provokes it, whichever fault has found it.

use super::{Mode, Shrinker};
use crate::analysis::causes::Effect;
use crate::analysis::recipe::{Recipe, strength_of};
use harness_run::verdict::injected::TimedStep;
use nemesis::scenario::step::{Action, StepKind, Target};
use targets_core::links::NodeId;

/// A cause that stays too strong makes the same bug a new finding on another night.
const TRIES: usize = 4;

/// So many victims of a fault are tried alone.
const VICTIMS_MAX: usize = 5;

/// Peers notice a crash at once, but a pause only after a timeout.
const PAUSE_MS_MIN: u64 = 1000;

impl Shrinker<'_> {
    pub(super) fn weaken_steps(&mut self) {
        // Nodes that others use get no other faults than those of the failing run.
        if !self.is_reproduced || self.recipe.is_rewound() || self.runner.has_shared_nodes() {
            return;
        }
        for position in 0..self.recipe.steps.len() {
            while self.adopt_first(&self.weaker_recipes(position), TRIES).is_some() {}
        }
        self.needs_more_time |= self.trials.was_cut_short;
    }

    /// Finds out whether the nodes of a crash have to be down at once. If not, the finding gets the
    /// weaker causes of that run, and keeps its shorter scenario.
    pub(super) fn crash_nodes_in_turn(&mut self) {
        let may_weaken = !self.recipe.is_rewound() && !self.runner.has_shared_nodes();
        if self.rate.failed == 0
            || !may_weaken
            || !self.caused_by.contains(&Effect::MajorityRestart)
        {
            return;
        }
        let (recipe, in_turn) = (self.best_recipe(), with_crashes_in_turn(&self.recipe));
        if in_turn.steps == recipe.steps || !in_turn.is_permitted() {
            return;
        }
        let tries = Vec::from_iter((0..TRIES).map(|number| in_turn.in_try(number)));
        if let Some((_, failing)) = self.run_recipes(&tries, Mode::UntilFailure).1.pop() {
            self.adopt(&recipe, Some(failing), self.rate);
        }
        self.needs_more_time |= self.trials.was_cut_short;
    }

    /// Each is one degree weaker in this step: a kill, then a pause, or a single victim.
    fn weaker_recipes(&self, position: usize) -> Vec<Recipe> {
        let step = &self.recipe.steps[position];
        let Some((action, _)) = step.kind.action() else { return Vec::new() };
        let has_effect = |effect| self.caused_by.contains(&effect);
        let weaker = match strength_of(step) {
            2 if has_effect(Effect::Restart) => Some(Action::Kill),
            1 | 2 if has_effect(Effect::Restart) || has_effect(Effect::DiskError) => {
                Some(Action::Pause)
            }
            _ => None,
        };
        let victims = Vec::from_iter(step.victims.iter().copied());
        let is_divisible = victims.len() > 1
            && matches!(action, Action::Kill | Action::Pause | Action::PowerOff(_));
        let alone = victims.chunks(1).take(VICTIMS_MAX).filter(|_| is_divisible);
        let changes =
            weaker.iter().map(|it| (it, &victims[..])).chain(alone.map(|it| (action, it)));
        let recipes =
            changes.filter(|(_, victims)| !victims.is_empty()).map(|(action, victims)| {
                let mut recipe = self.recipe.clone();
                replace_fault(&mut recipe.steps[position], action.clone(), victims);
                recipe
            });
        recipes
            .filter(|it| it.steps[position].kind.is_valid(&it.roster) && it.is_permitted())
            .collect()
    }
}

/// The same with each crash of most nodes replaced by one crash after another.
fn with_crashes_in_turn(recipe: &Recipe) -> Recipe {
    let (mut steps, mut delay_ms) = (Vec::new(), 0);
    for step in &recipe.steps {
        let later = |ms| TimedStep {
            start_ms: step.start_ms + ms,
            healed_ms: step.healed_ms + ms,
            ..step.clone()
        };
        let crash = step.kind.action().filter(|it| step.hits_most && it.0.stops_node());
        let Some((action, _)) = crash.filter(|_| step.kind.event_step().is_none()) else {
            steps.push(later(delay_ms));
            continue;
        };
        for &victim in &step.victims {
            let mut single = later(delay_ms);
            replace_fault(&mut single, action.clone(), &[victim]);
            steps.push(single);
            delay_ms += step.healed_ms.saturating_sub(step.start_ms) + 1;
        }
    }
    Recipe { is_relative: false, ..recipe.with_steps(&steps) }
}

fn replace_fault(step: &mut TimedStep, action: Action, victims: &[NodeId]) {
    if action == Action::Pause {
        step.healed_ms = step.healed_ms.max(step.start_ms + PAUSE_MS_MIN);
        step.kind.set_length_ms(step.healed_ms - step.start_ms);
    }
    (step.fault, step.victims) = (action.name().to_owned(), victims.iter().copied().collect());
    step.hits_most &= victims.len() > 1;
    if let StepKind::AtEvent(at_event) = &mut step.kind {
        (at_event.action, at_event.hits_all) = (action, step.hits_most);
    } else {
        let (target, length_ms) = (Target::Nodes(victims.to_vec()), step.kind.length_ms());
        step.kind = StepKind::Inject { action, target, length_ms };
    }
}
