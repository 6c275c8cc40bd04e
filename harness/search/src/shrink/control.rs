//! The control experiment of a real run: does it fail without any fault?

use super::search::Shrinker;
use crate::search::recipe::Recipe;
use crate::verdict::injected::TimedStep;

const CONTROL_RUNS: usize = 2;

impl Shrinker<'_> {
    /// Faults make a run longer, so a bug that only needs time would be attributed to them. Says
    /// whether a run without faults, twice as long as the best one, has replaced it.
    pub(super) fn remove_all_faults(&mut self) -> bool {
        let steps = &self.recipe.steps;
        // These hardly occur without a fault, and real runs are slow.
        let needs_faults = self.symptom.is_of_lost_writes()
            || self.symptom.is_outage()
            || steps.iter().any(TimedStep::is_at_startup);
        if needs_faults || steps.is_empty() || self.recipe.is_simulated() {
            return false;
        }
        let mut control = Recipe {
            steps: Vec::new(),
            is_compact: false,
            main_ms: (2 * self.best_main_ms).next_multiple_of(1000),
            ..self.recipe.clone()
        };
        if !self.runner.has_shared_nodes() {
            // Bursts come only with faults.
            control.use_steady_load();
        }
        self.adopt_first(&[control], CONTROL_RUNS)
    }
}
