//! Without a fault, a node's disk behaves like the machine's own file system. `TRIBUNAL_FILE_SEED`
//! selects other random operations.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::{require_fuse, require_python_servers};
use crate::support::{tribunal, words};
use crate::your_system::SERVERS;
use std::fs;
use std::process::Command;

fn results(log: &str) -> Vec<&str> {
    log.lines().filter_map(|line| Some(line.split_once("= ")?.1)).collect()
}

fn compare_with_the_machine(on: &str, file_system: &str) {
    let seed = std::env::var("TRIBUNAL_FILE_SEED").unwrap_or_else(|_| "1".to_owned());
    let (directory, program) =
        (tempfile::tempdir().unwrap(), format!("{SERVERS}/file_operations.py"));
    let mut reference = Command::new("python3");
    reference.arg(&program).arg(directory.path().join("reference")).arg(&seed);
    let reference = reference.env("IS_REFERENCE", "1").output().unwrap();
    let expected = String::from_utf8_lossy(&reference.stderr);
    assert!(reference.status.success(), "{expected}");

    // The node ends after its operations, and so does the run. `--events` gives it a disk.
    let system = format!(
        "[system]\nname = 'files'\nnodes = 1\n\
         start = ['sh', '-c', 'exec 2>found.log; stat -f -c \"type %T\" {{data}} >&2; \
         python3 {program} {{data}} {seed}']\n\
         [client]\nredis = 'redis://{{ip}}:8080'"
    );
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let (_, said) =
        tribunal(directory.path(), &words(&format!("run --on {on} --faults none --events")));
    let log = directory.path().join("found.log");
    let log = fs::read_to_string(log).expect(&said);
    assert!(log.contains(&format!("type {file_system}")), "{log:.200}");
    let (expected, found) = (results(&expected), results(&log));
    for (step, result) in expected.iter().enumerate() {
        let before = &expected[step.saturating_sub(10)..step];
        assert_eq!(found.get(step), Some(result), "step {step}, after {before:#?}\n{said}");
    }
}

#[test]
fn the_disk_of_a_real_node_behaves_like_the_machine() {
    if require_python_servers() && require_fuse() {
        compare_with_the_machine("local", "fuse");
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn the_simulated_disk_behaves_like_the_machine() {
    if require_python_servers() {
        compare_with_the_machine("sim", "tmpfs");
    }
}
