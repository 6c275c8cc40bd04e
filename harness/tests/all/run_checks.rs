//! The checks that every run gets, as a user configures and reads them.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::mutants::describe;
use crate::support::machine::require_python_servers;
use crate::support::tribunal;
use std::fs;
use tempfile::TempDir;

/// A decision or a message needs no cluster. In virtual time, a slow machine cannot change it.
const ONE_NODE: &str = match cfg!(target_arch = "x86_64") {
    true => "--nodes 1 --clients 2 --rate 30 --on sim",
    false => "--nodes 1 --clients 2 --rate 30",
};

/// A short run of a mutant without faults; `more` is added to its file. Gives the exit code and
/// the output, with lines and table borders joined.
fn run(mutant: [&str; 4], more: &str, flags: &str) -> (TempDir, i32, String) {
    let directory = tempfile::tempdir().unwrap();
    describe(directory.path(), mutant);
    let file = directory.path().join("tribunal.toml");
    let test = "[test]\ntime = '3s'\nrate = 100\nfaults = 'none'\nsettle = '100ms'\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + test + more).unwrap();
    let words: Vec<&str> = ["run"].into_iter().chain(flags.split_whitespace()).collect();
    let (code, text) = tribunal(directory.path(), &words);
    let (again, said) = tribunal(directory.path(), &["check", "latest"]);
    assert_eq!(again, code, "the stored run has another verdict: {text}\n{said}");
    let words: Vec<&str> = text.split_whitespace().filter(|word| *word != "│").collect();
    (directory, code, words.join(" "))
}

#[test]
fn lost_commits_fail_a_run_at_any_isolation_level_and_are_counted_in_its_bare_history() {
    if !require_python_servers() {
        return;
    }
    let mutant = ["loses-late-writes", "program", "txn", "read-uncommitted"];
    let (directory, code, text) = run(mutant, "[checks]\nconverge-within = '1s'\n", ONE_NODE);
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("are missing from the final reads: "), "{text}");
    assert!(text.contains("acknowledged by n1 between"), "{text}");
    let report = fs::read_to_string(directory.path().join("store/latest/report.html")).unwrap();
    assert!(report.contains("missing from the final reads"));

    let history = r#"{"process":0,"type":"invoke","f":"txn","value":[["append",4,1]]}
        {"process":0,"type":"ok","f":"txn","value":[["append",4,1]]}
        {"process":1,"type":"invoke","f":"txn","value":[["append",4,2]]}
        {"process":1,"type":"ok","f":"txn","value":[["append",4,2]]}
        {"process":2,"type":"invoke","f":"txn","value":[["r",4,null]]}
        {"process":2,"type":"ok","f":"txn","value":[["r",4,null]]}"#;
    fs::write(directory.path().join("bare.jsonl"), history).unwrap();
    let check = ["check", "bare.jsonl", "-m", "list-append", "-c", "serializable"];
    let (code, text) = tribunal(directory.path(), &check);
    assert!(code == 0 && text.contains("2 acknowledged writes are missing"), "{text}");
}

#[test]
fn a_crash_fails_the_run_with_its_status_and_log_unless_the_check_is_relaxed() {
    if !require_python_servers() {
        return;
    }
    let mutant = ["crashes", "http", "set", "-"];
    let relaxed = "[checks]\ncrashes = false\nprogress = false\n";
    let (directory, code, text) = run(mutant, relaxed, &format!("{ONE_NODE} --check crashes=true"));
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("exit code 2") && text.contains("panic: index out of range"), "{text}");
    let report = fs::read_to_string(directory.path().join("store/latest/report.html")).unwrap();
    assert!(report.contains("panic: index out of range"));

    let (_, code, text) = run(mutant, relaxed, ONE_NODE);
    assert!(code == 0 && text.contains("not enforced"), "{text}");
}

#[test]
fn a_log_line_fails_the_run_only_if_a_pattern_matches_it() {
    if !require_python_servers() {
        return;
    }
    let mutant = ["logs-an-error", "http", "kv", "-"];
    let (_, code, text) = run(mutant, "[checks]\nlog-pattern = ['^FATAL', 'a{2,3}b']\n", "");
    assert_eq!(code, 0, "{text}");
    let (_, code, text) = run(mutant, "[checks]\nlog-pattern = ['^FATAL', 'on node 1']\n", "");
    assert!(code == 1 && text.contains("ERROR Checksum mismatch"), "{text}");
}

#[test]
fn an_outage_is_unknown_and_with_a_recovery_deadline_a_violation() {
    if !require_python_servers() {
        return;
    }
    let mutant = ["turns-read-only", "http", "set", "-"];
    let flags = format!("{ONE_NODE} --time 6s");
    let (_, code, text) = run(mutant, "", &flags);
    assert!(code == 2 && text.contains("longest outage"), "{text}");
    let (_, code, text) = run(mutant, "", &format!("{flags} --check recover-within=1s"));
    assert!(code == 1 && text.contains("the recovery deadline is 1.000 s"), "{text}");
}

#[test]
fn corrupt_packets_do_not_reach_the_clients_of_a_users_system() {
    if !require_python_servers() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    describe(directory.path(), ["sends-heartbeats", "http", "set", "-"]);
    let steps = "corrupt-all; corrupt-node on n1; corrupt-node on n2; corrupt-node on n3; \
                 wait 5s; end";
    let (code, text) =
        tribunal(directory.path(), &["run", "--scenario", steps, "--time=5m", "--rate=300"]);
    assert!(code == 0 && text.contains("4 observed"), "{text}");
}

#[test]
fn a_matrix_does_not_pass_a_system_whose_runs_are_unknown() {
    if !require_python_servers() {
        return;
    }
    let (directory, code, text) = run(["rejects-writes", "http", "set", "-"], "", ONE_NODE);
    assert_eq!(code, 2, "{text}");
    let matrix = ["matrix", "tribunal.toml", "--on", "local", "--hunts", "1"];
    let (code, text) = tribunal(directory.path(), &matrix);
    assert!(code != 0 && text.contains("the verdict is unknown"), "{text}");
}

/// In this schedule every backup has applied entries that the last primary lacks.
#[test]
fn the_backups_of_a_semi_synchronous_primary_converge_after_several_failovers() {
    let directory = tempfile::tempdir().unwrap();
    let words = "run primary-backup --on sim --seed 5987196237371238 --time 7117ms --nodes 7 \
        --faults partition-one-way,election-storm,deposed-leaders,sluggish-leader --clients 12 \
        --rate 56 --keys 2 --ops-per-key 212..250 --mix 2,6,8 --set snapshot-every=20 \
        --set replication=semi-sync --ask random --op-timeout 1696ms --link-delay 422us..629us \
        --sync-delay 3399us..17512us --check audit=false";
    let (code, text) = tribunal(directory.path(), &Vec::from_iter(words.split_whitespace()));
    let verdict = fs::read(directory.path().join("store/latest/verdict.json")).unwrap();
    let verdict: serde_json::Value = serde_json::from_slice(&verdict).unwrap();
    // The plan has no window for the election storm; no other check objects.
    assert_eq!((code, &verdict["reasons"]), (2, &serde_json::json!(["out-of-time"])), "{text}");
}
