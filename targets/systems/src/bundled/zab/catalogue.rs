//! What people are told of ZAB, and how its options become a configuration.

use super::{Bug, Config, Place, Reads, Zab};
use crate::Of;
use crate::bundled::raft::{ELECTION_TIMEOUT, HEARTBEAT, RaftConfig, SNAPSHOT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// ZAB as a bundled system.
pub const TARGET: Target = Target {
    name: "zab",
    about: "ZooKeeper's atomic broadcast: a leader orders writes, and every node serves reads.",
    claims: &[(Interface::Kv, "sequential"), (Interface::Lock, "fenced")],
    options: &[
        TargetOption {
            name: "reads",
            takes: "local | sync",
            default: "local",
            about: "Which node serves reads: any node from its local state, or the leader after \
                    ordering the read with the writes. With sync, the claim is a linearizable kv.",
        },
        TargetOption {
            name: "session",
            takes: "milliseconds",
            default: "500",
            about: "Session timeout: how long a holder may rely on its lock after its last \
                    contact.",
        },
        ELECTION_TIMEOUT,
        HEARTBEAT,
        SNAPSHOT_EVERY,
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: true,
    system: &Of::<Zab>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::AcksBeforeDisk.name(),
        breaks: Breaks::Safety,
        about: "A follower acknowledges a new leader's history before persisting it, which happens \
                only with the next snapshot.",
        exposed_by: "--faults kill-all,partition-node --fault-interval 300ms --fault-length 100ms \
                     --rate 300 --time 45s",
        seen_in: "ZooKeeper followers had this bug: apache/zookeeper pull requests 1445, 2020, and \
                  1993, 2023",
    },
    PlantedBug {
        name: Bug::EpochBeforeLog.name(),
        breaks: Breaks::Safety,
        about: "A follower persists the new epoch before that epoch's history, and can win the \
                next election with an incomplete log.",
        exposed_by: "--on sim --nodes 3 --faults kill-one,pause-majority --fault-interval 200ms \
                     --fault-length 250ms --link-delay 10ms..30ms --set election-timeout=150 \
                     --time 45s",
        seen_in: "ZooKeeper's followers wrote the epoch first: apache/zookeeper pull request 2028, \
                  2023",
    },
    PlantedBug {
        name: Bug::HoleInRecent.name(),
        breaks: Breaks::Safety,
        about: "Writes that a node received while joining are missing from what it sends to \
                followers once it leads.",
        exposed_by: "--nodes 3 --faults kill-leader,partition-leader --fault-interval 700ms \
                     --fault-length 400ms --keys 1 --mix 8,1,1 --time 45s",
        seen_in: "ZooKeeper 3.9.3 omitted them from its list of recent writes: apache/zookeeper \
                  pull request 2266, 2025",
    },
    PlantedBug {
        name: Bug::SyncWithoutQuorum.name(),
        breaks: Breaks::Safety,
        about: "A leader serves a sync read from its local state, although it may have been \
                deposed.",
        exposed_by: "--faults pause-leader --fault-interval 500ms --fault-length 900ms --set \
                     reads=sync --time 45s",
        seen_in: "ZooKeeper's sync does not contact a quorum: apache/zookeeper pull request 2069, \
                  2023",
    },
    PlantedBug {
        name: Bug::WatchIsAGrant.name(),
        breaks: Breaks::Safety,
        about: "A waiter takes the lock when its predecessor's sequence number disappears, \
                although the predecessor may have been a waiter that gave up.",
        exposed_by: "--workload lock --faults none --keys 2 --clients 20 --time 20s",
        seen_in: "Proposed in the review of a ZooKeeper lock: cdapio/cdap pull request 1241, 2015",
    },
    PlantedBug {
        name: Bug::WaiterLeavesNumber.name(),
        breaks: Breaks::Liveness,
        about: "A waiter that times out leaves its sequence number in the queue while its session \
                stays alive, so the lock can never be acquired again.",
        exposed_by: "--on sim --workload lock --faults none --keys 2 --clients 20 --time 20s",
        seen_in: "A ZooKeeper client's locks could never be acquired again after a timeout: \
                  zk-ruby/zk issue 49, 2012",
    },
];

impl Bundled for Zab {
    const MAJORITY_SERVES: bool = true;
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.all_nodes(),
            reads: setup.choice("reads", &[("local", Reads::Local), ("sync", Reads::Sync)])?,
            election_timeout_ms: setup.number("election-timeout", 250)?,
            heartbeat_ms: setup.number("heartbeat", 50)?,
            session_ms: setup.number("session", 500)?,
            snapshot_every: setup.number("snapshot-every", 2000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.election_timeout_ms
    }

    fn claim(
        interface: Interface,
        option: &dyn Fn(&str) -> Option<String>,
    ) -> Option<&'static str> {
        let syncs = interface == Interface::Kv && option("reads").as_deref() == Some("sync");
        syncs.then_some("linearizable")
    }

    /// The time of sessions is counted by the leader.
    fn interface_relies_on_clocks(
        interface: Interface,
        _: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        interface == Interface::Lock
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        // The same times as Raft has; the ways to read are others.
        let options = RaftConfig::draw(draw).into_iter();
        let mut options: Vec<_> = options.filter(|(name, _)| *name != "reads").collect();
        options.extend(draw.one_of("reads", &["local", "sync"]));
        options.extend(draw.spread("session", 300, 2000));
        options
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::zab::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
