//! What a search learns from one run.

use super::recipe::Recipe;
use super::symptom::{Symptom, Violation};
use checkers::recovery::Expectation;
use checkers_core::history::model::Effect;
use checkers_core::history::notes::Phase;
use checkers_core::history::{EventType, History, Process};
use checkers_core::reason::Reason;
use checkers_core::service::calls::Calls;
use checkers_core::service::exploration::{AttemptResult, NewEffects};
use checkers_core::service::listing::Guarantee;
use checkers_core::service::{Attempt, Record, verify};
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::TestCase;
use harness_case::backends::Site;
use harness_config::exit::Failure;
use harness_run::executor::outcome::{CaseOutcome, TriedCase, outcome};
use harness_run::panics;
use harness_run::runner::simulated::Inspection;
use harness_run::trial::events::{self, EventsFile};
use harness_run::trial::simulated::try_out_with;
use harness_run::trial::view_coverage::ViewCoverage;
use harness_run::verdict::injected::{TimedStep, by_target, timed_steps};
use harness_run::verdict::recovery::is_abandoned_removal;
use harness_store::RunDir;
use harness_store::crash_states::CrashStatesFile;
use harness_store::history_file::{self, ReadAs};
use reports::Warnings;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use targets_core::events::Event;
use targets_core::links::NodeId;

/// Why lost writes were not tested, if [`Observation::has_presumed_error`] holds.
pub(crate) const PRESUMED_ERROR: &str = "effects are missing, and the failure of the test is \
    presumed to be an error that the application has returned";

/// What a run has shown. Its directory is removed with it, unless it is kept.
#[derive(Debug)]
pub struct Observation {
    pub case: TestCase,
    /// Nothing if it ran in memory.
    pub(crate) run: Option<RunDir>,
    pub tried: TriedCase,
    pub(crate) judgements: Vec<Judgement>,
    pub(crate) warnings: Warnings,
    pub(crate) violations: Vec<Violation>,
    /// The one that is being looked at, with a sentence of the evidence.
    pub(crate) violation: Option<(Symptom, String)>,
    /// Only of a violation.
    pub(crate) history: Option<History>,
    pub(crate) views: ViewCoverage,
    /// When the operations of the evidence ended. Times count from the main phase.
    pub(crate) evidence_ms: Vec<u64>,
    pub(crate) steps: Vec<TimedStep>,
    /// Which faults had no effect, if others had.
    pub(crate) missed_faults: Option<String>,
    /// The user's faults whose commands have failed, each with its error.
    pub(crate) failed_commands: Vec<(String, String)>,
    pub events: EventsFile,
    /// The row of the grammar that its case was drawn from.
    pub(crate) row: Option<&'static str>,
    /// What the scheduler charges for it, in CPU time.
    pub(crate) cost_us: u64,
    /// Of the acknowledged operations, if events were watched.
    pub(crate) slowest_operation_ms: Option<u64>,
    pub(crate) crash_states: CrashStatesFile,
    pub(crate) main_ms: u64,
    pub(crate) main_start_ns: u64,
    /// When a new leader was seen.
    pub(crate) elections_ms: Vec<u64>,
    /// When the first write was acknowledged, and the longest time without one after that.
    pub(crate) first_write_ms: Option<u64>,
    pub(crate) outage_ms: u64,
    /// The longest time from the heal of a fault to the next successful read or write.
    pub(crate) longest_recovery_ms: u64,
    /// The last error, if `leave` or `join` kept failing without a fault.
    pub(crate) abandoned_removal: Option<String>,
    /// Whether a request was retried, if any may be.
    pub(crate) has_retried: Option<bool>,
    /// The image or the program that it tested.
    pub(crate) build: Option<String>,
    /// What `slow-code` has found: a node, a kind of goroutine or thread, and its function.
    pub(crate) frequent_functions: Vec<(NodeId, String, String)>,
    /// If it is an attempt of an exploration.
    pub(crate) attempt: Option<AttemptResult>,
    pub(crate) calls: Option<Calls>,
    /// Its `assert` steps, and `verify` if that ran.
    pub(crate) evaluated_invariants: Vec<String>,
    store: Option<PathBuf>,
}

impl Observation {
    /// Of a case that has left no history.
    pub(crate) fn without_history(case: TestCase, outcome: CaseOutcome) -> Self {
        Self {
            case,
            run: None,
            tried: TriedCase { outcome, ..TriedCase::default() },
            judgements: Vec::new(),
            warnings: Warnings::default(),
            violations: Vec::new(),
            violation: None,
            history: None,
            views: ViewCoverage::default(),
            evidence_ms: Vec::new(),
            steps: Vec::new(),
            missed_faults: None,
            failed_commands: Vec::new(),
            events: EventsFile::default(),
            row: None,
            cost_us: 0,
            main_start_ns: 0,
            slowest_operation_ms: None,
            crash_states: CrashStatesFile::default(),
            main_ms: 0,
            elections_ms: Vec::new(),
            first_write_ms: None,
            outage_ms: 0,
            longest_recovery_ms: 0,
            abandoned_removal: None,
            has_retried: None,
            build: None,
            frequent_functions: Vec::new(),
            attempt: None,
            calls: None,
            evaluated_invariants: Vec::new(),
            store: None,
        }
    }

    /// Simulates a case on this thread. Budgets are counted, not timed, so the result depends on
    /// the case alone. Returns nothing if `stop` ended it early.
    pub fn simulate(case: TestCase, stop: &dyn Fn() -> bool) -> Result<Option<Self>, Failure> {
        let hub = OnceCell::new();
        let inspection = Inspection { events: Some(&hub), ..Inspection::default() };
        let played = match panics::caught(|| try_out_with(&case, &inspection, stop)) {
            Ok(played) => played?,
            Err(panic) => {
                return Ok(Some(Self::without_history(case, CaseOutcome::Panicked(panic))));
            }
        };
        Ok(played.map(|(simulated, checked)| {
            let history = simulated.recorded.history;
            let watched = hub.get().map(|hub| {
                let events = EventsFile::new(&Warnings::default(), &Site::simulated(), Some(hub));
                (timed_steps(&history, &case.plan, &case.roster()), events)
            });
            let mut observed = Self::new(case, None, history, checked.judgements);
            (observed.steps, observed.events) = watched.unwrap_or_default();
            observed.tried.simulated_ns = simulated.simulated_ns;
            // An estimate, since a measured time would keep a seed from repeating its hunt.
            observed.cost_us = 5 * observed.tried.events + simulated.simulated_ns / 2_000_000;
            observed.tried.places = simulated.places;
            observed
        }))
    }

    /// Reads a run that has a verdict.
    pub fn read(run: RunDir) -> Result<Self, Failure> {
        let (record, spec) = run.record_and_case()?;
        let case = TestCase::of_stored(&record, spec)?;
        let judgements = run.judgements().ok_or_else(|| {
            Failure::Nothing(format!("{} has no verdict: tribunal check {0}", run.name()))
        })?;
        let history = history_file::load(&run.history()?, ReadAs::default())?.reading.history;
        let steps = timed_steps(&history, &case.plan, &case.roster());
        let (mut events, warnings) = (events::read(&run), harness_run::trial::warnings::read(&run));
        // No fault can wait for the events of a node that gets none, such as a mock.
        let spared = case.roster().spared;
        events.events.retain(|count| {
            count.nodes.is_empty() || count.nodes.iter().any(|it| !spared.contains(it))
        });
        // A stack dump has hundreds of lines, and a fault at them tests nothing.
        if !history.model().exits.is_empty() {
            events.events.retain(|count| !matches!(count.event, Event::Log { .. }));
        }
        let crash_states = CrashStatesFile::read(&run).unwrap_or_default();
        let mut observed = Self::new(case, Some(run), history, judgements);
        (observed.steps, observed.events) = (steps, events);
        (observed.warnings, observed.crash_states) = (warnings, crash_states);
        observed.build = record
            .facts
            .options
            .into_iter()
            .find(|it| it.0 == harness_store::origin::BUILD)
            .map(|it| it.1);
        // The history has at most the branch that failed.
        let counts = observed.crash_states.counts;
        if observed.case.spec.crash_states.is_some() && counts.tried > 2 * counts.inconclusive {
            observed
                .tried
                .faults
                .insert(nemesis::registry::Verb::POWER_OFF.name.to_owned(), counts.tried);
        }
        Ok(observed)
    }

    fn new(
        case: TestCase,
        run: Option<RunDir>,
        history: History,
        judgements: Vec<Judgement>,
    ) -> Self {
        let mut observed = Self::without_history(case, CaseOutcome::Valid);
        let main_ns = observed.count(&history);
        (observed.run, observed.main_start_ns) = (run, main_ns);
        observed.has_retried =
            (!observed.case.retry_limits().is_empty()).then(|| Attempt::has_retry(&history));
        if observed.case.spec.attempt.is_some() {
            observed.attempt = AttemptResult::all_in(&history).last().map(|(_, it)| it);
        }
        if observed.case.is_service() {
            observed.calls = Calls::all_in(&history).last().map(|(_, it)| it);
        }
        let evaluations = verify::Evaluation::all_in(&history);
        observed.evaluated_invariants =
            evaluations.map(|(_, it)| it.step.unwrap_or(verify::CHECKER.to_owned())).collect();
        if observed.case.spec.events {
            observed.slowest_operation_ms = slowest_operation_ms(&history);
        }
        let failed = history.model().faults.iter().filter(|it| it.effect == Effect::Indeterminate);
        let own = failed.filter(|it| observed.case.roster().commands.contains_key(&it.name));
        observed.failed_commands = own.map(|it| (it.name.clone(), it.result.clone())).collect();
        let is_invalid = judgements.iter().any(|it| matches!(it.verdict, Verdict::Invalid { .. }));
        if is_invalid {
            let ops = judgements.iter().flat_map(|judgement| match &judgement.verdict {
                Verdict::Invalid { evidence } => evidence.ops(),
                _ => &[],
            });
            let times = ops.map(|op| op.complete_ns.unwrap_or(op.invoke_ns));
            observed.evidence_ms = times.map(|ns| ns.saturating_sub(main_ns) / 1_000_000).collect();
            // The final reads are near no cause.
            observed.evidence_ms.retain(|ms| *ms <= observed.main_ms);
        }
        // Random faults get in each other's way. A case counts if one of them took effect.
        if !observed.tried.faults.is_empty()
            && let Some(vacuity) = judgements.iter().find(|it| it.checker == "vacuity")
            && let Verdict::Unknown { why, .. } = &vacuity.verdict
            && harness_run::verdict::judge::has_exercised_workload(&observed.case, &history)
        {
            observed.missed_faults = Some(why.clone());
        }
        observed.judgements = judgements;
        observed.views.add(&observed.case, &history);
        observed.tried.outcome = outcome(observed.relevant_judgements());
        observed.history = is_invalid.then_some(history);
        observed.violations = observed.find_violations();
        observed.violation =
            observed.violations.first().map(|it| (it.symptom.clone(), it.sentence.clone()));
        observed
    }

    /// The stored results, except a doubt that is only about faults without effect.
    pub(crate) fn relevant_judgements(&self) -> impl Iterator<Item = &Judgement> {
        self.judgements.iter().filter(|it| self.missed_faults.is_none() || it.checker != "vacuity")
    }

    /// Whether the system has violated a claim or panicked.
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.tried.outcome, CaseOutcome::Violation(_) | CaseOutcome::Panicked(_))
    }

    /// Whether the system stayed down after its faults, which no check has called a violation.
    pub(crate) fn has_not_recovered(&self) -> bool {
        // A simulated bundled system has no excuse for a silent node.
        let is_node_silent =
            self.case.runs_in_memory() && self.has_reason(Reason::NodeUnresponsive);
        !self.has_failed() && (is_node_silent || self.has_reason(Reason::NotRecovered))
    }

    /// The same, even if a lost schema may be the cause, which no repetition can decide.
    pub(crate) fn has_stayed_down(&self) -> bool {
        self.has_not_recovered() || !self.has_failed() && self.has_reason(Reason::SetupMayBeLost)
    }

    /// What the listing has gained in a run of an explored test.
    pub(crate) fn new_effects(&self) -> Option<&NewEffects> {
        self.attempt.as_ref()?.effects.as_ref()?.as_ref().ok()
    }

    /// Whether an explored test has failed without going on, and has too few effects. From the
    /// outside, that cannot be told from the failure of a check for a lost write.
    pub(crate) fn has_presumed_error(&self, baseline_effects: u64) -> bool {
        let guarantees = self.case.checked_effects().map_or(&[][..], |it| &it.expect);
        self.attempt.as_ref().is_some_and(|it| it.test.end.is_failure() && !it.test.went_on)
            && self.new_effects().map_or(0, |it| it.count) < baseline_effects
            && !Guarantee::AtMostOnce.is_sole_count(guarantees)
    }

    pub(crate) fn has_reason(&self, reason: Reason) -> bool {
        self.judgements.iter().any(|it| it.has_reason(reason))
    }

    /// Counts what the history has, and gives the start of its main phase.
    fn count(&mut self, history: &History) -> u64 {
        let (model, mut written_ms) = (history.model(), None);
        let main_ns = model.phase_start(Phase::Main).map_or(0, |at| at.time_ns);
        let heals = model.faults.iter().filter_map(|fault| fault.heal());
        let heals = BTreeMap::from_iter(heals.map(|it| (it.at.index, it)));
        // For writes and for reads: the last heal, until one of them succeeds.
        let mut healed_ms = [None; 2];
        let mut expectation = Expectation::default();
        expectation.reads = self.case.workload.looks;
        for (index, event) in history.events().iter().enumerate() {
            let time_ms = event.time_ns.saturating_sub(main_ns) / 1_000_000;
            let is_ok = event.process != Process::NEMESIS && event.kind == EventType::Ok;
            self.tried.acknowledged += u64::from(is_ok);
            let is_read = is_ok && expectation.is_read(history, event);
            if let Some(since_ms) = healed_ms[usize::from(is_read)].take_if(|_| is_ok) {
                self.longest_recovery_ms =
                    self.longest_recovery_ms.max(time_ms.saturating_sub(since_ms));
            }
            if model.phase_at(index.saturating_sub(1)) == Some(Phase::Main) {
                self.main_ms = time_ms;
                self.outage_ms = self.outage_ms.max(time_ms - written_ms.unwrap_or(time_ms));
                if is_ok && !is_read {
                    written_ms = Some(time_ms);
                    self.first_write_ms.get_or_insert(time_ms);
                }
            }
            if event.process == Process::NEMESIS && heals.contains_key(&index) {
                healed_ms = [Some(time_ms); 2];
            }
        }
        let targeted = by_target(&self.case, history);
        for fault in model.observed_faults() {
            let values = targeted.iter().filter(|(_, ids)| ids.contains(&fault.id));
            let values = Vec::from_iter(values.map(|(value, _)| value));
            for name in if values.is_empty() { vec![&fault.name] } else { values } {
                *self.tried.faults.entry(name.clone()).or_default() += 1;
            }
        }
        let found = heals.values().rev().find_map(|it| it.frequent_functions.clone());
        self.frequent_functions.extend(
            found
                .into_iter()
                .flatten()
                .map(|(node, thread, function)| (NodeId(node), thread, function)),
        );
        let abandoned = model.faults.iter().find(|it| is_abandoned_removal(it));
        self.abandoned_removal =
            abandoned.map(|it| it.failed_undo().map_or(&it.result, |undo| &undo.text).clone());
        self.elections_ms.extend(
            model.leaders.iter().map(|it| it.at.time_ns.saturating_sub(main_ns) / 1_000_000),
        );
        self.tried.deaths = model.exits.len() as u64;
        self.tried.events = history.len() as u64;
        self.tried.leader_changes = self.elections_ms.len().saturating_sub(1) as u64;
        main_ns
    }

    /// Whether the run repeats exactly. For a program, a replay has confirmed that.
    pub(crate) fn replays(&self) -> bool {
        self.case.runs_in_memory() || self.warnings.has(Reason::Repeatable)
    }

    /// The same faults as a scenario.
    pub(crate) fn recipe(&self) -> Recipe {
        let warm_up_ms = self.first_write_ms.unwrap_or(0) / 500 * 500;
        Recipe { warm_up_ms, ..Recipe::new(&self.case, &self.steps, self.main_ms) }
    }

    /// Makes a valid case vacuous if no fault took effect, unless its scenario is only about load.
    pub(crate) fn require_faults(&mut self) {
        let spec = &self.case.spec;
        let is_only_load = || {
            spec.scenario.is_some()
                && spec.crash_states.is_none()
                && self.case.scenarios().iter().all(|it| it.fault_names().is_empty())
        };
        if self.tried.faults.is_empty()
            && !is_only_load()
            && self.tried.outcome == CaseOutcome::Valid
        {
            self.tried.outcome = CaseOutcome::Vacuous("no fault took effect".to_owned());
        }
    }

    pub(crate) fn owning(mut self, store: PathBuf) -> Self {
        self.store = Some(store);
        self
    }

    /// Lets the directory stay, and gives the run's path below `directory`.
    pub(crate) fn keep(&mut self, directory: &Path) -> Option<String> {
        self.run.iter().for_each(harness_run::verdict::report_page::write_if_missing);
        self.keep_without_report(directory)
    }

    pub(crate) fn keep_without_report(&mut self, directory: &Path) -> Option<String> {
        self.store = None;
        let path = self.run.as_ref()?.path();
        Some(path.strip_prefix(directory).unwrap_or(path).display().to_string())
    }
}

fn slowest_operation_ms(history: &History) -> Option<u64> {
    let mut began_ns = BTreeMap::new();
    let latencies = history.events().iter().filter_map(|event| {
        let since_ns = began_ns.insert(event.process, event.time_ns)?;
        (event.kind == EventType::Ok).then(|| event.time_ns.saturating_sub(since_ns) / 1_000_000)
    });
    latencies.max()
}

impl Drop for Observation {
    fn drop(&mut self) {
        // What stays is removed when the hunt is resumed.
        let _ = self.store.as_ref().map(std::fs::remove_dir_all);
    }
}
