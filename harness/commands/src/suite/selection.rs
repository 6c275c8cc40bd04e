//! Which tests a suite is asked for: all of the file, a filter's, a shard's, or those that failed.

use super::artefacts;
use crate::cli::SuiteArgs;
use harness_case::CaseDraft;
use harness_case::suite::filter::Filter;
use harness_case::suite::{self, Test};
use harness_config::exit::Failure;
use harness_config::shard::Shard;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::harmless;
use harness_store::origin;
use reports::suite::{Outcome, SuiteFacts, TestFacts};
use std::collections::BTreeMap;
use targets_core::user_input::read_settings_file;

/// What is to be run, and what an earlier suite found that stays as it is.
pub(super) struct Selection {
    pub(super) tests: Vec<Test>,
    /// The run of each test, by its name.
    pub(super) options: BTreeMap<String, CaseDraft>,
    pub(super) kept: Vec<TestFacts>,
    pub(super) profile: Option<String>,
    /// Nothing for all tests.
    pub(super) shard: Option<String>,
    /// See [`SuiteFacts::selection`].
    pub(super) checksum: Option<u32>,
}

/// The tests that are asked for. All of the file is looked through: a test with a mistake in it is
/// said before the first one runs.
pub(super) fn chosen(args: &SuiteArgs) -> Result<Selection, Failure> {
    let file = args.file.display();
    let text = read_settings_file(&args.file).map_err(|error| {
        Failure::Usage(format!(
            "{file} cannot be read: {error}\nsee docs/reference/suites.md for the suite format"
        ))
    })?;
    let last = args.rerun_failed.then(|| artefacts::read(&args.out)).transpose()?;

    // Whoever repeats a part of a suite means the same part, with the same values.
    let of_last = last.as_ref().map(|last| (last.profile.clone(), last.shard.clone()));
    let (profile, shard) = of_last.unwrap_or_default();
    let profile = args.profile.clone().or(profile);
    let shard = (args.shard != Shard::ALL).then(|| args.shard.to_string()).or(shard);
    let tests = suite::read_profile(&text, profile.as_deref())
        .map_err(|bad| Failure::Usage(format!("{file}:{bad}")))?;
    let mut options = BTreeMap::new();
    for test in &tests {
        let of_test = options_of(test).map_err(|why| {
            Failure::Usage(format!("{file}: test {:?}: {}", test.name, why.to_string().trim_end()))
        })?;
        options.insert(test.name.clone(), of_test);
    }
    let filter = args.filter.as_deref().map(Filter::new);
    let wanted = |test: &Test| filter.as_ref().is_none_or(|filter| filter.wants(test));
    let tests: Vec<Test> = tests.into_iter().filter(wanted).collect();
    if let Some(mistake) = filter.as_ref().and_then(Filter::mistake).filter(|_| tests.is_empty()) {
        return Err(Failure::Usage(mistake.to_owned()));
    }
    if tests.is_empty() {
        return Err(Failure::Nothing(format!("no test in {file} matches the selection")));
    }
    // A repetition covers the tests of the last suite, whatever it runs again.
    let checksum = last.as_ref().map_or_else(|| Some(checksum_of(&tests)), |last| last.selection);
    // A part without tests is as good as any: there may be more machines than tests.
    let tests = tests.into_iter().enumerate();
    let of_shard = |at: usize| at as u64 % args.shard.of == args.shard.part;
    let tests: Vec<Test> = tests.filter(|(at, _)| of_shard(*at)).map(|(_, test)| test).collect();
    let (tests, kept) = match last {
        Some(last) => failed(tests, of_this_commit(last))?,
        None => (tests, Vec::new()),
    };
    Ok(Selection { tests, options, kept, profile, shard, checksum })
}

fn checksum_of(tests: &[Test]) -> u32 {
    let settings = Vec::from_iter(tests.iter().map(|it| (&it.name, &it.words, &it.expect)));
    crc32fast::hash(serde_json::json!(settings).to_string().as_bytes())
}

/// What passed on another commit says nothing about this one, so it counts as not run.
fn of_this_commit(mut last: SuiteFacts) -> SuiteFacts {
    let current = origin::known().into_iter().find(|(name, _)| name == origin::COMMIT);
    if let Some((earlier, (_, current))) = last.commit().zip(current)
        && !origin::is_same_commit(earlier, &current)
    {
        tell(&format!("tribunal: the results of commit {} are not kept", harmless(earlier)));
        mark_as_not_run(&mut last);
    }
    last
}

pub(super) fn mark_as_not_run(facts: &mut SuiteFacts) {
    for test in &mut facts.tests {
        test.outcome = Outcome::Skipped;
        (test.verdict, test.why, test.report, test.seconds) = (None, None, None, 0.0);
        test.retried.clear();
        test.reasons.clear();
        test.warnings = Default::default();
        test.details = Default::default();
    }
}

/// Of these tests the ones that the last suite could not show to be as expected. They keep their
/// numbers, and so their folders, whatever was added to the file since.
fn failed(mut tests: Vec<Test>, last: SuiteFacts) -> Result<(Vec<Test>, Vec<TestFacts>), Failure> {
    let (bad, mut kept): (Vec<TestFacts>, Vec<TestFacts>) = last
        .tests
        .into_iter()
        .partition(|t| matches!(t.outcome, Outcome::Failed | Outcome::Error | Outcome::Skipped));
    tests.retain_mut(|test| {
        let last = bad.iter().find(|last| last.name == test.name);
        test.number = last.map_or(test.number, |last| last.number);
        last.is_some()
    });
    if tests.is_empty() {
        return Err(Failure::Nothing("none of the selected tests failed previously".to_owned()));
    }
    // What is not tried again has still failed.
    kept.extend(bad.into_iter().filter(|last| tests.iter().all(|test| test.name != last.name)));
    Ok((tests, kept))
}

/// The options of a test, if its run would accept them: nothing starts before all tests are good.
fn options_of(test: &Test) -> Result<CaseDraft, Failure> {
    if let Some(options) = super::verify::validate(test)? {
        return Ok(options);
    }
    if let Some(words) = super::hunt::words(test, "store".as_ref()) {
        return super::super::hunt::validate(&words);
    }
    if let Some(key) = test.words.iter().find_map(|word| super::hunt::hunt_key(word)) {
        return Err(Failure::Usage(format!("`{key}` applies only to a test with `hunt`")));
    }
    let options = CaseDraft::parse(test.words.iter().map(String::as_str))?;
    if options.spec.workload == super::super::run_all::ALL {
        return Err(Failure::Usage(
            "a run has exactly one workload: use a matrix for several".to_owned(),
        ));
    }
    options.clone().resolve()?;
    Ok(options)
}
