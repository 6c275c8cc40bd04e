//! How many clusters run at once. A starved node misses its time-outs, so another run is admitted
//! only while the machine has CPU time and memory to spare.

use super::workers::Workers;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Clusters mostly wait, so a core carries several.
const RUNS_PER_CORE_MAX: usize = 12;

/// The share of CPU time up to which runs are admitted.
const BUSY_MAX: f64 = 0.7;

/// Repetitions are about half as long as cases.
const REPETITIONS_IN_A_ROW_MAX: usize = 4;

/// For so long after a repetition has begun, more are expected.
const ROUND: Duration = Duration::from_secs(20);

const FREE_MEMORY_KIB_MIN: u64 = 1 << 20;

/// The load is sampled this often, and at most one run is admitted for each sample.
const SAMPLE_EVERY: Duration = Duration::from_millis(400);

#[derive(Debug)]
#[doc(hidden)]
pub struct Capacity {
    state: Mutex<State>,
    pub(super) workers: Workers,
}

#[derive(Debug)]
struct State {
    /// A number of runs that is admitted whatever the load.
    fixed: Option<usize>,
    cases: usize,
    repetitions: usize,
    waiting_repetitions: usize,
    waiting_cases: usize,
    repetitions_in_a_row: usize,
    are_cases_suspended: bool,
    /// When the last repetition began.
    repeated: Instant,
    peak: usize,
    sampled: Instant,
    /// Idle and total clock ticks at that time.
    ticks: (u64, u64),
    /// The share of CPU time in use, once it is known.
    busy: Option<f64>,
}

/// What a run is for. Repetitions of a finding come before new cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Purpose {
    Case,
    Repetition,
}

/// The right to one run, until it is dropped.
#[derive(Debug)]
pub(crate) struct Slot<'a>(&'a Capacity, Purpose);

impl Capacity {
    pub fn new(fixed: Option<usize>) -> Self {
        let state = Mutex::new(State {
            fixed,
            cases: 0,
            repetitions: 0,
            waiting_repetitions: 0,
            waiting_cases: 0,
            repetitions_in_a_row: 0,
            are_cases_suspended: false,
            repeated: Instant::now(),
            peak: 0,
            sampled: Instant::now(),
            ticks: cpu_ticks().unwrap_or_default(),
            busy: None,
        });
        Self { state, workers: Workers::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn admit_only_one(&self) {
        self.state().fixed = Some(1);
    }

    /// While cases are suspended, repetitions get every slot.
    pub(super) fn suspend_cases(&self, are_suspended: bool) {
        self.state().are_cases_suspended = are_suspended;
    }

    /// The most runs that it may admit at once.
    pub fn limit(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        self.state().fixed.unwrap_or_else(|| RUNS_PER_CORE_MAX * cores())
    }

    /// The most runs that went on at once.
    pub(crate) fn peak(&self) -> usize {
        self.state().peak
    }

    /// Waits for a slot; nothing if `stop` came first.
    pub(crate) fn acquire(&self, purpose: Purpose, stop: &dyn Fn() -> bool) -> Option<Slot<'_>> {
        *self.state().waiting(purpose) += 1;
        let slot = loop {
            if stop() {
                break None;
            }
            if self.state().admit(purpose) {
                break Some(Slot(self, purpose));
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        *self.state().waiting(purpose) -= 1;
        slot
    }
}

impl State {
    fn count(&mut self, purpose: Purpose) -> &mut usize {
        match purpose {
            Purpose::Case => &mut self.cases,
            Purpose::Repetition => &mut self.repetitions,
        }
    }

    fn waiting(&mut self, purpose: Purpose) -> &mut usize {
        match purpose {
            Purpose::Case => &mut self.waiting_cases,
            Purpose::Repetition => &mut self.waiting_repetitions,
        }
    }

    fn admit(&mut self, purpose: Purpose) -> bool {
        let running = self.cases + self.repetitions;
        // The search keeps a third of the runs, so that one finding cannot hide the others.
        // Where fewer than three go on at once, it takes turns instead.
        let is_search_due =
            self.cases == 0 && self.repetitions_in_a_row >= REPETITIONS_IN_A_ROW_MAX;
        // Cases that fill the gaps between rounds of repetitions would delay the next round.
        let is_between_rounds = self.fixed.is_none()
            && self.repetitions > 0
            && self.cases >= (self.peak / 3).max(1)
            && self.repeated.elapsed() < ROUND;
        let yields = match purpose {
            _ if self.are_cases_suspended => purpose == Purpose::Case,
            Purpose::Case => {
                self.waiting_repetitions > 0 && 3 * (self.cases + 1) > running + 1 && !is_search_due
                    || is_between_rounds
            }
            Purpose::Repetition => self.waiting_cases > 0 && is_search_due,
        };
        let is_admitted = !yields
            && self.fixed.map_or_else(|| running == 0 || self.has_room(running), |it| running < it);
        *self.count(purpose) += usize::from(is_admitted);
        if is_admitted {
            let is_repetition = purpose == Purpose::Repetition;
            if is_repetition {
                self.repeated = Instant::now();
            }
            self.repetitions_in_a_row =
                if is_repetition { self.repetitions_in_a_row + 1 } else { 0 };
        }
        self.peak = self.peak.max(self.cases + self.repetitions);
        is_admitted
    }

    fn has_room(&mut self, running: usize) -> bool {
        if self.sampled.elapsed() < SAMPLE_EVERY {
            return false;
        }
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let Some(ticks) = cpu_ticks() else { return running < cores };
        let (idle, total) =
            (ticks.0.saturating_sub(self.ticks.0), ticks.1.saturating_sub(self.ticks.1));
        let sample = 1.0 - idle as f64 / total.max(1) as f64;
        // Smoothed, since the clusters that pause now will be busy again.
        let busy = self.busy.map_or(sample, |busy| busy + (sample - busy) / 3.0);
        self.busy = Some(busy);
        (self.sampled, self.ticks) = (Instant::now(), ticks);
        running < RUNS_PER_CORE_MAX * cores
            && busy.max(sample) < BUSY_MAX
            && free_memory_kib().is_none_or(|free| free > FREE_MEMORY_KIB_MIN)
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        *self.0.state().count(self.1) -= 1;
    }
}

fn cpu_ticks() -> Option<(u64, u64)> {
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let fields = stat.lines().next()?.split_whitespace().skip(1).take(8);
    let ticks: Vec<u64> = fields.filter_map(|field| field.parse().ok()).collect();
    Some((ticks.get(3)? + ticks.get(4)?, ticks.iter().sum()))
}

fn free_memory_kib() -> Option<u64> {
    let info = std::fs::read_to_string("/proc/meminfo").ok()?;
    info.split_once("MemAvailable:")?.1.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{Capacity, Purpose};

    #[test]
    fn repetitions_come_first_but_leave_a_third_to_the_search() {
        let capacity = Capacity::new(Some(3));
        let mut state = capacity.state();
        state.waiting_repetitions = 1;
        let order = [
            Purpose::Case,
            Purpose::Repetition,
            Purpose::Repetition,
            Purpose::Case,
            Purpose::Repetition,
        ];
        assert_eq!(order.map(|purpose| state.admit(purpose)), [false, true, true, true, false]);
    }

    #[test]
    fn with_one_run_at_a_time_the_search_still_gets_turns() {
        let capacity = Capacity::new(Some(1));
        let mut state = capacity.state();
        (state.waiting_repetitions, state.waiting_cases) = (1, 1);
        let mut cases = 0;
        for _ in 0..10 {
            assert!(state.admit(Purpose::Repetition) || state.admit(Purpose::Case));
            cases += std::mem::take(&mut state.cases);
            state.repetitions = 0;
        }
        assert_eq!(cases, 2);
    }
}
