//! A trial: from a case to a verdict, a report and an exit code.
//!
//! ```text
//!   cluster up --> run recorded --> cluster down --> judged --> reported
//!      10              11               12            0 1 2
//! ```
//!
//! Where it takes place makes no difference to how it is recorded, judged and stored: `local` lets
//! real processes run, `simulated` steps a world in virtual time.
//!
//! Whatever goes wrong after the first event was recorded, what was recorded is judged: a heal that
//! failed or a disk that filled up is said beside the verdict and never instead of it.

mod assertions;
mod contrast;
pub mod events;
mod kept_data;
mod late_notes;
mod local;
mod markers;
pub mod programs;
mod secret_guard;
pub mod simulated;
mod summary;
pub mod tested;
mod user_checker;
mod victim_probes;
pub mod view_coverage;
pub mod warnings;

use crate::runner::Recorded;
use crate::runner::interrupt::Interrupts;
use crate::shortcuts::Shortcuts;
use crate::verdict::describe;
use crate::verdict::judge::{self, HistoryVerdict, Spend};
use crate::verdict::records::Doubt;
use crate::verdict::report_page::Page;
use checkers_core::history::trace::Trace;
use checkers_core::reason::Reason;
use checkers_core::verdict::Judgement;
use checkers_linearizable::Violation;
use harness_case::backends::{Nodes, Site};
use harness_case::gate::Availability;
use harness_case::{TestCase, leader_faults};
use harness_config::checks;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::activity::Activity;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::{self, say};
use harness_config::terminal::{preferences, shell};
use harness_store::{FORMAT, RunDir, RunRecord};
use nemesis::catalogue::{Entry, fault};
use nemesis::scenario::Scenario;
use reports::{RunFacts, Warnings};
use std::fs::File;
use targets_system_file::assertions::Assertions;

/// Runs a test in this process, without the faults that the site does not support.
pub fn run_test(case: &TestCase, run: &RunDir, site: &Site) -> Result<Ending, Failure> {
    let mut case = case.clone();
    if matches!(&site.nodes, Nodes::Real { deployment, .. } if deployment.may_hold_earlier_data()) {
        super::test_data::use_fresh_values(&mut case);
    }
    if case.origin.is_some() {
        return Trial::of_plan(&case, run, site).hold();
    }
    let of_leaders = leader_faults::leave_out(&mut case)?;
    let case = &case;
    let is_supported = |entry: &Entry| site.why_not(entry).is_none();
    let Availability { offered, missing } = case.available_faults(&|entry| site.why_not(entry))?;
    let mut plan = crate::verdict::fault_coverage::plan_with_named_faults(case, &offered)?;
    let unsupported =
        plan.extract_if(.., |it| fault(&it.fault).is_some_and(|it| !is_supported(it)));
    let of_opening = by_reason(unsupported.filter_map(|it| fault(&it.fault)), site);
    let case = TestCase { plan, ..case.clone() };
    let mut warnings = warnings::of_site(site, &missing);
    warnings.append(of_leaders);
    for (why, mut names) in of_opening {
        names.dedup();
        warnings
            .not_tested(Reason::Unsupported, [harness_case::backends::not_injected(&why, &names)]);
    }
    let without_opening = "the faults of the opening, because --time is too short for them";
    warnings.not_tested(
        Reason::NotInjected,
        case.is_too_short_for_opening().then(|| without_opening.to_owned()),
    );
    warnings::add_ignored_settings(&mut warnings, &case);
    warnings::add_planned_lengths(&mut warnings, &case);
    let trial = Trial {
        case: &case,
        run,
        site,
        warnings,
        faults: offered.iter().map(|entry| entry.name.to_owned()).collect(),
    };
    trial.hold()
}

impl<'a> Trial<'a> {
    /// The run of a case whose plan is given.
    fn of_plan(case: &'a TestCase, run: &'a RunDir, site: &'a Site) -> Self {
        let faults = planned_names(case);
        let entries: Vec<&Entry> = faults.iter().filter_map(|name| fault(name)).collect();
        Self { case, run, site, warnings: warnings::of_site(site, &entries), faults }
    }
}

/// The names of those faults that the site does not support, by the reason why not.
fn by_reason<'a>(
    faults: impl IntoIterator<Item = &'a Entry>,
    site: &Site,
) -> Vec<(String, Vec<&'static str>)> {
    let mut reasons: Vec<(String, Vec<&str>)> = Vec::new();
    for entry in faults {
        let Some(reason) = site.why_not(entry) else { continue };
        match reasons.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, names)) => names.push(entry.name),
            None => reasons.push((reason, vec![entry.name])),
        }
    }
    reasons
}

/// The names of the faults of a plan, each once.
fn planned_names(case: &TestCase) -> Vec<String> {
    let mut names: Vec<String> = case.plan.iter().map(|planned| planned.fault.clone()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// A trial that is being held.
struct Trial<'a> {
    case: &'a TestCase,
    run: &'a RunDir,
    site: &'a Site,
    /// The names of the faults that are offered.
    faults: Vec<String>,
    /// Those that are known before the run.
    warnings: Warnings,
}

/// Masks the logs of a cluster that was only tried, and moves them to a directory of their own,
/// since that of a run without a record is removed.
pub fn keep_logs(case: &TestCase, run: &RunDir) -> std::io::Result<std::path::PathBuf> {
    crate::cluster::remove_data(case, run);
    drop(secret_guard::SecretGuard::new(case, run, false));
    let kept = std::path::PathBuf::from(format!("{}-logs", run.path().display()));
    std::fs::create_dir(&kept)?;
    for name in ["nodes", "commands.log", "clients.log"] {
        if run.file(name).exists() {
            std::fs::rename(run.file(name), kept.join(name))?;
        }
    }
    Ok(kept)
}

impl Trial<'_> {
    fn hold(&self) -> Result<Ending, Failure> {
        let (run, case) = (self.run, self.case);
        let interrupts = match self.site.nodes {
            Nodes::Real { .. } => Interrupts::listen_in(run.path()),
            Nodes::Simulated => Interrupts::listen(),
        };
        let interrupts = interrupts
            .map_err(|error| Failure::SetUp(format!("cannot install signal handlers: {error}")))?;
        let (mut warnings, of_setup) =
            (self.warnings.clone(), warnings::of_setup(self.case, self.site));
        warnings.append(of_setup.clone());
        warnings.accept(&case.spec.accept_warnings);
        let mut record = self.record(&warnings);
        // Nothing has begun yet: what cannot be written now is no loss of control.
        run.write_record_with_case(&record, Some(&case.stored_spec())).map_err(|failure| {
            Failure::SetUp(format!(
                "{failure}\nfree some space, or choose another directory with --store DIR"
            ))
        })?;
        if !case.spec.json {
            let mut facts = RunFacts { environment_warning: None, ..record.facts.clone() };
            facts.options.retain(|(name, _)| name != reports::NOT_TESTED);
            if !preferences::is_verbose() {
                facts.faults = summary::abridge_faults(&facts.faults);
            }
            let opening = RunRecord { facts, ..record.clone() }.opening(run);
            say(&(opening + &screen::warnings(&warnings)));
        }
        let guard = self.site.guard.as_deref();
        let mut programs = None;
        // Declared first, so that data which is about to be removed is not searched.
        let secrets = secret_guard::SecretGuard::new(case, run, false);
        let data = kept_data::PendingData { case, run, is_kept: false };
        let (mut recorded, of_cluster, markers) = match &self.site.nodes {
            Nodes::Real { deployment, tag } => {
                let inspecting = Activity::begin(case.spec.progress, "inspecting the cluster");
                guard.iter().try_for_each(|guard| guard.begin(run))?;
                drop(inspecting);
                let recorded = local::take_place(
                    self.case,
                    run,
                    self.site,
                    &**deployment,
                    tag,
                    &of_setup,
                    &interrupts,
                );
                let recorded = recorded.map_err(with_shortage);
                recorded.inspect_err(|_| guard.iter().for_each(|guard| guard.abandon(run)))?
            }
            Nodes::Simulated => {
                let stop = || interrupts.interrupted();
                let mut progress = Progress::new(case.spec.progress);
                let hub = std::cell::OnceCell::new();
                let (simulated, left) =
                    simulated::take_place(self.case, run, None, Some(&hub), &stop, &mut progress)?;
                if let Some(hub) = hub.get() {
                    let mut seen = events::EventsFile::new(&of_setup, self.site, Some(hub));
                    seen.satisfied_assertions
                        .extend(left.iter().flat_map(|it| Assertions::of_simulation(&it.output).1));
                    seen.write(run)?;
                }
                programs = left;
                let mut of_children = Warnings::default();
                if let Some(left) = &programs {
                    warnings::add_unjudged_child_exits(&mut of_children, &left.output.child_exits);
                }
                (
                    simulated.recorded,
                    of_children,
                    programs.as_mut().and_then(|it| it.markers.take()),
                )
            }
        };
        note_what_was_recorded(&mut record, &recorded);
        if interrupts.impatient() {
            run.write_record(&record)?;
            say(&format!("saved; check it with: {}", record.facts.check_command));
            return Ok(Ending::Interrupted);
        }
        let activity = Activity::begin(case.spec.progress, "checking the history");
        let cancelled = || interrupts.impatient();
        let (mut judged, coverage) = judge::judge_recorded(
            Some(case),
            &record,
            &recorded.history,
            Spend::time(case.spec.check_budget),
            &cancelled,
        )?;
        let true_history = crate::masking::conceal(case, &mut recorded.history, &mut judged);
        record.has_masked_values = true_history.is_some();
        let mut later = warnings::of_history(self.case, &recorded, coverage);
        later.append(of_cluster);
        later.append(view_coverage::of_history(case, &recorded.history));
        later.append(markers::analyze(case, run, &recorded.history, &judged, markers.as_ref()));
        later.note(Reason::KeptData, data.conclude(&judged.verdict));
        later.not_tested(Reason::EnvironmentLimit, warnings::missed_syncs(&judged.verdict, run));
        later.not_tested(Reason::NotInjected, warnings::untested_syncing(case, &judged.judgements));
        later.not_tested(Reason::Other, warnings::excused_losses(&judged.judgements));
        super::runner::disks::conclude(case, run, &judged.verdict, &mut later);
        later.not_tested(
            Reason::EnvironmentLimit,
            programs.as_ref().map(super::runner::simulated::Programs::differences),
        );
        let mut trace = None;
        if let (Some(programs), checkers_core::verdict::Verdict::Invalid { .. }) =
            (&programs, &judged.verdict)
            && !recorded.interrupted
            && !Shortcuts::of_this_process().is_verdict_only
        {
            let stop = || interrupts.interrupted();
            let history = true_history.as_ref().unwrap_or(&recorded.history);
            let window = simulated::window(&judged, history);
            activity.update("repeating the run to confirm the violation".to_owned());
            let (said, seen) = programs::confirm(self.case, (history, programs), window, &stop);
            later.append(said);
            trace = seen;
        }
        let mut failure =
            interrupts.breach().map(|why| format!("the run was stopped early: {why}"));
        if let Some(guard) = guard {
            activity.update("cleaning up the cluster".to_owned());
            let is_valid =
                judged.verdict == checkers_core::verdict::Verdict::Valid && failure.is_none();
            let removal = |addresses| {
                crate::test_data::remove_if(
                    is_valid,
                    case,
                    &recorded.history,
                    &addresses,
                    &run.file("clients.log"),
                )
            };
            later.note(
                Reason::TestData,
                guard.service_addresses().filter(|_| !case.is_exec()).and_then(removal),
            );
            later.not_tested(Reason::EnvironmentLimit, guard.notes());
            let roster = case.roster();
            let commands = Vec::from_iter(roster.commands.keys().map(String::as_str));
            let unused = guard.unused_grants(&recorded.history.model().faults, &commands);
            later.not_tested(Reason::NotInjected, unused);
            let wrong = guard.finish(run, &mut recorded.healed);
            failure = failure.or(wrong.first().cloned());
            later.warn(Reason::CleanupFailed, wrong);
        }
        later.append(secrets.conclude());
        // A breach is no wish of the user's, so a suite must not take the run for skipped.
        recorded.interrupted &= interrupts.breach().is_none();
        later.warn(Reason::StoppedEarly, interrupts.breach().and(failure.clone()));
        let reason = interrupts.breach().map_or(Reason::CleanupFailed, |_| Reason::StoppedEarly);
        late_notes::append_doubt(
            run,
            &mut recorded,
            failure.clone().map(|why| Doubt { reason, why }),
        );
        let judged = judged.with_late_doubt(&recorded.history);
        later.accept(&case.spec.accept_warnings);
        let is_brief =
            judged.verdict == checkers_core::verdict::Verdict::Valid && !preferences::is_verbose();
        let shown =
            if is_brief { summary::without_scheduling_notes(&later) } else { later.clone() };
        if !case.spec.json && !shown.is_empty() {
            say(screen::warnings(&shown).trim_start());
        }
        activity.update("writing the report".to_owned());
        add_warnings(&mut record.facts, &later);
        warnings.append(later);
        let is_denied = case.spec.deny_warnings && !warnings.warnings.is_empty();
        let denial =
            is_denied.then(|| "the run has warnings, and --deny-warnings was given".to_owned());
        conclude(
            run,
            &mut record,
            &recorded,
            (&judged, trace.as_ref()),
            &warnings,
            failure.or(denial),
            case,
        )
    }

    fn record(&self, warnings: &Warnings) -> RunRecord {
        let case = self.case;
        let arguments = case.words();
        let repeat = repeat_command(&arguments, self.run, case.origin.as_deref());
        let mut facts = facts(self.case, self.run, self.site, self.faults.clone(), repeat);
        add_warnings(&mut facts, warnings);
        RunRecord {
            format: FORMAT,
            facts,
            claim: case.claim.to_owned(),
            plan: self.case.plan.clone(),
            arguments,
            operations: self.case.operations.clone(),
            origin: case.origin.clone(),
            system: case.target.system.is_a_program().then(|| case.config.clone()),
            final_reads: false,
            has_masked_values: false,
            verdict: None,
            exit_code: None,
        }
    }
}

/// A node that does not start may only suffer from what Tribunal lacks.
fn with_shortage(failure: Failure) -> Failure {
    match (failure, targets_core::shortage::take()) {
        (Failure::SetUp(why), Some(shortage)) => Failure::SetUp(format!("{shortage}\nthen {why}")),
        (failure, _) => failure,
    }
}

fn note_what_was_recorded(record: &mut RunRecord, recorded: &Recorded) {
    record.final_reads = recorded.final_reads;
    record.facts.interrupted = recorded.interrupted;
    record.facts.history_damage =
        recorded.file.as_ref().err().map(|error| format!("history.jsonl is incomplete: {error}"));
}

fn create_history(run: &RunDir) -> Result<File, Failure> {
    let path = run.file("history.jsonl");
    File::create(&path)
        .map_err(|error| Failure::SetUp(format!("cannot create {}: {error}", path.display())))
}

/// The command that repeats a run. What was taken out of a case stands in its record only.
fn repeat_command(arguments: &[String], run: &RunDir, origin: Option<&str>) -> String {
    match origin {
        Some(_) => format!("tribunal replay {}", shell::path(run.path())),
        None => shell::command(arguments),
    }
}

fn facts(
    case: &TestCase,
    run: &RunDir,
    site: &Site,
    mut faults: Vec<String>,
    repeat_command: String,
) -> RunFacts {
    let args = &case.spec;
    for name in case.scenarios().iter().flat_map(Scenario::fault_names) {
        if !faults.iter().any(|known| known == name) {
            faults.push(name.to_owned());
        }
    }
    let own = [
        ("rate", format!("{} operations/s", case.rate_per_s())),
        ("node choice", args.ask.clone()),
        ("operation time-out", format!("{} ms", args.op_timeout.as_millis())),
        (checks::FACT, case.checks().describe()),
    ];
    let options = case
        .options
        .iter()
        .cloned()
        .chain(own.into_iter().filter(|it| !case.is_exec() || it.0 == checks::FACT));
    let options = options
        .chain(case.own_checkers())
        .chain(tested::record_nodes(case, site, run).map(|it| (harness_store::origin::BUILD, it)));
    let options =
        options.map(|(name, value)| (name.to_owned(), value)).chain(harness_store::origin::known());
    RunFacts {
        run: run.name(),
        target: case.target.name.to_owned(),
        bug: case.bug.map(|bug| bug.name.to_owned()),
        workload: case.workload.name.to_owned(),
        faults,
        environment: site.name.clone(),
        environment_warning: None,
        simulated: matches!(site.nodes, Nodes::Simulated),
        seed: case.seed.0,
        nodes: args.nodes,
        clients: if case.is_exec() { 0 } else { args.clients },
        main_phase_ms: args.time.as_millis() as u64,
        started_at: jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        version: harness_store::build_id::VERSION.to_owned(),
        interrupted: false,
        history_damage: None,
        repeat_command,
        check_command: format!("tribunal check {}", shell::path(run.path())),
        options: options.collect(),
    }
}

/// Puts warnings and limits at the top of the report, and the rest among its settings.
fn add_warnings(facts: &mut RunFacts, warnings: &Warnings) {
    let coded = warnings.warnings.iter().map(|text| warnings.with_code(text));
    let lines = Vec::from_iter(facts.environment_warning.take().into_iter().chain(coded));
    facts.environment_warning = (!lines.is_empty()).then(|| lines.join("\n"));
    let others = warnings.labelled().skip(warnings.warnings.len());
    // The report has a section for this one.
    let others = others.filter(|(_, text)| warnings.code_of(text) != Reason::CrashState);
    facts.options.extend(others.map(|(label, text)| (label.to_owned(), text.replace('\n', "; "))));
}

/// Whether a fault may be left behind. Of a simulated world nothing is.
fn remains(record: &RunRecord, recorded: &Recorded) -> bool {
    !recorded.healed && !record.facts.simulated
}

/// What was stored of a verdict.
struct Stored {
    ending: Ending,
    report: String,
    failures: Vec<Failure>,
}

/// Stores what was found.
fn store(
    run: &RunDir,
    record: &mut RunRecord,
    recorded: &Recorded,
    judged: &HistoryVerdict,
    trace: Option<&Trace>,
    is_denied: bool,
) -> Stored {
    let HistoryVerdict { verdict, judgements, .. } = judged;
    let mut ending = Ending::of(verdict);
    if is_denied {
        ending = ending.merge(Ending::Unknown);
    }
    if recorded.interrupted {
        ending = ending.merge(Ending::Interrupted);
    }
    if remains(record, recorded) {
        ending = ending.merge(Ending::FaultsRemain);
    }
    record.verdict = Some(verdict.word().to_owned());
    record.exit_code = Some(ending.code());
    let mut failures = Vec::new();
    failures.extend(record.facts.history_damage.clone().map(Failure::ControlLost));
    failures.extend(run.write_judgements(verdict, judgements).err());
    tested::record_activity(run, &recorded.history, judged.stats.ok());
    let shortcuts = Shortcuts::of_this_process();
    let is_deferred = shortcuts.is_verdict_only
        || shortcuts.defers_report && matches!(ending, Ending::Valid | Ending::Unknown);
    let report = match is_deferred {
        true => "generated if the hunt keeps this run".to_owned(),
        false => write_report(run, record, recorded, judgements, trace)
            .unwrap_or_else(|why| format!("not generated: {why}")),
    };
    failures.extend(run.write_record(record).err());
    failures.extend(trace.and_then(|trace| simulated::write_trace(run, trace).err()));
    if shortcuts.defers_report {
        crate::executor::Cost::record_own_time(run);
    }
    Stored { ending, report, failures }
}

/// Stores and prints what was found. What cannot be stored is said beside the verdict: a violation
/// must not be lost because a disk is full.
fn conclude(
    run: &RunDir,
    record: &mut RunRecord,
    recorded: &Recorded,
    (judged, trace): (&HistoryVerdict, Option<&Trace>),
    warnings: &Warnings,
    failure: Option<String>,
    case: &TestCase,
) -> Result<Ending, Failure> {
    let HistoryVerdict { verdict, judgements, stats } = judged;
    let Stored { ending, report, mut failures } =
        store(run, record, recorded, judged, trace, failure.is_some());
    failures.extend(warnings::write(run, warnings).err());
    let paths = harness_store::value_paths::read(run);
    let decisive = checkers_core::verdict::decisive(judgements);
    let leads = paths.leads(decisive.map_or("", |it| &it.checker));
    let mut next =
        Vec::from_iter(leads.iter().map(|it| (it.label, screen::harmless_sentence(&it.text))));
    next.extend(paths.describe_syncs().map(|it| ("writes", it)));
    next.extend([("report", report.clone()), ("check", record.facts.check_command.clone())]);
    if let Some(Violation { index, .. }) = &recorded.violation {
        next.push(("stopped", format!("at the first violation (event {index})")));
    }
    next.extend(failures.iter().map(|failure| ("error", failure.to_string())));
    if remains(record, recorded) {
        let command = format!("tribunal heal {}", shell::path(run.path()));
        let hint = format!("faults may remain; run: {command}");
        // The ledger has no undo for a membership change.
        next.push(match crate::verdict::recovery::abandoned_removal(&recorded.history) {
            Some(why) => ("members", screen::harmless_sentence(why)),
            None => ("heal", hint),
        });
    }
    next.extend(failure.map(|why| ("failed", why)));
    next.push(("repeat", repeat_command(&case.short_words(), run, case.origin.as_deref())));
    if case.spec.json {
        let mut document = describe::judged(run, record, judged);
        document["damage"] = failures.iter().map(ToString::to_string).collect();
        document["warnings"] = warnings.warnings.clone().into();
        document["accepted_warnings"] = warnings.accepted_warnings.clone().into();
        document["not_tested"] = warnings.not_tested.clone().into();
        document["notes"] = warnings.notes.clone().into();
        document["codes"] =
            serde_json::json!(warnings)["codes"].as_array().cloned().unwrap_or_default().into();
        harness_config::terminal::output::say_json(&document);
    } else if ending == Ending::Valid && failures.is_empty() && !preferences::is_verbose() {
        say(&summary::of_valid_run(judged, &recorded.history, paths.describe_syncs(), &report));
    } else {
        say(&screen::closing_of_run(verdict, judgements, stats, &recorded.history, &next));
    }
    match failures.into_iter().next() {
        Some(failure) if ending != Ending::Invalid => Err(failure),
        _ => Ok(ending),
    }
}

/// Writes the page; one that cannot be made changes no verdict.
fn write_report(
    run: &RunDir,
    record: &RunRecord,
    recorded: &Recorded,
    judgements: &[Judgement],
    trace: Option<&Trace>,
) -> Result<String, String> {
    let path = run.file("report.html");
    let page = Page { run, record, history: &recorded.history, judgements, trace };
    page.write(&path).map_err(|failure| failure.to_string())?;
    Ok(path.display().to_string())
}
