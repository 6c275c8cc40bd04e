//! Membership changes of a user's system, with a planted bug.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::{tribunal, words};
use crate::your_system::SERVERS;
use std::fs;

const SYSTEM: &str = r#"
[system]
name = "members"
start = "python3 members.py {data} {ip} {nodes.n1:{ip}} new"
claims = "convergence"
environment.PEERS = "{peers:{ip}}"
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

fn run(system: &str, flags: &str) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::copy(format!("{SERVERS}/members.py"), directory.path().join("members.py")).unwrap();
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let flags = format!(
        "run {flags} --time 1m --rate 30 --clients 3 --ops-per-key 8..10 --settle 100ms \
         --check converge-within=1s --scenario"
    );
    let steps = "wait 2s; remove-member n2; heal; wait 1s; end";
    tribunal(directory.path(), &[words(&flags), vec![steps]].concat())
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
#[cfg(target_arch = "x86_64")]
fn a_simulated_member_leaves_and_joins() {
    if require_python_servers() {
        let (code, text) = run(SYSTEM, "--on sim");
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_removal_counts_only_once_the_list_shows_it() {
    if !require_python_servers() {
        return;
    }
    for (members, passes) in
        [("n1, n22, http://{nodes.n3:{ip}}:80", true), ("n1 n2 n3", false), ("", false)]
    {
        let (code, text) = run(&format!("{SYSTEM}list = 'echo {members}'"), "--on sim");
        assert!(
            (code == 0) == passes && (passes || text.contains("`list` s")),
            "{members}: {text}"
        );
    }
}

#[test]
fn mistakes_are_refused_before_the_run() {
    for (system, flags, message) in [
        (SYSTEM.replace("join = ", "# "), "", "missing field `join`"),
        (SYSTEM.replace("leave {", "leave {via:{ipp}} {"), "", "{ipp}"),
        (format!("{SYSTEM}on = 'db'"), "", "db"),
        (SYSTEM.to_owned(), "--nodes 2", "3 members"),
    ] {
        let (code, text) = run(&system, flags);
        assert!(code == 64 && text.contains(message), "{text}");
    }
}
