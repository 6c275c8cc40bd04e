//! The exit rule, `merge`, and the journals of earlier releases.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::{tribunal, words};
use serde_json::Value;
use std::fs;
use std::path::Path;

#[track_caller]
fn expect(directory: &Path, line: &str, code: i32, part: &str) {
    let (ended, text) = tribunal(directory, &words(line));
    assert!(ended == code && text.contains(part), "{line}: {ended}: {text}");
}

fn journal(directory: &Path, hunt: &str) -> Value {
    serde_json::from_slice(&fs::read(directory.join(hunt).join("findings.json")).unwrap()).unwrap()
}

#[test]
fn a_later_hunt_does_not_hide_a_finding_from_merge() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    expect(path, "hunt raft --bug stale-read --seeds 99 --run-time 5s", 1, "1 finding");
    expect(path, "hunt raft --seeds 3 --faults none --run-time 5s", 0, "VALID");
    expect(path, "merge store --out all", 1, "1 finding");
    let run = journal(path, "all")["findings"][0]["run"].as_str().unwrap().to_owned();
    expect(path, &format!("replay all/{run}"), 1, "is identical");
    expect(path, "hunt zab --seeds 3 --faults none --run-time 5s", 0, "VALID");
    expect(path, "merge store --out all", 64, "-stale-read: 1 finding");
}

#[test]
fn a_hunt_of_mostly_vacuous_cases_does_not_pass() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = "hunt raft --seeds 100 --rate 3 --run-time 1s --json";
    expect(directory.path(), hunt, 2, "too-few-operations");
    expect(directory.path(), "merge store --out all", 2, "had a conclusive result");
}

#[test]
fn simulated_shards_merge_to_the_whole_hunt() {
    let directory = tempfile::tempdir().unwrap();
    let (path, hunt) = (directory.path(), "hunt raft --seed 1 --seeds 8 --run-time 8s");
    for flags in ["", "--shard 1/2 --store a", "--shard 2/2 --store b"] {
        expect(path, &format!("{hunt} {flags}"), 0, "index.html");
    }
    expect(path, "merge a --out half", 2, "missing: 2/2");
    expect(path, "merge half --out again", 2, "missing: 2/2");
    expect(path, "merge a b a --out all", 0, "VALID: nothing found in 8 cases");
    assert_eq!(journal(path, "all")["tally"], journal(path, "store/hunts/raft-1")["tally"]);
}

#[test]
fn stop_on_overrides_keep_going_and_warnings_are_denied_on_both_sides() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = "hunt raft --seeds 99 --run-time 3s --keep-going --stop-on violation";
    expect(directory.path(), &format!("{hunt} --bug stale-read"), 1, "INVALID: 1 finding");
    for (flags, code) in [("--", 0), ("--deny-warnings --", 2), ("-- --deny-warnings", 2)] {
        let hunt = format!("hunt raft --seeds 3 --run-time 5s --faults none {flags} --json");
        expect(directory.path(), &hunt, code, "--json has no effect");
    }
}

#[test]
fn a_journal_in_the_released_format_merges_and_resumes() {
    use harness::hunt::journal::{Began, Journal};
    use harness::hunt::{HuntProgress, HuntSpec, Shard, attempt::attempt, hunt, swarm::Pinned};
    let directory = tempfile::tempdir().unwrap();
    let (path, target) = (directory.path(), targets::catalogue::target("raft").unwrap());
    let spec = HuntSpec {
        target,
        bug: harness::request::bug(target, "stale-read").ok(),
        base_seed: 7,
        shard: Shard::ALL,
        pinned: Pinned {
            nodes: Some(5),
            run_time: Some(std::time::Duration::from_secs(3)),
            ..Pinned::default()
        },
        cases_max: Some(10),
        wall: None,
        threads: 1,
        keep_going: true,
    };
    let ended = hunt(&spec, HuntProgress::default(), &attempt, &mut |_| Ok(()), &|| false).unwrap();
    let mut old = Journal::open(&path.join("store"), Began::of(&spec, "old"), false).unwrap();
    assert!(ended.findings.iter().all(|finding| old.found(finding).unwrap()));
    old.progress(&ended.reach, ended.wall).unwrap();
    drop(old);

    expect(path, "merge store --out all", 1, "in 10 cases");
    let hunt = "hunt raft --bug stale-read --nodes 5 --run-time 3s --keep-going --seeds 12";
    expect(path, &format!("{hunt} --resume"), 1, "a different build ran the first 10 cases");
    expect(path, &format!("{hunt} --seed 7 --store whole"), 1, "in 12 cases");
    let [resumed, whole] =
        ["store", "whole"].map(|it| journal(path, &format!("{it}/hunts/raft-7-stale-read")));
    assert_eq!(resumed["tally"], whole["tally"]);
    assert_eq!(resumed["findings"][0]["seed"], ended.findings[0].seed);
}
