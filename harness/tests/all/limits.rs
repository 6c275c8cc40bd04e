//! Tribunal's own limits are never a node's fault, and its waits end at a signal.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::{require_fuse, require_python_servers};
use crate::support::tribunal;
use crate::your_system::said;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const TABLES: &str = "
[client]
http = 'http://{ip}:8080'
read = { send = 'GET /{key}', ok = { 200 = '{body}', 404 = 'nil' } }
write = { send = 'GET /{key}/{value}', ok = [200] }
[test]
faults = 'none'
time = '3s'
rate = 50
clients = 1
op-timeout = '60s'
# Watching file operations gives the node a disk.
events = true
";

fn describe(directory: &Path, start: &str) {
    fs::write(directory.join("server.py"), include_str!("../own/many_files.py")).unwrap();
    let file = format!("[system]\nname = 'files'\nnodes = 1\nstart = '{start}'{TABLES}");
    fs::write(directory.join("tribunal.toml"), file).unwrap();
}

/// The exit code and the output of a run with these limits of open files, and the node's log.
fn run_with_limits(directory: &Path, (soft, hard): (u32, u32), server: &str) -> (i32, String) {
    describe(directory, &format!("python3 server.py {{data}} {server}"));
    let script = format!("ulimit -Sn {soft} && ulimit -Hn {hard} && exec \"$0\" \"$@\"");
    let output = Command::new("sh")
        .args(["-c", &script, env!("CARGO_BIN_EXE_tribunal"), "run", "--store=store"])
        .args(["--scenario", "wait for recovery; wait 2s; end", "--time=5m", "--stop-on=violation"])
        .current_dir(directory)
        .output()
        .unwrap();
    let log = fs::read_to_string(directory.join("store/latest/nodes/n1/stderr.log"));
    (output.status.code().unwrap(), said(&output) + &log.unwrap_or_default())
}

#[test]
fn a_node_has_more_files_than_tribunal_has_descriptors_and_keeps_its_own_limit() {
    if !(require_python_servers() && require_fuse()) {
        return;
    }
    for (limits, server, files) in [
        ((256, 256), "1000 closed", "files: 1000"),
        ((256, 1024), "245 open", "files: 245"),
        ((256, 256), "300 churn", "files: 0"),
    ] {
        let (code, text) = run_with_limits(tempfile::tempdir().unwrap().path(), limits, server);
        assert!(code == 0 && text.contains(files) && text.contains("descriptors: 256"), "{text}");
    }
}

#[test]
fn a_node_that_dies_of_tribunals_shortage_is_not_blamed_unlike_one_that_dies_of_its_own() {
    if !(require_python_servers() && require_fuse()) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let (code, text) = run_with_limits(directory.path(), (256, 256), "245 open");
    assert!(code == 2 && text.contains("Tribunal itself ran out of file descriptors"), "{text}");
    let (code, text) = tribunal(directory.path(), &["check", "latest", "--store=store"]);
    assert!(code == 2 && text.contains("resource-shortage"), "{text}");

    let (code, text) = run_with_limits(directory.path(), (256, 1024), "300 open");
    assert!(code == 1 && !text.contains("Tribunal itself"), "{text}");
}

#[test]
fn a_signal_ends_the_wait_for_a_node_that_never_answers() {
    if !require_python_servers() {
        return;
    }
    // The first server never listens. The second one accepts connections, and says nothing.
    let listener = "import socket, time; s = socket.create_server((\"\", 8080)); time.sleep(1000)";
    for start in ["sleep 1000", "python3 listener.py"] {
        for command in [&["run", "--op-timeout=30m"][..], &["try"]] {
            let directory = tempfile::tempdir().unwrap();
            describe(directory.path(), &format!("sh -c \"touch started; exec {start}\""));
            fs::write(directory.path().join("listener.py"), listener).unwrap();
            let child = Command::new(env!("CARGO_BIN_EXE_tribunal"))
                .args(command)
                .current_dir(directory.path())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .unwrap();
            let has_started = (0..1200).any(|_| {
                std::thread::sleep(Duration::from_millis(50));
                directory.path().join("started").exists()
            });
            std::thread::sleep(Duration::from_secs(1));
            Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
            // A wait that goes on to its deadline ends with exit code 10.
            let output = child.wait_with_output().unwrap();
            assert!(has_started && output.status.code() == Some(13), "{}", said(&output));
        }
    }
}
