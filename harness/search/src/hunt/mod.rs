//! The search loop: runs what a strategy proposes, records it, and minimizes the findings.

mod calibration;
mod comparison;
mod findings;
mod marking;
mod minimization;
mod outages;
mod policy;
mod recheck;

use super::strategies::explore::Exploration;
use super::strategies::swarm::case_seed;
use super::strategies::{Proposal, Strategy};
use crate::analysis::observation::Observation;
use crate::analysis::ordinary_lines::OrdinaryLines;
use crate::analysis::suspicious;
use crate::analysis::symptom::CRASHES;
use crate::execution::capacity::Purpose;
use crate::execution::pool::Pool;
use crate::execution::runner::{AttemptError, Phase, RUNS, Runner, stalled_case};
use crate::findings::finding::{Finding, PANIC};
use crate::space::coverage::add_counts;
use crate::state::corpus_directory::CorpusDirectory;
use crate::state::journal::Journal;
use checkers_core::reason::Reason;
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::harmless_sentence;
use harness_run::executor::outcome::CaseOutcome;
use harness_run::trial::events;
use harness_run::trial::simulated::keep;
use harness_store::RunDir;
use parking_lot::{Mutex, MutexGuard};
use policy::Policy;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};
use targets_core::seed::Seed;

/// What one case has not tested for another reason, such as its timing, other cases may have.
const LIMITS_OF_ALL_CASES: [Reason; 4] = [
    Reason::EnvironmentLimit,
    Reason::AbsoluteDeadlines,
    Reason::ChildExitUnknown,
    Reason::DiskLimit,
];

/// So many cases in a row without a verdict end the hunt.
const FAILURES_MAX: u32 = 5;

/// So many findings that ran in memory are run again into the store.
const STORED_MAX: usize = 20;

/// The hunt waits while it stores a finding, whose verdict it has already. A check that was
/// undecided in the search would otherwise use the whole default budget of five minutes.
const STORED_CHECK_BUDGET: Duration = Duration::from_secs(30);

/// One case in so many waits for duplicates as long as a run does.
const LATE_DUPLICATES_EVERY: u64 = 3;

const POLL: Duration = Duration::from_millis(50);
const SAVE_EVERY: Duration = Duration::from_secs(2);
const EXCHANGE_EVERY: Duration = Duration::from_secs(30);

/// What to hunt.
pub struct Hunt<'a> {
    pub strategy: &'a dyn Strategy,
    pub runner: &'a Runner<'a>,
    /// How many cases of the shard are begun at most.
    pub cases_max: u64,
    pub stops_on_violation: bool,
    /// The scenarios of [`Journal::rechecked_entries`], each with the position of its entry.
    pub known_cases: &'a [(usize, CaseDraft)],
    /// Without one, nothing is written.
    pub store: Option<&'a Path>,
    pub corpus: Option<&'a CorpusDirectory>,
}

impl Hunt<'_> {
    /// Goes on from the journal until the runner is stopped or the cases are used up. Returns the
    /// journal, and what has broken the hunt. `announce` prints a line for the user.
    pub fn run(
        &self,
        journal: Journal,
        mut progress: Progress,
        announce: &dyn Fn(&str),
    ) -> (Journal, Option<Failure>) {
        let (news, lines) = mpsc::channel();
        let search = Search {
            hunt: self,
            runner: self.runner,
            news,
            policy: Policy::of(&journal),
            before: (journal.wall_ms, journal.repetitions),
            journal: Mutex::new(journal),
            began: Instant::now(),
            comparisons: Mutex::default(),
            is_calibrated: AtomicBool::new(false),
            failures_in_a_row: AtomicU32::new(0),
            failure: OnceLock::new(),
        };
        search.exchange_corpus(announce);
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| (search.run(), search.news.send(None)));
            let (mut saved, mut exchanged) = (Instant::now(), Instant::now());
            loop {
                match lines.recv_timeout(POLL) {
                    Ok(Some(line)) => announce(&line),
                    Err(RecvTimeoutError::Timeout) if !thread.is_finished() => {}
                    _ => return,
                }
                let now_ns = search.began.elapsed().as_nanos() as u64;
                progress.line(now_ns, || search.journal().progress_line());
                if exchanged.elapsed() >= EXCHANGE_EVERY {
                    search.exchange_corpus(&|_| {});
                    exchanged = Instant::now();
                }
                if !search.policy.saves_each_case() && saved.elapsed() >= SAVE_EVERY {
                    search.save(&search.journal());
                    saved = Instant::now();
                }
            }
        });
        progress.finish();
        search.exchange_corpus(&|_| {});
        let mut journal = search.journal().clone();
        for text in journal.failing_commands() {
            journal.add_warning(Reason::CommandFailed, &text);
        }
        if let Some(Err(why)) =
            journal.code_coverage.as_mut().map(|it| it.summarize(&self.runner.directory))
        {
            journal.add_warning(Reason::Unsupported, &why.to_string());
        }
        (journal, search.failure.into_inner())
    }
}

/// A hunt as it goes on.
struct Search<'a> {
    hunt: &'a Hunt<'a>,
    runner: &'a Runner<'a>,
    /// Lines for the user, and nothing at the end.
    news: Sender<Option<String>>,
    policy: Policy,
    journal: Mutex<Journal>,
    began: Instant,
    /// The time and the repetitions of the hunts that this one resumes.
    before: (u64, u64),
    comparisons: Mutex<comparison::Comparisons>,
    is_calibrated: AtomicBool,
    failures_in_a_row: AtomicU32,
    failure: OnceLock<Failure>,
}

impl Search<'_> {
    /// The journal, up to date.
    fn journal(&self) -> MutexGuard<'_, Journal> {
        let mut journal = self.journal.lock();
        journal.wall_ms = self.before.0 + self.began.elapsed().as_millis() as u64;
        journal.repetitions = self.before.1 + self.runner.repetitions();
        add_counts(&mut journal.costs, std::mem::take(&mut *self.runner.costs()));
        journal.parallel_runs = journal.parallel_runs.max(self.runner.capacity.peak());
        journal
    }

    fn run(&self) {
        self.recover_runs();
        std::thread::scope(|scope| {
            let search = scope.spawn(|| {
                std::thread::scope(|scope| match self.calibrate(scope) {
                    Ok(()) => {
                        self.is_calibrated.store(true, Ordering::Relaxed);
                        scope.spawn(|| self.recheck_known());
                        self.search();
                    }
                    Err(failure) => self.fail(failure),
                });
            });
            if self.policy.follows_up_failures() {
                self.minimize_findings(&|| !search.is_finished());
            }
        });
    }

    /// Takes what other hunts have stored in the corpus directory, and stores the union.
    fn exchange_corpus(&self, announce: &dyn Fn(&str)) {
        let Some(directory) = self.hunt.corpus else { return };
        let (stored, mut notes) = directory.read();
        notes.extend(directory.read_work_lists(&mut self.journal().knowledge.work_list));
        notes.iter().for_each(|note| announce(&format!("NOTE: {note}")));
        announce(&format!("cases read from the corpus: {}", stored.entries.len()));
        let mut journal = self.journal();
        journal.knowledge.uses_corpus = true;
        journal.knowledge.corpus.merge(stored);
        if let Err(failure) = directory
            .write(&journal.knowledge.corpus)
            .and_then(|()| directory.write_work_list(&journal.knowledge.work_list))
        {
            journal.add_warning(Reason::NotSaved, &format!("the corpus was not saved: {failure}"));
        }
    }

    fn announce(&self, line: String) {
        let _ = self.news.send(Some(line));
    }

    fn fail(&self, failure: Failure) {
        let _ = self.failure.set(failure);
        self.runner.halt(Ending::Unknown, String::new());
    }

    fn save(&self, journal: &Journal) {
        if let Some(Err(failure)) = self.hunt.store.map(|_| journal.write(&self.runner.directory)) {
            self.fail(failure);
        }
    }

    /// Removes the runs that a killed hunt has left, and takes over those that failed.
    fn recover_runs(&self) {
        let (mut journal, directory) = (self.journal(), &self.runner.directory);
        if !self.policy.has_run_directories() {
            return journal.findings.iter_mut().for_each(|finding| self.store_run(finding));
        }
        let kept = journal.kept_stores();
        // On shared nodes, `tribunal heal` may still need a run.
        let is_needed = journal.knowledge.profile.as_ref().is_some_and(|it| it.is_exclusive);
        drop(journal);
        if is_needed {
            self.runner.share_nodes();
        }
        for entry in
            Vec::from_iter(std::fs::read_dir(directory.join(RUNS)).into_iter().flatten().flatten())
        {
            let store = entry.path();
            if kept.iter().any(|it| directory.join(it) == store) {
                continue;
            }
            let run = RunDir::all(&store).pop();
            let is_case =
                !entry.file_name().to_string_lossy().starts_with(Phase::Repetitions.prefix());
            match run.filter(|_| is_case).and_then(|run| Observation::read(run).ok()) {
                Some(observed) if observed.has_failed() || observed.has_stayed_down() => {
                    self.follow_up_and_record(None, observed.owning(store));
                }
                _ if is_needed => {}
                _ if is_case && let Some((case, downtime)) = stalled_case(&store) => {
                    self.repeat_interrupted(&case, downtime, &store);
                }
                _ => drop(std::fs::remove_dir_all(store)),
            }
        }
    }

    fn search(&self) {
        let stops = self.hunt.stops_on_violation;
        if stops && self.journal().new_findings().next().is_some() {
            return self.runner.halt(Ending::Invalid, String::new());
        }
        while !self.runner.is_stopped() {
            let (first, began) = (self.journal().position, Instant::now());
            let round = self.hunt.strategy.plan_round(&mut self.journal().knowledge);
            match round {
                None => return self.run_cases(first..self.hunt.cases_max),
                Some(0) => break,
                Some(count) => self.run_cases(first..first + count),
            }
            for line in self
                .journal()
                .knowledge
                .exploration
                .iter()
                .flat_map(|it| it.forecast(began.elapsed()))
            {
                tell(&harmless_sentence(&line));
            }
        }
        let mut journal = self.journal();
        let exploration = journal.knowledge.exploration.as_ref();
        let limit = exploration.and_then(Exploration::missed_variants);
        let untested = exploration.map_or_default(Exploration::untested_checks);
        for text in exploration.map_or_default(Exploration::warnings) {
            journal.add_warning(Reason::ExplorationGap, &text);
        }
        untested.iter().for_each(|text| journal.add_limit(Reason::ExplorationGap, text));
        if let Some(text) = limit {
            journal.add_limit(Reason::NotInjected, &text);
        }
    }

    fn run_cases(&self, jobs: std::ops::Range<u64>) {
        let stops = self.hunt.stops_on_violation;
        let pool = Pool {
            capacity: &self.runner.capacity,
            purpose: Purpose::Case,
            jobs,
            is_ordered: self.policy.counts_in_order(),
            is_last: &|(_, observed): &(_, Observation)| {
                stops && self.policy.counts_in_order() && observed.has_failed()
            },
            is_stopped: &|| self.runner.is_stopped(),
        };
        let uncounted = self.with_outage_queue(|queue| {
            pool.run(
                |position, stop| {
                    let observed =
                        self.try_case(position, stop).map_err(|it| self.fail(it)).ok()??;
                    let mut observed = self.follow_up_or_queue(position, observed, queue)?;
                    Some((self.examine(&mut observed), observed))
                },
                |position, (findings, mut observed)| {
                    self.record(Some(position), findings, &mut observed);
                },
            )
        });
        for (position, (findings, _)) in uncounted {
            self.add_findings(&mut self.journal(), position, findings);
        }
    }

    /// Lets a case go on after a crash, unless others use its nodes, which the first run shows.
    fn continuing(&self, mut case: TestCase) -> TestCase {
        case.spec.restart_crashed |= self.policy.follows_up_failures()
            && case.checks().enforces(CRASHES)
            && !self.runner.has_shared_nodes()
            && (case.is_simulated() || self.journal().tally.cases > 0);
        case
    }

    fn try_case(
        &self,
        position: u64,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<Observation>, Failure> {
        self.run_proposal(position, self.propose(position)?, stop)
    }

    fn propose(&self, position: u64) -> Result<Proposal, Failure> {
        let mut journal = self.journal();
        let index = journal.subject.shard.index(position);
        let (seed, known) = (Seed(case_seed(journal.seed, index)), journal.known_causes(position));
        if self.policy.has_run_directories() {
            journal.knowledge.free_bytes = self.runner.free_bytes_per_run();
        }
        journal.knowledge.differences = journal.known_differences();
        journal.knowledge.work_list.shard = Some(journal.subject.shard);
        let Proposal { mut case, row } =
            self.hunt.strategy.propose(seed, &mut journal.knowledge, &known)?;
        if !position.is_multiple_of(LATE_DUPLICATES_EVERY) {
            case.shorten_wait_for_duplicates();
        }
        if self.policy.saves_each_case() {
            // A resumed hunt must not use the directory of this case again.
            journal.position = journal.position.max(position + 1);
            self.save(&journal);
        }
        drop(journal);
        Ok(Proposal { case: self.continuing(case), row })
    }

    fn run_proposal(
        &self,
        position: u64,
        Proposal { case, row }: Proposal,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<Observation>, Failure> {
        let (index, needs_faults) = {
            let journal = self.journal();
            let profile = journal.knowledge.profile.as_ref();
            (journal.subject.shard.index(position), profile.is_some_and(|it| !it.faults.is_empty()))
        };
        let (phase, name) = (
            case.spec.crash_states.map_or(Phase::Search, |_| Phase::CrashStates),
            &index.to_string(),
        );
        // Otherwise a short hunt could pass on the cases that do not wait.
        let result = match position == 0 && case.awaits_late_duplicates() {
            true => self.runner.run_to_the_end(&case, phase, name),
            false => self.runner.run(&case, phase, name, stop),
        };
        let mut observed = match result {
            Ok(mut observed) => {
                self.failures_in_a_row.store(0, Ordering::Relaxed);
                if needs_faults {
                    observed.require_faults();
                }
                observed
            }
            Err(AttemptError::Interrupted) => return Ok(None),
            Err(AttemptError::Broken(failure)) => return Err(failure),
            Err(AttemptError::Failed(why)) if position == 0 && case.is_exec() => {
                return Err(Failure::SetUp(why));
            }
            Err(AttemptError::Failed(why)) => {
                if self.failures_in_a_row.fetch_add(1, Ordering::Relaxed) + 1 >= FAILURES_MAX {
                    let text = format!("{FAILURES_MAX} cases in a row could not run: {why}");
                    self.fail(Failure::SetUp(text));
                }
                let why = why.lines().next().unwrap_or_default().to_owned();
                // Without a cost, its row would get every turn.
                let mut observed = Observation::without_history(case, CaseOutcome::Unknown(why));
                observed.cost_us = observed.case.spec.time.as_micros() as u64;
                observed
            }
        };
        observed.row = row;
        Ok(Some(observed))
    }

    /// Counts a case, and keeps it if it is a new finding.
    fn record(&self, position: Option<u64>, findings: Vec<Finding>, observed: &mut Observation) {
        let nodes = observed.case.spec.nodes;
        let lines = observed.run.as_ref().map_or_default(|run| suspicious::in_run(run, nodes));
        let wants_lines = observed.run.is_some() && self.journal().ordinary_lines.wants_more();
        let ordinary = wants_lines.then(|| OrdinaryLines::read(observed)).flatten();
        let journal = &mut *self.journal();
        journal.ordinary_lines.merge(&ordinary.unwrap_or_default());
        match journal.tally.cases == 0 && observed.steps.is_empty() {
            true => journal.suspicious_lines.usual = lines.into_keys().collect(),
            false => journal.suspicious_lines.add(lines, || observed.keep(&self.runner.directory)),
        }
        journal.position = journal.position.max(position.map_or(0, |position| position + 1));
        journal.count_case(observed, &self.runner.directory);
        self.hunt.strategy.observe(observed, &mut journal.knowledge);
        for limit in observed.warnings.of_kind(reports::StatementKind::NotTested) {
            if LIMITS_OF_ALL_CASES.contains(&limit.code) {
                journal.add_limit(limit.code, &limit.text);
            }
        }
        if let Some(why) = observed
            .crash_states
            .doubt
            .as_ref()
            .filter(|_| !journal.coded_warnings().has(Reason::CrashStates))
        {
            journal.add_warning(
                Reason::CrashStates,
                &format!("some crash states have no verdict: {why}"),
            );
        }
        if let Some(path) = &observed.events.shared_socket {
            journal.add_limit(Reason::EnvironmentLimit, &events::describe_shared_socket(path));
        }
        for text in &observed.events.setup_warnings {
            let statement = observed.warnings.all().iter().find(|it| it.text == *text);
            journal.add_warning(statement.map_or(Reason::Other, |it| it.code), text);
        }
        self.add_findings(journal, position.unwrap_or(0), findings);
        if self.policy.saves_each_case() {
            self.save(journal);
        }
    }

    /// Runs a finding without a run once more, into the store. It is a finding even if that fails.
    fn store_run(&self, finding: &mut Finding) {
        let is_wanted =
            finding.run.is_none() && finding.number <= STORED_MAX && finding.checker != PANIC;
        let Some(store) = self.hunt.store.filter(|_| is_wanted) else { return };
        let name = self.runner.directory.file_name().unwrap_or_default().display();
        let origin = format!("hunt {name}, case {}", finding.index);
        let stored = CaseDraft::parse(finding.words.iter().skip(2))
            .and_then(CaseDraft::resolve)
            .and_then(|mut case| {
                case.spec.check_budget = STORED_CHECK_BUDGET;
                keep(&case, store, &origin, true, None)
            });
        let failures = match stored {
            Ok(stored) if stored.ending == Ending::Invalid => {
                finding.run = stored.failures.is_empty().then(|| stored.run.name());
                stored.failures
            }
            Ok(_) => vec![Failure::Nothing("the violation did not occur again".to_owned())],
            Err(failure) => vec![failure],
        };
        finding.damage = failures.iter().map(|it| it.to_string().replace('\n', "; ")).collect();
    }
}
