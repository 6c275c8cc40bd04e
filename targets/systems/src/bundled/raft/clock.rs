//! The log's own time: what a leader writes beside every command, so that all copies of a state
//! machine agree on what has run out.
//!
//! Clocks of different nodes have nothing in common, and any of them may jump. So the log's time is
//! no node's clock: a leader begins at the latest time that its log knows, and counts on from there
//! by its own clock.
//!
//! ```text
//!   leader A  ... 70  80  90 (A's clock jumps by an hour) 3700  3710 | A is gone
//!   leader B                                                          3710  3720  ...
//! ```
//!
//! * **It never goes back**, whoever leads. The successor of a leader whose clock was ahead goes on
//!   from there; with a time of its own it would stand still until its clock has caught up.
//! * **It is never ahead of what has passed** since an entry was written, if clocks go at the right
//!   rate: the time between two leaders does not count. What is granted for a second of the log's
//!   time is kept for at least a second.

/// A leader's view of the log's time.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogClock {
    time_ns: u64,
    /// The node's own clock when it was last looked at.
    seen_ns: u64,
}

impl LogClock {
    /// Goes on from a time of the log.
    pub(super) fn new(time_ns: u64, now_ns: u64) -> Self {
        Self { time_ns, seen_ns: now_ns }
    }

    /// The log's time when the node's own clock shows `now_ns`.
    pub(super) fn at(&mut self, now_ns: u64) -> u64 {
        self.time_ns = self.time_ns.saturating_add(now_ns.saturating_sub(self.seen_ns));
        self.seen_ns = now_ns;
        self.time_ns
    }
}

#[cfg(test)]
mod tests {
    use super::LogClock;

    #[test]
    fn it_counts_on_whatever_the_nodes_clock_shows() {
        let mut clock = LogClock::new(3710, 50);
        assert_eq!(clock.at(60), 3720);
        assert_eq!(clock.at(20), 3720, "a clock that is set back adds nothing");
        assert_eq!(clock.at(25), 3725, "and goes on from there");
    }
}
