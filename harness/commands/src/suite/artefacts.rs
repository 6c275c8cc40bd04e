//! The files of a suite that has ended, and what a CI server is told of it.

use super::github;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{harmless_sentence, say};
use harness_store::write_whole;
use reports::suite::{Outcome, STYLE, SuiteFacts, SuiteResults};
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Component, Path};

/// The version of `results.json`.
pub(crate) const FORMAT: u32 = 1;

/// No suite has more tests; results that come from elsewhere may say anything.
const NUMBER_MAX: usize = 1_000_000;

/// What an earlier suite left in this folder.
pub(crate) fn read(folder: &Path) -> Result<SuiteResults, Failure> {
    let path = folder.join("results.json");
    let wrong = |why: String| Failure::Usage(format!("{}: {why}", path.display()));
    let text = fs::read(&path).map_err(|error| {
        wrong(format!("{error}\n`tribunal suite` writes this file to its --out directory"))
    })?;
    // The format is looked at alone first: a newer file may have any shape.
    let bad = |error: serde_json::Error| wrong(format!("invalid results file: {error}"));
    let document: serde_json::Value = serde_json::from_slice(&text).map_err(bad)?;
    if document["format"].as_u64() != Some(FORMAT.into()) {
        return Err(wrong(format!("this version of tribunal reads results of format {FORMAT}")));
    }
    let mut results = SuiteResults::from_json(&document).map_err(bad)?;
    for test in &mut results.facts.tests {
        test.report = test.report.take().filter(|report| is_of_a_run(report));
        test.number = test.number.min(NUMBER_MAX);
        test.why = test.reason();
    }
    Ok(results)
}

/// Whether a link leads into the folder of the runs, and nowhere else.
fn is_of_a_run(report: &str) -> bool {
    let parts = Path::new(report).components();
    report.starts_with("runs/")
        && parts.into_iter().all(|part| matches!(part, Component::Normal(_)))
}

/// Writes the artefacts, and tells a CI server that wants to be told.
pub(crate) fn write(folder: &Path, mut results: SuiteResults) -> Result<(), Failure> {
    super::details::complete(&mut results, folder);
    if let Ok(last) = read(folder) {
        results.remember(last);
    }
    let internal = |error: &dyn std::fmt::Display| Failure::Internal(error.to_string());
    let summary = results.markdown();
    let document = results.to_json().map_err(|error| internal(&error))?;
    for (name, text) in [
        ("index.html", results.index().map_err(|error| internal(&error))?),
        ("index.css", STYLE.to_owned()),
        ("junit.xml", results.junit().map_err(|error| internal(&error))?),
        ("summary.md", summary.clone()),
        ("results.json", format!("{document:#}")),
    ] {
        write_whole(&folder.join(name), text.as_bytes())?;
    }
    for test in &results.facts.tests {
        harness_store::page_links::link_to_suite(&folder.join(test.directory()), folder);
    }
    if let Some(page) = std::env::var_os("GITHUB_STEP_SUMMARY") {
        // A page that cannot be written is no reason to lose the result.
        let opened = OpenOptions::new().append(true).create(true).open(page);
        let _ = opened.and_then(|mut page| page.write_all(summary.as_bytes()));
    }
    github::annotate(&results);
    for warning in results.shared_warnings() {
        let lines: Vec<String> = warning.text.lines().map(harmless_sentence).collect();
        let (label, tests) =
            (warning.label.to_uppercase(), harmless_sentence(&warning.test_names()));
        say(&format!("\n{label}: {}\n  in: {tests}", lines.join("\n  ")));
    }
    say(&format!("\n{}\n   report  {}", results.counts(), folder.join("index.html").display()));
    if results.facts.tests.iter().any(|it| it.verdict.as_deref() == Some("unknown")) {
        say(harness_config::terminal::remedies::describe([]).trim_end());
    }
    Ok(())
}

/// How a command ends that has these results.
pub(crate) fn ending(facts: &SuiteFacts) -> Result<Ending, Failure> {
    match (facts.count(Outcome::Failed), facts.count(Outcome::Error)) {
        (0, 0) => Ok(Ending::Valid),
        (0, errors) => Err(Failure::SetUp(format!("{errors} tests could not be run"))),
        _ => Ok(Ending::Invalid),
    }
}
