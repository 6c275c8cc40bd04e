//! `--branch` and `tribunal explain`, on bundled systems and on a simulated program.

#![cfg(target_arch = "x86_64")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::simulated_programs::{describe, expect, scenario, stored};
use serde_json::Value;
use std::fs;
use tempfile::TempDir;

/// The events of a valid run before and after two seconds.
fn history(directory: &TempDir, command: &str) -> (Vec<Value>, Vec<Value>) {
    expect(directory, command, 0, "VALID");
    let text = stored(directory, "history.jsonl");
    text.lines()
        .map(|it| it.parse::<Value>().unwrap())
        .partition(|it| it["time"].as_u64() < Some(2_000_000_000))
}

fn assert_branches(directory: &TempDir, system: &str) {
    let run = format!(
        "run {system} --on sim --seed 1 --time 8s --rate 30 --faults pause-one \
         --fault-interval 1s --fault-length 100ms"
    );
    let original = history(directory, &run);
    let [same, other, calm] =
        ["same", "7", "7:none"].map(|it| history(directory, &format!("{run} --branch 2s:{it}")));
    expect(directory, "replay latest", 0, "is identical");
    assert_eq!(same, original);
    assert!(other.0 == original.0 && calm.0 == original.0 && other.1 != original.1);
    let has_fault = |events: &[Value]| events.iter().any(|it| it.to_string().contains("\"asked\""));
    assert!(has_fault(&other.1) && !has_fault(&calm.1));
}

#[test]
fn a_branch_keeps_the_history_until_its_time() {
    let directory = tempfile::tempdir().unwrap();
    assert_branches(&directory, "raft");
    expect(&directory, "run raft --on sim --branch 2s", 64, "expected TIME:SEED");
    expect(&directory, "run raft --on sim --branch 2s:1:dance", 64, "--branch");
    expect(
        &directory,
        "run raft --on sim --time 2s -f none --branch 3s:1:kill-all",
        2,
        "--time was over",
    );
    expect(&directory, "explain", 3, "it is not invalid");
    describe("none").iter().for_each(|it| assert_branches(it, "tribunal.toml"));
}

#[test]
fn the_deciding_fault_of_a_bundled_system_is_named_among_eleven() {
    let (directory, noise) =
        (tempfile::tempdir().unwrap(), "wait 300ms; pause a follower for 20ms; ".repeat(5));
    let steps = format!("{noise} wait 1s; isolate the leader; wait 2s; heal; {noise} end");
    fs::write(directory.path().join("steps.txt"), steps).unwrap();
    expect(
        &directory,
        "run raft --on sim --seed 1 --bug early-ack --scenario steps.txt",
        1,
        "11 observed",
    );
    expect(&directory, "explain --budget 0s", 3, "--budget");
    expect(&directory, "explain --continuations 10", 0, "begins: isolate the leader");
    let page = stored(&directory, "report.html");
    assert!(page.contains("begins: isolate the leader") && page.contains("First messages"));
    expect(&directory, "explain --continuations 4 --keep-faults", 0, "with other timing");
}

#[test]
fn a_program_is_explained_only_while_it_replays() {
    let Some(directory) = describe("unsynced") else { return };
    scenario(&directory, "wait 1s; pause n1 for 20ms; wait 2s; power-off n3; end", 1, "repeatable");
    expect(&directory, "explain --continuations 1", 0, "begins: power-off n3");
    let program = directory.path().join("threaded.py");
    fs::write(
        &program,
        "import time; time.sleep(0.1)\n".to_owned() + &fs::read_to_string(&program).unwrap(),
    )
    .unwrap();
    expect(&directory, "explain", 3, "threaded.py");
}
