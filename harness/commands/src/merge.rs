//! `tribunal merge`: the results of shards, made on several machines, as one suite in one folder.

mod coherence;

use super::suite::{self, artefacts};
use crate::cli::MergeArgs;
use crate::stored_hunt;
use harness_config::exit::{Ending, Failure};
use harness_config::shard::Shard;
use harness_config::terminal::output::say;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::copy_tree;
use reports::suite::{Outcome, SuiteFacts, TestFacts};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Values of one kind, such as machines, that are named.
const VALUES_MAX: usize = 5;

/// Merges, and ends as one suite with all of these tests would have ended.
pub(super) fn merge(args: &MergeArgs) -> Result<Ending, Failure> {
    let known = args.known.as_deref();
    if args.folders.iter().any(|directory| !harness_search::merge::hunts_in(directory).is_empty()) {
        let merged = harness_search::merge::merge(
            &args.folders,
            &args.out,
            known,
            stored_hunt::read_journal,
        )?;
        say(&merged.text(&args.out));
        return merged.conclude(args.deny_warnings);
    }
    if known.is_some() {
        return Err(Failure::Usage(
            "--known applies to hunts; in a suite, use the key `known`".to_owned(),
        ));
    }
    let out = &args.out;
    let mut parts = Vec::new();
    for folder in &args.folders {
        if fs::canonicalize(folder).is_ok_and(|it| fs::canonicalize(out).is_ok_and(|out| it == out))
        {
            return Err(Failure::Usage(format!(
                "{} is both an input and the output: choose another directory with --out DIR",
                folder.display()
            )));
        }
        let part = artefacts::read(folder)?;
        // Otherwise nothing would show that its other shards are missing.
        if let Some(Err(why)) = part.shard.as_deref().map(str::parse::<Shard>) {
            return Err(Failure::Usage(format!("{}: results.json: {why}", folder.display())));
        }
        parts.push((folder, part));
    }
    let inputs = Vec::from_iter(parts.iter().map(|(folder, part)| (folder.as_path(), part)));
    coherence::check(&inputs, harness_store::origin::commit_of_job())
        .map_err(|mismatch| Failure::Usage(harmless_sentence(&mismatch.to_string())))?;
    let _lock = artefacts::lock(out)?;
    let all: Vec<&SuiteFacts> = parts.iter().map(|(_, part)| part).collect();
    let mut merged = joined(&all);
    let mut taken = BTreeSet::new();
    // A number is that of a folder. Of two tests with the same one, the later gets a new number.
    let numbers = all.iter().flat_map(|facts| &facts.tests).map(|test| test.number);
    let mut free = numbers.max().unwrap_or_default() + 1;
    for (folder, part) in &parts {
        for test in &part.tests {
            let mut test = test.clone();
            let old = format!("runs/{:04}", test.number);
            if !taken.insert(test.number) {
                test.number = free;
                free += 1;
            }
            let new = format!("runs/{:04}", test.number);
            // What was merged here before is not what this test did.
            let _ = fs::remove_dir_all(out.join(&new));
            copy_tree(&folder.join(&old), &out.join(&new)).map_err(|error| refused(out, &error))?;
            let report = test.report.as_deref().and_then(|report| report.strip_prefix(&old));
            test.report = report.map(|report| format!("{new}{report}"));
            artefacts::add_runs(out, &test);
            merged.tests.push(test);
        }
    }
    merged.tests.sort_by_key(|test| test.number);
    for test in missing(&all, free) {
        let _ = fs::remove_dir_all(out.join(test.directory()));
        merged.tests.push(test);
    }
    if args.deny_warnings {
        merged.deny_warnings();
    }
    for test in merged.tests.iter().filter(|test| test.outcome != Outcome::Passed) {
        suite::print_result(test);
    }
    if let Ok(last) = artefacts::read(out) {
        merged.remember(last);
    }
    artefacts::write(out, &mut merged)?;
    artefacts::announce(out, &merged);
    artefacts::ending(&merged)
}

fn refused(path: &Path, error: &std::io::Error) -> Failure {
    Failure::SetUp(format!("{}: {error}\nchoose another directory with --out DIR", path.display()))
}

/// What is said of all parts together, without their tests.
fn joined(parts: &[&SuiteFacts]) -> SuiteFacts {
    let several = |values: &mut dyn Iterator<Item = String>| {
        let values: BTreeSet<String> = values.collect();
        let more = if values.len() > VALUES_MAX { ", ..." } else { "" };
        let first: Vec<String> = values.into_iter().take(VALUES_MAX).collect();
        first.join(", ") + more
    };
    let names: BTreeSet<&String> = parts.iter().flat_map(|p| &p.origin).map(|(n, _)| n).collect();
    let origin = names.into_iter().map(|name| {
        let values = parts.iter().flat_map(|part| &part.origin).filter(|(other, _)| other == name);
        (name.clone(), several(&mut values.map(|(_, value)| value.clone())))
    });
    let profile = several(&mut parts.iter().filter_map(|part| part.profile.clone()));
    SuiteFacts {
        format: artefacts::FORMAT,
        suite: several(&mut parts.iter().map(|part| part.suite.clone())),
        profile: Some(profile).filter(|profile| !profile.is_empty()),
        shard: None,
        selection: None,
        started_at: parts.iter().map(|part| part.started_at.clone()).min().unwrap_or_default(),
        // They ran side by side.
        seconds: parts.iter().map(|part| part.seconds).fold(0.0, f64::max),
        version: several(&mut parts.iter().map(|part| part.version.clone())),
        origin: origin.collect(),
        tests: Vec::new(),
        earlier: Vec::new(),
    }
}

/// A part that nobody brought is an error, as a test is that could not be run.
fn missing(parts: &[&SuiteFacts], free: usize) -> impl Iterator<Item = TestFacts> + use<> {
    let mut suites: BTreeMap<Option<u32>, Vec<Shard>> = BTreeMap::new();
    for part in parts {
        let shard = part.shard.as_deref().and_then(|it| it.parse::<Shard>().ok());
        suites.entry(part.selection).or_default().extend(shard);
    }
    let missing = suites.into_values().flat_map(|shards| Shard::missing(shards.into_iter()));
    missing.enumerate().map(move |(at, shard)| TestFacts {
        number: free + at,
        name: format!("part {shard}"),
        outcome: Outcome::Error,
        expected: "valid".to_owned(),
        verdict: None,
        why: Some("the results of this part are missing".to_owned()),
        seconds: 0.0,
        retried: Vec::new(),
        repeat_command: format!("tribunal suite --shard {shard}"),
        report: None,
        reasons: Vec::new(),
        warnings: Default::default(),
        details: Default::default(),
    })
}
