//! A fault that aims at the leader counts only if it reached one.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::tribunal;
use crate::your_system::{HTTP, trial};
use std::fs;
use std::path::Path;

fn simulate(folder: &Path, flags: &str) -> (i32, String) {
    let words = format!("run {flags} --on sim --time 15s --rate 30 --seed 4");
    tribunal(folder, &words.split(' ').collect::<Vec<_>>())
}

#[test]
fn a_leader_fault_that_only_hit_random_nodes_makes_the_run_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let (code, text) = simulate(folder.path(), "paxos --faults kill-leader");
    assert_eq!(code, 2, "{text}");
    assert!(text.contains(" 0 observed") && text.contains("leader changes: unknown"), "{text}");

    let (code, text) = simulate(folder.path(), "paxos --faults kill-leader,slow-node");
    assert_eq!(code, 2, "{text}");
    assert!(text.contains("UNKNOWN: vacuous: kill-leader only hit random nodes"), "{text}");
    assert_eq!(tribunal(folder.path(), &["check", "latest"]).0, 2);
    let report = fs::read_to_string(folder.path().join("store/latest/report.html")).unwrap();
    let (_, behind) = report.split_once("Leader changes").unwrap();
    assert!(behind.lines().take(2).any(|line| line.contains(">unknown<")), "{behind:.200}");

    let (code, text) = simulate(folder.path(), "raft --faults kill-leader");
    assert_eq!(code, 0, "{text}");
    assert!(!text.contains("NOTE") && !text.contains("changes: unknown"), "{text}");
}

#[test]
fn the_default_faults_of_a_system_without_a_leader_pass_with_a_note() {
    let folder = tempfile::tempdir().unwrap();
    let (code, text) = simulate(folder.path(), "paxos --deny-warnings");
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("NOTE: leader faults that hit a random node"), "{text}");
}

#[test]
fn a_named_leader_fault_is_refused_for_a_users_system_before_it_starts() {
    let folder = tempfile::tempdir().unwrap();
    let system = format!("[system]\nname = \"shelf\"\nstart = \"false\"\n[client]{HTTP}");
    fs::write(folder.path().join("tribunal.toml"), system).unwrap();
    for (faults, wanted) in [
        ("pause-leader", 3),
        ("election-storm", 3),
        ("script", 3),
        ("rejoin", 3),
        ("kill-one,partition-leader", 10),
    ] {
        let (code, text) = tribunal(folder.path(), &["run", "--faults", faults]);
        assert_eq!(code, wanted, "{faults}: {text}");
        assert!(text.contains("the leader of shelf is not known"), "{faults}: {text}");
    }
}

#[test]
fn a_group_leaves_out_the_leader_faults_of_a_users_system() {
    if require_python_servers() {
        let (code, text) = trial("correct", HTTP, &["--faults", "pause", "--deny-warnings"]);
        assert_eq!(code, 0, "{text}");
        let note = "NOT TESTED: the leader of mykv is not known\nnot injected for that reason: pause-leader";
        assert!(text.contains(note) && text.contains("leader changes: unknown"), "{text}");
    }
}
