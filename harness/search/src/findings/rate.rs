//! How often a scenario fails, and how often it has to pass before its bug counts as fixed.

use serde::{Deserialize, Serialize};

/// The most that an unfixed bug may have as its chance to be called fixed.
pub(crate) const CHANCE_MAX: f64 = 0.01;

/// The chance that the true rate is below its lower confidence limit.
const SIGNIFICANCE: f64 = 0.025;

/// A measurement goes on until it has so many failures, or so many batches.
const FAILURES_WANTED: usize = 5;
const BATCHES_MAX: usize = 10;

/// Another machine may have a lower rate than the one that measured it.
pub(crate) const PASSES_MIN: usize = 10;
const PASSES_MAX: usize = 100_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rate {
    pub failed: usize,
    pub runs: usize,
}

impl std::ops::Add for Rate {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { failed: self.failed + other.failed, runs: self.runs + other.runs }
    }
}

impl Rate {
    /// It is 0 only without failures.
    pub(crate) fn percent(self) -> usize {
        self.failed.saturating_mul(100).div_ceil(self.runs.max(1))
    }

    pub(crate) fn needs_more_runs(self, batch_size: usize) -> bool {
        self.failed < FAILURES_WANTED.min(batch_size) && self.runs < BATCHES_MAX * batch_size
    }

    /// The one-sided Clopper-Pearson limit, by bisection.
    pub(crate) fn lower_limit(self) -> f64 {
        let (mut low, mut high) = (0.0_f64, 1.0);
        for _ in 0..30 {
            let middle = low.midpoint(high);
            // Only a scenario that has failed gets a rate, so of two failures only the second is
            // evidence. With more, this bias is negligible.
            let given = Self { failed: usize::from(self.failed == 2), ..self };
            let limit = SIGNIFICANCE * given.chance_of_as_many_failures(middle);
            *if self.chance_of_as_many_failures(middle) < limit { &mut low } else { &mut high } =
                middle;
        }
        low
    }

    /// The upper tail of the binomial distribution. Logarithms keep its terms from underflowing.
    fn chance_of_as_many_failures(self, rate: f64) -> f64 {
        let (runs, mut fewer) = (self.runs as f64, 0.0);
        let mut log_term = runs * (-rate).ln_1p();
        for failures in (0..self.failed.min(PASSES_MAX)).map(|it| it as f64) {
            fewer += log_term.exp();
            log_term += ((runs - failures) / (failures + 1.0) * rate / (1.0 - rate)).ln();
        }
        1.0 - fewer
    }

    /// Nothing if the scenario is not known to fail, so that passing says nothing.
    pub(crate) fn passes_needed(self) -> Option<usize> {
        let passes = (CHANCE_MAX.ln() / (-self.lower_limit()).ln_1p()).ceil();
        (passes <= PASSES_MAX as f64).then(|| (passes as usize).max(PASSES_MIN))
    }
}

#[cfg(test)]
mod tests {
    use super::Rate;

    #[test]
    fn a_rare_or_uncertain_failure_needs_more_passes() {
        let needed = |failed, runs| Rate { failed, runs }.passes_needed();
        assert_eq!(
            [needed(10, 10), needed(3, 3), needed(5, 10), needed(2, 10)],
            [10, 14, 23, 823].map(Some)
        );
        assert_eq!([needed(0, 0), needed(0, 10), needed(1, usize::MAX)], [None; 3]);
    }
}
