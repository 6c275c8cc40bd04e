//! Notices during the main phase that every operation fails, so that the nemesis can wait. Pure.

use harness_config::terminal::progress::CompletionCounts;

/// Longer than a default fault and the election after it.
const OUTAGE_NS: u64 = 4_000_000_000;

/// How long the system is left alone after such an outage.
const REST_NS: u64 = 2_000_000_000;

#[derive(Debug, Default)]
pub(super) struct OutageWatch {
    /// The counts at the last success, and its time.
    last_success: Option<(CompletionCounts, u64)>,
    rest_until_ns: u64,
}

impl OutageWatch {
    /// Whether the system needs a rest from faults.
    pub(super) fn observe(&mut self, counts: CompletionCounts, now_ns: u64) -> bool {
        self.last_success.take_if(|(then, _)| counts.ok > then.ok);
        let (then, since_ns) = *self.last_success.get_or_insert((counts, now_ns));
        let has_failures = counts.fail + counts.info > then.fail + then.info;
        if has_failures && now_ns >= since_ns + OUTAGE_NS {
            self.rest_until_ns = now_ns + REST_NS;
        }
        now_ns < self.rest_until_ns
    }
}

#[cfg(test)]
mod tests {
    use super::{CompletionCounts, OutageWatch};

    #[test]
    fn only_a_long_series_of_failures_calls_for_a_rest() {
        let mut watch = OutageWatch::default();
        let seen =
            [(0, 1, 0), (9, 1, 0), (10, 2, 0), (13, 2, 5), (14, 2, 9), (15, 3, 9), (16, 4, 9)];
        let rests = seen.map(|(second, ok, fail): (u64, _, _)| {
            watch.observe(CompletionCounts { ok, fail, info: 0 }, second * 1_000_000_000)
        });
        assert_eq!(rests, [false, false, false, false, true, true, false]);
    }
}
