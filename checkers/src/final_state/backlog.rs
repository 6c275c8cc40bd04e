//! Tells a backlog from a loss: the deadline moves while the number of missing writes falls.

use super::model::Contents;
use super::{FinalState, Key};

use checkers_core::verdict::{Judgement, Verdict};
use checkers_core::words::seconds;

/// Reading ends after this multiple of the allowed lag, even if writes are still arriving.
const EXTENSION_FACTOR_MAX: u64 = 10;

/// The checkers that take the final reads for the state in which the system ends.
const FINAL_READ_CHECKERS: [&str; 9] = [
    "set",
    "set-full",
    "broadcast",
    "kafka",
    "counter",
    "bank",
    "agreement",
    "convergence",
    "delivery",
];

/// Their violations that no delay explains.
const LASTING_VIOLATIONS: [&str; 15] = [
    "unexpected",
    "failed-seen",
    "seen-early",
    "duplicated",
    "duplicate",
    "out-of-order",
    "phantom",
    "inconsistent-offsets",
    "G1a",
    "int-poll-skip",
    "int-nonmonotonic-poll",
    "nonmonotonic-send",
    "unexpected-key",
    "nil-balance",
    "negative-value",
];

impl FinalState {
    /// When reading ends, once it has begun. It moves later while missing writes keep arriving.
    pub fn deadline_ns(&self) -> Option<u64> {
        let longest_ns = self.allowed_lag_ns().saturating_mul(EXTENSION_FACTOR_MAX);
        Some(self.overdue_ns()?.min(self.first_read_ns?.saturating_add(longest_ns)))
    }

    /// From when on a missing write is lost: the allowed lag is over, and no missing write has
    /// arrived for half as long.
    pub(super) fn overdue_ns(&self) -> Option<u64> {
        let lag_ns = self.allowed_lag_ns();
        let stalled_ns = self.last_arrival_ns.map_or(0, |ns| ns.saturating_add(lag_ns / 2));
        Some(self.first_read_ns?.saturating_add(lag_ns).max(stalled_ns))
    }

    fn allowed_lag_ns(&self) -> u64 {
        self.requirements.deadline_ms.saturating_mul(1_000_000)
    }

    /// Notes whether a read lacks fewer writes than every earlier one of its key and node. Only a
    /// new minimum counts, so contents that come and go do not extend the wait.
    pub(super) fn note_arrivals(&mut self, key: Key, node: usize, found: &Contents, now_ns: u64) {
        let required = &self.requirements;
        let waits = required.awaits_durability || required.awaits_convergence;
        if waits
            && required.deadline_ms > 0
            && let Some(state) = self.keys.get_mut(&key)
            && let Some(replica) = state.replicas.get_mut(node)
            && let Some(previous) = replica.last_read.as_ref().filter(|it| it.contents != *found)
        {
            let missing =
                |contents| state.writes.loss(required.model, required.write_order, contents).count;
            let before = replica.fewest_missing.unwrap_or_else(|| missing(&previous.contents));
            let now = missing(found);
            replica.fewest_missing = Some(before.min(now));
            if now < before {
                self.last_arrival_ns = Some(now_ns);
            }
        }
    }

    /// The reason and the next step, if writes were still arriving when the final reads began.
    pub fn describe_backlog(&self) -> Option<String> {
        let (arrival_ns, first_ns) = (self.last_arrival_ns?, self.first_read_ns?);
        let is_late = self.final_phase_ns.is_some_and(|ns| ns < arrival_ns);
        (is_late || self.overdue_ns() > self.deadline_ns()).then(|| {
            format!(
                "missing writes were still arriving after {}, so the system has a backlog: lower \
                 --rate, or wait longer with --check converge-within=DURATION (now {})",
                seconds(arrival_ns.saturating_sub(first_ns)),
                seconds(self.allowed_lag_ns())
            )
        })
    }
}

/// Whether a violation could be no more than final reads that came too early. Writes that stay
/// missing are still reported by [`FinalState::durability`] and [`FinalState::convergence`].
pub fn may_be_lag(found: &Judgement) -> bool {
    matches!(found.verdict, Verdict::Invalid { .. })
        && FINAL_READ_CHECKERS.contains(&found.checker.as_str())
        && !found.violated.iter().any(|rule| LASTING_VIOLATIONS.contains(&rule.as_str()))
}
