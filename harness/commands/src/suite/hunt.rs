//! A test that is a hunt.

use super::attempt::{Attempt, LOG, without_verdict};
use super::hunt_progress::HuntProgress;
use crate::stored_hunt;
use checkers_core::reason::Reason;
use harness_case::suite::Test;
use harness_config::exit::Ending;
use harness_config::terminal::screen::{harmless, say};
use harness_config::terminal::shell;
use harness_run::executor::{self, ExecutionError};
use harness_search::findings::known_directory;
use harness_search::output::reported::Reported;
use harness_search::output::summary::PAGE;
use std::path::Path;

/// The key of this flag, if only a hunt has it.
pub(super) fn hunt_key(word: &str) -> Option<&'static str> {
    ["known", "corpus"].into_iter().find(|key| word.starts_with(&format!("--{key}=")))
}

/// The command line of a test that has the key `hunt`, without the program's name.
pub(super) fn words(test: &Test, store: &Path) -> Option<Vec<String>> {
    let time = test.words.iter().find_map(|word| word.strip_prefix("--hunt="))?;
    let (target, flags) = test.words.split_first()?;
    let flags = flags.iter().filter(|word| !word.starts_with("--hunt=")).cloned();
    let (mut environment, flags): (Vec<String>, Vec<String>) =
        flags.partition(|it| it.starts_with("--on="));
    if environment.is_empty() && !harness_config::system_file::is_path(target) {
        environment.push("--on=local".to_owned());
    }
    let (of_hunt, flags): (Vec<String>, Vec<String>) =
        flags.into_iter().partition(|it| hunt_key(it).is_some());
    let own = [
        "hunt".to_owned(),
        target.clone(),
        format!("--time={time}"),
        format!("--store={}", store.display()),
    ];
    Some([&own[..], &environment, &of_hunt, &["--".to_owned()], &flags].concat())
}

/// The hunt prints this note too, but only to its own log.
fn absent_known_note(test: &Test) -> Option<String> {
    let path = test.words.iter().find_map(|word| word.strip_prefix("--known="))?;
    known_directory::note_if_absent(Path::new(path)).ok()?
}

pub(super) fn attempt(
    test: &Test,
    store: &Path,
    cancelled: &dyn Fn() -> bool,
    show_progress: &dyn Fn(String),
) -> Option<Attempt> {
    let (command, known_note) = (words(test, store)?, absent_known_note(test));
    known_note.iter().for_each(|note| say(&format!("NOTE: {}: {note}", harmless(&test.name))));
    let progress = HuntProgress::of(store);
    let poll = || {
        progress.poll().into_iter().for_each(show_progress);
        cancelled()
    };
    let execution = match executor::execute_words(&command, store, LOG, &poll) {
        Ok(execution) => execution,
        Err(ExecutionError::Exited { last_lines, .. }) => {
            return Some(without_verdict(&last_lines));
        }
        Err(error) => return Some(Attempt { why: Some(error.to_string()), ..Attempt::default() }),
    };
    let directory = harness_search::state::directory::all_in(store).pop().unwrap_or_default();
    let (verdict, journal) = match (execution.ending, stored_hunt::read_journal(&directory)) {
        (Ending::Valid, Ok(journal)) => ("valid", journal),
        (Ending::Invalid, Ok(journal)) => ("invalid", journal),
        (Ending::Unknown, Ok(journal)) => ("unknown", journal),
        (ending, _) => {
            let interrupted = ending == Ending::Interrupted;
            return Some(Attempt { interrupted, ..without_verdict(&execution.last_lines) });
        }
    };
    let findings = journal.reported();
    let lines = findings.iter().map(Reported::headline).chain([journal.headline()]);
    let repeat = match findings.is_empty() {
        true => words(test, Path::new("store"))?,
        false => ["verify".to_owned()]
            .into_iter()
            .chain(findings.iter().map(|it| it.id.clone()))
            .collect(),
    };
    let mut warnings = journal.coded_warnings();
    warnings.note(Reason::KnownFinding, journal.known_lines().chain(known_note));
    let reasons = journal.reason_codes.keys().copied().filter(|_| verdict == "unknown").collect();
    Some(Attempt {
        verdict: Some(verdict),
        warnings,
        reasons,
        why: (verdict != "valid").then(|| Vec::from_iter(lines).join("; ")),
        report: directory.strip_prefix(store).ok().map(|it| it.join(PAGE).display().to_string()),
        repeat_command: Some(format!("tribunal {}", shell::command(&repeat))),
        ..Attempt::default()
    })
}
