//! Executes the runs of a search: in memory, or in a child process with a directory of its own.

use super::capacity::{Capacity, Purpose};
use crate::analysis::observation::Observation;
use checkers_core::reason::Reason;
use harness_case::TestCase;
use harness_case::backends::{KeptProjects, Selection};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::harmless_sentence;
use harness_run::executor::{self, Cost, ExecutionError, Output};
use harness_run::shortcuts::Shortcuts;
use harness_run::trial::events;
use harness_store::RunDir;
use harness_store::crash_states::STALLED;
use harness_store::history_file::{self, ReadAs};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use targets_code::coverage;

/// The directory below a hunt's that holds its runs.
pub(crate) const RUNS: &str = "runs";

/// The directory among the runs that holds prepared data.
const DATA_CACHE: &str = "prepared";

/// One case in so many prepares its own data, which may differ each time.
const UNCACHED_ONE_IN: u64 = 8;

/// A case that has been down for so long without a fault is finished even if the time is up.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// After so long, a case that the user interrupts is repeated when the hunt is resumed.
const REPEATED_AFTER: Duration = Duration::from_secs(5);

/// The part of a hunt that a run belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Phase {
    Calibration,
    Search,
    CrashStates,
    Repetitions,
}

impl Phase {
    /// How the directories of its runs begin.
    pub(crate) fn prefix(self) -> &'static str {
        match self {
            Self::Calibration => "calibration-",
            Self::Search | Self::CrashStates => "case-",
            Self::Repetitions => "repeat-",
        }
    }

    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Calibration => "measuring the system",
            Self::Search => "search",
            Self::CrashStates => "crash states",
            Self::Repetitions => "repetitions",
        }
    }
}

/// Executes the runs of a hunt, or of `shrink`.
pub struct Runner<'a> {
    pub directory: PathBuf,
    pub capacity: Capacity,
    cancelled: &'a (dyn Fn() -> bool + Sync),
    /// When runs end, except those that may show that the system does not recover.
    pub deadline: Option<Instant>,
    /// Whether runs are only counted, and none is kept.
    pub is_verdict_only: bool,
    /// Why no further run may begin.
    halt: OnceLock<(Ending, String)>,
    has_shared_nodes: AtomicBool,
    repetitions: AtomicU64,
    costs: Mutex<BTreeMap<Phase, Cost>>,
    /// Set once a run may have created it.
    data_cache: OnceLock<PathBuf>,
    projects: KeptProjects,
    /// It stands in for the child processes.
    #[cfg(test)]
    pub(crate) fake_executor: Option<&'a (dyn Fn(&TestCase) -> Observation + Sync)>,
}

/// Why a run has no verdict.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AttemptError {
    #[error("the run was interrupted")]
    Interrupted,
    #[error("{0}")]
    Failed(String),
    /// No other run would do better.
    #[error(transparent)]
    Broken(Failure),
}

impl<'a> Runner<'a> {
    pub fn new(
        directory: PathBuf,
        environment: &Selection,
        threads: Option<usize>,
        cancelled: &'a (dyn Fn() -> bool + Sync),
    ) -> Self {
        // A simulated run takes one core, and no load changes its result.
        let threads =
            threads.or(environment.is_simulated().then(|| executor::parallelism(environment)));
        let (capacity, halt) = (Capacity::new(threads), OnceLock::new());
        Self {
            projects: KeptProjects::new(directory.join(RUNS).join("projects")),
            directory,
            capacity,
            cancelled,
            deadline: None,
            is_verdict_only: false,
            halt,
            has_shared_nodes: AtomicBool::new(false),
            repetitions: AtomicU64::new(0),
            costs: Mutex::default(),
            data_cache: OnceLock::new(),
            #[cfg(test)]
            fake_executor: None,
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_aborted() || self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Whether it is stopped for another reason than its deadline.
    pub(crate) fn is_aborted(&self) -> bool {
        self.halt.get().is_some() || (self.cancelled)()
    }

    /// Ends all runs. Only the first reason counts.
    pub(crate) fn halt(&self, ending: Ending, why: String) {
        let _ = self.halt.set((ending, why));
    }

    /// Lets runs take turns from now on, because they use the same nodes.
    pub fn share_nodes(&self) {
        self.capacity.admit_only_one();
        self.has_shared_nodes.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_shared_nodes(&self) -> bool {
        self.has_shared_nodes.load(Ordering::Relaxed)
    }

    pub fn why_halted(&self) -> Option<&(Ending, String)> {
        self.halt.get()
    }

    /// How many runs have repeated a finding.
    pub fn repetitions(&self) -> u64 {
        self.repetitions.load(Ordering::Relaxed)
    }

    /// Those of the runs of processes that no journal has taken yet.
    pub(crate) fn costs(&self) -> MutexGuard<'_, BTreeMap<Phase, Cost>> {
        self.costs.lock()
    }

    /// The runs that may go on at once share half of the free disk space.
    pub(crate) fn free_bytes_per_run(&self) -> Option<u64> {
        let disk = nix::sys::statvfs::statvfs(&self.directory).ok()?;
        Some(disk.blocks_available() * disk.fragment_size() / 2 / self.capacity.limit() as u64)
    }

    fn store_of(&self, phase: Phase, name: &str) -> PathBuf {
        self.directory.join(RUNS).join(format!("{}{name}", phase.prefix()))
    }

    /// Executes a repetition; the caller has a slot.
    pub(crate) fn repeat(
        &self,
        case: &TestCase,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observation, AttemptError> {
        let number = self.repetitions.fetch_add(1, Ordering::Relaxed);
        self.run(case, Phase::Repetitions, &format!("{}-{number}", case.seed.0), stop)
    }

    /// Executes a repetition even after the deadline.
    pub(crate) fn repeat_to_the_end(&self, case: &TestCase) -> Result<Observation, AttemptError> {
        self.repeat_until(case, &|| self.is_aborted())
    }

    /// Executes a repetition that only `stop` ends early.
    pub(crate) fn repeat_until(
        &self,
        case: &TestCase,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observation, AttemptError> {
        let number = self.repetitions.fetch_add(1, Ordering::Relaxed);
        let store = self.store_of(Phase::Repetitions, &format!("{}-{number}", case.seed.0));
        self.run_in(case, Phase::Repetitions, store, stop)
    }

    /// As [`Self::run`], for processes that go on after the deadline.
    pub(crate) fn run_to_the_end(
        &self,
        case: &TestCase,
        phase: Phase,
        name: &str,
    ) -> Result<Observation, AttemptError> {
        self.run_in(case, phase, self.store_of(phase, name), &|| self.is_aborted())
    }

    /// Executes a run in the directory of this name; the caller has a slot.
    pub(crate) fn run(
        &self,
        case: &TestCase,
        phase: Phase,
        name: &str,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observation, AttemptError> {
        if case.runs_in_memory() {
            let observed = Observation::simulate(case.clone(), &|| self.is_stopped() || stop());
            return observed.map_err(AttemptError::Broken)?.ok_or(AttemptError::Interrupted);
        }
        let store = self.store_of(phase, name);
        let is_spared = OnceCell::new();
        let is_recovering = || RunDir::all(&store).iter().any(|run| run.file(STALLED).exists());
        let is_late = || {
            self.is_stopped()
                && !is_recovering()
                && !is_spared.get_or_init(|| stalled_for(case, &store) >= STALLED_AFTER)
        };
        self.run_in(case, phase, store.clone(), &|| self.is_aborted() || stop() || is_late())
    }

    fn run_in(
        &self,
        case: &TestCase,
        phase: Phase,
        store: PathBuf,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observation, AttemptError> {
        #[cfg(test)]
        if let Some(execute) = self.fake_executor {
            return Ok(execute(case));
        }
        if case.publishes_on_host() {
            self.capacity.admit_only_one();
        }
        // Repetitions show that a finding does not depend on the cache.
        let uses_cache =
            phase != Phase::Repetitions && !case.seed.0.is_multiple_of(UNCACHED_ONE_IN);
        let data_cache = uses_cache.then(|| {
            self.data_cache.get_or_init(|| self.directory.join(RUNS).join(DATA_CACHE)).clone()
        });
        let shortcuts = &Shortcuts {
            defers_report: true,
            is_verdict_only: self.is_verdict_only,
            skips_stacks: self.is_verdict_only || phase == Phase::Calibration,
            data_cache,
            coverage: case.spec.coverage.then(|| self.directory.join(coverage::DIRECTORY)),
            backend_variables: self.projects.variables(),
        };
        let output = Output::Searched { store: &store, log: "log.txt", shortcuts };
        let observed = match executor::execute(case, output, stop) {
            Ok(execution) => {
                let cost = execution.run.iter().fold(execution.cost, Cost::with_own_time_of);
                *self.costs().entry(phase).or_default() += cost;
                let purpose =
                    if phase == Phase::Repetitions { Purpose::Repetition } else { Purpose::Case };
                let cost_us = self.capacity.charge(purpose, cost);
                let mut observed =
                    execution.run.clone().and_then(|run| Observation::read(run).ok());
                observed.iter_mut().for_each(|it| it.cost_us = cost_us);
                if observed.as_ref().is_some_and(|it| it.events.shared_socket.is_some()) {
                    self.capacity.admit_only_one();
                }
                if let Some(run) = execution.run.filter(|run| events::read(run).is_exclusive)
                    && self.protect_service(&run, execution.ending)
                {
                    // `tribunal heal` needs the run.
                    harness_run::verdict::report_page::write_if_missing(&run);
                    return observed
                        .filter(|it| it.violation.is_some())
                        .ok_or(AttemptError::Interrupted);
                }
                match (execution.ending, observed) {
                    (Ending::Interrupted, _) => Err(AttemptError::Interrupted),
                    (Ending::FaultsRemain, Some(it))
                        if it
                            .run
                            .iter()
                            .flat_map(RunDir::record)
                            .any(|it| it.facts.interrupted) =>
                    {
                        Err(AttemptError::Interrupted)
                    }
                    (_, observed) => {
                        observed.ok_or(AttemptError::Failed(message(&execution.last_lines)))
                    }
                }
            }
            Err(_) if stop() => Err(AttemptError::Interrupted),
            Err(ExecutionError::Exited { last_lines, .. }) => {
                Err(AttemptError::Failed(message(&last_lines)))
            }
            Err(error) => Err(AttemptError::Failed(error.to_string())),
        };
        match &observed {
            // Nobody knows in what state it has left them, and `tribunal heal` needs the run.
            Err(AttemptError::Failed(why)) if self.has_shared_nodes() => {
                self.halt(
                    Ending::Unknown,
                    format!("{why}\nsee {}", harness_config::terminal::shell::path(&store)),
                );
            }
            // The path that the simulator lacks may be the one with the bug.
            Err(AttemptError::Failed(why))
                if phase == Phase::Search
                    && RunDir::all(&store)
                        .iter()
                        .any(harness_run::trial::programs::is_unsupported) =>
            {
                self.halt(Ending::Unknown, why.clone());
                drop(std::fs::remove_dir_all(&store));
            }
            Err(AttemptError::Interrupted)
                if phase == Phase::Search
                    && (self.cancelled)()
                    && stalled_case(&store).is_some() => {}
            Err(_) => drop(std::fs::remove_dir_all(&store)),
            Ok(_) => {}
        }
        observed.map(|observed| observed.owning(store))
    }

    /// Lets runs on shared nodes go one at a time, and ends them when a run has left faults or
    /// breached a limit. Says whether it has.
    fn protect_service(&self, run: &RunDir, ending: Ending) -> bool {
        self.share_nodes();
        let path = harness_config::terminal::shell::path(run.path());
        match harness_run::trial::warnings::read(run).find(Reason::StoppedEarly) {
            _ if ending == Ending::FaultsRemain
                || harness_case::backends::registry::is_unhealed(run) =>
            {
                harness_config::exit::note_remaining_faults(
                    run.path().ancestors().nth(2).unwrap_or(run.path()),
                );
                self.halt(
                    Ending::FaultsRemain,
                    format!("faults may remain; run: tribunal heal {path}"),
                );
            }
            Some(why) => {
                self.halt(Ending::Unknown, format!("{}; see {path}", harmless_sentence(why)));
            }
            None => return false,
        }
        true
    }
}

impl Drop for Runner<'_> {
    fn drop(&mut self) {
        // What stays is removed when the hunt is resumed.
        let _ = self.data_cache.get().map(std::fs::remove_dir_all);
    }
}

/// The error message of a run that has no verdict.
fn message(last_lines: &[String]) -> String {
    // Earlier lines with this prefix report progress.
    let start = last_lines.iter().rposition(|line| line.starts_with("tribunal: ")).unwrap_or(0);
    last_lines[start..].join("\n").trim_start_matches("tribunal: ").to_owned()
}

/// The case of an interrupted run whose system might never have recovered, and its downtime.
pub(crate) fn stalled_case(store: &Path) -> Option<(TestCase, Duration)> {
    let (record, spec) = RunDir::all(store).pop()?.record_and_case().ok()?;
    let case = TestCase::of_stored(&record, spec).ok()?;
    let downtime = stalled_for(&case, store);
    (downtime >= REPEATED_AFTER).then_some((case, downtime))
}

/// For how long the run in this store has been in an outage that no fault explains.
fn stalled_for(case: &TestCase, store: &Path) -> Duration {
    let outages = || {
        let file = RunDir::all(store).pop()?.history().ok()?;
        let history = history_file::load(&file, ReadAs::default()).ok()?.reading.history;
        Some(harness_run::verdict::recovery::expectation(case, &history)?.outages(&history))
    };
    outages().into_iter().flatten().map(|outage| outage.fault_free_time()).max().unwrap_or_default()
}
