//! Hunts on real nodes: fresh clusters side by side, faults at events, and minimized findings.
//!
//! ```text
//!   calibrate --> profile --> draw --> attempt --+--> coverage, which guides the next draw
//!                                                +--> journal --> minimize --> recipe --> summary
//! ```
//!
//! Unlike a simulated hunt, a case depends on what the earlier ones have seen, and a run cannot be
//! replayed exactly. A finding is therefore a scenario with a reproduction rate.

pub(crate) mod attempt;
mod capacity;
mod confirm;
mod coverage;
pub(crate) mod draw;
pub(crate) mod journal;
pub(crate) mod minimize;
pub(crate) mod profile;
mod recipe;
pub(crate) mod summary;
mod symptom;

use crate::case::TestCase;
use crate::exit::{Ending, Failure};
use crate::hunt::swarm::case_seed;
use crate::run::executor::outcome::{CaseOutcome, TriedCase};
use crate::store::RunDir;
use attempt::{AttemptError, Observed, RUNS, Runner};
use capacity::Purpose;
use confirm::Confirmation;
use draw::CaseTemplate;
use journal::{Finding, Journal, remove_run};
use profile::{FAILOVER_MS_MAX, Profile};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use targets::seed::Seed;

/// So many cases in a row without a verdict end the hunt.
const FAILURES_MAX: u32 = 5;

const POLL: Duration = Duration::from_millis(50);

/// What to hunt.
pub(crate) struct HuntRequest {
    pub(crate) template: CaseTemplate,
    /// The values of `--faults`.
    pub(crate) faults: Vec<String>,
    /// How many cases of the shard are begun at most.
    pub(crate) cases_max: u64,
    pub(crate) stops_on_violation: bool,
}

/// A hunt as it goes on.
pub(crate) struct Hunt<'a> {
    request: &'a HuntRequest,
    runner: &'a Runner<'a>,
    /// Prints a line for the user.
    announce: &'a (dyn Fn(&str) + Sync),
    journal: Mutex<Journal>,
    began: Instant,
    /// The time and the repetitions of the hunts that this one resumes.
    before: (u64, u64),
    failures_in_a_row: AtomicU32,
    failure: OnceLock<Failure>,
}

impl<'a> Hunt<'a> {
    pub(crate) fn new(
        request: &'a HuntRequest,
        runner: &'a Runner<'a>,
        journal: Journal,
        announce: &'a (dyn Fn(&str) + Sync),
    ) -> Self {
        Self {
            request,
            runner,
            announce,
            before: (journal.wall_ms, journal.repetitions),
            journal: Mutex::new(journal),
            began: Instant::now(),
            failures_in_a_row: AtomicU32::new(0),
            failure: OnceLock::new(),
        }
    }

    /// The journal, up to date.
    pub(crate) fn journal(&self) -> MutexGuard<'_, Journal> {
        let mut journal = self.journal.lock().unwrap_or_else(PoisonError::into_inner);
        journal.wall_ms = self.before.0 + self.began.elapsed().as_millis() as u64;
        journal.repetitions = self.before.1 + self.runner.repetitions();
        journal.parallel_runs = journal.parallel_runs.max(self.runner.capacity.peak());
        journal
    }

    /// Hunts until the runner is stopped or the cases are used up.
    pub(crate) fn run(&self) {
        self.recover_runs();
        let profile = self.journal().profile.clone();
        let profile = match profile.map_or_else(|| self.calibrate(), |known| Ok(Some(known))) {
            Ok(Some(profile)) => profile,
            Ok(None) => return,
            Err(failure) => return self.fail(failure),
        };
        if profile.is_exclusive {
            self.runner.share_nodes();
        }
        self.warn(&mut self.journal(), &profile.warnings);
        self.journal().profile = Some(profile.clone());
        let is_searching = AtomicBool::new(true);
        std::thread::scope(|scope| {
            scope.spawn(|| self.minimize_findings(&is_searching));
            self.search(&profile);
            is_searching.store(false, Ordering::Relaxed);
        });
    }

    /// The journal, and what has broken the hunt.
    pub(crate) fn finish(self) -> (Journal, Option<Failure>) {
        let journal = self.journal().clone();
        (journal, self.failure.into_inner())
    }

    fn fail(&self, failure: Failure) {
        let _ = self.failure.set(failure);
        self.runner.halt(Ending::Unknown, String::new());
    }

    fn save(&self, journal: &Journal) {
        if let Err(failure) = journal.write(&self.runner.directory) {
            self.fail(failure);
        }
    }

    /// Announces the warnings that are new.
    fn warn(&self, journal: &mut Journal, warnings: &[String]) {
        for warning in warnings.iter().filter(|it| journal.add_warning(it)) {
            (self.announce)(&summary::warning_text(warning));
        }
    }

    /// Removes the runs that a killed hunt has left, and takes over those that failed.
    fn recover_runs(&self) {
        let directory = &self.runner.directory;
        let kept = self.journal().kept_stores();
        // On shared nodes, `tribunal heal` may still need a run.
        let is_needed = self.journal().profile.as_ref().is_some_and(|profile| profile.is_exclusive);
        for entry in std::fs::read_dir(directory.join(RUNS)).into_iter().flatten().flatten() {
            let store = entry.path();
            if kept.iter().any(|it| directory.join(it) == store) {
                continue;
            }
            let run = RunDir::all(&store).pop();
            let is_case = !entry.file_name().to_string_lossy().starts_with("repeat-");
            match run.filter(|_| is_case).and_then(|run| Observed::read(run).ok()) {
                Some(observed) if observed.violation.is_some() || observed.has_not_recovered => {
                    self.record(observed.owning(store));
                }
                _ if is_needed => {}
                _ => drop(std::fs::remove_dir_all(store)),
            }
        }
    }

    /// Runs the system without faults, then measures start-up and failover. Nothing if it was
    /// stopped.
    fn calibrate(&self) -> Result<Option<Profile>, Failure> {
        let Some(mut calm) = self.measure("calm", "wait 2s; end")? else { return Ok(None) };
        // Some systems create their streams or tables at the first request.
        if calm.first_write_ms.is_none() && calm.violation.is_none() {
            let Some(longer) = self.measure("calm", "wait 15s; end")? else { return Ok(None) };
            calm = longer;
        }
        let (has_leader, first_write_ms) = (!calm.elections_ms.is_empty(), calm.first_write_ms);
        let profile = Profile::new(&calm.spec, &self.request.faults, &calm.events, has_leader);
        self.record(calm);
        let mut profile = profile?;
        profile.warm_up_ms += first_write_ms.unwrap_or(0);
        // The system has started once, so a run that fails now only leaves an estimate in place.
        let measure = |name, steps: Option<String>| self.measure(name, &steps?).ok()?;
        let (restart, failover) = std::thread::scope(|scope| {
            let failover = scope.spawn(|| measure("failover", profile.failover_steps()));
            (measure("restart", profile.startup_steps()), failover.join().unwrap_or(None))
        });
        if let Some(observed) = restart {
            let kill = observed.steps.first();
            profile.startup_ms = kill.map_or(profile.startup_ms, |it| it.healed_ms - it.start_ms);
            profile.set_failover_ms(observed.outage_ms.saturating_sub(profile.startup_ms));
            self.record(observed);
        }
        if let Some(observed) = failover {
            let took_over = observed.steps.first().and_then(|fault| {
                let elected_ms = observed.elections_ms.iter().find(|ms| **ms > fault.start_ms)?;
                // A leader that only returns has no successor.
                (*elected_ms <= fault.healed_ms
                    && fault.healed_ms < fault.start_ms + FAILOVER_MS_MAX)
                    .then(|| elected_ms - fault.start_ms)
            });
            took_over.into_iter().for_each(|ms| profile.set_failover_ms(ms));
            self.record(observed);
        }
        let mut journal = self.journal();
        journal.calibration_cases = journal.tally.cases;
        Ok(Some(profile).filter(|_| !self.runner.is_stopped()))
    }

    /// One run of the calibration; nothing if it was stopped.
    fn measure(&self, name: &str, steps: &str) -> Result<Option<Observed>, Failure> {
        let (spec, stop) = (self.request.template.with_steps(steps)?, || self.runner.is_stopped());
        let Some(_slot) = self.runner.capacity.acquire(Purpose::Case, &stop) else {
            return Ok(None);
        };
        match self.runner.run(&spec, &format!("{name}-{}", spec.seed.0), &|| false) {
            Ok(observed) => Ok(Some(observed)),
            Err(AttemptError::Interrupted) => Ok(None),
            Err(AttemptError::Failed(why)) => Err(Failure::SetUp(why)),
        }
    }

    fn search(&self, profile: &Profile) {
        let stop = || self.runner.is_stopped();
        std::thread::scope(|scope| {
            while self.journal().position < self.request.cases_max
                && let Some(slot) = self.runner.capacity.acquire(Purpose::Case, &stop)
            {
                match self.draw_case(profile) {
                    Ok((index, spec)) => drop(scope.spawn(move || {
                        self.try_case(index, &spec, !profile.faults.is_empty());
                        drop(slot);
                    })),
                    Err(failure) => self.fail(failure),
                }
            }
        });
    }

    fn draw_case(&self, profile: &Profile) -> Result<(u64, TestCase), Failure> {
        let mut journal = self.journal();
        let index = journal.subject.shard.index(journal.position);
        let (seed, known) = (Seed(case_seed(journal.seed, index)), journal.known_causes());
        let spec = self.request.template.draw(seed, profile, &mut journal.coverage, &known)?;
        journal.position += 1;
        // A resumed hunt must not use the directory of this case again.
        self.save(&journal);
        Ok((index, spec))
    }

    fn try_case(&self, index: u64, spec: &TestCase, needs_faults: bool) {
        match self.runner.run(spec, &format!("case-{index}"), &|| false) {
            Ok(mut observed) => {
                self.failures_in_a_row.store(0, Ordering::Relaxed);
                if needs_faults {
                    observed.require_faults();
                }
                self.record(observed);
            }
            Err(AttemptError::Interrupted) => {}
            Err(AttemptError::Failed(why)) => {
                let outcome =
                    CaseOutcome::Unknown(why.lines().next().unwrap_or_default().to_owned());
                self.journal().tally.add(&TriedCase { outcome, ..TriedCase::default() });
                if self.failures_in_a_row.fetch_add(1, Ordering::Relaxed) + 1 >= FAILURES_MAX {
                    self.fail(Failure::SetUp(format!(
                        "{FAILURES_MAX} cases in a row could not run: {why}"
                    )));
                }
            }
        }
    }

    /// Counts a case, and keeps it if it is a new finding.
    fn record(&self, mut observed: Observed) {
        let (mut journal, directory) = (self.journal(), &self.runner.directory);
        journal.count_case(&mut observed, directory);
        self.warn(&mut journal, &observed.events.setup_warnings);
        let is_suspect = observed.has_not_recovered && observed.violation.is_none();
        journal.unrecovered += u64::from(is_suspect);
        drop(journal);
        self.add_finding(&mut observed);
        if is_suspect {
            self.follow_up(&observed);
        }
    }

    /// Decides what a case means in which the system did not recover.
    fn follow_up(&self, case: &Observed) {
        if self.runner.has_shared_nodes() {
            let why = "the service has not recovered from its faults, so it gets no more";
            return self.runner.halt(Ending::Unknown, why.to_owned());
        }
        if self.journal().findings.iter().any(|it| it.symptom.check == checkers::recovery::CHECKER)
        {
            return;
        }
        (self.announce)("the system did not recover in one case; repeating it with a longer wait");
        match confirm::confirm(self.runner, case) {
            Confirmation::Violation(mut observed) => {
                let mut journal = self.journal();
                journal.unrecovered -= 1;
                journal.tally.recount_as_finding(&case.tried);
                drop(journal);
                self.add_finding(&mut observed);
            }
            Confirmation::SlowRecovery => {
                let mut journal = self.journal();
                journal.unrecovered -= 1;
                let text = "the system recovers very slowly; give its deadline with \
                            --set check.recover-within=DURATION";
                self.warn(&mut journal, &[text.to_owned()]);
                self.save(&journal);
            }
            Confirmation::NotReproduced => {}
        }
    }

    /// Keeps a run if it is a new finding, and saves the journal.
    fn add_finding(&self, observed: &mut Observed) {
        let (mut journal, directory) = (self.journal(), &self.runner.directory);
        let Some(finding) = Finding::new(observed, directory) else {
            return self.save(&journal);
        };
        let is_first = journal.findings.iter().all(|it| !it.symptom.is_like(&finding.symptom));
        let text = format!("found ({}): {}", finding.symptom.check, finding.sentence);
        let found_after_ms = journal.wall_ms;
        let duplicate = journal.add(Finding { found_after_ms, ..finding });
        self.save(&journal);
        duplicate.iter().for_each(|run| remove_run(directory, run));
        if is_first {
            (self.announce)(&text);
        }
        if self.request.stops_on_violation {
            self.runner.halt(Ending::Invalid, String::new());
        }
    }

    /// Minimizes one finding after the other, for as long as more may come.
    fn minimize_findings(&self, is_searching: &AtomicBool) {
        while !self.runner.is_stopped() {
            let may_come = is_searching.load(Ordering::Relaxed);
            let next = self.journal().findings.iter().find(|it| !it.is_minimized).cloned();
            match next {
                Some(finding) => self.minimize_finding(&finding),
                None if may_come => std::thread::sleep(POLL),
                None => return,
            }
        }
    }

    fn minimize_finding(&self, finding: &Finding) {
        let (directory, number) = (&self.runner.directory, finding.number);
        let mut improved = |recipe: &_, observed, rate| {
            let mut journal = self.journal();
            let finding = journal.findings.iter_mut().find(|it| it.number == number);
            let replaced = finding.and_then(|it| it.improve(recipe, observed, rate, directory));
            self.save(&journal);
            replaced.iter().for_each(|run| remove_run(directory, run));
        };
        // A finding whose run was deleted stays as it is.
        if let Ok(original) = Observed::read(RunDir::at(directory.join(&finding.run)))
            && !minimize::minimize(self.runner, &original, &mut improved)
        {
            return;
        }
        let mut journal = self.journal();
        let duplicates = journal.finish(number);
        self.save(&journal);
        for duplicate in duplicates {
            remove_run(directory, &duplicate.run);
            let _ = std::fs::remove_file(directory.join(duplicate.file()));
        }
        if let Err(failure) = journal.write_report(directory) {
            self.fail(failure);
        }
        if let Some(finding) = journal.findings.iter().find(|it| it.number == number) {
            (self.announce)(&format!("minimized: {}", directory.join(finding.file()).display()));
        }
    }
}
