//! What `--on k8s` does without a cluster. `scripts/check-kubernetes` tests it with a real one.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::your_system::said;
use std::fs;
use std::process::Command;

const SYSTEM: &str = r#"
[system]
name = "etcd"
runs = "statefulset:db"
[client]
etcd = "http://{ip}:2379"
"#;

/// Runs the program where no `kubectl` can be found, so that no cluster is ever contacted.
fn without_kubectl(system: &str, arguments: &str) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(arguments.split(' ')).current_dir(&directory).env("PATH", directory.path());
    let state = tempfile::tempdir().unwrap();
    command.env("XDG_STATE_HOME", state.path());
    let output = command.env_remove("TRIBUNAL_STORE").output().unwrap();
    (output.status.code(), said(&output))
}

#[test]
fn mistakes_are_named_with_their_next_step() {
    let every_pod = SYSTEM.replace("statefulset:db", "selector:");
    for (system, arguments, code, advice) in [
        (SYSTEM, "run --on k8s:staging/db", 10, "cannot run kubectl"),
        (SYSTEM, "doctor --on k8s:staging/db", 2, "put it on the PATH"),
        (SYSTEM, "run --on k8s:db", 64, "k8s:CONTEXT/NAMESPACE"),
        (SYSTEM, "run --on k8s:absent.toml", 64, "absent.toml"),
        (SYSTEM, "run raft --on k8s:staging/db", 64, "agent-image"),
        (SYSTEM, "run raft --on sim --faults delete", 64, "k8s"),
        (&every_pod, "run --on k8s:staging/db", 64, "selector:LABELS"),
    ] {
        let (exit_code, text) = without_kubectl(system, arguments);
        assert!(exit_code == Some(code) && text.contains(advice), "{arguments}: {text}");
    }
}

#[test]
fn the_printed_role_is_namespaced_and_has_no_wildcard_or_secret() {
    let (_, text) = without_kubectl(SYSTEM, "doctor --on k8s:staging/db");
    let (_, role) = text.split_once("\nkind: Role\n").expect(&text);
    assert!(role.contains("namespace: db") && role.contains("pods/ephemeralcontainers"), "{role}");
    assert!(!role.contains('*') && !role.contains("secrets"), "{role}");
}
