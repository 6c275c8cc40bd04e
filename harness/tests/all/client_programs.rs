//! The client programs of the manual, each in its language.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::your_system::{SERVERS, said, trial};
use std::path::{Path, PathBuf};
use std::process::Command;
use test_support::prerequisite::{Prerequisite, require_command, require_path};

#[test]
fn the_manual_shows_the_programs_that_are_tried() {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let page = std::fs::read_to_string(root.join("../docs/reference/client-programs.md")).unwrap();
    let own = ["client.py", "client.mjs", "client.go", "Client.java"];
    let own = own.map(|name| root.join("tests/own").join(name));
    for program in own.into_iter().chain([root.join("examples/client.rs")]) {
        let code = std::fs::read_to_string(&program).unwrap();
        assert!(page.contains(&code), "{} is not what the page shows", program.display());
    }
}

/// Few clients and a long run: each client is a process for each node, which starts within the
/// run's time. Node.js and Java take a second for that, or several on a busy machine.
fn keeps_its_promise(program: &[&str], clients: &str, time: &str) {
    let program = format!("\nprogram = {program:?}\n");
    let flags = ["--faults", "kill", "--clients", clients, "--rate", "50", "--time", time];
    // A program that does not answer in time is ended, and would have to start once more.
    let flags = [&flags[..], &["--op-timeout", "5s"]].concat();
    let (code, said) = trial("correct", &program, &flags);
    assert_eq!(code, 0, "{program}{said}");
}

fn compile(compiler: &str, arguments: &[&str]) {
    let output = Command::new(compiler).args(arguments).output().unwrap();
    assert!(output.status.success(), "{compiler} {arguments:?}: {}", said(&output));
}

#[test]
fn the_javascript_client_works() {
    if require_python_servers() && require_command(Prerequisite::Node, &["node", "--version"]) {
        keeps_its_promise(&["node", &format!("{SERVERS}/client.mjs"), "{ip}:8080"], "2", "12s");
    }
}

#[test]
fn the_go_client_compiles_and_works() {
    if require_python_servers() && require_command(Prerequisite::Go, &["go", "version"]) {
        let folder = tempfile::tempdir().unwrap();
        let client = format!("{}/client", folder.path().display());
        compile("go", &["build", "-o", &client, &format!("{SERVERS}/client.go")]);
        keeps_its_promise(&[&client, "{ip}:8080"], "2", "6s");
    }
}

#[test]
fn the_java_client_compiles_and_works() {
    if require_python_servers() && require_command(Prerequisite::Java, &["javac", "-version"]) {
        let folder = tempfile::tempdir().unwrap();
        let classes = folder.path().to_str().unwrap();
        compile("javac", &["-d", classes, &format!("{SERVERS}/Client.java")]);
        // Without its second compiler it starts with half the work.
        let java = ["java", "-XX:TieredStopAtLevel=1", "-cp", classes, "Client", "{ip}:8080"];
        keeps_its_promise(&java, "1", "10s");
    }
}

#[test]
fn the_rust_client_works() {
    // Cargo builds the examples for `cargo test`, but not for `cargo test --test all`.
    let client = Path::new(env!("CARGO_BIN_EXE_tribunal")).with_file_name("examples/client");
    if require_python_servers() && require_path(Prerequisite::Examples, &client) {
        keeps_its_promise(&[client.to_str().unwrap(), "{ip}:8080"], "2", "6s");
    }
}
