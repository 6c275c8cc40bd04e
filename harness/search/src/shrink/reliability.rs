//! Measures how often a minimized scenario fails, and makes a real one fail more often.

use super::search::{Failing, Mode, Shrinker};
use crate::analysis::recipe::Recipe;
use crate::findings::rate::Rate;
use checkers_core::sorting::SharedSort;
use harness_run::verdict::injected::{EVENT_WITHIN_MS_MIN, TimedStep};
use nemesis::scenario::step::{Action, EventStep, StepKind, Target};
use std::cmp::Reverse;

/// A rate is measured in batches of so many runs.
pub(super) const MEASURED_RUNS: usize = 10;
/// The runs by which variants are compared. A rate of crash states has so many recordings.
pub(super) const SCREENED_RUNS: usize = 3;

impl Shrinker<'_> {
    pub(super) fn measure_rate(&mut self) {
        self.reserved_runs = 0;
        if self.rate.runs > 0 {
            return;
        }
        let repeated = Recipe { rounds: self.best_rounds, ..self.recipe.clone() };
        let mut recipe = self.recipe.clone();
        // Another recording has its states in another order.
        recipe.options.spec.crash_states.iter_mut().for_each(|it| *it = (*it).max(500));
        self.adopt_if_likelier(&recipe);
        if self.rate.failed == 0 && repeated.rounds > 1 {
            self.adopt(&repeated, None, Rate::default());
            self.adopt_if_likelier(&repeated);
        }
        self.needs_more_time |= self.rate.runs == 0 && self.out_of_time()();
    }

    /// Adds runs until enough have failed, since an uncertain rate makes each `verify` long.
    pub(super) fn extend_measurement(&mut self) {
        let recipe = Recipe { rounds: self.best_rounds, ..self.recipe.clone() };
        while self.rate.failed > 0 && self.rate.needs_more_runs(batch_size(&recipe)) {
            let (more, _) = self.measure_batch(&recipe, self.rate.runs);
            if more.runs == 0 {
                return;
            }
            self.adopt(&recipe, None, self.rate + more);
        }
    }

    /// Runs that had no part in choosing the recipe. It has had so many of them before.
    fn measure_batch(&mut self, recipe: &Recipe, earlier: usize) -> (Rate, Vec<(u64, Failing)>) {
        let mut recipes = vec![recipe.clone(); batch_size(recipe)];
        // A changed program has other schedules, so verifying a fix needs the rate over seeds.
        for (other, offset) in recipes.iter_mut().zip(earlier as u64 + 1..) {
            other.options.spec.seed =
                recipe.is_simulated().then(|| self.best.case.seed.0.wrapping_add(offset));
        }
        let (runs, failures) = self.run_recipes(&recipes, Mode::Measure);
        // Failing runs end first, so one or two of an unfinished batch would overstate the rate.
        let is_usable = runs == recipes.len() || failures.len() >= SCREENED_RUNS;
        (if is_usable { Rate { failed: failures.len(), runs } } else { Rate::default() }, failures)
    }

    fn adopt_if_likelier(&mut self, recipe: &Recipe) {
        let (rate, mut failures) = self.measure_batch(recipe, 0);
        if rate.runs > 0 && (self.rate.runs == 0 || rate.failed > self.rate.failed) {
            let shows_recipe = !recipe.is_simulated() && !recipe.is_rewound();
            self.adopt_recipe(recipe, failures.pop().filter(|_| shows_recipe).map(|it| it.1), rate);
        }
    }

    /// Measures the variant that fails most often, unless the scenario fails in most runs already.
    pub(super) fn make_reliable(&mut self) {
        if 4 * self.rate.failed >= 3 * self.rate.runs || !self.is_reproduced {
            return;
        }
        let mut variants = self.likelier_variants(&self.recipe);
        let repeated = [&self.recipe]
            .into_iter()
            .chain(variants.last())
            .map(|it| self.with_most_rounds(it.clone()));
        variants.extend(Vec::from_iter(repeated.filter(|it| it.rounds > 1)));
        let (mut likeliest, mut most) = (None, self.rate.failed * SCREENED_RUNS / self.rate.runs);
        for variant in variants {
            let failed =
                self.run_recipes(&vec![variant.clone(); SCREENED_RUNS], Mode::Screen).1.len();
            if failed > most {
                (likeliest, most) = (Some(variant), failed);
            }
            if most == SCREENED_RUNS {
                break;
            }
        }
        likeliest.iter().for_each(|it| self.adopt_if_likelier(it));
    }

    /// The same faults in forms that depend less on luck.
    pub(super) fn likelier_variants(&self, recipe: &Recipe) -> Vec<Recipe> {
        let at_once = Recipe { ends_at_once: true, ..recipe.clone() };
        let mut variants = [vec![at_once.clone()], self.aimed_at_files(&at_once)].concat();
        // Nodes that others use get no more load than was asked for.
        if !self.runner.has_shared_nodes() {
            if self.symptom.is_of_lost_writes() {
                // A later write of its key hides a loss.
                let mut sparse = at_once.clone().with_more_load();
                sparse.options.spec.ops_per_key = (2, 4);
                variants.insert(0, sparse);
            }
            variants.extend([at_once, recipe.clone()].map(Recipe::with_more_load));
        }
        variants
    }

    /// A single crash may have hit a narrow window by luck, so it is moved before each of the most
    /// frequent file operations.
    fn aimed_at_files(&self, recipe: &Recipe) -> Vec<Recipe> {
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
        // During a long hold, background work may save what a short one would lose.
        let aims = events
            .iter()
            .take(SCREENED_RUNS)
            .map(|it| (it, 10))
            .chain(events.first().map(|it| (it, 100)));
        let kinds = aims.map(|(count, hold_ms)| {
            StepKind::AtEvent(EventStep {
                hold_ms,
                hits_all: step.hits_most,
                length_ms: step.kind.length_ms(),
                within_ms: EVENT_WITHIN_MS_MIN,
                is_in_background: false,
                ..EventStep::new(count.event.clone(), target.clone(), action.clone())
            })
        });
        let variants = kinds.map(|kind| recipe.with_steps(&[TimedStep { kind, ..step.clone() }]));
        variants.filter(Recipe::is_permitted).collect()
    }
}

fn batch_size(recipe: &Recipe) -> usize {
    if recipe.is_rewound() { SCREENED_RUNS } else { MEASURED_RUNS }
}
