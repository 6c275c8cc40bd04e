//! The guard rails and verdicts of `--on k8s`, against the mock namespace of `own/kubernetes.py`.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::your_system::said;
use std::process::Command;

pub(crate) const MOCK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/own/kubernetes.py");

pub(crate) const SYSTEM: &str = r#"
[system]
name = "db"
runs = "statefulset:db"
[client]
http = "http://{ip}:PORT"
read = { send = "GET /{key}", ok = { 200 = "{body}", 404 = "nil" } }
write = { send = "PUT /{key}/{value}", ok = [200] }
"#;

const CALM: &[&str] = &["--faults=none", "--time=4s"];
const DELETE_TWO: &[&str] = &["--time=2m", "--scenario=wait 2s; delete db-0; delete db-2; end"];

/// Requires this exit code and this text in the output, and gives the output on one line.
fn expect(features: &str, system: &str, arguments: &[&str], code: i32, part: &str) -> String {
    let run = ["run", "--rate=40", "--settle=100ms"];
    expect_of_command(features, system, &[&run, arguments].concat(), code, part)
}

fn expect_of_command(
    features: &str,
    system: &str,
    arguments: &[&str],
    code: i32,
    part: &str,
) -> String {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let output = Command::new("python3")
        .args([MOCK, features])
        .arg(env!("CARGO_BIN_EXE_tribunal"))
        .args(arguments)
        .arg("--on=k8s:in-cluster/mock")
        .env("XDG_STATE_HOME", directory.path())
        .current_dir(&directory)
        .env_remove("TRIBUNAL_STORE")
        .output()
        .unwrap();
    let text = Vec::from_iter(said(&output).split_whitespace()).join(" ");
    assert!(output.status.code() == Some(code) && text.contains(part), "{features}: {text}");
    text
}

#[test]
fn a_pod_is_evicted_only_when_the_last_replacement_is_ready() {
    let by_labels = SYSTEM.replace("statefulset:", "selector:app=");
    for (features, system) in [("", SYSTEM), ("daemonset", &by_labels)] {
        let text = expect(features, system, DELETE_TWO, 0, "emptyDir data in /data");
        assert_eq!(text.matches("mock: evicted, leaving 2 Ready").count(), 2, "{text}");
        let kind = if features.is_empty() { "StatefulSet" } else { "DaemonSet" };
        assert!(text.contains(&format!(r#"ready-pods': '{{"{kind}/db":3}}'"#)), "{text}");
    }
}

#[test]
fn a_pod_that_is_unready_by_itself_uses_up_the_limit() {
    let other = ["--time=5s", "--scenario=wait 3s; delete db-0"];
    let text = expect("unready", SYSTEM, &other, 2, "delete db-0");
    assert!(!text.contains("mock: evicted"), "{text}");
    let same = ["--time=2m", "--scenario=wait 3s; delete db-1; end"];
    expect("unready", SYSTEM, &same, 0, "mock: evicted, leaving 2 Ready");
}

#[test]
fn a_step_cannot_damage_the_data_of_existing_pods() {
    for step in ["--scenario=wipe db-0", "--scenario=corrupt-node", "--faults=corrupt@db-0"] {
        expect("", SYSTEM, &[step], 64, "the data of existing pods");
    }
}

#[test]
fn heal_removes_an_expired_lease_only_when_its_pods_are_ready_again() {
    for (features, arguments, code, part) in [
        ("", &["heal"][..], 0, "has no Lease and no pods of a run"),
        ("left-lease", &["heal", "--check"], 12, "still has the Lease of ann"),
        ("left-lease,degraded", &["heal", "--check"], 12, "only 3 of 4 pods of StatefulSet/db"),
        ("left-lease,renewed", &["heal"], 12, "another run is using the namespace"),
        ("left-lease", &["heal"], 0, "removed the Lease of ann"),
    ] {
        let text = expect_of_command(features, SYSTEM, arguments, code, part);
        assert_eq!(text.contains("mock: released"), part.starts_with("removed"), "{text}");
    }
}

#[test]
fn a_degraded_workload_is_refused() {
    expect("degraded", SYSTEM, CALM, 10, "the StatefulSet db has 3 of 4 pods Ready");
}

#[test]
fn a_refused_eviction_is_a_skipped_fault() {
    let arguments = ["--time=2m", "--scenario=delete db-0; end"];
    let text = expect("budget", SYSTEM, &arguments, 2, "a disruption budget does not allow");
    assert!(!text.contains("mock: deleted") && !text.contains("stopped early"), "{text}");
}

#[test]
fn an_eviction_that_a_webhook_denies_stops_the_run() {
    let text = expect("webhook", SYSTEM, DELETE_TWO, 2, "db-0 may be restarted later");
    assert_eq!(text.matches("mock: marked for a restart").count(), 1, "{text}");
}

#[test]
fn a_role_without_eviction_is_warned_about_only_if_the_run_deletes() {
    let text = expect("old-role", SYSTEM, DELETE_TWO, 0, "WARNING: `delete` cannot respect");
    assert_eq!(text.matches("mock: deleted, leaving 2 Ready").count(), 2, "{text}");
    assert!(!expect("old-role", SYSTEM, CALM, 0, "VALID").contains("budgets"));
}

#[test]
fn a_restart_without_a_fault_is_a_crash_unless_it_is_a_sidecars() {
    expect("restart-server", SYSTEM, CALM, 1, "liveness probe had failed");
    let text = expect("restart-server,sidecar-probe", SYSTEM, CALM, 1, "signal 9");
    assert!(!text.contains("liveness"), "{text}");
    expect("restart-metrics", SYSTEM, CALM, 0, "the sidecar metrics of db-1 was restarted");
}

#[test]
fn a_log_that_ends_early_is_resumed_and_a_gap_does_not_pass() {
    let searching = |pattern| [CALM, &["--check", pattern]].concat();
    expect("", SYSTEM, &searching("log-pattern=panic"), 1, "matches a log pattern");
    expect("", SYSTEM, &searching("log-pattern=fatal"), 0, "VALID");
    expect("log-rotated", SYSTEM, &searching("log-pattern=fatal"), 2, "log of db-");
}

#[test]
fn a_lost_lease_reply_and_a_changed_label_do_not_end_the_run() {
    expect("lost-reply,relabel", SYSTEM, &["--faults=none", "--time=8s"], 0, "renewed again");
}

#[test]
fn faults_hit_the_container_with_the_clients_port() {
    let dry_run = &["--dry-run"];
    expect("", SYSTEM, dry_run, 0, "pod db-0, container server");
    expect("", &SYSTEM.replace("PORT", "1"), dry_run, 10, "container:NAME");
    expect("", &SYSTEM.replace(":db", ":db container:mesh"), dry_run, 0, "container mesh");
}

#[test]
fn a_role_counts_its_pods_and_uses_the_ports_of_its_service() {
    let system = SYSTEM.replace("runs", "[roles.db]\nruns").replace("{ip}:PORT", "db:18080");
    expect("", &system, CALM, 0, "3 pods");
    expect("", &system.replace("runs", "count = 2\nruns"), CALM, 64, "has 3 pods");
}
