//! One run of a hunt: executed in a directory of its own, and read back.

use super::capacity::Capacity;
use super::recipe::Recipe;
use super::symptom::Symptom;
use crate::case::TestCase;
use crate::exit::{Ending, Failure};
use crate::run::executor::outcome::{CaseOutcome, TriedCase, outcome};
use crate::run::executor::{self, ExecutionError, Output};
use crate::run::trial::events::{self, EventsFile};
use crate::store::RunDir;
use crate::store::history_file::{self, ReadAs};
use crate::terminal::screen::harmless_sentence;
use crate::verdict::injected::{TimedStep, timed_steps};
use checkers::history::notes::{FaultStep, Note, Phase};
use checkers::history::{EventType, History, Process};
use checkers::reason::Reason;
use checkers::verdict::Verdict;
use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The directory below a hunt's that holds its runs.
pub(crate) const RUNS: &str = "runs";

/// A case that has been down for so long without a fault is finished even if the time is up.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// Executes the runs of a hunt, or of `shrink`.
pub(crate) struct Runner<'a> {
    pub(crate) directory: PathBuf,
    pub(crate) capacity: Capacity,
    cancelled: &'a (dyn Fn() -> bool + Sync),
    /// When runs end, except those that may show that the system does not recover.
    pub(crate) deadline: Option<Instant>,
    /// Why no further run may begin.
    halt: OnceLock<(Ending, String)>,
    has_shared_nodes: AtomicBool,
    repetitions: AtomicU64,
    /// No further repetition begins after so many.
    pub(crate) repetitions_max: u64,
}

/// What a run has shown. Its directory is removed with it, unless it is kept.
#[derive(Debug)]
pub(crate) struct Observed {
    pub(crate) run: RunDir,
    pub(crate) spec: TestCase,
    pub(crate) tried: TriedCase,
    /// With a sentence of the evidence.
    pub(crate) violation: Option<(Symptom, String)>,
    /// When the operations of the evidence ended. Times count from the main phase.
    pub(crate) evidence_ms: Vec<u64>,
    pub(crate) steps: Vec<TimedStep>,
    pub(crate) events: EventsFile,
    pub(crate) main_ms: u64,
    /// When a new leader was seen.
    pub(crate) elections_ms: Vec<u64>,
    /// When the first write was acknowledged, and the longest time without one after that.
    pub(crate) first_write_ms: Option<u64>,
    pub(crate) outage_ms: u64,
    /// Whether the recovery check is undecided.
    pub(super) has_not_recovered: bool,
    /// The longest time from the heal of a fault to the next successful read or write.
    pub(super) longest_recovery_ms: u64,
    store: Option<PathBuf>,
}

/// Why a run has no verdict.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AttemptError {
    #[error("the run was interrupted")]
    Interrupted,
    #[error("{0}")]
    Failed(String),
}

impl<'a> Runner<'a> {
    pub(crate) fn new(
        directory: PathBuf,
        threads: Option<usize>,
        cancelled: &'a (dyn Fn() -> bool + Sync),
    ) -> Self {
        let (capacity, halt) = (Capacity::new(threads), OnceLock::new());
        Self {
            directory,
            capacity,
            cancelled,
            deadline: None,
            halt,
            has_shared_nodes: AtomicBool::new(false),
            repetitions: AtomicU64::new(0),
            repetitions_max: u64::MAX,
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_aborted() || self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Whether it is stopped for another reason than its deadline.
    pub(super) fn is_aborted(&self) -> bool {
        self.halt.get().is_some() || (self.cancelled)()
    }

    /// Ends all runs. Only the first reason counts.
    pub(crate) fn halt(&self, ending: Ending, why: String) {
        let _ = self.halt.set((ending, why));
    }

    /// Lets runs take turns from now on, because they use the same nodes.
    pub(crate) fn share_nodes(&self) {
        self.capacity.admit_only_one();
        self.has_shared_nodes.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_shared_nodes(&self) -> bool {
        self.has_shared_nodes.load(Ordering::Relaxed)
    }

    pub(crate) fn why_halted(&self) -> Option<&(Ending, String)> {
        self.halt.get()
    }

    /// How many runs have repeated a finding.
    pub(crate) fn repetitions(&self) -> u64 {
        self.repetitions.load(Ordering::Relaxed)
    }

    /// Executes a repetition; the caller has a slot.
    pub(crate) fn repeat(
        &self,
        spec: &TestCase,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observed, AttemptError> {
        let count = |number| (number < self.repetitions_max).then_some(number + 1);
        let Ok(number) = self.repetitions.fetch_update(Ordering::Relaxed, Ordering::Relaxed, count)
        else {
            self.halt(Ending::Invalid, String::new());
            return Err(AttemptError::Interrupted);
        };
        self.run(spec, &format!("repeat-{}-{number}", spec.seed.0), stop)
    }

    /// Executes a repetition even after the deadline.
    pub(super) fn repeat_to_the_end(&self, spec: &TestCase) -> Result<Observed, AttemptError> {
        let number = self.repetitions.fetch_add(1, Ordering::Relaxed);
        let name = format!("repeat-{}-{number}", spec.seed.0);
        self.run_in(spec, self.directory.join(RUNS).join(name), &|| self.is_aborted())
    }

    /// Executes a run in the directory of this name; the caller has a slot.
    pub(crate) fn run(
        &self,
        spec: &TestCase,
        name: &str,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observed, AttemptError> {
        let store = self.directory.join(RUNS).join(name);
        let is_spared = OnceCell::new();
        let is_late = || self.is_stopped() && !is_spared.get_or_init(|| is_stalled(spec, &store));
        self.run_in(spec, store.clone(), &|| self.is_aborted() || stop() || is_late())
    }

    fn run_in(
        &self,
        spec: &TestCase,
        store: PathBuf,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observed, AttemptError> {
        let output = Output::Logged { store: &store, log: "log.txt" };
        let observed = match executor::execute(spec, output, stop) {
            Ok(execution) => {
                let observed = execution.run.clone().and_then(|run| Observed::read(run).ok());
                if let Some(run) = execution.run.filter(|run| events::read(run).is_exclusive)
                    && self.protect_service(&run, execution.ending)
                {
                    // `tribunal heal` needs the run.
                    return observed
                        .filter(|it| it.violation.is_some())
                        .ok_or(AttemptError::Interrupted);
                }
                match (execution.ending, observed) {
                    (Ending::Interrupted, _) => Err(AttemptError::Interrupted),
                    (Ending::FaultsRemain, Some(it))
                        if it.run.record().is_ok_and(|it| it.facts.interrupted) =>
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
                    format!("{why}\nsee {}", crate::terminal::shell::path(&store)),
                );
            }
            Err(_) => drop(std::fs::remove_dir_all(&store)),
            Ok(_) => {}
        }
        observed.map(|observed| observed.owning(store))
    }

    /// Lets runs on shared nodes go one at a time, and ends them when a run has left faults or
    /// breached a limit. Says whether it has.
    fn protect_service(&self, run: &RunDir, ending: Ending) -> bool {
        self.share_nodes();
        let path = crate::terminal::shell::path(run.path());
        match crate::run::trial::warnings::read(run).find(Reason::StoppedEarly) {
            _ if ending == Ending::FaultsRemain => {
                self.halt(ending, format!("faults may remain; run: tribunal heal {path}"));
            }
            Some(why) => {
                self.halt(Ending::Unknown, format!("{}; see {path}", harmless_sentence(why)));
            }
            None => return false,
        }
        true
    }
}

/// The error message of a run that has no verdict.
fn message(last_lines: &[String]) -> String {
    let start = last_lines.iter().position(|line| line.starts_with("tribunal: ")).unwrap_or(0);
    last_lines[start..].join("\n").trim_start_matches("tribunal: ").to_owned()
}

impl Observed {
    /// Reads a run that has a verdict.
    pub(crate) fn read(run: RunDir) -> Result<Self, Failure> {
        let record = run.record()?;
        let spec = TestCase::of_record(&record)?;
        let judgements = run.judgements().ok_or_else(|| {
            Failure::Nothing(format!("{} has no verdict: tribunal check {0}", run.name()))
        })?;
        let history = history_file::load(&run.history()?, ReadAs::default())?.reading.history;
        let mut observed = Self {
            steps: timed_steps(&history, &record.plan, &spec.node_names()),
            events: events::read(&run),
            run,
            spec,
            tried: TriedCase::default(),
            violation: None,
            evidence_ms: Vec::new(),
            main_ms: 0,
            elections_ms: Vec::new(),
            first_write_ms: None,
            outage_ms: 0,
            has_not_recovered: false,
            longest_recovery_ms: 0,
            store: None,
        };
        let main_ns = observed.count(&history);
        if let Some((symptom, evidence)) = Symptom::of(&judgements) {
            let ops = judgements.iter().flat_map(|judgement| match &judgement.verdict {
                Verdict::Invalid { evidence } => evidence.ops(),
                _ => &[],
            });
            let times = ops.map(|op| op.complete_ns.unwrap_or(op.invoke_ns));
            observed.evidence_ms = times.map(|ns| ns.saturating_sub(main_ns) / 1_000_000).collect();
            // The final reads are near no cause.
            observed.evidence_ms.retain(|ms| *ms <= observed.main_ms);
            observed.violation = Some((symptom, harmless_sentence(evidence.sentence())));
        }
        // Random faults get in each other's way. A case counts if one of them took effect.
        let mut judgements = judgements;
        if !observed.tried.faults.is_empty()
            && let Some(vacuity) = judgements.iter_mut().find(|it| it.checker == "vacuity")
        {
            *vacuity = crate::verdict::judge::workload_vacuity(&observed.spec, &history);
        }
        observed.has_not_recovered =
            judgements.iter().any(|it| it.has_reason(Reason::NotRecovered));
        observed.tried.outcome = outcome(&judgements);
        Ok(observed)
    }

    /// Counts what the history has, and gives the start of its main phase.
    fn count(&mut self, history: &History) -> u64 {
        let (mut main_ns, mut written_ms, mut is_main) = (0, None, false);
        // For writes and for reads: the last heal, until one of them succeeds.
        let mut healed_ms = [None; 2];
        for event in history.events() {
            let time_ms = event.time_ns.saturating_sub(main_ns) / 1_000_000;
            let is_ok = event.process != Process::NEMESIS && event.kind == EventType::Ok;
            self.tried.acknowledged += u64::from(is_ok);
            let is_read = self.spec.workload.looks.contains(&history.text(event.f));
            if let Some(since_ms) = healed_ms[usize::from(is_read)].take_if(|_| is_ok) {
                self.longest_recovery_ms =
                    self.longest_recovery_ms.max(time_ms.saturating_sub(since_ms));
            }
            if is_main {
                self.main_ms = time_ms;
                self.outage_ms = self.outage_ms.max(time_ms - written_ms.unwrap_or(time_ms));
                if is_ok && !is_read {
                    written_ms = Some(time_ms);
                    self.first_write_ms.get_or_insert(time_ms);
                }
            }
            match Note::from_event(history, event) {
                Some(Note::Phase(Phase::Main)) => (main_ns, is_main) = (event.time_ns, true),
                Some(Note::Phase(_)) => is_main = false,
                Some(Note::Leader { .. }) => self.elections_ms.push(time_ms),
                Some(Note::Fault(note)) if note.step == FaultStep::Installed => {
                    *self.tried.faults.entry(note.fault).or_default() += 1;
                }
                Some(Note::Fault(note)) if note.is_refuted() => {
                    self.tried.faults.entry(note.fault).and_modify(|count| *count -= 1);
                    self.tried.faults.retain(|_, count| *count > 0);
                }
                Some(Note::Fault(note)) if note.step == FaultStep::Healed => {
                    healed_ms = [Some(time_ms); 2];
                }
                _ => {}
            }
        }
        main_ns
    }

    /// Whether a replay has confirmed its violation.
    pub(super) fn replays(&self) -> bool {
        crate::run::trial::warnings::read(&self.run).has(Reason::Repeatable)
    }

    /// The same faults as a scenario.
    pub(super) fn recipe(&self) -> Recipe {
        let warm_up_ms = self.first_write_ms.unwrap_or(0) / 500 * 500;
        Recipe { warm_up_ms, ..Recipe::new(&self.spec, &self.steps, self.main_ms) }
    }

    /// Makes a valid case vacuous if none of its faults took effect.
    pub(super) fn require_faults(&mut self) {
        if self.tried.faults.is_empty() && self.tried.outcome == CaseOutcome::Valid {
            self.tried.outcome = CaseOutcome::Vacuous("no fault took effect".to_owned());
        }
    }

    pub(super) fn owning(mut self, store: PathBuf) -> Self {
        self.store = Some(store);
        self
    }

    /// Lets the directory stay, and gives the run's path below `directory`.
    pub(crate) fn keep(&mut self, directory: &Path) -> String {
        self.store = None;
        self.run.path().strip_prefix(directory).unwrap_or(self.run.path()).display().to_string()
    }
}

/// Whether the run that is under way in this store is in an outage that no fault explains.
fn is_stalled(spec: &TestCase, store: &Path) -> bool {
    let outages = || {
        let file = RunDir::all(store).pop()?.history().ok()?;
        let history = history_file::load(&file, ReadAs::default()).ok()?.reading.history;
        Some(crate::verdict::recovery::expectation(spec, &history)?.outages(&history))
    };
    outages().iter().flatten().any(|outage| outage.fault_free_time() >= STALLED_AFTER)
}

impl Drop for Observed {
    fn drop(&mut self) {
        // What stays is removed when the hunt is resumed.
        let _ = self.store.as_ref().map(std::fs::remove_dir_all);
    }
}
