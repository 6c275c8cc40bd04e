//! Stores and prints the verdict of a trial.

use super::record::repeat_command;
use super::{summary, tested, warnings};
use crate::runner::Recorded;
use crate::shortcuts::Shortcuts;
use crate::verdict::describe;
use crate::verdict::judge::HistoryVerdict;
use crate::verdict::report_page::Page;
use checkers_core::history::trace::Trace;
use checkers_core::verdict::Judgement;
use checkers_linearizable::Violation;
use harness_case::TestCase;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{self, say};
use harness_config::terminal::{preferences, shell};
use harness_store::{RunDir, RunRecord};
use reports::Warnings;

/// Whether a fault may be left behind. Of a simulated world nothing is.
fn remains(record: &RunRecord, recorded: &Recorded) -> bool {
    !recorded.healed && !record.facts.simulated
}

/// What was stored of a verdict.
pub(super) struct Stored {
    pub(super) ending: Ending,
    pub(super) report: String,
    pub(super) failures: Vec<Failure>,
}

/// Stores what was found.
pub(super) fn store(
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
    failures.extend(trace.and_then(|trace| write_trace(run, trace).err()));
    if shortcuts.defers_report {
        crate::executor::Cost::record_own_time(run);
    }
    Stored { ending, report, failures }
}

/// Stores and prints what was found. What cannot be stored is said beside the verdict: a violation
/// must not be lost because a disk is full.
pub(super) fn conclude(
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
        let lists = serde_json::json!(warnings);
        for name in ["warnings", "accepted_warnings", "not_tested", "notes", "codes"] {
            document[name] = lists[name].as_array().cloned().unwrap_or_default().into();
        }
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

/// Writes a trace for people and for programs.
fn write_trace(run: &RunDir, trace: &Trace) -> Result<(), Failure> {
    run.write("trace.txt", reports::trace_text(trace).as_bytes())?;
    let json = serde_json::to_vec(trace)
        .map_err(|error| Failure::Internal(format!("trace.json: {error}")))?;
    run.write("trace.json", &json)
}
