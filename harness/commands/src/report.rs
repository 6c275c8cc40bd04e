//! `tribunal report`: a stored run's page, made again from its history; or the page of any history.

use crate::cli::ReportArgs;
use crate::cli::invocation::{Action, Invocation};
use checkers_core::history::trace::Trace;
use checkers_core::reason::Reason;
use harness_check::Checked;
use harness_check::stored::{self, StoredRun};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::say;
use harness_config::terminal::shell;
use harness_run::verdict::judge::Spend;
use harness_run::verdict::report_page::Page;
use harness_store::RunDir;
use reports::RunFacts;
use reports::{Statement, StatementKind};
use std::path::Path;
use std::time::Duration;

/// Checking again is part of making the page again: the page is a view of the history.
const CHECK_BUDGET: Duration = Duration::from_secs(300);

/// Writes the page and says where it is.
pub(super) fn report(args: &ReportArgs) -> Result<Ending, Failure> {
    if Path::new(&args.run).is_file() {
        return of_a_file(args);
    }
    let asked = [("model", &args.model), ("consistency", &args.consistency)];
    if let Some((flag, _)) = asked.iter().find(|(_, value)| value.is_some()) {
        return Err(Failure::Usage(format!(
            "--{flag} applies only to history files: a stored run records its own model and claim"
        )));
    }
    let run = RunDir::find(&args.store.store, &args.run)?;
    let path = args.output.clone().unwrap_or_else(|| run.file("report.html"));
    announce(&path, rewrite(&run, &path)?)
}

/// The outer error is that of the run, and the inner one that of the report's file.
pub(super) fn rewrite(run: &RunDir, path: &Path) -> Result<Result<(), Failure>, Failure> {
    let StoredRun { mut record, history, damage, judged, not_checked } =
        stored::load(run, |_| Spend::time(CHECK_BUDGET))?;
    record.facts.history_damage = damage;
    let note = |text| Statement { kind: StatementKind::Note, code: Reason::Other, text };
    record.facts.statements.extend(not_checked.map(note));
    let trace = trace(run)?;
    let (judgements, trace) = (&judged.judgements, trace.as_ref());
    let page = Page { run, record: &record, history: &history, judgements, trace };
    Ok(page.write(path))
}

fn announce(path: &Path, written: Result<(), Failure>) -> Result<Ending, Failure> {
    written.map_err(|failure| match failure {
        Failure::Internal(_) => failure,
        _ => Failure::Usage(format!("{failure}\nchoose another path with -o FILE")),
    })?;
    say(&path.display().to_string());
    Ok(Ending::Valid)
}

/// The page of a history of which nothing is known but what the flags say.
fn of_a_file(args: &ReportArgs) -> Result<Ending, Failure> {
    let file = Path::new(&args.run);
    let mut words = vec!["tribunal".to_owned(), "check".to_owned(), shell::as_argument(file)];
    for (flag, value) in [("--model", &args.model), ("--consistency", &args.consistency)] {
        words.extend(value.iter().flat_map(|value| [flag.to_owned(), value.clone()]));
    }
    let check_command = words.iter().map(|word| shell::quoted(word)).collect::<Vec<_>>().join(" ");
    let parsed =
        Invocation::parse_words(&words).map_err(|error| Failure::Usage(error.to_string()))?;
    let Action::Check(check) = parsed.command else { unreachable!("the words say check") };
    let Checked { history, judgements, notes } = harness_check::one(&check)?;
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let facts = RunFacts {
        run: args.run.clone(),
        target: name,
        bug: None,
        workload: args.model.clone().unwrap_or_else(|| "cas-register".to_owned()),
        faults: Vec::new(),
        environment: String::new(),
        statements: Vec::new(),
        enforced_checks: None,
        own_checkers: None,
        simulated: false,
        seed: 0,
        nodes: 0,
        clients: 0,
        main_phase_ms: 0,
        started_at: String::new(),
        version: harness_store::build_id::VERSION.to_owned(),
        interrupted: false,
        history_damage: notes.into_iter().next(),
        repeat_command: String::new(),
        check_command,
        options: Vec::new(),
    };
    let path = args.output.clone().unwrap_or_else(|| file.with_extension("report.html"));
    let page = reports::html(&facts, &history, &judgements, None, &reports::Limits::default())
        .map_err(|error| Failure::Internal(format!("cannot render the report: {error}")))?;
    announce(&path, harness_store::write_whole(&path, page.as_bytes()))
}

/// What was seen inside, if the run was replayed to be looked at.
fn trace(run: &RunDir) -> Result<Option<Trace>, Failure> {
    let path = run.file("trace.json");
    let wrong = |why: &dyn std::fmt::Display| {
        Failure::Usage(format!(
            "{}: {why}\nremove it to generate the report without it",
            path.display()
        ))
    };
    match std::fs::read(&path) {
        Ok(json) => serde_json::from_slice(&json).map(Some).map_err(|error| wrong(&error)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(wrong(&error)),
    }
}
