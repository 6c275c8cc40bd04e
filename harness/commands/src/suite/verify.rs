//! A test that verifies findings.

use super::attempt::{Attempt, LOG, without_verdict};
use crate::cli::invocation::{Action, Invocation};
use crate::verify::{self, DIRECTORY, RESULTS};
use harness_case::CaseDraft;
use harness_case::suite::Test;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::shell;
use harness_run::executor::{self, ExecutionError};
use harness_search::findings::verify::{Answer, Verification};
use std::collections::BTreeMap;
use std::path::Path;

/// The command line of a test that has the key `verify`.
fn words(test: &Test) -> Option<Vec<String>> {
    let findings = test.words.iter().find_map(|word| word.strip_prefix("--verify="))?;
    let (target, flags) = test.words.split_first()?;
    let flags = flags.iter().filter(|word| !word.starts_with("--verify=")).cloned();
    let (known, flags): (Vec<_>, Vec<_>) = flags.partition(|word| word.starts_with("--known="));
    let own = ["tribunal", "verify", findings, "--target", target].map(String::from);
    let separator = (!flags.is_empty()).then(|| "--".to_owned());
    Some(own.into_iter().chain(known).chain(separator).chain(flags).collect())
}

/// Validates the findings of such a test, and gives the run of the first.
pub(super) fn validate(test: &Test) -> Result<Option<CaseDraft>, Failure> {
    let parsed = words(test).map(Invocation::parse_words).transpose();
    let command = parsed.map_err(|error| Failure::Usage(error.to_string()))?.map(|it| it.command);
    let Some(Action::Verify(flags)) = command else { return Ok(None) };
    Ok(verify::tasks(&flags, &verify::read_files(&flags)?)?.into_iter().next().map(|it| it.draft))
}

pub(super) fn attempt(test: &Test, store: &Path, cancelled: &dyn Fn() -> bool) -> Option<Attempt> {
    let mut words = words(test)?;
    let repeat_command = Some(shell::command(&words));
    words.insert(2, format!("--store={}", store.display()));
    let results = harness_search::state::directory::first_unused(store, DIRECTORY).join(RESULTS);
    let attempt = match executor::execute_words(&words[1..], store, LOG, cancelled) {
        Ok(execution) => {
            read_results(&results, store, execution.ending).unwrap_or_else(|| Attempt {
                interrupted: execution.ending == Ending::Interrupted,
                ..without_verdict(&execution.last_lines)
            })
        }
        Err(ExecutionError::Exited { last_lines, .. }) => without_verdict(&last_lines),
        Err(error) => Attempt { why: Some(error.to_string()), ..Attempt::default() },
    };
    Some(Attempt { repeat_command, ..attempt })
}

fn read_results(file: &Path, store: &Path, ending: Ending) -> Option<Attempt> {
    let verdict = *["valid", "invalid", "unknown"].get(usize::from(ending.code()))?;
    let document: BTreeMap<String, Vec<Verification>> =
        serde_json::from_slice(&std::fs::read(file).ok()?).ok()?;
    let open = Vec::from_iter(document.values().flatten().filter(|it| it.answer != Answer::Fixed));
    let lines = open.iter().map(|it| format!("{} [{}]: {}", it.title, it.answer.words(), it.why));
    let report = open.iter().find_map(|it| Path::new(it.report.as_ref()?).strip_prefix(store).ok());
    Some(Attempt {
        verdict: Some(verdict),
        why: (!open.is_empty()).then(|| Vec::from_iter(lines).join("; ")),
        report: report.map(|it| it.display().to_string()),
        ..Attempt::default()
    })
}
