//! The result files of a suite, and what a CI server is told when it has ended.

use super::github;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{harmless_sentence, say};
use harness_store::write_whole;
use nix::fcntl::Flock;
use reports::suite::{Outcome, STYLE, SuiteFacts, TestFacts};

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Component, Path};

/// The version of `results.json`.
pub(crate) const FORMAT: u32 = 1;

/// No suite has more tests; results that come from elsewhere may say anything.
const NUMBER_MAX: usize = 1_000_000;

/// Creates a directory for results, and keeps other suites and merges out of it.
pub(crate) fn lock(folder: &Path) -> Result<Flock<fs::File>, Failure> {
    harness_search::state::directory::lock(folder).map_err(|failure| {
        let cause = failure.to_string();
        let cause = cause.lines().next().unwrap_or_default();
        Failure::SetUp(format!("{cause}\nchoose another directory with --out DIR"))
    })
}

/// What an earlier suite left in this folder.
pub(crate) fn read(folder: &Path) -> Result<SuiteFacts, Failure> {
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
    let mut results: SuiteFacts = serde_json::from_value(document).map_err(bad)?;
    for test in &mut results.tests {
        test.report = test.report.take().filter(|report| is_of_a_run(report));
        test.number = test.number.min(NUMBER_MAX);
        test.why = test.reason();
        test.details.started_at.get_or_insert_with(|| results.started_at.clone());
    }
    Ok(results)
}

/// Whether a link leads into the folder of the runs, and nowhere else.
fn is_of_a_run(report: &str) -> bool {
    let parts = Path::new(report).components();
    report.starts_with("runs/")
        && parts.into_iter().all(|part| matches!(part, Component::Normal(_)))
}

/// Replaces all result files.
pub(crate) fn write(folder: &Path, results: &mut SuiteFacts) -> Result<(), Failure> {
    super::details::complete(results, folder);
    let internal = |error: &dyn std::fmt::Display| Failure::Internal(error.to_string());
    let document = serde_json::to_value(&*results).map_err(|error| internal(&error))?;
    let files = [
        ("results.json", format!("{document:#}")),
        ("junit.xml", results.junit().map_err(|error| internal(&error))?),
        ("summary.md", results.markdown()),
        ("index.html", results.index().map_err(|error| internal(&error))?),
        ("index.css", STYLE.to_owned()),
    ];
    for (position, (name, text)) in files.iter().enumerate() {
        if let Err(failure) = write_whole(&folder.join(name), text.as_bytes()) {
            // Their old contents would pass for these results.
            for (name, _) in &files[position..] {
                let _ = fs::remove_file(folder.join(name));
            }
            return Err(failure);
        }
    }
    Ok(())
}

/// Makes the stored runs of a test a part of the suite's artifact.
pub(crate) fn add_runs(folder: &Path, test: &TestFacts) {
    let store = folder.join(test.directory());
    harness_store::page_links::link_to_suite(&store, folder);
    if let Err(error) = harness_store::portable_names::archive_others(&store) {
        tell(&format!("tribunal: an upload of {} may fail: {error}", store.display()));
    }
}

/// Prints the final results, and tells a CI server that wants to be told.
pub(crate) fn announce(folder: &Path, results: &SuiteFacts) {
    if let Some(page) = std::env::var_os("GITHUB_STEP_SUMMARY") {
        // A page that cannot be written is no reason to lose the result.
        let opened = OpenOptions::new().append(true).create(true).open(page);
        let _ = opened.and_then(|mut page| page.write_all(results.markdown().as_bytes()));
    }
    github::annotate(results);
    for warning in results.shared_warnings() {
        let lines: Vec<String> = warning.text.lines().map(harmless_sentence).collect();
        let (label, tests) =
            (warning.kind.label().to_uppercase(), harmless_sentence(&warning.test_names()));
        say(&format!("\n{label}: {}\n  in: {tests}", lines.join("\n  ")));
    }
    say(&format!("\n{}\n   report  {}", results.counts(), folder.join("index.html").display()));
    if results.tests.iter().any(|it| it.verdict.as_deref() == Some("unknown")) {
        say(harness_config::terminal::remedies::describe([]).trim_end());
    }
}

/// How a command ends that has these results.
pub(crate) fn ending(facts: &SuiteFacts) -> Result<Ending, Failure> {
    match [Outcome::Failed, Outcome::Error, Outcome::Skipped].map(|it| facts.count(it)) {
        [0, 0, 0] => Ok(Ending::Valid),
        [0, 0, skipped] => Err(Failure::SetUp(format!("{skipped} tests were not run"))),
        [0, errors, _] => Err(Failure::SetUp(format!("{errors} tests could not be run"))),
        _ => Ok(Ending::Invalid),
    }
}
