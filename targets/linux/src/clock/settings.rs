//! What a clock of a process shows, as a function of the true time. Pure.
//!
//! The instructions in [`super::sys`] compute the same from the same words, in the process. Here it
//! is computed for those who ask the kernel by themselves, and to see what a process is shown.

/// A fraction of one, as the instructions take it: 2^32 is one.
const ONE: i64 = 1 << 32;

/// How many words the instructions read.
const WORDS: usize = 8;

/// The length of the settings of one clock, in bytes.
pub(super) const BYTES: usize = WORDS * 8;

/// How one clock goes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Settings {
    /// The true time from which everything else counts.
    pub(super) set_at_ns: i64,
    /// How far it was ahead at that moment.
    pub(super) ahead_ns: i64,
    /// How much faster it runs; [`ONE`] is twice as fast.
    rate: i64,
    /// The length of a period in which it jumps ahead and back; zero if it does not.
    period_ns: i64,
    strobe_ns: i64,
    /// It shows no less than this.
    pub(super) floor_ns: i64,
    /// One if it stands still where it would have to jump back.
    never_back: i64,
}

impl Settings {
    /// A clock that is this far ahead at a moment, runs at this rate, and jumps to and fro.
    pub(super) fn new(
        set_at_ns: i64,
        ahead_ns: i64,
        clock: &targets_core::environment::Clock,
    ) -> Self {
        let rate = i64::from(clock.rate_ppm.max(-999_999)) * ONE / 1_000_000;
        let (period_ns, strobe_ns) = clock.strobe.map_or((0, 0), |strobe| {
            (i64::from(strobe.period_ms.max(1)) * 1_000_000, i64::from(strobe.ahead_ms) * 1_000_000)
        });
        Self { set_at_ns, ahead_ns, rate, period_ns, strobe_ns, floor_ns: 0, never_back: 0 }
    }

    /// The same for a monotonic clock, which has shown this much already.
    pub(super) fn monotonic(self, shown_ns: i64) -> Self {
        let begins_at_ns = self.set_at_ns + self.ahead_ns + self.strobe_ns;
        let floor_ns = if shown_ns > begins_at_ns { shown_ns } else { 0 };
        Self { floor_ns, never_back: 1, ..self }
    }

    /// Whether the clock shows the true time from this moment on.
    pub(super) fn is_true_from(&self, true_ns: i64) -> bool {
        (self.ahead_ns, self.rate, self.strobe_ns) == (0, 0, 0) && self.floor_ns <= true_ns
    }

    /// What the clock shows.
    pub(super) fn shown_ns(&self, true_ns: i64) -> i64 {
        let mut shown_ns = self.steady_ns(true_ns);
        if self.period_ns > 0 {
            let behind_half_ns = self.behind_half_ns(true_ns);
            if behind_half_ns < 0 {
                shown_ns += self.strobe_ns;
            } else if self.never_back == 1 {
                let gained_ns = behind_half_ns + self.gained_ns(behind_half_ns);
                shown_ns += (self.strobe_ns - gained_ns).max(0);
            }
        }
        shown_ns.max(self.floor_ns)
    }

    /// The true time at which the clock shows a deadline: from `now_ns` to some years later.
    pub(super) fn reaches_at_ns(&self, deadline_ns: i64, now_ns: i64) -> i64 {
        let has_reached = |after_ns: i64| self.shown_ns(now_ns + after_ns) >= deadline_ns;
        let (mut early_ns, mut late_ns) = (-1, 0);
        while !has_reached(late_ns) && late_ns < 1 << 56 {
            (early_ns, late_ns) = (late_ns, 2 * late_ns + 1);
        }
        while late_ns - early_ns > 1 {
            let middle_ns = early_ns.midpoint(late_ns);
            *if has_reached(middle_ns) { &mut late_ns } else { &mut early_ns } = middle_ns;
        }
        now_ns + late_ns
    }

    /// How far the clock is ahead, or would be if it could go back.
    pub(super) fn wants_ahead_ns(&self, true_ns: i64) -> i64 {
        let jumps = self.period_ns > 0 && self.behind_half_ns(true_ns) < 0;
        self.steady_ns(true_ns) - true_ns + if jumps { self.strobe_ns } else { 0 }
    }

    fn steady_ns(&self, true_ns: i64) -> i64 {
        true_ns + self.ahead_ns + self.gained_ns(true_ns - self.set_at_ns)
    }

    fn gained_ns(&self, since_ns: i64) -> i64 {
        ((i128::from(since_ns) * i128::from(self.rate)) >> 32) as i64
    }

    /// How far the period has come beyond its half.
    fn behind_half_ns(&self, true_ns: i64) -> i64 {
        (true_ns - self.set_at_ns).rem_euclid(self.period_ns) - self.period_ns / 2
    }

    /// As the instructions read it.
    pub(super) fn to_bytes(self) -> [u8; BYTES] {
        let Self { set_at_ns, ahead_ns, rate, period_ns, strobe_ns, floor_ns, never_back } = self;
        let words = [set_at_ns, ahead_ns, rate, period_ns, strobe_ns, floor_ns, never_back, 0_i64];
        let mut bytes = [0; BYTES];
        for (place, word) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(words) {
            *place = word.to_le_bytes();
        }
        bytes
    }

    /// As the instructions find it.
    pub(super) fn from_bytes(bytes: &[u8; BYTES]) -> Self {
        let mut words = [0_i64; WORDS];
        for (word, place) in words.iter_mut().zip(bytes.as_chunks::<8>().0) {
            *word = i64::from_le_bytes(*place);
        }
        let [set_at_ns, ahead_ns, rate, period_ns, strobe_ns, floor_ns, never_back, _] = words;
        Self { set_at_ns, ahead_ns, rate, period_ns, strobe_ns, floor_ns, never_back }
    }
}
