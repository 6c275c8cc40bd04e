//! Compares how reliably a node serves a function with how it was served before the faults.

/// The attempts of a first window, and of the smallest baseline that it can be compared with.
const ATTEMPTS: u64 = 16;

const DOUBLINGS_MAX: u32 = 3;

/// A window needs this percentage of the baseline's share of successes.
const REQUIRED_PERCENT: u64 = 90;

/// An attempt is too slow if it takes so many times as long as in the baseline.
const SLOWDOWN_MAX: u64 = 20;

/// The attempts of a function before the first fault, on the nodes that served it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Baseline {
    pub successes: u64,
    pub attempts: u64,
    /// The mean of its successes.
    pub latency_ns: u64,
}

impl Baseline {
    pub fn is_comparable(self) -> bool {
        self.attempts >= ATTEMPTS
    }

    /// Whether a success has come too late to count. A busy machine also slows quick requests down
    /// many times over, so it must have used a good part of its timeout too.
    pub fn is_too_slow(self, latency_ns: u64, timeout_ns: u64) -> bool {
        latency_ns > (SLOWDOWN_MAX * self.latency_ns).max(timeout_ns / 4)
    }

    /// Each doubt about a node doubles its window, so that it does not pass one of many by luck.
    pub fn window(self, doubts: u32) -> Window {
        let attempts = ATTEMPTS << doubts.min(DOUBLINGS_MAX);
        // Two imagined failures keep a short, lucky baseline from demanding too much.
        let required =
            (attempts * self.successes * REQUIRED_PERCENT).div_ceil((self.attempts + 2) * 100);
        Window { baseline: self, attempts, required, successes: 0, failures: 0 }
    }
}

/// Consecutive attempts on one node.
#[derive(Clone, Copy, Debug)]
pub struct Window {
    baseline: Baseline,
    attempts: u64,
    required: u64,
    successes: u64,
    failures: u64,
}

impl Window {
    /// Returns whether the node serves about as well, as soon as that is certain.
    pub fn add_attempt(&mut self, has_succeeded: bool) -> Option<bool> {
        self.successes += u64::from(has_succeeded);
        self.failures += u64::from(!has_succeeded);
        let is_decided =
            self.successes >= self.required || self.failures > self.attempts - self.required;
        is_decided.then_some(self.successes >= self.required)
    }

    /// How many attempts it has at most.
    pub fn attempts(&self) -> u64 {
        self.attempts
    }

    pub fn has_successes(&self) -> bool {
        self.successes > 0
    }

    /// Adds the counts to the last error, if the node serves in part.
    pub fn describe_failure(&self, error: &str) -> String {
        if self.successes == 0 {
            return error.to_owned();
        }
        let (attempts, before) = (self.successes + self.failures, self.baseline);
        format!(
            "{} of {attempts} attempts failed, against {} of {} before: {error}",
            self.failures,
            before.attempts - before.successes,
            before.attempts
        )
    }
}

#[cfg(test)]
mod tests {
    use super::Baseline;

    /// Whether a node passes if every `period`-th attempt fails.
    fn passes(successes: u64, attempts: u64, period: u64) -> bool {
        let mut window = Baseline { successes, attempts, latency_ns: 0 }.window(1);
        (1..).find_map(|attempt| window.add_attempt(attempt % period != 0)).unwrap()
    }

    #[test]
    fn a_success_is_too_slow_only_far_from_its_baseline_and_near_its_timeout() {
        let is_too_slow = |before, after| {
            Baseline { latency_ns: before, ..Baseline::default() }.is_too_slow(after, 1000)
        };
        assert!(is_too_slow(2, 600) && !is_too_slow(2, 200) && !is_too_slow(50, 600));
    }

    #[test]
    fn a_node_is_held_to_its_own_baseline() {
        assert!(passes(100, 100, 1000) && passes(100, 100, 16));
        assert!(!passes(100, 100, 2) && !passes(100, 100, 4) && !passes(16, 16, 2));
        assert!(passes(75, 100, 4) && !passes(75, 100, 2));
    }
}
