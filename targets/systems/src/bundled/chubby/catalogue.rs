//! What people are told of the lock service, and how its options become a configuration.

use super::{Bug, Chubby, Rules};
use crate::Of;
use crate::bundled::raft::{
    ELECTION_TIMEOUT, HEARTBEAT, PLACES, READS, RaftConfig, ReplicaConfig, SNAPSHOT_EVERY,
};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// The lock service as a bundled system.
pub const TARGET: Target = Target {
    name: "chubby",
    about: "A lock service on a replicated log, with sessions, a lock delay, and a store that \
            checks sequencers.",
    claims: &[(Interface::Lock, "fenced")],
    options: &[LEASE, READS, ELECTION_TIMEOUT, HEARTBEAT, SNAPSHOT_EVERY],
    bugs: BUGS,
    places: PLACES,
    breaks_claim: None,
    elects: true,
    system: &Of::<Chubby>::SYSTEM,
};

const LEASE: TargetOption = TargetOption {
    name: "lease",
    takes: "milliseconds",
    default: "1000",
    about: "How long a session survives without a keep-alive. Its lock stays held for half as long \
            again.",
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: "granted-after-expiry",
        breaks: Breaks::Safety,
        about: "A waiter is granted the lock on the remainder of the lease that began with its \
                first request, but is told that it has a full lease.",
        exposed_by: "--faults answers --fault-interval 1s --fault-length 500ms --keys 8 --clients \
                     40 --time 45s",
        seen_in: "etcd did not recheck the lease after waiting for a lock: etcd-io/etcd issue \
                  11456, 2019 (found by Jepsen); also issue 9921, 2018",
    },
    PlantedBug {
        name: "own-ghost",
        breaks: Breaks::Safety,
        about: "A reconnecting client treats the lock of its previous session as its own, while \
                that session is expiring.",
        exposed_by: "--faults answers --fault-interval 1s --fault-length 500ms --keys 8 --clients \
                     40 --time 45s",
        seen_in: "Curator treated the expiring node of a previous session as a new one: \
                  apache/curator issue 1121 (CURATOR-604), 2021",
    },
    PlantedBug {
        name: "holder-not-told",
        breaks: Breaks::Safety,
        about: "A renewal succeeds although the holder's session has expired.",
        exposed_by: "--faults none --time 20s",
        seen_in: "Holders kept working alongside the next holder after a long partition: \
                  hashicorp/consul issue 1843, 2016; also apache/curator issue 727 (CURATOR-206), \
                  2015",
    },
    PlantedBug {
        name: "no-lock-delay",
        breaks: Breaks::Safety,
        about: "A lock is released as soon as its session expires on the leader's clock, which may \
                run faster than the holder's.",
        exposed_by: "--faults clock-rate-all --keys 8 --clients 40 --time 45s",
        seen_in: "Section 2.4 of the paper explains the delay; Consul allows setting it to zero: \
                  hashicorp/consul issue 430",
    },
    PlantedBug {
        name: "sequencer-ignored",
        breaks: Breaks::Safety,
        about: "The guarded store does not check sequencers, so a holder whose lease has expired \
                overwrites the next holder's write.",
        exposed_by: "--faults none --time 20s",
        seen_in: "Described for etcd locks, whose users must compare revisions themselves: \
                  etcd-io/etcd issue 10811, 2019",
    },
    PlantedBug {
        name: "half-released",
        breaks: Breaks::Liveness,
        about: "A late release removes the session before freeing the lock, and then fails, so the \
                lock can never be acquired again.",
        exposed_by: "--on sim --faults none --time 30s",
        seen_in: "Curator lost track of a lock whose release had partially failed: apache/curator \
                  issue 1193 (CURATOR-678), 2023; also issue 1006 (CURATOR-486), 2018",
    },
];

impl Bundled for Chubby {
    fn configure(setup: &Setup<'_>) -> Result<ReplicaConfig<Rules>, SetupError> {
        let (lease_ms, bug) = (setup.number("lease", 1000)?, setup.bug.and_then(Bug::named));
        Ok(ReplicaConfig { log: RaftConfig::configured(setup)?, machine: Rules { lease_ms, bug } })
    }

    fn election_ms(config: &ReplicaConfig<Rules>) -> u64 {
        config.log.election_timeout_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = RaftConfig::draw(draw);
        options.extend(draw.spread("lease", 300, 2000));
        options
    }

    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}
