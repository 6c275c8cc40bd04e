//! Every workload of the bundled Raft, from the command line: each of its checkers finds a planted
//! bug, and the correct system is accused by none.

use crate::support::tribunal;
use std::fs;
use std::path::Path;
use targets_bundled::catalogue::target;
use workloads::catalogue::{Workload, that_fit};

/// The run that exposes a bug through this workload.
fn exposing(workload: &str) -> &'static str {
    match workload {
        // A register that goes back is seen only by whoever reads it before it has grown again.
        "monotonic" => "--bug stale-read --faults none --time 10s --seed 1",
        // A fork needs writes on both sides, just before and after a leader is cut off.
        "long-fork" => {
            "--bug early-ack --faults partition-leader --time 20s --seed 13 --check audit=false"
        }
        _ => "--bug early-ack --faults partition-leader --time 20s --seed 1",
    }
}

fn workloads() -> Vec<&'static Workload> {
    let workloads = that_fit(target("raft").expect("it is bundled"));
    assert!(workloads.len() >= 10);
    workloads
}

/// Runs a workload in the simulated world: the exit code, and what was printed.
fn run(folder: &Path, workload: &Workload, more: &str) -> (i32, String) {
    let words = format!("run raft --workload {} --on sim --progress none {more}", workload.name);
    tribunal(folder, &words.split_whitespace().collect::<Vec<_>>())
}

#[test]
fn every_checker_of_every_workload_finds_a_planted_bug() {
    let folder = tempfile::tempdir().expect("a folder");
    for workload in workloads() {
        let (code, text) = run(folder.path(), workload, exposing(workload.name));
        assert_eq!(code, 1, "{}: {text}", workload.name);
        let verdict = fs::read(folder.path().join("store/latest/verdict.json")).expect("a verdict");
        let verdict: serde_json::Value = serde_json::from_slice(&verdict).expect("JSON");
        let judgements = verdict["judgements"].as_array().expect("judgements");
        for checker in workload.checkers {
            let found = judgements.iter().any(|judgement| {
                judgement["checker"] == *checker && judgement["verdict"] == "invalid"
            });
            assert!(found, "{}: {checker} found nothing: {text}", workload.name);
        }
    }
}

#[test]
fn the_correct_system_is_accused_by_none_and_runs_are_the_same_again() {
    let folder = tempfile::tempdir().expect("a folder");
    for workload in workloads() {
        let history = || {
            let (code, text) = run(folder.path(), workload, "--time 10s --seed 5");
            assert_eq!(code, 0, "{}: {text}", workload.name);
            fs::read(folder.path().join("store/latest/history.jsonl")).expect("a history")
        };
        let first = history();
        assert!(first.len() > 10_000, "{} bytes", first.len());
        assert!(first == history(), "{}: the same seed, another history", workload.name);
    }
}

#[test]
fn runs_end_with_their_first_violation_whatever_is_asked() {
    let folder = tempfile::tempdir().expect("a folder");
    for workload in workloads() {
        let words = format!("{} --stop-on violation", exposing(workload.name));
        let (code, text) = run(folder.path(), workload, &words);
        assert_eq!(code, 1, "{}: {text}", workload.name);
        // That fork shows in the final reads only, and their end is the end of the run.
        let is_early = text.contains("at the first violation");
        assert!(is_early || workload.name == "long-fork", "{}: {text}", workload.name);
    }
}
