//! How often a scenario fails, and how often it has to pass before its bug counts as fixed.

use serde::{Deserialize, Serialize};

/// A bug is fixed if it would have let so many runs pass with at most this probability.
const CHANCE_MAX: f64 = 0.01;

/// Another machine may have a lower rate than the one that measured it.
pub(crate) const PASSES_MIN: usize = 10;
const PASSES_MAX: usize = 100_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rate {
    pub failed: usize,
    pub runs: usize,
}

impl Rate {
    /// The probabilities that an unfixed bug lets 0, 1, 2, ... runs pass. They average over all
    /// rates that fit the measurement (Laplace's rule of succession).
    fn chances(self) -> impl Iterator<Item = f64> {
        (0..=PASSES_MAX).scan(1.0, move |chance, passes| {
            let failing = (self.failed as f64 + 1.0) / (self.runs as f64 + passes as f64 + 2.0);
            Some(std::mem::replace(chance, *chance * (1.0 - failing)))
        })
    }

    pub(crate) fn chance_of_passing(self, passes: usize) -> f64 {
        self.chances().nth(passes).unwrap_or(0.0)
    }

    /// Nothing if the scenario is not known to fail, so that passing says nothing.
    pub(crate) fn passes_needed(self) -> Option<usize> {
        (self.failed > 0)
            .then(|| Some(self.chances().position(|it| it <= CHANCE_MAX)?.max(PASSES_MIN)))?
    }
}

#[cfg(test)]
mod tests {
    use super::Rate;

    #[test]
    fn a_rare_or_uncertain_failure_needs_more_passes() {
        let needed = |failed, runs| Rate { failed, runs }.passes_needed();
        assert_eq!([needed(10, 10), needed(200, 1000), needed(2, 10)], [10, 21, 37].map(Some));
        assert_eq!([needed(0, 10), needed(1, usize::MAX)], [None; 2]);
    }
}
