//! How many clusters run at once. A starved node misses its time-outs, so another run is admitted
//! only while the machine has CPU time and memory to spare.

use super::scheduler::Scheduler;
use super::workers::Workers;
use harness_run::executor::Cost;
use nix::sched::sched_getaffinity;
use nix::unistd::Pid;
use parking_lot::{Condvar, Mutex, MutexGuard};
use procfs::Current;
use std::time::{Duration, Instant};

/// Clusters mostly wait, so a core carries several.
const RUNS_PER_CORE_MAX: usize = 12;

/// The share of CPU time up to which runs are added.
const BUSY_MAX: f64 = 0.88;

const FREE_MEMORY_KIB_MIN: u64 = 1 << 20;

const SAMPLE_EVERY: Duration = Duration::from_millis(200);

/// How often a waiting thread looks at the load and at its reason to stop.
const POLL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Capacity {
    state: Mutex<State>,
    slot_freed: Condvar,
    pub(crate) workers: Workers,
}

#[derive(Debug)]
struct State {
    /// A number of runs that is admitted whatever the load.
    fixed: Option<usize>,
    running: usize,
    /// By purpose, the threads that wait for a slot.
    waiting: [usize; 2],
    /// It decides between the purposes while both wait.
    scheduler: Scheduler,
    are_cases_suspended: bool,
    /// Of all runs that have ended.
    cost: Cost,
    peak: usize,
    sampled: Instant,
    /// Idle and total clock ticks at that time.
    ticks: (u64, u64),
    /// The share of CPU time in use, once it is known.
    busy: Option<f64>,
    /// How many runs may go on until the next sample.
    allowed: usize,
}

/// What a run is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Case,
    Repetition,
}

impl Purpose {
    /// Its account and its share. The search keeps a part, so that one finding cannot hide others.
    fn account(self) -> (&'static str, u64, Self) {
        match self {
            Self::Case => ("search", 1, self),
            Self::Repetition => ("minimization", 3, self),
        }
    }
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// The right to one run, until it is dropped.
#[derive(Debug)]
pub(crate) struct Slot<'a>(&'a Capacity);

impl Capacity {
    pub fn new(fixed: Option<usize>) -> Self {
        let state = Mutex::new(State {
            fixed,
            running: 0,
            waiting: [0; 2],
            scheduler: Scheduler::default(),
            are_cases_suspended: false,
            cost: Cost::default(),
            peak: 0,
            sampled: Instant::now(),
            ticks: cpu_ticks().unwrap_or_default(),
            busy: None,
            allowed: 0,
        });
        Self { state, slot_freed: Condvar::new(), workers: Workers::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn admit_only_one(&self) {
        self.state().fixed = Some(1);
    }

    /// While cases are suspended, repetitions get every slot.
    pub(crate) fn suspend_cases(&self, are_suspended: bool) {
        self.state().are_cases_suspended = are_suspended;
    }

    /// The most runs that it may admit at once.
    pub fn limit(&self) -> usize {
        self.state().fixed.unwrap_or_else(|| RUNS_PER_CORE_MAX * cores())
    }

    /// Counts a run that has ended, and returns its cost in microseconds of CPU time. A run that
    /// only waits, or whose nodes are elsewhere, costs the part of the machine that its slot holds.
    pub(crate) fn charge(&self, purpose: Purpose, cost: Cost) -> u64 {
        let slot_us = 1000 * cost.wall_ms * cores() as u64 / self.limit() as u64;
        let cost_us = slot_us.max(1000 * (cost.own_cpu_ms + cost.children_cpu_ms));
        let mut state = self.state();
        state.cost += cost;
        state.scheduler.charge(purpose.account().0, cost_us);
        cost_us
    }

    /// Of the runs that have ended.
    pub(crate) fn mean_run_time(&self) -> Duration {
        let cost = self.state().cost;
        Duration::from_millis(cost.wall_ms / cost.runs.max(1))
    }

    /// The most runs that went on at once.
    pub(crate) fn peak(&self) -> usize {
        self.state().peak
    }

    /// Waits for a slot; nothing if `stop` came first.
    pub(crate) fn acquire(&self, purpose: Purpose, stop: &dyn Fn() -> bool) -> Option<Slot<'_>> {
        self.state().waiting[purpose as usize] += 1;
        let slot = loop {
            if stop() {
                break None;
            }
            let mut state = self.state();
            if state.admit(purpose) {
                break Some(Slot(self));
            }
            self.slot_freed.wait_for(&mut state, POLL);
        };
        self.state().waiting[purpose as usize] -= 1;
        slot
    }
}

impl State {
    fn admit(&mut self, purpose: Purpose) -> bool {
        let (running, is_contested) =
            (self.running, !self.waiting.contains(&0) && !self.are_cases_suspended);
        let accounts = [Purpose::Repetition, Purpose::Case].map(Purpose::account);
        if self.are_cases_suspended && purpose == Purpose::Case
            || is_contested && self.scheduler.most_due_first(accounts)[0] != purpose
            || !self.fixed.map_or_else(|| running == 0 || self.has_room(running), |it| running < it)
        {
            return false;
        }
        if is_contested {
            self.scheduler.take_turn(purpose.account().0, true);
        }
        self.running += 1;
        self.peak = self.peak.max(self.running);
        true
    }

    fn has_room(&mut self, running: usize) -> bool {
        if self.sampled.elapsed() < SAMPLE_EVERY {
            return running < self.allowed;
        }
        let cores = cores();
        let Some(ticks) = cpu_ticks() else { return running < cores };
        let (idle, total) =
            (ticks.0.saturating_sub(self.ticks.0), ticks.1.saturating_sub(self.ticks.1));
        let sample = 1.0 - idle as f64 / total.max(1) as f64;
        // Smoothed, since the clusters that pause now will be busy again.
        let busy = self.busy.map_or(sample, |busy| busy + (sample - busy) / 4.0);
        self.busy = Some(busy);
        (self.sampled, self.ticks) = (Instant::now(), ticks);
        let Cost { wall_ms, own_cpu_ms, children_cpu_ms, .. } = self.cost;
        let cores_per_run = (own_cpu_ms + children_cpu_ms) as f64 / wall_ms.max(1) as f64;
        self.allowed = match free_memory_kib() {
            Some(..=FREE_MEMORY_KIB_MIN) => 0,
            _ => allowed_runs(running, busy.max(sample), cores_per_run, cores),
        };
        running < self.allowed
    }
}

/// One more run than now, if the machine has time for it. Memory is used only some time after a
/// start, so even an idle machine gets no more at once.
fn allowed_runs(running: usize, busy: f64, cores_per_run: f64, cores: usize) -> usize {
    // Clusters that are still starting or electing use little CPU time now, and much later.
    let affordable = (BUSY_MAX * cores as f64 / cores_per_run).ceil() as usize;
    if busy < BUSY_MAX { (running + 1).min(affordable).min(RUNS_PER_CORE_MAX * cores) } else { 0 }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.0.state().running -= 1;
        self.0.slot_freed.notify_all();
    }
}

/// The idle ticks and all ticks of the CPUs that this process may use.
fn cpu_ticks() -> Option<(u64, u64)> {
    let allowed = sched_getaffinity(Pid::this()).ok()?;
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    ticks_of_cpus(&stat, |cpu| allowed.is_set(cpu).unwrap_or(false))
}

/// It has all CPUs if none is allowed, since some containers number theirs anew in this file.
fn ticks_of_cpus(stat: &str, is_allowed: impl Fn(usize) -> bool) -> Option<(u64, u64)> {
    let ticks_of = |line: &str| {
        let fields = line.split_whitespace().skip(1).take(8);
        let ticks: Vec<u64> = fields.filter_map(|field| field.parse().ok()).collect();
        Some((ticks.get(3)? + ticks.get(4)?, ticks.iter().sum::<u64>()))
    };
    let cpu_of = |line: &str| line.strip_prefix("cpu")?.split(' ').next()?.parse().ok();
    let own = stat.lines().filter(|line| cpu_of(line).is_some_and(&is_allowed));
    let sum = own.filter_map(ticks_of).reduce(|sum, cpu| (sum.0 + cpu.0, sum.1 + cpu.1));
    sum.or_else(|| ticks_of(stat.lines().next()?))
}

fn free_memory_kib() -> Option<u64> {
    Some(procfs::Meminfo::current().ok()?.mem_available? >> 10)
}

#[cfg(test)]
mod tests {
    use super::{Capacity, Cost, Purpose, allowed_runs, ticks_of_cpus};

    #[test]
    fn only_the_load_of_the_allowed_cpus_counts() {
        let stat = "cpu  90 0 10 100 0 0 0 0\ncpu0 90 0 10 0 0 0 0 0\ncpu1 0 0 0 100 0 0 0 0\n";
        for (allowed, expected) in [(0, (0, 100)), (1, (100, 100)), (7, (100, 200))] {
            assert_eq!(ticks_of_cpus(stat, |cpu| cpu == allowed), Some(expected));
        }
    }

    #[test]
    fn runs_are_added_by_the_spare_time_and_their_cost() {
        assert_eq!(allowed_runs(4, 0.2, 0.1, 2), 5);
        assert_eq!(allowed_runs(4, 0.95, 0.1, 2), 0, "a busy machine gets no replacement");
        assert_eq!(allowed_runs(2, 0.1, 0.9, 2), 2, "costly clusters only pause");
        assert_eq!(allowed_runs(1, 0.1, 0.0, 64), 2, "the cost is not known yet");
        assert_eq!(allowed_runs(24, 0.1, 0.01, 2), 24);
    }

    #[test]
    fn minimization_gets_three_quarters_of_the_time_however_long_its_runs_are() {
        for (case_ms, expected_cases) in [(1000, 25), (3000, 10)] {
            let (capacity, mut cases) = (Capacity::new(Some(1)), 0_u64);
            capacity.state().waiting = [1, 1];
            for _ in 0..100 {
                let is_case = capacity.state().admit(Purpose::Case);
                assert_ne!(is_case, capacity.state().admit(Purpose::Repetition));
                let (purpose, wall_ms) =
                    if is_case { (Purpose::Case, case_ms) } else { (Purpose::Repetition, 1000) };
                capacity.charge(purpose, Cost { wall_ms, ..Cost::default() });
                capacity.state().running = 0;
                cases += u64::from(is_case);
            }
            assert!(cases.abs_diff(expected_cases) <= 1, "{cases}");
        }
    }
}
