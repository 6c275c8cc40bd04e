//! How fast a real environment is, so that probes do not delay the faults of an adaptive plan.

use super::{Cluster, Stage};
use std::time::Duration;

/// A shorter gap between two polls is only the polling interval.
const BLOCKED_MS_MIN: u64 = 20;

/// The most time for the probes of one fault at a time, unless a single round takes longer.
const PROBING_MS_MAX: u64 = 1000;

/// A longer gap is an exception, and counts only as this.
const BLOCKED_MS_MAX: u64 = 2000;

/// Probes begin with a timeout that is doubled at most so often.
const DOUBLINGS_MAX: u32 = 3;

/// How fast the environment is.
#[derive(Debug, Default)]
pub(crate) struct Speed {
    /// The moving average of how long it blocks a poll.
    step_ms: u64,
    /// Whether this poll has asked something of it.
    has_acted: bool,
    /// How often the timeout of probes had to be doubled lately.
    pub(crate) doublings: u32,
}

impl Speed {
    pub(crate) fn begin_poll(&mut self, gap_ms: u64) {
        if gap_ms >= BLOCKED_MS_MIN {
            self.step_ms = (3 * self.step_ms + gap_ms.min(BLOCKED_MS_MAX)) / 4;
        }
        self.has_acted = false;
    }

    /// `looks` is how often the same links were probed in vain before.
    pub(super) fn note_probes(&mut self, looks: u32, is_confirmed: bool) {
        self.has_acted = true;
        self.doublings = match (is_confirmed, looks) {
            (false, _) => self.doublings,
            (true, 0) => self.doublings.saturating_sub(1),
            (true, _) => (self.doublings + looks).min(DOUBLINGS_MAX),
        };
    }
}

impl Cluster<'_> {
    /// Remembers that the environment is asked to do something, which may block.
    pub(crate) fn note_activity(&mut self) {
        if let Some(speed) = &mut self.speed {
            speed.has_acted = true;
        }
    }

    /// How long probes may take without delaying the end of a fault.
    pub(super) fn probing_budget(&self) -> Option<Duration> {
        self.speed.as_ref()?;
        let free_ms = self.until_next_stop_ms().min(PROBING_MS_MAX);
        Some(Duration::from_millis(free_ms))
    }

    /// Whether repeated probes should wait for the next poll. Its reports get their time when a
    /// poll returns, so it should not block twice.
    pub(super) fn defers_probes(&self) -> bool {
        self.speed.as_ref().is_some_and(|it| it.has_acted)
    }

    fn until_next_stop_ms(&self) -> u64 {
        let holding = self.active.iter().filter(|it| it.stage == Stage::Holding);
        holding.map(|it| it.due_ms().saturating_sub(self.now_ms)).min().unwrap_or(u64::MAX)
    }

    /// Whether beginning a fault now would block this poll twice, or delay the end of another.
    pub(crate) fn defers_faults(&self) -> bool {
        self.speed.as_ref().is_some_and(|it| it.has_acted || self.until_next_stop_ms() < it.step_ms)
    }
}
