//! Multi-Paxos on trial in the simulated world.

use crate::sim::trial::{NODES, Trial, judge};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::verdict::Verdict;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets_bundled::bundled::multipaxos::{Bug, Command, Config, MultiPaxos, Reads, Slot};
use targets_core::environment::Environment;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::seed::Seed;
use targets_core::sim::{Advanced, Calm, World, WorldSpec};

const EVERYTHING: &[&str] = &[
    "halves",
    "one-way",
    "kill",
    "kill-all",
    "pause",
    "clocks",
    "disks",
    "pace",
    "bad links",
    "hold",
    "wipe",
    "wipe-and-kill-leader",
    "calm",
];

/// Without clocks that jump, which leases do not survive.
const SURVIVED_BY_LEASES: &[&str] = &[
    "halves",
    "one-way",
    "kill",
    "kill-all",
    "pause",
    "disks",
    "pace",
    "bad links",
    "hold",
    "wipe",
    "wipe-and-kill-leader",
];

fn trial(
    seed: u64,
    (bug, reads): (Option<Bug>, Reads),
    (faults, link_delay_us): (&'static [&'static str], (u32, u32)),
) -> Trial<MultiPaxos> {
    let nodes = (0..NODES).map(NodeId).collect();
    let config = Config { bug, reads, snapshot_every_slots: 60, ..Config::of(nodes) };
    Trial::new(seed, config, MultiPaxos::is_leader, (faults, link_delay_us))
}

/// What was chosen for every slot that any node knew of.
#[derive(Default)]
struct Agreement {
    chosen: BTreeMap<Slot, Command>,
    looked_up_to: BTreeMap<NodeId, Slot>,
}

impl Agreement {
    fn look(&mut self, world: &World<MultiPaxos>) {
        for id in (0..NODES).map(NodeId) {
            let Some(node) = world.protocol(id) else { continue };
            let looked = self.looked_up_to.entry(id).or_default();
            // A restarted node begins again at its snapshot.
            for slot in node.chosen().min(*looked) + 1..=node.chosen() {
                let Some(accepted) = node.accepted(slot) else { continue };
                let first = self.chosen.entry(slot).or_insert_with(|| accepted.command.clone());
                assert_eq!(*first, accepted.command, "{id} at slot {slot}");
            }
            *looked = node.chosen();
        }
    }
}

#[test]
fn the_correct_protocol_stays_linearizable_and_never_chooses_twice_for_a_slot() {
    let mut places = BTreeSet::new();
    for seed in 0..16 {
        let (reads, faults) = match seed % 2 {
            0 => (Reads::Log, EVERYTHING),
            _ => (Reads::Lease, SURVIVED_BY_LEASES),
        };
        let mut trial = trial(seed, (None, reads), (faults, (100, 400)));
        let mut agreement = Agreement::default();
        trial.watch = Box::new(move |world| agreement.look(world));
        let (history, oks, world) = trial.run(8_000);
        let verdict = judge(&history);
        assert!(matches!(verdict, Verdict::Valid), "seed {seed}: {verdict:?}");
        assert!(oks > 300, "seed {seed}: {oks} operations were acknowledged");
        places.extend(world.places().into_iter().map(|(place, _)| place));
    }
    // Runs that never get to the difficult places show nothing.
    for place in [
        "accepted-behind-gap",
        "lease-read",
        "old-lease-waited-for",
        "poll-held-back",
        "prepare-refused",
        "returned-without-disk",
        "snapshot-installed",
    ] {
        assert!(places.contains(place), "no run reached {place}: {places:?}");
    }
}

/// Each with a fault and a seed that expose it. The other planted bugs need several faults at once,
/// which hunts try; the tests of the module show them message by message.
const EXPOSED: &[(Bug, Reads, &[&str], u64)] = &[
    (Bug::LogsMergedAskew, Reads::Log, &["kill-leader", "cut-leader"], 22),
    (Bug::SkipsTheGap, Reads::Log, &["bad links", "kill-leader"], 7),
    (Bug::OldLeaseUnknown, Reads::Lease, &["cut-leader"], 6),
    (Bug::SameNameAfterWipe, Reads::Log, &["wipe-and-kill-leader"], 25),
    (Bug::ReadsTooEarly, Reads::Lease, &["kill-leader"], 2),
    (Bug::ChosenByNumber, Reads::Log, &["cut-leader"], 15),
];

fn is_exposed(bug: Bug, reads: Reads, faults: &'static [&'static str], seed: u64) -> bool {
    // Messages overtake one another, so that the nodes' logs differ whenever a leader goes.
    let (history, _, _) = trial(seed, (Some(bug), reads), (faults, (200, 20_000))).run(8_000);
    matches!(judge(&history), Verdict::Invalid { .. })
}

#[test]
fn planted_bugs_are_found() {
    for (bug, reads, faults, seed) in EXPOSED {
        assert!(is_exposed(*bug, *reads, faults, *seed), "{} is not found", bug.name());
    }
}

/// The next seeds that expose each bug:
/// `cargo test --release -p targets --test all -- --ignored sim::multipaxos::seeds --nocapture`
#[test]
#[ignore = "a search, not a check"]
fn seeds() {
    for (bug, reads, faults, first) in EXPOSED {
        let found = (*first..first + 60).find(|seed| is_exposed(*bug, *reads, faults, *seed));
        println!("{}: {found:?}", bug.name());
    }
}

/// What a cluster of three answers, one operation after the other.
fn ask(interface: Interface, operations: &[(&'static str, &str)]) -> Vec<String> {
    let mut world = World::<MultiPaxos>::new(WorldSpec {
        nodes: 3,
        clients: 1,
        config: Config::of((0..3).map(NodeId).collect()),
        seed: Seed(1),
        calm: Calm::default(),
        op_timeout: Duration::from_secs(1),
    })
    .asked_through(interface);
    for node in (0..3).map(NodeId) {
        world.start(node).unwrap();
    }
    while world.advance(1_000_000_000) != Advanced::Time {}
    let mut answers = Vec::new();
    for (f, value) in operations {
        let op = Op { f, key: Some(1), value: Datum::from_json_text(value) };
        world.invoke(0, NodeId(0), &op);
        answers.push(loop {
            match world.advance(u64::MAX - 1) {
                Advanced::Completed(done) => match done.outcome {
                    Outcome::Ok(value) => break value.to_json().to_string(),
                    other => break format!("{other:?}"),
                },
                Advanced::News => drop(world.news()),
                Advanced::Time => unreachable!("a client does not wait for ever"),
            }
        });
    }
    answers
}

#[test]
fn every_interface_is_served() {
    let log = [("append", "5"), ("append", "6"), ("poll", "0")];
    assert_eq!(ask(Interface::Log, &log), ["0", "1", "[[0,5],[1,6]]"]);
    assert_eq!(ask(Interface::Ids, &[("generate", "null"), ("generate", "null")]), ["1", "2"]);
    let txn = [("txn", r#"[["append", 1, 4], ["r", 1, null]]"#)];
    assert_eq!(ask(Interface::Txn, &txn), [r#"[["append",1,4],["r",1,[4]]]"#]);
    assert_eq!(ask(Interface::Set, &[("add", "3"), ("read", "null")]), ["3", "[3]"]);
    assert_eq!(ask(Interface::Counter, &[("add", "2"), ("read", "null")]), ["2", "2"]);
    assert_eq!(ask(Interface::Queue, &[("enqueue", "1"), ("dequeue", "null")]), ["1", "1"]);
}
