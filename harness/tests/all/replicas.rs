//! Systems whose copies follow one another or agree later, in short simulated runs: each planted
//! bug is found within a few seeds, and the same runs without it accuse nobody.

use super::locks::{SEEDS, is_accused};
use targets_bundled::catalogue::TARGETS;

/// What the runs are given beside their seeds: what makes each mistake show soon.
const GIVEN: &[(&str, &[(&str, &str)])] = &[
    (
        "cache",
        &[
            ("stale-fill", "--faults lossy,slow --fault-interval 300ms --keys 1"),
            (
                "lease-from-the-answer",
                "--faults slow --fault-interval 300ms --set lease=20 --keys 1 --check audit=false",
            ),
            (
                "forgets-leases",
                "--nodes 2 --faults kill --fault-interval 300ms --fault-length 100ms \
                 --set lease=1000 --keys 1",
            ),
            ("eviction-fails-silently", "--faults partition --set lease=1000 --keys 1"),
        ],
    ),
    (
        "chain",
        &[
            ("head-answers", "--faults slow"),
            ("not-sent-again", "--faults kill-one,slow --fault-interval 500ms"),
            (
                "half-written-stays",
                "--faults partition-leader --fault-interval 500ms --fault-length 1s --keys 1",
            ),
            ("dirty-read", "--faults none"),
        ],
    ),
    (
        "filestore",
        &[
            (
                "acks-without-replica",
                "--faults kill,partition --fault-interval 300ms --set patience=50",
            ),
            ("stale-copy-counts", "--faults kill --fault-interval 300ms --set patience=50"),
            ("deletes-before-rename", "--workload register --faults none"),
            ("renames-blindly", "--workload register --faults none --keys 1"),
        ],
    ),
    (
        "gossip",
        &[
            ("everybody-is-zero", "--faults none"),
            ("adds-again", "--workload counter --faults lossy"),
            ("amnesia", "--faults kill --fault-interval 500ms"),
            ("delta-forgotten", "--nodes 2 --faults none"),
            ("incarnation-zero", "--faults kill,partition --fault-length 5s"),
            ("tie-keeps-own", "--workload register --faults none"),
        ],
    ),
    (
        "mapreduce",
        &[
            ("both-attempts-count", "--faults slow,pause --fault-interval 300ms --set patience=30"),
            ("lost-is-empty", "--faults kill --fault-interval 300ms --fault-length 100ms"),
            (
                "counts-reports",
                "--faults slow,pause --fault-interval 300ms --set patience=30 --set split=2",
            ),
            (
                "job-run-again",
                "--nodes 2 --faults kill --fault-interval 300ms --fault-length 100ms",
            ),
        ],
    ),
    (
        "primary-backup",
        &[
            ("acks-despite-lost-replica", "--set replication=sync --faults partition-leader"),
            (
                "switch-undone",
                "--set replication=sync --set reads=primary --faults \
                 kill-leader,slow,partition-leader --fault-interval 1s",
            ),
            (
                "steps-down-late",
                "--set replication=sync --set reads=lease --faults partition-leader",
            ),
            (
                "reads-without-majority",
                "--set replication=sync --set reads=primary --faults partition-leader",
            ),
            (
                "reads-the-unreplicated",
                "--set replication=sync --set reads=lease --faults partition-leader \
                 --fault-interval 500ms",
            ),
            (
                "last-failover-wins",
                "--set replication=sync --set reads=primary --faults kill,partition \
                 --fault-interval 500ms",
            ),
            ("session-ignored", "--faults partition --keys 1"),
        ],
    ),
    (
        "replicated-log",
        &[
            (
                "cuts-at-the-watermark",
                "--nodes 3 --faults power-all,pause --fault-interval 300ms --fault-length 300ms",
            ),
            (
                "two-quick-elections",
                "--nodes 4 --set partitions=1 --faults partition,pause --fault-interval 300ms \
                 --fault-length 300ms",
            ),
            ("sequence-forgotten", "--faults partition-leader"),
            ("offset-zero", "--faults partition"),
            ("late-commit", "--workload exactly-once --faults partition,slow --set timeout=100"),
            (
                "hanging-transaction",
                "--workload exactly-once --faults partition,pause --set timeout=100",
            ),
            ("reads-past-stable", "--workload exactly-once --faults partition"),
            (
                "zombie-commits",
                "--workload exactly-once --faults slow,partition --fault-interval 500ms",
            ),
            ("abort-keeps-position", "--workload exactly-once --faults none --set timeout=30"),
        ],
    ),
    (
        "saga",
        &[
            ("late-try", "--faults lossy,slow --fault-interval 300ms --set patience=5"),
            ("error-swallowed", "--faults lossy --set patience=20"),
            ("compensated-twice", "--faults slow,kill --set patience=50"),
            ("left-behind", "--faults kill --fault-interval 500ms"),
            ("confirmed-by-one", "--faults lossy --set style=tcc"),
            ("confirmed-twice", "--faults lossy --set style=tcc"),
        ],
    ),
    (
        "sharded-kv",
        &[
            ("answers-after-split", "--faults none --set move-every=50"),
            ("owner-returns", "--faults slow,partition --fault-interval 300ms --set move-every=50"),
            ("window-lost", "--faults none --set move-every=50"),
            ("moves-into-itself", "--faults none --set move-every=50"),
        ],
    ),
    (
        "viewstamped",
        &[
            ("cuts-before-it-asks", "--faults deposed-leaders --fault-interval 500ms"),
            ("recovering-votes", "--nodes 3 --faults wipe,kill-leader --fault-interval 300ms"),
            ("works-before-the-view-is-saved", "--faults kill-all"),
            (
                "answered-before-committed",
                "--faults partition-leader --fault-interval 300ms --fault-length 600ms",
            ),
        ],
    ),
    (
        "zab",
        &[
            ("acks-before-disk", "--faults kill-all,partition-node --fault-interval 300ms"),
            (
                "epoch-before-log",
                "--nodes 3 --faults kill-one,pause-majority --fault-interval 200ms \
                 --fault-length 250ms --link-delay 10ms..30ms --set election-timeout=150",
            ),
            (
                "hole-in-recent",
                "--nodes 3 --faults kill-leader,partition-leader --fault-interval 700ms \
                 --fault-length 400ms --keys 1 --mix 8,1,1",
            ),
            (
                "sync-without-quorum",
                "--faults pause-leader --fault-interval 500ms --fault-length 900ms --set reads=sync",
            ),
            ("watch-is-a-grant", "--workload lock --faults none --keys 2 --clients 20"),
            ("waiter-leaves-number", "--workload lock --faults none --keys 2 --clients 20"),
        ],
    ),
];

#[test]
fn planted_bugs_of_copies_are_found_and_their_absence_is_not() {
    for (name, given) in GIVEN {
        let target = TARGETS.iter().find(|target| target.name == *name).expect("it is bundled");
        let named: Vec<&str> = given.iter().map(|(bug, _)| *bug).collect();
        assert_eq!(target.bugs.iter().map(|bug| bug.name).collect::<Vec<_>>(), named, "{name}");
        for (bug, given) in *given {
            let found = (1..=SEEDS).find(|seed| is_accused(name, Some(bug), given, *seed));
            let seed = found.unwrap_or_else(|| panic!("{name} {bug} is not found"));
            assert!(!is_accused(name, None, given, seed), "{name}: {given}");
        }
    }
}

#[test]
fn a_system_can_be_held_to_more_than_it_claims() {
    let accused = |given| (1..=SEEDS).any(|seed| is_accused("primary-backup", None, given, seed));
    assert!(accused("--faults none --claim linearizable"));
    assert!(accused("--faults partition-leader --set reads=primary --claim linearizable"));
    assert!(!accused("--faults none"));
    assert!(!accused("--faults partition-leader --set replication=sync --set reads=primary"));
}

#[test]
fn the_last_writer_wins_over_writes_that_were_acknowledged_later() {
    let given = "--workload register --faults partition";
    let stronger = format!("{given} --claim convergence");
    let seed = (1..=SEEDS).find(|seed| is_accused("gossip", None, &stronger, *seed));
    assert!(!is_accused("gossip", None, given, seed.expect("a later write loses")));
}

#[test]
fn a_broadcast_that_misses_a_node_is_found() {
    let given = "--workload broadcast --faults kill --fault-interval 500ms";
    assert!(is_accused("gossip", Some("amnesia"), given, 1));
    assert!(!is_accused("gossip", None, given, 1));
}
