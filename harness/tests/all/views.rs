//! A system as its own model: the planted bugs of `own/notes.py`, and real servers.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::{Descriptions, require_postgres, require_redis};
use crate::support::machine::require_python_servers;
use crate::support::{tribunal, words};
use std::fs;

const FILE: &str = "tribunal.toml";
const SHORT: &str = "--faults none --time 200ms --rate 50 --settle 100ms";

/// A round may lack the calls that a bug needs, and a run ends at its first difference.
const UNTIL_FOUND: &str = "--check converge-within=2s --set rounds=90";

/// The file that `init` writes for the store, with its compaction enabled.
fn notes(nodes: u8, flags: &str) -> Descriptions {
    let notes = Descriptions(tempfile::tempdir().unwrap());
    notes.write("notes.py", include_str!("../own/notes.py"));
    notes.write("notes.yaml", include_str!("../own/notes.yaml"));
    let start = format!("python3 notes.py {{ip}} {{data}} {{nodes.n1:{{ip}}}} {flags}");
    let init = ["init", "--api", "notes.yaml", "--nodes", &nodes.to_string(), "--start", &start];
    let (code, text) = tribunal(notes.0.path(), &init);
    assert_eq!(code, 0, "{text}");
    let compact = r#"compact = { send = "POST /compact""#;
    notes.edit(FILE, &format!("# {compact}"), &format!("{compact}, neutral = true"));
    notes
}

fn expect(system: &Descriptions, code: i32, flags: &str) -> String {
    system.expect(code, FILE, format!("{SHORT} {flags}").trim())
}

#[test]
fn each_planted_bug_is_found() {
    if !require_python_servers() {
        return;
    }
    for (nodes, bug, across, evidence) in [
        (2, "not-replicated", "none", "on n1, but"),
        (1, "not-logged", "kill", "before `kill all`"),
        (1, "resurrects", "none", "before `compact`"),
    ] {
        let notes = notes(nodes, bug);
        let text = expect(&notes, 1, &format!("{UNTIL_FOUND} --set across={across}"));
        assert!(text.contains(evidence), "{bug}: {text}");
        let report = fs::read_to_string(notes.0.path().join("store/latest/report.html")).unwrap();
        assert!(report.contains("The answers to") && report.contains("<mark>"), "{bug}");
        assert_eq!(tribunal(notes.0.path(), &["check", "latest"]).0, 1);
    }
}

#[test]
fn what_varies_or_blocks_is_left_out_and_named() {
    if !require_python_servers() {
        return;
    }
    let notes = notes(2, "varies");
    let others = "wait = { send = \"GET /wait\", read-only = true }\nlist-notes =";
    notes.edit(FILE, "list-notes =", others);
    let text = expect(&notes, 0, "--set rounds=4 --set across=kill");
    for part in ["/age of get-note", "/node of list-notes", "never succeeded: wait"] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn a_run_that_cannot_compare_is_unknown() {
    if !require_python_servers() {
        return;
    }
    let text = expect(&notes(1, "never-quiet"), 2, "--check converge-within=1s");
    assert!(text.contains("`GET /notes` on n1 kept changing"), "{text}");
    let alone = notes(1, "");
    let text = expect(&alone, 2, "--set without=compact");
    assert!(text.contains("no replica, neutral operation or restart"), "{text}");
    alone.edit(FILE, "GET /notes", "GET /other");
    assert!(expect(&alone, 2, "").contains("no read had another answer"));
}

#[test]
fn a_hunt_reduces_a_bug_to_its_calls_and_verify_replays_them() {
    if !require_python_servers() {
        return;
    }
    let notes = notes(2, "not-replicated");
    let (directory, checks) = (notes.0.path(), "[checks]\nconverge-within = \"3s\"\n[test]");
    notes.edit(FILE, "[test]", checks);
    let (code, text) = tribunal(directory, &words("hunt tribunal.toml --faults none --cases 4"));
    assert!(code == 1 && text.contains("INVALID: 1 finding"), "{text}");
    assert!(text.contains("after rename-note") && text.contains("minimized to 3 steps"), "{text}");
    let command = text.lines().find_map(|it| it.trim().strip_prefix("verify  tribunal ")).unwrap();
    assert_eq!(tribunal(directory, &words(command)).0, 1);
    notes.edit(FILE, " not-replicated", "");
    let (code, text) = tribunal(directory, &words(command));
    assert_eq!(code, 0, "{text}");
    // A server that has lost the operation has not fixed it.
    notes.edit("notes.py", r#"name, "rename"]:"#, r#"name, "move"]:"#);
    assert_eq!(tribunal(directory, &words(command)).0, 2);
}

#[test]
fn redis_forgets_in_a_kill_what_it_has_not_logged() {
    if !require_redis() {
        return;
    }
    let redis = Descriptions::of("redis");
    let workload = r#"
[workload.pools]
key = ["a", "b"]
[workload.operations]
set  = { send = "HSET {key} {one-of:x|y} 'two words'" }
move = { send = "RENAME {key} {key.2}" }
all  = { send = "HGETALL {key}", read-only = true }
save = { send = "BGREWRITEAOF", neutral = true }
[client]"#;
    redis.edit("always.toml", "[client]", workload);
    let flags = format!("{SHORT} --check converge-within=1s --set across=kill --set without=save");
    let text = redis.expect(0, "always.toml", &flags);
    assert!(!text.contains("leader changes: unknown"), "the role is read in RESP3 too: {text}");
    redis.edit("always.toml", "--appendonly yes", "");
    assert!(redis.expect(1, "always.toml", &flags).contains("before `kill all`"));
}

#[test]
fn the_statements_of_the_guide_pass_on_postgres_unless_its_tables_are_unlogged() {
    if !require_postgres() {
        return;
    }
    let (postgres, file) = (Descriptions::of("postgres"), "serializable.toml");
    let guide = include_str!("../../../docs/guides/test-a-whole-api.md");
    let workload = guide.split("```").find_map(|it| it.strip_prefix("toml\n")).unwrap();
    postgres.edit(file, "[client]", &format!("{workload}\n[client]"));
    let flags = format!("{SHORT} --workload custom --check converge-within=2s --set across=kill");
    postgres.expect(0, file, &format!("{flags} --set rounds=3"));
    postgres.edit(file, "CREATE TABLE", "CREATE UNLOGGED TABLE");
    assert!(postgres.expect(1, file, &format!("{flags} --set rounds=30")).contains("`kill all`"));
}
