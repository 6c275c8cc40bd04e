//! The progress of a run or a search, as the text of an activity on standard error.

use crate::terminal::activity::{Activity, lock};
use crate::terminal::output::tell;
use crate::terminal::{self, preferences};
use parking_lot::Mutex;
use std::time::Duration;

/// The text changes at most this often.
const UPDATE_EVERY_NS: u64 = 100_000_000;
/// The rate of operations is a mean over this time.
const RATE_WINDOW_NS: u64 = 1_000_000_000;

/// Completions so far, for the progress line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompletionCounts {
    /// Acknowledged.
    pub ok: u64,
    /// Certainly not done.
    pub fail: u64,
    /// Unknown.
    pub info: u64,
}

/// Shows how far a run is.
#[derive(Debug)]
pub struct Progress {
    kind: terminal::Progress,
    /// From the first text until `finish`.
    activity: Mutex<Option<Activity>>,
    phase: &'static str,
    shown_ns: u64,
    shown_ok: u64,
}

impl Progress {
    /// Progress of the kind that was asked for.
    pub fn new(asked: terminal::Progress) -> Self {
        let kind = preferences::progress(asked);
        Self { kind, activity: Mutex::default(), phase: "", shown_ns: 0, shown_ok: 0 }
    }

    /// A part of the run begins.
    pub fn phase(&mut self, phase: &'static str, now_ns: u64) {
        self.phase = phase;
        if self.kind == terminal::Progress::Plain {
            tell(&format!("{:7.1} s  {phase}", now_ns as f64 / 1e9));
        }
        self.show(phase.to_owned());
    }

    /// Operations go on.
    pub fn tick(&mut self, now_ns: u64, length: Option<Duration>, counts: CompletionCounts) {
        let Some(elapsed_ns) = self.due(now_ns, RATE_WINDOW_NS) else { return };
        let rate = (counts.ok - self.shown_ok) as f64 / (elapsed_ns as f64 / 1e9);
        self.shown_ok = counts.ok;
        let of = length.map_or(String::new(), |length| format!(" of {:.0}", length.as_secs_f64()));
        self.show(format!(
            "{}, at {:.0}{of} s: {} ok ({rate:.0}/s), {} failed, {} indeterminate",
            self.phase,
            now_ns as f64 / 1e9,
            counts.ok,
            counts.fail,
            counts.info
        ));
    }

    /// Something else than a run goes on, for so long now.
    pub fn line(&mut self, now_ns: u64, line: impl FnOnce() -> String) {
        if self.due(now_ns, UPDATE_EVERY_NS).is_some() {
            self.show(line());
        }
    }

    /// Whether something should be shown again: the time since it was last.
    fn due(&mut self, now_ns: u64, every_ns: u64) -> Option<u64> {
        // The clock starts again when a simulated run goes on to its crash states.
        let elapsed_ns = now_ns.abs_diff(self.shown_ns);
        if self.kind == terminal::Progress::None || elapsed_ns < every_ns {
            return None;
        }
        self.shown_ns = now_ns;
        Some(elapsed_ns)
    }

    fn show(&self, line: String) {
        if self.kind != terminal::Progress::None {
            lock(&self.activity).get_or_insert_with(|| Activity::begin(self.kind, "")).update(line);
        }
    }

    /// The run is over; the live line goes away.
    pub fn finish(&self) {
        *lock(&self.activity) = None;
    }
}
