//! What the page of a suite shows of each test, read from the files that the test has stored.

use crate::stored_hunt;
use crate::verify::{DIRECTORY, RESULTS};
use harness_search::findings::verify::{Answer, Verification};
use harness_store::{RunDir, tested};
use reports::suite::{Outcome, SuiteFacts, TestDetails, TestFacts, TestFinding};
use std::collections::BTreeMap;
use std::path::Path;

/// Gives details to the tests that have none yet, and drops links to files that are missing.
pub(super) fn complete(results: &mut SuiteFacts, directory: &Path) {
    for test in &mut results.tests {
        let store = directory.join(test.directory());
        // The directory of a test that has not run may still hold the results of an earlier suite.
        let has_run = test.outcome != Outcome::Skipped || test.report.is_some();
        if has_run && test.details.started_at.is_none() {
            let stored = of_verification(test, &store).or_else(|| of_report(test, directory));
            test.details = stored.unwrap_or_default();
        }
        let details = &mut test.details;
        details.started_at.get_or_insert_with(|| results.started_at.clone());
        details.lacks_files = !store.is_dir();
        for finding in &mut details.findings {
            let report = finding.report.take();
            finding.report = report.and_then(|it| existing_below(&store, &store.join(it)));
        }
    }
}

fn existing_below(directory: &Path, file: &Path) -> Option<String> {
    let (directory, file) = (directory.canonicalize().ok()?, file.canonicalize().ok()?);
    Some(file.strip_prefix(directory).ok()?.display().to_string())
}

fn of_report(test: &TestFacts, suite: &Path) -> Option<TestDetails> {
    let directory = suite.join(Path::new(test.report.as_ref()?).parent()?);
    let run = RunDir::at(directory.clone());
    if let Ok(record) = run.record() {
        let (started_at, tested) = (Some(record.facts.started_at), tested::read(&run));
        return Some(TestDetails { started_at, tested, ..TestDetails::default() });
    }
    let mut details = stored_hunt::read_journal(&directory).ok()?.suite_details(&directory);
    let store = suite.join(test.directory());
    for finding in &mut details.findings {
        let report = finding.report.take();
        finding.report = report.and_then(|it| existing_below(&store, &directory.join(it)));
    }
    Some(details)
}

/// A verification is never retried, so it is the first in its store.
fn of_verification(test: &TestFacts, store: &Path) -> Option<TestDetails> {
    let json = std::fs::read(store.join(format!("{DIRECTORY}1")).join(RESULTS)).ok()?;
    let document: BTreeMap<String, Vec<Verification>> = serde_json::from_slice(&json).ok()?;
    let open = document.into_values().flatten().filter(|it| it.answer != Answer::Fixed);
    let findings = open.map(|it| TestFinding {
        title: it.title,
        state: it.answer.words().to_owned(),
        sentence: it.why,
        leads: Vec::new(),
        command: test.repeat_command.clone(),
        report: it.report.and_then(|report| existing_below(store, report.as_ref())),
    });
    Some(TestDetails { findings: findings.collect(), ..TestDetails::default() })
}
