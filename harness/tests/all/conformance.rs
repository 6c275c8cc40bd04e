//! Faults reach every transport and every clock of local nodes.

use crate::support::conformance::{classes_of, describe, examine, paths};
use crate::support::machine::{require_clocks, require_fuse, require_python_servers};
use crate::support::tribunal;

#[test]
fn local_nodes_experience_what_the_run_reports() {
    if !(require_python_servers() && require_clocks() && require_fuse()) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    describe(
        directory.path(),
        "[roles.n]\ncount = 3\nport = 8080\nstart = 'python3 witness.py {name}'",
    );
    let classes = classes_of("local");
    assert!(classes.contains(&"slow-cpu") && classes.contains(&"power"), "{classes:?}");
    let text = examine("local", &paths(1, 1), &classes, |it| tribunal(directory.path(), it));
    let of_kill = "left by a kill: {'file': True, 'segment': True, 'connections': True}";
    assert!(text.contains(of_kill), "{text}");
}

#[test]
fn nodes_that_share_a_unix_socket_are_not_partitioned() {
    if !require_python_servers() {
        return;
    }
    let program = env!("CARGO_BIN_EXE_tribunal");
    let script = format!("{program} do 'isolate n-1' && sleep 1 && {program} do heal");
    let shared = ["lasting", "connected", "short", "datagram", "relative", "late", "on-disk"];
    for kind in shared.into_iter().chain(["own", "same-path"]) {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("linked.py"), include_str!("../own/unix_peer.py"))
            .unwrap();
        let start = format!("python3 linked.py {{name}} {kind} {{data}} .");
        describe(
            directory.path(),
            &format!("[roles.n]\ncount = 3\nport = 8080\nstart = '{start}'"),
        );
        let script = match kind {
            "late" => script.replace("sleep 1", &format!("{program} do 'restart n-1' && sleep 1")),
            "same-path" => script.replace("sleep 1", &format!("{program} do 'restart n-2'")),
            "on-disk" if !require_fuse() => continue,
            "on-disk" => {
                script.replace("sleep 1", &format!("sleep 1 && {program} do 'power-off n-1'"))
            }
            _ => script.clone(),
        };
        let (code, text) = tribunal(directory.path(), &["exec", "--", "sh", "-c", &script]);
        let is_shared = shared.contains(&kind);
        assert_eq!(text.contains("by the Unix socket"), is_shared, "{kind}: {text}");
        assert_eq!(code, if is_shared { 2 } else { 0 }, "{kind}: {text}");
    }
}

#[test]
fn a_shell_with_job_control_never_sees_its_server_stopped() {
    if !(require_python_servers() && require_clocks()) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let wrapper = "set -m\npython3 witness.py \"$1\" &\nfg %1\n";
    std::fs::write(directory.path().join("wrapper.sh"), wrapper).unwrap();
    describe(
        directory.path(),
        "[roles.n]\ncount = 1\nport = 8080\nstart = 'bash wrapper.sh {name}'",
    );
    let script = format!(
        "set -e; for round in 1 2 3 4 5 6; do for step in 'pause all' \
         'slow-cpu-node on all with delay 10ms' 'clock-offset on all with offset 1s'; do \
         {0} do \"$step\"; {0} do heal; done; done",
        env!("CARGO_BIN_EXE_tribunal")
    );
    let (code, text) = tribunal(directory.path(), &["exec", "--", "sh", "-c", &script]);
    assert_eq!(code, 0, "{text}");
}
