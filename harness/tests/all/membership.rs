//! Membership changes of a user's system, with planted bugs.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::{tribunal, words};
use crate::your_system::SERVERS;
use std::fs;
use std::path::Path;

const SYSTEM: &str = r#"
[system]
name = "members"
start = "python3 members.py {data} {ip} {nodes.n1:{ip}} new"
claims = "convergence"
environment.PEERS = "{members:{ip}}"
[vary]
mode = ["join", "forget"]
[client]
http = "http://{ip}:8080"
read = { send = "GET /read/{key}", ok = { 200 = "{body}", 404 = "nil" } }
write = { send = "GET /write/{key}/{value}", ok = [200] }
[membership]
leave = "python3 members.py leave {nodes.n1:{ip}} {ip}"
join = "python3 members.py add {nodes.n1:{ip}} {ip}"
start = "python3 members.py {data} {ip} {nodes.n1:{ip}} {vary:mode}"
"#;
const LIST: &str = "list = 'python3 members.py list {nodes.n1:{ip}} {ip}'";

/// Writes a system with a spare node and a procedure, and gives the arguments of a valid run.
pub(super) fn describe_maintenance(
    directory: &Path,
    python: &str,
    keys: &str,
) -> Vec<&'static str> {
    // The server starts again only if `load` finds what `save` has made, and deletes its identity.
    let faults = r#"
[faults]
save.run = "python3 -c 'import os; os.mkdir(\"{shared}/a\")'"
load.run = "python3 -c 'import os; os.rmdir(\"{shared}/a\"); os.rmdir(\"{data}/identity1\")'"
load.when = "stopped"
restore.steps = "save n1; kill {name}; load {name}"
"#;
    let server = directory.join("members.py");
    fs::copy(format!("{SERVERS}/members.py"), &server).unwrap();
    let system = format!("{SYSTEM}{LIST}\ninitial = 2{faults}")
        .replace("python3", python)
        .replace("members.py", server.to_str().unwrap())
        .replace("[vary]", &format!("{keys}\n[vary]"));
    fs::write(directory.join("tribunal.toml"), system).unwrap();
    let steps = "wait 1s; add-member n3; restore n3; decommission n2; wait 2s; end";
    [
        words("run tribunal.toml --time 5m --rate 10 --clients 2 --op-timeout 20s --scenario"),
        vec![steps],
    ]
    .concat()
}

fn run(system: &str, flags: &str) -> (i32, String) {
    run_steps(system, flags, "wait 2s; remove-member n2; heal; wait 1s; end")
}

fn run_steps(system: &str, flags: &str, steps: &str) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::copy(format!("{SERVERS}/members.py"), directory.path().join("members.py")).unwrap();
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let flags = format!(
        "run {flags} --time 1m --rate 30 --clients 3 --ops-per-key 8..10 --settle 100ms \
         --check converge-within=1s --scenario"
    );
    let (code, text) = tribunal(directory.path(), &[words(&flags), vec![steps]].concat());
    (code, Vec::from_iter(text.split_whitespace().filter(|it| *it != "│")).join(" "))
}

#[test]
fn a_new_member_has_to_catch_up() {
    if !require_python_servers() {
        return;
    }
    let (code, text) = run(SYSTEM, "");
    assert!(code == 0 && text.contains("unverified"), "{text}");
    let (code, text) = run(SYSTEM, "--set vary.mode=forget");
    assert!(code == 1 && text.contains("0 crashes"), "{text}");
}

#[test]
fn a_member_that_joins_during_the_final_heal_is_read() {
    if !require_python_servers() {
        return;
    }
    let system = format!("{SYSTEM}{LIST}\ninitial = 3");
    for (mode, expected) in [("join", 0), ("forget", 1)] {
        let flags = format!("--nodes 4 --set vary.mode={mode}");
        let (code, text) = run_steps(&system, &flags, "wait 2s; remove-member n2; wait 1s; end");
        assert_eq!(code, expected, "{text}");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_simulated_member_leaves_and_joins() {
    if require_python_servers() {
        let (code, text) = run(SYSTEM, "--on sim");
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_change_counts_only_once_the_list_shows_it() {
    if !require_python_servers() {
        return;
    }
    for (list, why) in [
        ("echo n1.dc n2.dc n3.dc", "`list` shows n2"),
        ("echo n1, n22, http://{nodes.n3:{ip}}:80", "`list` lacks the member n2"),
        ("true", "`list` shows neither"),
    ] {
        let system = SYSTEM.replace("leave = ", "leave = 'true' #");
        let (code, text) = run(&format!("{system}list = '{list}'"), "--on sim");
        assert!(code > 1 && text.contains(why), "{list}: {text}");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_cluster_grows_and_shrinks_and_its_planted_bugs_are_found() {
    if !require_python_servers() {
        return;
    }
    let steps = "wait 1s; add-member n4; decommission n2; heal; add-member; decommission n3; \
                 add-member n5; wait 1s; end";
    for (bug, mode, entry, expected, phrase) in [
        ("none", "join", "", 0, "5 observed"),
        ("none", "forget", "", 1, "n5"),
        ("returns", "join", "", 1, "`list` shows n3"),
        ("lists-n1", "join", "list-entry = '.+'", 1, "a member twice"),
        ("lists-8e9e05", "join", "list-entry = '.+'", 1, "names no node"),
        ("lists-warning", "join", "list-entry = '^[0-9.]+$'", 0, "5 observed"),
        ("lists-warning", "join", "", 2, "`list-entry`"),
    ] {
        let system = SYSTEM.replace("[vary]", &format!("environment.BUG = '{bug}'\n[vary]"));
        let flags = format!("--on sim --nodes 5 --set vary.mode={mode} --verbose");
        let (code, text) =
            run_steps(&format!("{system}{LIST}\n{entry}\ninitial = 3"), &flags, steps);
        assert!(code == expected && text.contains(phrase), "{bug} {mode}: {text}");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_message_that_the_old_version_cannot_read_is_found_only_in_a_mixed_cluster() {
    let versions =
        "environment.VERSION = '{vary:version}'\n[vary]\nversion = { path = ['1', '2'] }";
    let system = SYSTEM.replace("[vary]", versions);
    for (nodes, expected) in
        [("all", 0), ("n1", 1)].into_iter().filter(|_| require_python_servers())
    {
        // This store has no files, so it is upgraded before its first write.
        let steps = format!("stop all; upgrade {nodes}; heal; wait 3s; end");
        let (code, text) = run_steps(&system, "--on sim --check durability=false", &steps);
        assert_eq!(code, expected, "{nodes}: {text}");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn an_upgrade_of_a_spare_counts_only_once_it_has_joined() {
    let versions =
        "environment.VERSION = '{vary:version}'\n[vary]\nversion = { path = ['1', '2'] }";
    let system = SYSTEM.replace("[vary]", versions) + "initial = 3";
    for (join, expected) in
        [("add-member n4;", 0), ("", 2)].into_iter().filter(|_| require_python_servers())
    {
        let steps = format!("wait 1s; upgrade n4; {join} wait 1s; end");
        let (code, text) = run_steps(&system, "--on sim --nodes 4", &steps);
        assert_eq!(code, expected, "{steps}: {text}");
    }
}

#[test]
fn a_migration_covers_the_data_of_a_removed_node() {
    let versions =
        "environment.VERSION = '{vary:version}'\n[vary]\nversion = { path = ['1', '2'] }";
    let tables = "initial = 3\nkeep-data = true\n[faults]
        convert = { run = 'true', when = 'stopped' }
        migrate.steps = 'stop n2; convert on n2 n3; upgrade n2 n3'";
    if require_python_servers() {
        let steps = "decommission n3; migrate; wait 1s; end";
        let (_, text) =
            run_steps(&(SYSTEM.replace("[vary]", versions) + tables), "--verbose", steps);
        // One removal, the procedure, one stop, and two each of the other steps.
        assert!(text.contains("7 observed"), "{text}");
    }
}

#[test]
fn mistakes_are_refused_before_the_run() {
    for (system, flags, message) in [
        (SYSTEM.replace("join = ", "# "), "", "missing field `join`"),
        (SYSTEM.replace("leave {", "leave {via:{ipp}} {"), "", "{ipp}"),
        (format!("{SYSTEM}on = 'db'"), "", "db"),
        (format!("{SYSTEM}initial = 0"), "", "nonzero"),
        (format!("{SYSTEM}initial = 1"), "", "n2 is not a member"),
        (SYSTEM.to_owned(), "--faults add-member", "`initial`"),
        (SYSTEM.to_owned(), "--nodes 2", "3 members"),
    ] {
        let (code, text) = run(&system, flags);
        assert!(code == 64 && text.contains(message), "{text}");
    }
}
