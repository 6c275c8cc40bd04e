//! A trial: from a case to a verdict, a report and an exit code. [`Trial::run`] lists its stages.
//!
//! Where it takes place makes no difference to how it is recorded, judged and stored: `real` lets
//! real processes run, `simulated` steps a world in virtual time.
//!
//! Whatever goes wrong after the first event was recorded, what was recorded is judged: a heal that
//! failed or a disk that filled up is said beside the verdict and never instead of it.

mod assertions;
mod conclusion;
mod contrast;
pub mod events;
mod kept_data;
mod late_notes;
mod markers;
mod planning;
pub mod programs;
mod real;
mod record;
mod secret_guard;
pub mod simulated;
mod summary;
pub mod tested;
mod user_checker;
mod victim_probes;
pub mod view_coverage;
pub mod warnings;

pub use planning::run_test;

use crate::runner::interrupt::Interrupts;
use crate::runner::simulated::Programs;
use crate::runner::{Recorded, disks};
use crate::shortcuts::Shortcuts;
use crate::verdict::checks::judge_doubts;
use crate::verdict::judge::{self, HistoryVerdict, Spend};
use crate::verdict::records::Doubt;
use checkers_core::history::History;
use checkers_core::history::trace::Trace;
use checkers_core::reason::Reason;
use checkers_core::value_path::trace::Trace as MarkerTrace;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use harness_case::backends::guard::Guard;
use harness_case::backends::{Nodes, Site};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::activity::Activity;
use harness_config::terminal::preferences;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::{self, say};
use harness_store::{RunDir, RunRecord};
use kept_data::PendingData;
use real::RealTrial;
use reports::Warnings;
use secret_guard::SecretGuard;
use std::fs::File;
use targets_system_file::assertions::Assertions;

/// A case with its final plan, and the place where it runs.
struct Trial<'a> {
    case: &'a TestCase,
    run: &'a RunDir,
    site: &'a Site,
    /// The names of the faults that are offered.
    faults: Vec<String>,
    /// What planning has found to warn about.
    warnings: Warnings,
}

/// What is left of a run when its nodes are gone.
struct Execution {
    recorded: Recorded,
    /// The warnings that the history does not show.
    warnings: Warnings,
    markers: Option<MarkerTrace>,
    /// Present if a user's programs were simulated.
    programs: Option<Programs>,
}

/// A history's verdict, with secrets masked.
struct Checked {
    judged: HistoryVerdict,
    /// The history before masking, if that has changed it.
    true_history: Option<History>,
    /// What is found to warn about from the checks on.
    warnings: Warnings,
}

impl Trial<'_> {
    fn run(&self) -> Result<Ending, Failure> {
        let interrupts = self.listen_for_interrupts()?;
        let setup_warnings = warnings::of_setup(self.case, self.site);
        let (mut record, early_warnings) = self.announce(&setup_warnings)?;

        // Both also finish when they are dropped. The data is removed first, so that it is not
        // searched for secrets in vain.
        let secrets = SecretGuard::start(self.case, self.run, false);
        let data = PendingData::start(self.case, self.run);

        let mut execution = self.execute(&setup_warnings, &interrupts)?;
        record::note_what_was_recorded(&mut record, &execution.recorded);
        if interrupts.impatient() {
            return self.save_unchecked(&record);
        }

        let activity = Activity::begin(self.case.spec.progress, "checking the history");
        let mut checked = self.check(&mut record, &mut execution, &interrupts)?;
        self.collect_evidence(&mut checked, &execution, data);
        let trace = self.confirm_violation(&mut checked, &execution, &interrupts, &activity);

        let recorded = &mut execution.recorded;
        let cleanup_failure = self.site.guard.as_deref().and_then(|guard| {
            activity.update("cleaning up the cluster".to_owned());
            self.restore_shared_cluster(guard, &mut checked, recorded, &interrupts)
        });
        checked.warnings.append(secrets.finish());
        let failure = self.record_failure(cleanup_failure, &mut checked, recorded, &interrupts);

        let judged = add_late_doubt(checked.judged, &recorded.history);
        let warnings =
            self.show_late_warnings(&judged.verdict, early_warnings, checked.warnings, &mut record);
        activity.update("writing the report".to_owned());
        let failure = failure.or_else(|| self.deny(&warnings));
        let verdict = (&judged, trace.as_ref());
        conclusion::conclude(
            self.run,
            &mut record,
            recorded,
            verdict,
            &warnings,
            failure,
            self.case,
        )
    }

    fn listen_for_interrupts(&self) -> Result<Interrupts, Failure> {
        let interrupts = match self.site.nodes {
            Nodes::Real { .. } => Interrupts::listen_in(self.run.path()),
            Nodes::Simulated => Interrupts::listen(),
        };
        interrupts
            .map_err(|error| Failure::SetUp(format!("cannot install signal handlers: {error}")))
    }

    /// Stores and prints what is about to run, with the warnings that are known already.
    fn announce(&self, setup_warnings: &Warnings) -> Result<(RunRecord, Warnings), Failure> {
        let mut warnings = self.warnings.clone();
        warnings.append(setup_warnings.clone());
        warnings.accept(&self.case.spec.accept_warnings);
        let record = self.record(&warnings);

        // Nothing has begun yet: what cannot be written now is no loss of control.
        let written = self.run.write_record_with_case(&record, Some(&self.case.stored_spec()));
        written.map_err(|failure| {
            Failure::SetUp(format!(
                "{failure}\nfree some space, or choose another directory with --store DIR"
            ))
        })?;

        if !self.case.spec.json {
            let mut facts = record.facts.clone();
            if !preferences::is_verbose() {
                facts.faults = summary::abridge_faults(&facts.faults);
            }
            let opening = RunRecord { facts, ..record.clone() }.opening(self.run);
            say(&(opening + &screen::statements(warnings.all())));
        }
        Ok((record, warnings))
    }

    /// Starts the nodes, runs the workload under faults, and takes the nodes down.
    fn execute(
        &self,
        setup_warnings: &Warnings,
        interrupts: &Interrupts,
    ) -> Result<Execution, Failure> {
        let Self { case, run, site, .. } = *self;
        let Nodes::Real { deployment, tag } = &site.nodes else {
            return self.simulate(setup_warnings, interrupts);
        };
        let guard = site.guard.as_deref();
        if let Some(guard) = guard {
            let _inspecting = Activity::begin(case.spec.progress, "inspecting the cluster");
            guard.begin(run)?;
        }
        let trial = RealTrial { case, run, site, deployment: &**deployment, guard, interrupts };
        trial.execute(tag, setup_warnings).map_err(|failure| {
            let failure = with_shortage(failure);
            if let Some(guard) = guard {
                guard.abandon(run);
            }
            failure
        })
    }

    fn simulate(
        &self,
        setup_warnings: &Warnings,
        interrupts: &Interrupts,
    ) -> Result<Execution, Failure> {
        let stop = || interrupts.interrupted();
        let mut progress = Progress::new(self.case.spec.progress);
        let hub = std::cell::OnceCell::new();
        let (simulated, mut programs) =
            simulated::execute(self.case, self.run, None, Some(&hub), &stop, &mut progress)?;

        if let Some(hub) = hub.get() {
            let mut events = events::EventsFile::new(setup_warnings, self.site, Some(hub));
            let satisfied = programs.iter().flat_map(|it| Assertions::of_simulation(&it.output).1);
            events.satisfied_assertions.extend(satisfied);
            events.write(self.run)?;
        }
        let mut warnings = Warnings::default();
        if let Some(programs) = &programs {
            warnings::add_unjudged_child_exits(&mut warnings, &programs.output.child_exits);
        }
        let markers = programs.as_mut().and_then(|it| it.markers.take());
        Ok(Execution { recorded: simulated.recorded, warnings, markers, programs })
    }

    /// A second interruption asks not to wait for the checks.
    fn save_unchecked(&self, record: &RunRecord) -> Result<Ending, Failure> {
        self.run.write_record(record)?;
        say(&format!("saved; check it with: {}", record.facts.check_command));
        Ok(Ending::Interrupted)
    }

    /// Checks see the true values, so the history is masked only afterwards.
    fn check(
        &self,
        record: &mut RunRecord,
        execution: &mut Execution,
        interrupts: &Interrupts,
    ) -> Result<Checked, Failure> {
        let recorded = &mut execution.recorded;
        let spend = Spend::time(self.case.spec.check_budget);
        let cancelled = || interrupts.impatient();
        let (judged, coverage) =
            judge::judge_recorded(Some(self.case), record, &recorded.history, spend, &cancelled)?;
        let (judged, true_history) =
            crate::masking::conceal(self.case, &mut recorded.history, judged);
        record.has_masked_values = true_history.is_some();

        let mut warnings = warnings::of_history(self.case, recorded, coverage);
        warnings.append(std::mem::take(&mut execution.warnings));
        warnings.append(view_coverage::of_history(self.case, &recorded.history));
        Ok(Checked { judged, true_history, warnings })
    }

    /// Keeps what explains a violation, and says what a pass does not cover.
    fn collect_evidence(
        &self,
        checked: &mut Checked,
        execution: &Execution,
        data: PendingData<'_>,
    ) {
        let Self { case, run, .. } = *self;
        let Checked { judged, warnings, .. } = checked;
        let history = &execution.recorded.history;
        warnings.append(markers::analyze(case, run, history, judged, execution.markers.as_ref()));
        warnings.note(Reason::KeptData, data.finish(&judged.verdict));
        warnings.not_tested(Reason::EnvironmentLimit, warnings::missed_syncs(&judged.verdict, run));
        warnings
            .not_tested(Reason::NotInjected, warnings::untested_syncing(case, &judged.judgements));
        warnings.not_tested(Reason::Other, warnings::excused_losses(&judged.judgements));
        disks::conclude(case, run, &judged.verdict, warnings);
        let differences = execution.programs.as_ref().map(Programs::differences);
        warnings.not_tested(Reason::EnvironmentLimit, differences);
    }

    /// Repeats a simulation of a user's programs that has failed, and traces it around the failure.
    fn confirm_violation(
        &self,
        checked: &mut Checked,
        execution: &Execution,
        interrupts: &Interrupts,
        activity: &Activity,
    ) -> Option<Trace> {
        let programs = execution.programs.as_ref()?;
        if !matches!(checked.judged.verdict, Verdict::Invalid { .. })
            || execution.recorded.interrupted
            || Shortcuts::of_this_process().is_verdict_only
        {
            return None;
        }
        activity.update("repeating the run to confirm the violation".to_owned());
        let history = checked.true_history.as_ref().unwrap_or(&execution.recorded.history);
        let window = simulated::window(&checked.judged, history);
        let stop = || interrupts.interrupted();
        let (warnings, trace) = programs::confirm(self.case, (history, programs), window, &stop);
        checked.warnings.append(warnings);
        trace
    }

    /// Leaves a cluster that outlives the run as it was found. Returns the first thing that failed.
    fn restore_shared_cluster(
        &self,
        guard: &dyn Guard,
        checked: &mut Checked,
        recorded: &mut Recorded,
        interrupts: &Interrupts,
    ) -> Option<String> {
        let Self { case, run, .. } = *self;
        let warnings = &mut checked.warnings;

        // The keys of any other run are evidence.
        let is_valid = checked.judged.verdict == Verdict::Valid && interrupts.breach().is_none();
        if let Some(addresses) = guard.service_addresses().filter(|_| !case.is_exec()) {
            let log = run.file("clients.log");
            let note =
                crate::test_data::remove_if(is_valid, case, &recorded.history, &addresses, &log);
            warnings.note(Reason::TestData, note);
        }

        warnings.not_tested(Reason::EnvironmentLimit, guard.notes());
        let roster = case.roster();
        let commands = Vec::from_iter(roster.commands.keys().map(String::as_str));
        let unused = guard.unused_grants(&recorded.history.model().faults, &commands);
        warnings.not_tested(Reason::NotInjected, unused);

        let failures = guard.finish(run, &mut recorded.healed);
        let first = failures.first().cloned();
        warnings.warn(Reason::CleanupFailed, failures);
        first
    }

    /// Puts a breach of a guard rail, or else a failed clean-up, into the history, so that `check`
    /// gives the same verdict later. Returns its description.
    fn record_failure(
        &self,
        cleanup_failure: Option<String>,
        checked: &mut Checked,
        recorded: &mut Recorded,
        interrupts: &Interrupts,
    ) -> Option<String> {
        let (reason, why) = match interrupts.breach() {
            Some(breach) => {
                // A breach is no wish of the user's, so a suite must not take the run for skipped.
                recorded.interrupted = false;
                let why = format!("the run was stopped early: {breach}");
                checked.warnings.warn(Reason::StoppedEarly, Some(why.clone()));
                (Reason::StoppedEarly, why)
            }
            None => (Reason::CleanupFailed, cleanup_failure?),
        };
        late_notes::append_doubt(self.run, recorded, Some(Doubt { reason, why: why.clone() }));
        Some(why)
    }

    /// Prints and records the warnings that came after the announcement. Returns all of them.
    fn show_late_warnings(
        &self,
        verdict: &Verdict,
        mut early: Warnings,
        mut late: Warnings,
        record: &mut RunRecord,
    ) -> Warnings {
        late.accept(&self.case.spec.accept_warnings);
        let is_brief = *verdict == Verdict::Valid && !preferences::is_verbose();
        let shown = if is_brief { summary::without_scheduling_notes(&late) } else { late.clone() };
        if !self.case.spec.json && !shown.is_empty() {
            say(screen::statements(shown.all()).trim_start());
        }
        early.append(late);
        record.facts.statements = early.all().to_vec();
        early
    }

    /// Why warnings fail the run, if they do.
    fn deny(&self, warnings: &Warnings) -> Option<String> {
        (self.case.spec.deny_warnings && warnings.has_unaccepted())
            .then(|| "the run has warnings, and --deny-warnings was given".to_owned())
    }
}

/// Adds the result of `evidence` for a doubt that was recorded after the checks.
fn add_late_doubt(judged: HistoryVerdict, history: &History) -> HistoryVerdict {
    let HistoryVerdict { mut judgements, stats, .. } = judged;
    let late =
        judge_doubts(history).filter(|late| judgements.iter().all(|it| it.checker != late.checker));
    judgements.extend(late);
    judge::merged(judgements, stats)
}

/// Masks the logs of a cluster that was only tried, and moves them to a directory of their own,
/// since that of a run without a record is removed.
pub fn keep_logs(case: &TestCase, run: &RunDir) -> std::io::Result<std::path::PathBuf> {
    crate::cluster::remove_data(case, run);
    drop(SecretGuard::start(case, run, false));
    let kept = std::path::PathBuf::from(format!("{}-logs", run.path().display()));
    std::fs::create_dir(&kept)?;
    for name in ["nodes", "commands.log", "clients.log"] {
        if run.file(name).exists() {
            std::fs::rename(run.file(name), kept.join(name))?;
        }
    }
    Ok(kept)
}

/// A node that does not start may only suffer from what Tribunal lacks.
fn with_shortage(failure: Failure) -> Failure {
    match (failure, targets_core::shortage::take()) {
        (Failure::SetUp(why), Some(shortage)) => Failure::SetUp(format!("{shortage}\nthen {why}")),
        (failure, _) => failure,
    }
}

fn create_history(run: &RunDir) -> Result<File, Failure> {
    let path = run.file("history.jsonl");
    File::create(&path)
        .map_err(|error| Failure::SetUp(format!("cannot create {}: {error}", path.display())))
}
