//! Scenarios, faults with targets, and faults that are commands.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::clusters::fault_notes;
use crate::real_servers::{Descriptions, require_redis};
use crate::support::tribunal;
use std::fs;
use std::path::Path;

fn simulate(directory: &Path, more: &[&str]) -> (i32, String) {
    let run = ["run", "raft", "--on", "sim", "--time", "20s", "--rate", "50"];
    tribunal(directory, &[&run, more].concat())
}

fn texts(directory: &Path, step: &str) -> Vec<String> {
    fault_notes(directory, step)
        .iter()
        .map(|note| note["text"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn operations_are_not_expected_after_the_end_of_a_scenario() {
    let directory = tempfile::tempdir().unwrap();
    let run =
        "run raft --on sim --seed 1 --time 5m --rate 2 --keys 1 --workload register --scenario";
    let run = Vec::from_iter(run.split(' ').chain(["wait 6s; end"]));
    let (code, text) = tribunal(directory.path(), &run);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn steps_are_taken_in_order_and_healed() {
    let directory = tempfile::tempdir().unwrap();
    let steps = "isolate the leader; wait for a new one; kill n2; wait 1s; heal";
    let (code, text) = simulate(directory.path(), &["--scenario", steps]);
    assert!(code == 0 && text.contains("2 requested, 2 observed, 2 healed"), "{text}");
    let asked = texts(directory.path(), "asked");
    assert!(asked[0].starts_with("cut ") && asked[1] == "kill n2", "{asked:?}");
    assert_eq!(tribunal(directory.path(), &["replay", "latest"]).0, 0);
}

#[test]
fn a_condition_that_never_comes_makes_the_run_unknown_and_heals() {
    let directory = tempfile::tempdir().unwrap();
    let steps = "wait 5s; pause a follower; wait for a new leader within 2s; kill n1";
    let (code, text) = simulate(directory.path(), &["--scenario", steps]);
    assert!(code == 2 && text.contains("step 3 (wait for a new leader within 2s)"), "{text}");
    assert_eq!(texts(directory.path(), "healed").len(), 1);
    assert_eq!(tribunal(directory.path(), &["check", "latest"]).0, 2);
}

#[test]
fn an_exported_run_injects_the_same_faults_again() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    assert_eq!(simulate(path, &["--faults", "partition-halves,slow-node,clock-step-all"]).0, 0);
    let planned = texts(path, "asked");
    let (code, steps) = tribunal(path, &["scenario", "latest"]);
    assert_eq!(code, 0, "{steps}");
    fs::write(path.join("faults.txt"), format!("\u{feff}{}", steps.replace('\n', "\r\n"))).unwrap();
    assert_eq!(simulate(path, &["--scenario", "faults.txt"]).0, 0);
    assert!(planned.len() > 3);
    assert_eq!(texts(path, "asked"), planned);
}

#[test]
fn a_fault_with_a_target_takes_no_other_node() {
    let directory = tempfile::tempdir().unwrap();
    let (code, text) = simulate(directory.path(), &["--faults", "kill-one@n3"]);
    let asked = texts(directory.path(), "asked");
    assert!(
        code == 0 && asked.len() > 1 && asked.iter().all(|it| it == "kill n3"),
        "{asked:?}\n{text}"
    );
}

#[test]
fn a_dry_run_prints_the_plan_and_a_mistake_its_place() {
    let directory = tempfile::tempdir().unwrap();
    let (code, text) = simulate(directory.path(), &["--faults", "kill-one", "--dry-run"]);
    assert!(code == 0 && text.contains("kill-one: kill n"), "{text}");
    let (code, text) = simulate(directory.path(), &["--scenario", "heal\nkill the leeder"]);
    assert!(
        code == 64 && text.contains("line 2, column 10") && text.contains("\"leader\"?"),
        "{text}"
    );
    assert!(!directory.path().join("store").exists());
}

#[test]
fn commands_are_undone_and_an_upgrade_stops_gracefully() {
    if !require_redis() {
        return;
    }
    let redis = Descriptions::of("redis");
    // Only a graceful stop makes this server save its data.
    let server = "redis-server --bind {ip} --dir {data} --protected-mode no --save '3600 1'";
    let file = format!(
        "[system]\nname = 'redis'\n[roles.db]\nstart = {server:?}\n\
         upgrade.start = \"{server} --maxclients 777\"\n\
         [faults.full]\nrun = 'redis-cli -h db config set maxmemory 1'\n\
         undo = 'redis-cli -h db config set maxmemory 0'\n\
         [faults.flush]\nrun = 'redis-cli -h db flushall'\n\
         [cluster]\nteardown = 'redis-cli -h db config get maxclients maxmemory'\n\
         [client]\nredis = 'redis://{{ip}}'\n"
    );
    redis.write("db.toml", &file);
    let flags = "--scenario faults.txt --time 5m --rate 200 --keys 20 --settle 100ms";
    redis.write("faults.txt", "wait 1s; upgrade db; wait 3s; full; wait 1s; end");
    redis.expect(0, "db.toml", flags);
    let log = fs::read_to_string(redis.0.path().join("store/latest/commands.log")).unwrap();
    assert!(log.contains("maxclients\n777") && log.contains("maxmemory\n0"), "{log}");
    assert!(tribunal(redis.0.path(), &["export", "latest", "--format", "jsonl"]).1.contains("OOM"));
    for planted in ["kill db; heal", "flush"] {
        redis.write("faults.txt", &format!("wait 2s; {planted}; wait 1s; end"));
        redis.expect(1, "db.toml", &format!("{flags} --check converge-within=1s"));
    }
}
