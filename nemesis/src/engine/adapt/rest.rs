//! Holds the next fault back until the system has done some work, since a fault tests nothing on a
//! system that is still down.

use crate::engine::ServiceReport;

/// The longest wait. A system that needs more is left to the check of recovery.
const WAIT_MS_MAX: u64 = 30_000;

/// The baseline needs more work, since it has to show how each node serves each function.
const BASELINE_FACTOR: u64 = 3;

#[derive(Debug, Default)]
pub(super) struct Rest {
    /// How many operations have to succeed. Nothing if faults do not wait.
    work: Option<u64>,
    limit_ms: u64,
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Rested,
    /// The work counts from the moment at which both reads and writes are served again.
    Waiting { since_ms: u64, answers_at_recovery: Option<u64>, is_baseline: bool },
    /// A wait has expired. No other begins until the system serves, so a dead one costs only one.
    Unresponsive { since_ms: u64 },
}

impl Rest {
    /// It begins at once, so that the first fault waits for a baseline.
    pub(super) fn new(work: Option<u64>, main_phase_ms: u64) -> Self {
        let baseline = State::Waiting { since_ms: 0, answers_at_recovery: None, is_baseline: true };
        let state = if work.is_some() { baseline } else { State::Rested };
        Self { work, limit_ms: WAIT_MS_MAX.min(main_phase_ms), state }
    }

    pub(super) fn begin(&mut self, now_ms: u64) {
        if self.work.is_some() && !matches!(self.state, State::Unresponsive { .. }) {
            self.state =
                State::Waiting { since_ms: now_ms, answers_at_recovery: None, is_baseline: false };
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.state, State::Waiting { .. })
    }

    /// Whether a system that does not serve has kept the run waiting long enough after `--time`.
    pub(super) fn is_hopeless(&self, now_ms: u64, main_phase_ms: u64) -> bool {
        matches!(self.state, State::Unresponsive { .. }) && now_ms >= main_phase_ms + WAIT_MS_MAX
    }

    pub(super) fn needs_reports(&self) -> bool {
        self.state != State::Rested
    }

    pub(super) fn observe(&mut self, report: ServiceReport) {
        match &mut self.state {
            State::Waiting { since_ms, answers_at_recovery, is_baseline }
                if report.served_ms > *since_ms =>
            {
                let done = report.answers - *answers_at_recovery.get_or_insert(report.answers);
                let factor = if *is_baseline { BASELINE_FACTOR } else { 1 };
                if Some(done / factor) >= self.work {
                    self.state = State::Rested;
                }
            }
            State::Unresponsive { since_ms } if report.served_ms > *since_ms => {
                self.state = State::Rested;
            }
            _ => {}
        }
    }

    pub(super) fn expire(&mut self, now_ms: u64) {
        if let State::Waiting { since_ms, .. } = self.state
            && now_ms >= since_ms + self.limit_ms
        {
            self.state = State::Unresponsive { since_ms: now_ms };
        }
    }
}
