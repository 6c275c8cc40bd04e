//! `sync` and `syncfs` reach the disk of a real node, and `RWF_DSYNC` a simulated one.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::{require_clocks, require_fuse, require_python_servers};
use crate::support::tribunal;
use std::fs;
use std::path::Path;

const TABLES: &str = "
[client]
http = 'http://{ip}:8080'
read = { send = 'GET /{key}', ok = [200] }
write = { send = 'GET /{key}/{value}', ok = [200] }
[test]
time = '5m'
rate = 50
clients = 2
keys = 20
op-timeout = '10s'
settle = '100ms'
check = { converge-within = '2s' }
";

pub(crate) const POWER_OFF: &str = "wait 2s; power-off all; heal; wait 2s; end";
pub(crate) const LIMIT: &str = "could not be intercepted";

fn describe(directory: &Path, system: &str) {
    fs::write(directory.join("server.py"), include_str!("../own/whole_disk_sync.py")).unwrap();
    let file = format!("[system]\nname = 'mapped'\n{system}{TABLES}");
    fs::write(directory.join("tribunal.toml"), file).unwrap();
}

/// Runs `server.py` with these keys of `[system]`.
pub(crate) fn run(directory: &Path, system: &str, steps: &str) -> (i32, String) {
    describe(directory, system);
    tribunal(directory, &["run", "--scenario", steps])
}

fn expect(call: &str, steps: &str, expected: i32) {
    if require_python_servers() && require_fuse() {
        let system = format!("nodes = 1\nstart = 'python3 server.py {call} {{data}}'");
        let (code, text) = run(tempfile::tempdir().unwrap().path(), &system, steps);
        assert!(code == expected && !text.contains(LIMIT), "{text}");
    }
}

#[test]
fn syncfs_makes_mapped_pages_durable() {
    expect("syncfs", POWER_OFF, 0);
}

#[test]
fn sync_does_so_beside_a_clock_fault() {
    if require_clocks() {
        expect("sync", &format!("clock-step on n1; {POWER_OFF}"), 0);
    }
}

#[test]
fn syncfs_of_another_file_system_does_not_count() {
    expect("other", POWER_OFF, 1);
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_simulated_write_with_rwf_dsync_is_durable() {
    if require_python_servers() {
        let directory = tempfile::tempdir().unwrap();
        describe(directory.path(), "nodes = 1\nstart = 'python3 server.py pwritev2 {data}'");
        let (code, text) =
            tribunal(directory.path(), &["run", "--on=sim", "--scenario", POWER_OFF]);
        assert_eq!(code, 0, "{text}");
    }
}
