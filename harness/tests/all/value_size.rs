//! `--value-size` with unchanged system files.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::{tribunal, words};
use std::fs;

const STORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../suites/crashes");

/// Runs a store that keeps this Python expression of each `value`.
fn expect(kept: &str, code: i32, text: &str) {
    if !require_python_servers() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    for name in ["store.py", "tribunal.toml"] {
        let source = fs::read_to_string(format!("{STORE}/{name}")).unwrap();
        let source = source.replace("store.put(key, value,", &format!("store.put(key, {kept},"));
        fs::write(directory.path().join(name), source).unwrap();
    }
    for on in ["local"].into_iter().chain(cfg!(target_arch = "x86_64").then_some("sim")) {
        let line = format!(
            "run --on {on} --value-size 16..4000 --faults none --time 3s --rate 50 --settle 100ms \
             --op-timeout 10s --stop-on violation --check converge-within=2s"
        );
        let (exit, said) = tribunal(directory.path(), &words(&line));
        assert!(exit == code && said.contains(text), "{on}: {said}");
    }
}

#[test]
fn a_store_of_bytes_gets_padded_values_and_passes() {
    expect("value if 16 <= len(value) <= 4000 else 'not padded'", 0, "VALID");
}

#[test]
fn a_store_of_integers_passes() {
    expect("str(int(value))", 0, "VALID");
}

#[test]
fn a_store_that_loses_one_byte_of_the_padding_fails() {
    expect("value[1:] if len(value) > 500 else value", 1, " zeros>");
}
