//! The exit rule, `merge`, and the journals of earlier releases.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::{tribunal, words};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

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
    expect(directory.path(), "merge store --out all", 2, "were valid or invalid");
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

const QUICK: &str = "hunt raft --faults none --run-time 2s --rate 100 --nodes 3";

#[test]
fn an_earlier_or_different_hunt_does_not_stand_in_for_a_missing_shard() {
    for (old, new, second) in [
        ("--seed 1", "--seed 2", "a"),
        ("--seed 1", "--seed 2", "b"),
        ("--seed 1", "--seed 1 --fresh --clients 3", "b"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let (path, merge) = (directory.path(), format!("merge a {second} --out all"));
        let hunt = |flags: String| expect(path, &format!("{QUICK} --seeds 4 {flags}"), 0, "VALID");
        hunt(format!("{old} --shard 1/2 --store a"));
        hunt(format!("{old} --shard 2/2 --store {second}"));
        hunt(format!("{new} --shard 1/2 --store a"));
        expect(path, &merge, 2, "missing: 2/2");
        hunt(format!("{new} --shard 2/2 --store {second}"));
        expect(path, &merge, 0, "nothing found in 4 cases");
    }
}

fn edit_journal(directory: &Path, hunt: &str, field: &str, value: impl Into<Value>) {
    let mut stored = journal(directory, hunt);
    stored[field] = value.into();
    fs::write(directory.join(hunt).join("findings.json"), stored.to_string()).unwrap();
}

#[test]
fn shards_with_seeds_of_their_own_are_matched_by_time() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    for (seed, shard, started_ms, code) in
        [(1, 1, 10, 2), (2, 2, 12, 0), (3, 1, 92, 2), (4, 2, 90, 0)]
    {
        let flags = format!("--seeds 4 --seed {seed} --shard {shard}/2 --store {shard}");
        expect(path, &format!("{QUICK} {flags}"), 0, "VALID");
        let hunt = format!("{shard}/hunts/raft-{seed}-shard-{shard}-of-2");
        edit_journal(path, &hunt, "started_ms", started_ms);
        let phrase = if code == 0 { "nothing found in 4 cases" } else { "missing: 2/2" };
        expect(path, &format!("merge 1 {} --out all", seed.min(2)), code, phrase);
    }
}

#[test]
fn other_hunts_neither_outvote_a_vacuous_hunt_nor_spoil_a_later_one() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    expect(path, &format!("{QUICK} --seed 1 --seeds 9"), 0, "VALID");
    expect(path, "hunt raft --seed 2 --seeds 2 --rate 1 --run-time 1s", 2, "only 0 of 2 cases");
    for inputs in ["store", "store/hunts/raft-1 store/hunts/raft-2"] {
        expect(path, &format!("merge {inputs} --out all"), 2, "only 0 of 2 cases");
    }
    expect(path, &format!("{QUICK} --seed 3 --seeds 2"), 0, "VALID");
    edit_journal(path, "store/hunts/raft-1", "incomplete", "the hunt was stopped");
    expect(path, "merge store --out all", 0, "2 earlier hunts");
    expect(path, "merge store store/hunts/raft-1 --out all", 2, "the hunt was stopped");
}

#[test]
fn a_killed_hunt_passes_only_once_it_is_resumed() {
    assert_eq!(stop_and_resume("-KILL").status.code(), None);
}

#[test]
fn an_interrupted_hunt_passes_only_once_it_is_resumed() {
    let output = stop_and_resume("-INT");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(13) && text.contains("UNKNOWN: "), "{text}");
}

/// Returns the output of the hunt that got the signal.
fn stop_and_resume(signal: &str) -> std::process::Output {
    let directory = tempfile::tempdir().unwrap();
    let (path, hunt) = (directory.path(), format!("{QUICK} --seed 1 --threads 1"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(words(&hunt)).current_dir(path).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let has_cases = || {
        path.join("store/hunts/raft-1/findings.json").exists()
            && journal(path, "store/hunts/raft-1")["tally"]["valid"] != 0
    };
    while !has_cases() && child.try_wait().unwrap().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    assert!(
        Command::new("kill").args([signal, &child.id().to_string()]).status().unwrap().success()
    );
    let output = child.wait_with_output().unwrap();
    expect(path, "merge store --out all", 2, "was interrupted");
    expect(path, &format!("{hunt} --time 100ms"), 0, "VALID");
    expect(path, "merge store --out all", 0, "VALID");
    output
}

#[test]
fn one_inconclusive_case_does_not_fail_a_hunt_of_two() {
    let directory = tempfile::tempdir().unwrap();
    expect(directory.path(), "hunt raft --seed 1 --seeds 4 --shard 1/2", 0, "nothing found in 2");
}

#[test]
fn a_hunt_that_was_set_aside_still_leads_to_its_run() {
    let directory = tempfile::tempdir().unwrap();
    let (path, aside) = (directory.path(), "store/hunts/raft-1-stale-read/before-1");
    let hunt = "hunt raft --bug stale-read --seed 1 --seeds 99 --run-time 5s --fresh";
    expect(path, hunt, 1, "1 finding");
    expect(path, hunt, 1, aside);
    let run = journal(path, aside)["findings"][0]["run"].as_str().unwrap().to_owned();
    let page = fs::read_to_string(path.join(aside).join("index.html")).unwrap();
    assert!(page.contains(&format!("\"./../../../{run}/report.html")), "{page}");
    expect(path, &format!("merge {aside} --out all"), 1, "tribunal replay all/runs/");
}

#[test]
fn stop_on_overrides_keep_going_and_warnings_are_denied_on_both_sides() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = "hunt raft --seeds 99 --run-time 3s --keep-going --stop-on violation";
    expect(directory.path(), &format!("{hunt} --bug stale-read"), 1, "INVALID: 1 finding");
    for (flags, code) in [
        ("--", 0),
        ("--deny-warnings --", 2),
        ("-- --deny-warnings", 2),
        ("--deny-warnings -- --accept-warnings setting-ignored", 0),
        ("--deny-warnings -- --accept-warnings late-exit", 2),
    ] {
        let hunt = format!("hunt raft --seeds 3 --run-time 5s --faults none {flags} --json");
        expect(directory.path(), &hunt, code, "--json has no effect");
    }
}

#[test]
fn a_journal_in_the_released_format_merges_and_resumes() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let first = "hunt raft --bug stale-read --nodes 5 --run-time 3s --keep-going --seeds 10";
    expect(path, &format!("{first} --seed 7 --store first"), 1, "in 10 cases");
    let first = journal(path, "first/hunts/raft-7-stale-read");
    let fields = [
        "index",
        "seed",
        "checker",
        "claim",
        "sentence",
        "evidence_ops",
        "harness_panicked",
        "words",
    ];
    let finding = Value::from_iter(fields.map(|it| (it, first["findings"][0][it].clone())));
    let lines = [
        json!({
            "line": "began", "format": 1, "version": "0.1.0", "build": "old", "target": "raft",
            "bug": "stale-read", "seed": 7, "shard": "1/1",
            "pinned": ["--nodes", "5", "--run-time", "3000ms"],
        }),
        json!({ "line": "found", "finding": finding }),
        json!({ "line": "progress", "wall_ms": 1, "reach": { "position": 10, "tally": first["tally"] } }),
    ];
    let old = path.join("store/hunts/raft-7-stale-read");
    fs::create_dir_all(&old).unwrap();
    fs::write(old.join("hunt.jsonl"), String::from_iter(lines.iter().map(|it| format!("{it}\n"))))
        .unwrap();

    expect(path, "merge store --out all", 1, "in 10 cases");
    let hunt = "hunt raft --bug stale-read --nodes 5 --run-time 3s --keep-going --seeds 12";
    expect(path, &format!("{hunt} --resume"), 1, "a different build ran the first 10 cases");
    expect(path, &format!("{hunt} --seed 7 --store whole"), 1, "in 12 cases");
    let [resumed, whole] =
        ["store", "whole"].map(|it| journal(path, &format!("{it}/hunts/raft-7-stale-read")));
    assert_eq!(resumed["tally"], whole["tally"]);
    assert_eq!(resumed["findings"][0]["seed"], finding["seed"]);
}
