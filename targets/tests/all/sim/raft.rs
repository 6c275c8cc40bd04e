//! Raft on trial in the simulated world.

use crate::sim::trial::{NODES, Trial, judge};
use checkers_core::verdict::Verdict;
use std::collections::BTreeSet;
use targets_bundled::bundled::raft::{Bug, Raft, RaftConfig};
use targets_core::links::NodeId;

const EVERYTHING: &[&str] = &[
    "halves",
    "one-way",
    "kill",
    "kill-all",
    "kill-all",
    "pause",
    "clocks",
    "disks",
    "pace",
    "bad links",
    "hold",
    "members",
    "calm",
];

fn trial(seed: u64, bug: Option<Bug>, faults: &'static [&'static str]) -> Trial<Raft> {
    let mut config = RaftConfig::of((0..NODES).map(NodeId).collect());
    config.bug = bug;
    config.snapshot_every_entries = if bug == Some(Bug::SnapshotForgetsLast) { 5 } else { 60 };
    Trial::new(seed, config, Raft::is_leader, (faults, (100, 400)))
}

#[test]
fn the_correct_raft_stays_linearizable_whatever_goes_wrong() {
    let mut places = BTreeSet::new();
    for seed in 0..30 {
        let (history, oks, world) = trial(seed, None, EVERYTHING).run(8_000);
        let verdict = judge(&history);
        assert!(matches!(verdict, Verdict::Valid), "seed {seed}: {verdict:?}");
        assert!(oks > 300, "seed {seed}: {oks} operations were acknowledged");
        places.extend(world.places().into_iter().map(|(place, _)| place));
    }
    // Runs that never get to the difficult places show nothing.
    for place in [
        "append-backed-off",
        "election-lost",
        "log-truncated",
        "membership-changed",
        "pre-vote-held-back",
        "snapshot-installed",
        "step-down-check-quorum",
        "world-lost-write",
        "world-torn-write",
        "world-unconfirmed-write-survived",
    ] {
        assert!(places.contains(place), "no run reached {place}: {places:?}");
    }
}

/// Many seeds. `cargo test --release -p targets --test all -- --ignored sim::raft::soak`
#[test]
#[ignore = "takes minutes"]
fn soak() {
    for seed in 1_000..3_000 {
        let verdict = judge(&trial(seed, None, EVERYTHING).run(20_000).0);
        assert!(matches!(verdict, Verdict::Valid), "seed {seed}: {verdict:?}");
    }
}

#[test]
fn planted_bugs_are_found() {
    for (bug, faults) in [
        (Bug::StaleRead, &["calm"][..]),
        (Bug::NoFsync, &["kill-all"][..]),
        (Bug::EarlyAck, &["halves", "kill"][..]),
        (Bug::SnapshotForgetsLast, &["kill-all"][..]),
    ] {
        let found = (0..20).find(|seed| {
            let (history, _, _) = trial(*seed, Some(bug), faults).run(8_000);
            matches!(judge(&history), Verdict::Invalid { .. })
        });
        assert!(found.is_some(), "{} is not found", bug.name());
    }
}
