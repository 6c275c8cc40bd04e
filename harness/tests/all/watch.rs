//! The `watch` workload through a client program and against etcd, and skewed keys.

use crate::real_servers::{Descriptions, require_etcd};
use crate::support::machine::require_python_servers;

const SYSTEM: &str = r#"
[system]
name = "watched"
nodes = 1
start = "python3 watched.py serve {ip} {vary:bug}"
[vary]
bug = ["none"]
[client]
program = "python3 watched.py connect {ip} {vary:bug} {ip}:8080"
functions = ["put", "get", "watch"]"#;

fn expect(flags: &str, code: i32, text: &str) -> Option<Descriptions> {
    let store = require_python_servers().then(|| Descriptions::of("../harness/tests/own"))?;
    store.write("watched.toml", SYSTEM);
    let flags = format!("--faults none --time 4s --rate 200 --clients 4 --settle 10ms {flags}");
    let said = store.expect(code, "watched.toml", &flags);
    assert!(said.contains(text), "{said}");
    Some(store)
}

#[test]
fn planted_bugs_of_watches_do_not_pass() {
    for (bug, code, text) in [
        ("skips", 1, "missing event"),
        ("repeats", 1, "delivered"),
        ("forgets", 2, "UNKNOWN"),
        ("stalls", 2, "delivered nothing"),
    ] {
        expect(&format!("--set vary.bug={bug}"), code, text);
    }
}

#[test]
fn a_program_keeps_its_subscription_after_a_timeout() {
    let Some(store) = expect("--set vary.bug=slow", 0, "VALID") else { return };
    let log = std::fs::read_to_string(store.0.path().join("store/latest/clients.log")).unwrap();
    assert!(log.contains("still subscribed"), "{log}");
}

#[test]
fn only_skewed_keys_expose_a_cache_for_hot_keys() {
    let flags = "--workload register --keys 16 --set vary.bug=hot-key --set distribution";
    expect(&format!("{flags}=uniform"), 0, "VALID");
    expect(&format!("{flags}=hotspot --check converge-within=1s"), 1, "INVALID");
    expect(&format!("{flags}=normal"), 64, "uniform, zipf or hotspot");
}

#[test]
fn the_watches_of_etcd_resume_after_compactions_and_partitions() {
    if !require_etcd() {
        return;
    }
    let etcd = Descriptions::of("etcd");
    // Older versions lose a delete event at the revision of a compaction.
    etcd.edit("watch.toml", "\"delete\", ", "");
    etcd.expect(0, "watch.toml", "--seed 1 --faults partition --time 8s --rate 200");
    etcd.edit("watch.toml", "\"compact\"", "\"delete\"");
    etcd.expect(0, "watch.toml", "--faults none --time 3s --rate 200 --value-size 100..9000");
    assert!(etcd.expect(64, "watch.toml", "--nodes 1 --crash-states 5").contains("rewind"));
    etcd.expect(64, "kv.toml", "--workload watch");
}
