//! Decides whether a scenario still fails. A real run fails only sometimes, so it is repeated. A
//! simulated one would be the same again, so each try moves its steps a little.

use super::{Failing, Mode, Shrinker};
use crate::analysis::recipe::Recipe;
use crate::findings::rate::Rate;

/// A short real scenario takes its steps up to so often. A simulated one gets more tries instead.
const ROUNDS_MAX: usize = 3;

impl Shrinker<'_> {
    /// It never has more faults than the original.
    pub(super) fn with_most_rounds(&self, recipe: Recipe) -> Recipe {
        let is_short = recipe.steps.len() <= 2 && !recipe.is_simulated();
        let rounds = self.original.steps.len().checked_div(recipe.steps.len()).filter(|_| is_short);
        Recipe { rounds: rounds.unwrap_or(1).clamp(1, ROUNDS_MAX), ..recipe }
    }

    pub(super) fn run_recipes(
        &mut self,
        recipes: &[Recipe],
        mode: Mode,
    ) -> (usize, Vec<(u64, Failing)>) {
        self.run_all(recipes.len() as u64, mode, |_, number| recipes[number as usize].spec().ok())
    }

    pub(super) fn adopt_recipe(&mut self, recipe: &Recipe, failing: Option<Failing>, rate: Rate) {
        self.is_reproduced |= failing.is_some();
        self.adopt(recipe, failing, rate);
        self.recipe = Recipe { rounds: 1, ..recipe.clone() };
    }

    /// Adopts the first candidate that fails in one of so many tries, and gives its position. Once
    /// a scenario has failed, only simpler ones are tried.
    pub(super) fn adopt_first(&mut self, candidates: &[Recipe], tries: usize) -> Option<usize> {
        let tries = if self.recipe.is_simulated() { tries * ROUNDS_MAX } else { tries };
        let (mut planned, mut positions, mut recipes) =
            (self.passed.clone(), Vec::new(), Vec::new());
        for number in 0..tries {
            for (position, candidate) in candidates.iter().enumerate() {
                let is_simpler =
                    !self.is_reproduced || candidate.complexity() < self.recipe.complexity();
                // Passes often arrive at the same candidate.
                let earlier_tries = planned.entry(candidate.identity()).or_default();
                if is_simpler && *earlier_tries <= number {
                    *earlier_tries += 1;
                    positions.push(position);
                    recipes.push(match number == 0 && self.symptom.crash.is_some() {
                        true => candidate.clone(),
                        false => self.with_most_rounds(candidate.in_try(number)),
                    });
                }
            }
        }
        let failure = self.run_recipes(&recipes, Mode::UntilFailure).1.pop();
        for position in &positions[..failure.as_ref().map_or(positions.len(), |it| it.0 as usize)] {
            *self.passed.entry(candidates[*position].identity()).or_default() += 1;
        }
        let (number, failing) = failure?;
        self.adopt_recipe(&recipes[number as usize], Some(failing), Rate::default());
        Some(positions[number as usize])
    }

    /// Adopts a candidate only if it fails in each of so many runs, and says whether it has.
    pub(super) fn adopt_if_reliable(&mut self, candidate: &Recipe, runs: usize) -> bool {
        let recipes = Vec::from_iter((0..runs).map(|number| candidate.in_try(number)));
        let mut failures = self.run_recipes(&recipes, Mode::Screen).1;
        let is_reliable = failures.len() == runs;
        if let Some((number, failing)) = failures.pop().filter(|_| is_reliable) {
            self.adopt_recipe(&recipes[number as usize], Some(failing), Rate::default());
        }
        is_reliable
    }
}
