//! What `suites/docker.toml` covers for Raft, Paxos, the lock and two-phase commit. Its tests run
//! in the simulator here, so that no engine is needed.

use crate::support::tribunal;
use harness_case::suite::Test;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const SUITE: &str = include_str!("../../../../suites/docker.toml");
const SEEDS: [u64; 2] = [1, 2];

/// Three times the thousand that a test should have, because real nodes are slower.
const MIN_ACKNOWLEDGED: usize = 3_000;
const MIN_PARTITIONS: usize = 4;
const MIN_PARTITIONS_UNDER_SKEW: usize = 2;

/// Less skew than this is unlikely to affect a timeout or a lease.
const MIN_DRIFT_PPM: i64 = 100_000;
const MIN_JUMP_NS: i64 = 250_000_000;

#[derive(Debug, Default)]
struct Coverage {
    acknowledged: usize,
    partitions: usize,
    /// Those that began while the leader's clock was skewed, or every clock if there is no leader.
    partitions_under_skew: usize,
}

impl Coverage {
    fn of(history: &[Value]) -> Self {
        let nodes = BTreeSet::from_iter(history.iter().filter_map(|event| event["node"].as_str()));
        let mut coverage = Self::default();
        let mut leader = None;
        let mut skewed_by_fault = BTreeMap::new();
        for event in history {
            let note = &event["value"];
            if event["type"] == "ok" {
                coverage.acknowledged += 1;
            } else if event["f"] == "leader" {
                leader = event["node"].as_str();
            } else if note["step"] == "healed" {
                skewed_by_fault.remove(&note["id"].as_u64());
            } else if note["step"] == "installed" {
                skewed_by_fault.insert(note["id"].as_u64(), skewed_nodes(note));
                if note["fault"].as_str().unwrap().starts_with("partition") {
                    let skewed = BTreeSet::from_iter(skewed_by_fault.values().flatten().copied());
                    let is_under_skew = leader.map_or(skewed == nodes, |it| skewed.contains(it));
                    coverage.partitions += 1;
                    coverage.partitions_under_skew += usize::from(is_under_skew);
                }
            }
        }
        coverage
    }
}

/// The nodes whose clocks were measured to be substantially wrong when a fault was installed.
fn skewed_nodes(note: &Value) -> Vec<&str> {
    let reaches = |amount: &Value, minimum| amount.as_i64().is_some_and(|it| it.abs() >= minimum);
    let clocks = note["seen"]["clocks"].as_array().into_iter().flatten();
    clocks
        .filter(|clock| {
            reaches(&clock["rate_ppm"], MIN_DRIFT_PPM) || reaches(&clock["jumped_ns"], MIN_JUMP_NS)
        })
        .map(|clock| clock["node"].as_str().unwrap())
        .collect()
}

fn tests_of(system: &str, part_of_name: &str) -> Vec<Test> {
    let mut tests = harness_case::suite::read(SUITE).unwrap();
    tests.retain(|test| test.words[0] == system && test.name.contains(part_of_name));
    assert!(!tests.is_empty(), "no test of {system} has {part_of_name:?} in its name");
    tests
}

/// Runs a test in the simulator with each seed, and expects this verdict without warnings.
fn simulate(test: &Test, verdict: &str) -> [Coverage; SEEDS.len()] {
    assert_eq!(test.expect, verdict, "{}", test.name);
    assert!(!test.words.iter().any(|word| word.starts_with("--seed")), "{}", test.name);
    SEEDS.map(|seed| {
        let directory = tempfile::tempdir().unwrap();
        let seed = format!("--seed={seed}");
        let mut arguments = vec!["run", "--on=sim", "--deny-warnings", &seed];
        arguments.extend(test.words.iter().map(String::as_str).filter(|it| *it != "--on=docker"));
        let (code, output) = tribunal(directory.path(), &arguments);
        assert_eq!(code, i32::from(verdict == "invalid"), "{} with {seed}: {output}", test.name);
        assert!(!output.contains("WARNING"), "{} with {seed}: {output}", test.name);
        let (_, history) = tribunal(directory.path(), &["export", "latest", "--format", "jsonl"]);
        let events = history.lines().filter_map(|line| serde_json::from_str(line).ok());
        Coverage::of(&Vec::from_iter(events))
    })
}

fn assert_is_tested_under_partitions_and_skew(system: &str) {
    for test in tests_of(system, "clock skew") {
        for coverage in simulate(&test, "valid") {
            assert!(
                coverage.acknowledged >= MIN_ACKNOWLEDGED
                    && coverage.partitions >= MIN_PARTITIONS
                    && coverage.partitions_under_skew >= MIN_PARTITIONS_UNDER_SKEW,
                "{}: {coverage:?}",
                test.name
            );
        }
    }
}

#[test]
fn partitions_meet_skew_on_the_leader() {
    for system in ["chubby", "multipaxos", "raft"] {
        assert_is_tested_under_partitions_and_skew(system);
    }
}

#[test]
fn partitions_meet_skew_on_every_coordinator() {
    for system in ["paxos", "two-phase-commit"] {
        assert_is_tested_under_partitions_and_skew(system);
    }
}

#[test]
fn contention_leaves_enough_operations_under_the_default_faults() {
    for test in ["chubby", "paxos"].into_iter().flat_map(|it| tests_of(it, "satisfies its claim")) {
        for coverage in simulate(&test, "valid") {
            assert!(coverage.acknowledged >= MIN_ACKNOWLEDGED, "{}: {coverage:?}", test.name);
        }
    }
}

#[test]
fn a_planted_bug_of_each_system_is_found() {
    for system in ["chubby", "paxos", "raft", "two-phase-commit"] {
        for test in tests_of(system, "planted") {
            simulate(&test, "invalid");
        }
    }
}
