//! One run of a test, and what the suite reports of it.

use harness_case::CaseDraft;
use harness_config::exit::Ending;
use harness_config::terminal::shell;
use harness_run::executor::outcome::CaseOutcome;
use harness_run::executor::{self, Execution, ExecutionError, Output};
use harness_run::trial::warnings;
use reports::Warnings;
use std::fs;
use std::path::Path;

pub(super) const LOG: &str = "log.txt";

/// The exit codes of a run that another attempt may help: the set-up failed, or control was lost.
const PASSING: [i32; 2] = [10, 11];

/// What became of a run.
#[derive(Default)]
pub(super) struct Attempt {
    pub(super) verdict: Option<&'static str>,
    pub(super) interrupted: bool,
    /// Whether another attempt may end otherwise. A violation stands, whatever comes later.
    pub(super) may_pass: bool,
    pub(super) why: Option<String>,
    /// Below the store.
    pub(super) report: Option<String>,
    pub(super) repeat_command: Option<String>,
    pub(super) warnings: Warnings,
    /// Why its verdict is unknown.
    pub(super) reasons: Vec<checkers_core::reason::Reason>,
}

/// Executes the run of a test, with a new seed unless it has one.
pub(super) fn attempt(options: &CaseDraft, store: &Path, cancelled: &dyn Fn() -> bool) -> Attempt {
    let case = match options.clone().resolve() {
        Ok(case) => case,
        Err(failure) => {
            // The index links this file. The reason is in the results in any case.
            let _ = fs::create_dir_all(store)
                .and_then(|()| fs::write(store.join(LOG), format!("{failure}\n")));
            return Attempt { why: Some(failure.to_string()), ..Attempt::default() };
        }
    };
    let output = Output::Logged { store, log: LOG };
    let Execution { ending, tried, run, last_lines, .. } =
        match executor::execute(&case, output, cancelled) {
            Ok(execution) => execution,
            Err(ExecutionError::Exited { code, last_lines }) => {
                let may_pass = code.is_none_or(|code| PASSING.contains(&code));
                return Attempt { may_pass, ..without_verdict(&last_lines) };
            }
            Err(error) => return Attempt { why: Some(error.to_string()), ..Attempt::default() },
        };
    let verdict = match ending {
        Ending::Valid => Some("valid"),
        Ending::Invalid => Some("invalid"),
        Ending::Unknown => Some("unknown"),
        Ending::Interrupted | Ending::FaultsRemain => None,
    };
    let warnings = run.as_ref().map_or_default(warnings::read);
    let Some((run, verdict)) = run.zip(verdict) else {
        let interrupted = ending == Ending::Interrupted;
        return Attempt { interrupted, warnings, ..without_verdict(&last_lines) };
    };
    let reasons = checkers_core::verdict::reported(&checkers_core::verdict::unknown_reasons(
        &run.judgements().unwrap_or_default(),
    ));
    let has_report = run.file("report.html").is_file();
    Attempt {
        verdict: Some(verdict),
        interrupted: false,
        reasons,
        may_pass: ending == Ending::Unknown,
        why: tried.and_then(|tried| why_not_valid(tried.outcome)),
        report: has_report.then(|| format!("{}/report.html", run.name())),
        repeat_command: Some(shell::command(&case.portable_words())),
        warnings,
    }
}

fn why_not_valid(outcome: CaseOutcome) -> Option<String> {
    match outcome {
        CaseOutcome::Valid => None,
        CaseOutcome::Vacuous(why) | CaseOutcome::Unknown(why) => Some(why),
        CaseOutcome::Violation(violation) => Some(violation.sentence),
        CaseOutcome::Panicked(panicked) => Some(panicked.message),
    }
}

/// A run without a verdict is explained by its error message, or else by what it printed last.
pub(super) fn without_verdict(last_lines: &[String]) -> Attempt {
    let error = last_lines.iter().rposition(|line| line.starts_with("tribunal: "));
    let end = last_lines.len().saturating_sub(3);
    let first = error.filter(|error| *error < end).map(|error| &last_lines[error]);
    let lines: Vec<&str> = first.into_iter().chain(&last_lines[end..]).map(|l| l.trim()).collect();
    Attempt { why: Some(lines.join("; ")), ..Attempt::default() }
}
