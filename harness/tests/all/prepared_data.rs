//! `[cluster] prepare`, and the cache of its results.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::events::crash_store;
use crate::support::words;
use crate::your_system::said;
use std::fs;
use std::process::Command;

#[test]
fn prepared_data_is_durable_and_shared_between_runs_with_the_same_settings() {
    let Some(directory) = crash_store("none") else { return };
    let file = |name: &str| directory.path().join(name);
    let script = "echo $2 >>calls; echo $2 >$1/marker; [ $2 != 0 ]";
    fs::write(file("prepare.sh"), script).unwrap();
    let table = "[cluster]\nprepare = 'sh prepare.sh {data} {vary:compact-every}'";
    fs::write(file("tribunal.toml"), fs::read_to_string(file("tribunal.toml")).unwrap() + table)
        .unwrap();
    for (value, code) in [(200, 0), (20, 0), (200, 0), (0, 10), (0, 10)] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.current_dir(&directory).env("TRIBUNAL_DATA_CACHE", "cache");
        command.args(words("run --keep-data --rate 200 --settle 10ms --scenario"));
        command.arg("wait 500ms; power-off n1; heal; wait 1s; end");
        let output = command.arg(format!("--set=vary.compact-every={value}")).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", said(&output));
        if code == 0 {
            let marker = fs::read_to_string(file("store/latest/nodes/n1/data/marker")).unwrap();
            assert_eq!(marker, format!("{value}\n"));
        }
    }
    assert_eq!(fs::read_to_string(file("calls")).unwrap(), "200\n20\n0\n0\n");
}

#[test]
fn a_copy_replaces_the_setup_only_if_that_is_declared_and_the_settings_are_equal() {
    let Some(directory) = crash_store("none") else { return };
    let file = |name: &str| directory.path().join(name);
    fs::write(file("setup.sh"), "echo $2 >>calls; echo $2 >$1/marker").unwrap();
    let system = fs::read_to_string(file("tribunal.toml")).unwrap()
        + "[cluster]\nsetup = 'sh setup.sh {data} {vary:compact-every}'\nreuse-setup = ";
    for (value, is_declared) in [(200, true), (20, true), (200, true), (20, false), (20, false)] {
        fs::write(file("tribunal.toml"), format!("{system}{is_declared}")).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.current_dir(&directory).env("TRIBUNAL_DATA_CACHE", "cache");
        command.args(words("run --keep-data --faults none --time 1s --settle 10ms"));
        let output = command.arg(format!("--set=vary.compact-every={value}")).output().unwrap();
        assert!(output.status.success(), "{}", said(&output));
        let marker = fs::read_to_string(file("store/latest/nodes/n1/data/marker")).unwrap();
        assert_eq!(marker, format!("{value}\n"));
    }
    assert_eq!(fs::read_to_string(file("calls")).unwrap(), "200\n20\n20\n20\n");
}
