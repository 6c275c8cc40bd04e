//! Keeps the result files of a running suite current, so that a suite that is killed leaves the
//! results that it has found, and no others.

use super::selection::{Selection, mark_as_not_run};
use super::{artefacts, facts_of, print_result};
use crate::cli::SuiteArgs;
use crate::stored_hunt;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::{RunDir, origin};
use reports::suite::{Outcome, SuiteFacts, TestFacts};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::mpsc::Receiver;
use std::time::Instant;

/// After an update, further results are gathered for this multiple of its duration. The files grow
/// with the suite, so an update for each of many short tests would take quadratic time.
const REST_FACTOR: u32 = 9;

/// The results so far. The caller holds the lock of their directory.
pub(super) struct Journal<'a> {
    directory: &'a Path,
    results: SuiteFacts,
    /// The images or programs that the finished tests have tested.
    builds: BTreeSet<String>,
    began: Instant,
}

impl<'a> Journal<'a> {
    /// Marks every selected test as not run, and removes what earlier suites stored for them.
    pub(super) fn begin(
        args: &'a SuiteArgs,
        selection: &Selection,
        deny_warnings: bool,
    ) -> Result<Self, Failure> {
        let not_run =
            Vec::from_iter(selection.tests.iter().map(|it| facts_of(it, Outcome::Skipped)));
        let mut tests = [&selection.kept[..], &not_run].concat();
        tests.sort_by_key(|test| test.number);
        let mut results = SuiteFacts {
            format: artefacts::FORMAT,
            suite: args.file.display().to_string(),
            profile: selection.profile.clone(),
            shard: selection.shard.clone(),
            selection: selection.checksum,
            started_at: jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
            tests,
            seconds: 0.0,
            version: harness_store::build_id::VERSION.to_owned(),
            origin: origin::known(),
            earlier: Vec::new(),
        };
        if let Ok(last) = artefacts::read(&args.out) {
            results.remember(last);
        }
        if deny_warnings {
            results.deny_warnings();
        }
        let (directory, began) = (args.out.as_path(), Instant::now());
        let mut journal = Self { directory, results, builds: BTreeSet::new(), began };
        selection.kept.iter().for_each(|test| journal.note_build(test));
        // The old results go first, because removing their runs can take long.
        journal.write()?;
        for test in &not_run {
            let _ = fs::remove_dir_all(directory.join(test.directory()));
        }
        journal.write().map(|()| journal)
    }

    /// Stores and prints results until their senders are gone. A printed result is on disk.
    pub(super) fn record_all(&mut self, finished: &Receiver<TestFacts>) {
        let mut next_update = Instant::now();
        while let Ok(first) = finished.recv() {
            let rest = || next_update.saturating_duration_since(Instant::now());
            let mut batch = vec![first];
            batch.extend(std::iter::from_fn(|| finished.recv_timeout(rest()).ok()));
            for test in &batch {
                self.add(test.clone());
            }
            let writing = Instant::now();
            // The tests go on, and `finish` reports an error that has lasted.
            let _ = self.write();
            next_update = Instant::now() + writing.elapsed() * REST_FACTOR;
            batch.iter().for_each(print_result);
        }
    }

    pub(super) fn finish(mut self) -> Result<SuiteFacts, Failure> {
        self.write().map(|()| self.results)
    }

    fn add(&mut self, test: TestFacts) {
        artefacts::add_runs(self.directory, &test);
        self.note_build(&test);
        let tests = &mut self.results.tests;
        let position = tests.binary_search_by_key(&test.number, |it| it.number);
        tests[position.expect("every selected test is listed from the start")] = test;
    }

    fn note_build(&mut self, test: &TestFacts) {
        let report = test.report.as_ref().map(|report| self.directory.join(report));
        self.builds.extend(report.and_then(|report| build_under_test(&report)));
    }

    fn write(&mut self) -> Result<(), Failure> {
        let facts = &mut self.results;
        facts.seconds = self.began.elapsed().as_secs_f64();
        facts.origin.retain(|(name, _)| name != origin::BUILD);
        if !self.builds.is_empty() {
            let builds = Vec::from_iter(self.builds.iter().cloned()).join("; ");
            facts.origin.push((origin::BUILD.to_owned(), harmless_sentence(&builds)));
        }
        artefacts::write(self.directory, &mut self.results)
    }
}

/// Marks the tests of an earlier suite as not run, for one that cannot start. Otherwise the old
/// results would pass for its own. They stay in the trend.
pub(super) fn withdraw_results(directory: &Path) -> Result<(), Failure> {
    if artefacts::read(directory).is_err() {
        return Ok(());
    }
    let _lock = artefacts::lock(directory)?;
    let last = artefacts::read(directory)?;
    let mut results = last.clone();
    mark_as_not_run(&mut results);
    results.remember(last);
    artefacts::write(directory, &mut results)
}

/// The images or programs that the run or the hunt with this report has tested.
fn build_under_test(report: &Path) -> Option<String> {
    let directory = report.parent()?;
    let mut facts = match RunDir::at(directory.to_owned()).record() {
        Ok(record) => BTreeMap::from_iter(record.facts.options),
        Err(_) => stored_hunt::read_journal(directory).ok()?.origin,
    };
    facts.remove(origin::BUILD)
}
