//! What people are told of Raft, and how its options become a configuration.

use super::{Bug, PLACES, RaftConfig, Reads, Replica, ReplicaConfig};
use crate::Of;
use crate::machine::Store;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Raft as a bundled system.
pub const TARGET: Target = Target {
    name: "raft",
    about: "A replicated log with elected leaders, serving registers, transactions, sets and more.",
    claims: &[
        (Interface::Kv, "linearizable"),
        (Interface::Txn, "strict-serializable"),
        (Interface::Set, "linearizable"),
        (Interface::Counter, "linearizable"),
        (Interface::Queue, "linearizable"),
        (Interface::Log, "linearizable"),
        (Interface::Ids, "linearizable"),
    ],
    options: OPTIONS,
    bugs: BUGS,
    places: PLACES,
    breaks_claim: None,
    elects: true,
    system: &Of::<Replica<Store>>::SYSTEM,
};

const OPTIONS: &[TargetOption] = &[READS, ELECTION_TIMEOUT, HEARTBEAT, SNAPSHOT_EVERY];

/// How reads are made linearizable.
pub const READS: TargetOption = TargetOption {
    name: "reads",
    takes: "index | lease",
    default: "index",
    about: "How a leader confirms its leadership before serving a read: with a quorum round trip \
            (ReadIndex), or with a lease that depends on its clock.",
};

/// When a leader is given up.
pub const ELECTION_TIMEOUT: TargetOption = TargetOption {
    name: "election-timeout",
    takes: "milliseconds",
    default: "250",
    about: "Minimum time without a leader before an election starts.",
};

/// How often a leader is heard.
pub const HEARTBEAT: TargetOption = TargetOption {
    name: "heartbeat",
    takes: "milliseconds",
    default: "50",
    about: "Interval between leader heartbeats.",
};

/// How often the log is compacted.
pub const SNAPSHOT_EVERY: TargetOption = TargetOption {
    name: "snapshot-every",
    takes: "entries",
    default: "2000",
    about: "Number of entries applied before the log is compacted into a snapshot.",
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: "stale-read",
        breaks: Breaks::Safety,
        about: "Any node serves reads from its local state without contacting a quorum.",
        exposed_by: "--faults none --time 10s",
        seen_in: "etcd served reads without a quorum: coreos/etcd issue 741, 2014",
    },
    PlantedBug {
        name: "early-ack",
        breaks: Breaks::Safety,
        about: "A leader commits, applies and acknowledges an entry as soon as it is in its own \
                log.",
        exposed_by: "--faults partition-leader --time 20s",
        seen_in: "Redpanda reported entries as replicated that a new leader then truncated: \
                  redpanda-data/redpanda pull request 3003, 2021",
    },
    PlantedBug {
        name: "forget-vote",
        breaks: Breaks::Safety,
        about: "Neither the vote nor its term is persisted, so a restarted cluster can elect a \
                second leader in the same term.",
        exposed_by: "--faults election-storm --time 45s",
        seen_in: "Votes lost within their term: camunda/camunda issue 5356, 2020, and \
                  hazelcast/hazelcast pull request 16643, 2020; violates figure 2 of the paper",
    },
    PlantedBug {
        name: "forget-term",
        breaks: Breaks::Safety,
        about: "Votes are persisted without their terms, so a restarted cluster returns to term \
                zero, and old entries appear newer than the ones it commits.",
        exposed_by: "--faults election-storm --time 45s",
        seen_in: "PySyncObj lost committed entries when all members restarted at once: \
                  bakwc/PySyncObj pull request 202, 2026; violates figure 2 of the paper",
    },
    PlantedBug {
        name: "vote-twice",
        breaks: Breaks::Safety,
        about: "A node votes for every candidate in a term whose log is up to date, so a term can \
                have two leaders.",
        exposed_by: "--on sim --faults election-storm,slow --time 90s",
        seen_in: "akka-raft lost track of its vote: ktoso/akka-raft issue 56, 2015; also \
                  etcd-io/etcd pull request 2461, 2015; section 5.2 of the paper",
    },
    PlantedBug {
        name: "vote-outlives-term",
        breaks: Breaks::Liveness,
        about: "A vote is not reset in later terms, so once all nodes have voted for themselves, \
                no leader is ever elected.",
        exposed_by: "--faults kill-leader --time 20s",
        seen_in: "Servers that had each voted for themselves never elected a leader: \
                  kanaka/raft.js issue 2, 2014; violates figure 2 of the paper",
    },
    PlantedBug {
        name: "no-fsync",
        breaks: Breaks::Safety,
        about: "Entries are acknowledged before they are on disk.",
        exposed_by: "--faults kill-all --time 20s",
        seen_in: "NATS JetStream acknowledged immediately but flushed every two minutes: \
                  jepsen.io/analyses/nats-2.12.1, 2025",
    },
    PlantedBug {
        name: "commit-old-term",
        breaks: Breaks::Safety,
        about: "A leader commits entries of earlier terms by counting replicas, and appends no \
                entry at the start of its term; its own entries are sent in batches every 300 ms.",
        exposed_by: "--faults deposed-leaders --time 45s",
        seen_in: "LogCabin, by the author of the paper: logcabin/logcabin issue 44, 2013; also \
                  canonical/raft issue 220, 2021; figure 8 of the paper",
    },
    PlantedBug {
        name: "commit-beyond-match",
        breaks: Breaks::Safety,
        about: "A follower advances its commit index to the leader's, even past the last index at \
                which their logs are known to match.",
        exposed_by: "--on sim --faults election-storm --fault-interval 500ms --rate 500 --clients \
                     60 --time 90s",
        seen_in: "Copycat committed entries that a later leader had overwritten: atomix/copycat \
                  issue 265, 2017; also scylladb/scylladb issue 9965, 2022",
    },
    PlantedBug {
        name: "truncate-on-stale-append",
        breaks: Breaks::Safety,
        about: "A follower truncates its log after every append, so a delayed append removes \
                entries that have since been acknowledged.",
        exposed_by: "--on sim --faults deposed-leaders --rate 300 --clients 30 --time 45s",
        seen_in: "A reordered heartbeat deleted entries: willemt/raft issue 37, 2017",
    },
    PlantedBug {
        name: "append-without-previous-check",
        breaks: Breaks::Safety,
        about: "A follower accepts an append whenever its log is long enough, without checking the \
                term of the previous entry.",
        exposed_by: "--on sim --faults kill,partition --fault-interval 500ms --rate 300 --clients \
                     30 --keys 20 --time 90s",
        seen_in: "akka-raft appended without checking the previous entry: ktoso/akka-raft issue \
                  32, 2015; violates section 5.3 of the paper",
    },
    PlantedBug {
        name: "read-index-early",
        breaks: Breaks::Safety,
        about: "A leader serves reads before committing an entry of its own term, so it can miss \
                entries committed by earlier leaders.",
        exposed_by: "--on sim --faults slow,lossy,partition,kill --fault-interval 500ms --rate 300 \
                     --clients 30 --time 90s",
        seen_in: "etcd's ReadIndex: etcd-io/etcd issue 7331, 2017; thesis, section 6.4",
    },
    PlantedBug {
        name: "long-lease",
        breaks: Breaks::Safety,
        about: "The lease lasts eight election timeouts, and followers do not withhold votes.",
        exposed_by: "--faults partition-leader --fault-interval 1500ms --reads lease --time 45s",
        seen_in: "JRaft served reads from a deposed leader: sofastack/sofa-jraft issue 25, 2019; \
                  thesis, section 6.4.1",
    },
    PlantedBug {
        name: "lease-ignores-clock-rate",
        breaks: Breaks::Safety,
        about: "The lease lasts two election timeouts from the response, a follower's maximum \
                wait, leaving no margin for a shorter wait or a fast clock.",
        exposed_by: "--faults clock-rate-all,partition-leader --fault-interval 500ms --fault-length 1s \
                     --clients 60 --op-timeout 150ms --mix 8,1,1 --reads lease --time 45s",
        seen_in: "TiKV leases assumed no clock drift: tikv/tikv issue 964, 2016; also etcd-io/etcd \
                  issue 6005, 2016; thesis, section 6.4.1",
    },
    PlantedBug {
        name: "lease-by-wall-clock",
        breaks: Breaks::Safety,
        about: "Durations are measured with the wall clock, so setting a leader's clock back \
                extends its lease.",
        exposed_by: "--faults clock-step,partition-leader --fault-interval 500ms --fault-length 1s \
                     --clients 60 --op-timeout 150ms --mix 8,1,1 --reads lease --time 45s",
        seen_in: "NebulaGraph computed leases with the wall clock: vesoft-inc/nebula issue 2723, \
                  2021",
    },
    PlantedBug {
        name: "snapshot-forgets-last",
        breaks: Breaks::Safety,
        about: "A snapshot's index includes an entry that its state does not reflect.",
        exposed_by: "--faults kill-all --fault-interval 500ms --fault-length 500ms --keys 20 --set \
                     snapshot-every=5 --time 45s",
        seen_in: "etcd's example Raft server took snapshots that lacked entries counted as \
                  applied: etcd-io/etcd issue 8091, 2017",
    },
    PlantedBug {
        name: "snapshot-overwrites-newer",
        breaks: Breaks::Safety,
        about: "An outdated snapshot replaces the receiver's newer state without resetting its \
                applied index; new leaders send their snapshot to all followers.",
        exposed_by: "--on sim --faults election-storm --rate 500 --clients 60 --time 90s",
        seen_in: "OpenRaft's state machine reverted to an older state: databendlabs/openraft pull \
                  request 543, 2022; Ratis leaders sent such snapshots: Alluxio/alluxio pull \
                  request 12179, 2020",
    },
    PlantedBug {
        name: "vote-without-log-check",
        breaks: Breaks::Safety,
        about: "A node votes for any candidate, however outdated its log is.",
        exposed_by: "--faults partition-halves --fault-interval 100ms --time 30s",
        seen_in: "streed/simpleRaft issue 10, 2016; violates section 5.4.1 of the paper",
    },
    PlantedBug {
        name: "overlapping-changes",
        breaks: Breaks::Safety,
        about: "A membership change starts before the previous one is committed, so two \
                configurations can have disjoint majorities.",
        exposed_by: "--on sim --faults members-minority --time 45s",
        seen_in: "Concurrent membership changes in HashiCorp's Raft: hashicorp/raft issue 158, \
                  2016; thesis, section 4.1",
    },
    PlantedBug {
        name: "cas-at-proposal",
        breaks: Breaks::Safety,
        about: "A compare-and-set is evaluated when it is proposed, not when it is applied.",
        exposed_by: "--faults none --time 10s",
        seen_in: "A time-of-check to time-of-use race, CWE-367",
    },
    PlantedBug {
        name: "retry-applied-twice",
        breaks: Breaks::Safety,
        about: "A leader re-proposes uncommitted commands at the next heartbeat, and every \
                duplicate is applied.",
        exposed_by: "--on sim --faults disk-slow-all --reads lease --keys 1 --ops-per-key 400..400 \
                     --rate 300 --clients 20 --time 45s",
        seen_in: "jetcd retried requests that had already taken effect: \
                  jepsen.io/analyses/jetcd-0.8.2, 2024; section 8 of the paper",
    },
    PlantedBug {
        name: "unknown-said-failed",
        breaks: Breaks::Safety,
        about: "A leader that steps down reports its pending proposals as failed, although its \
                successor may still commit them.",
        exposed_by: "--faults kill-majority --rate 300 --clients 30 --time 45s",
        seen_in: "Nebula reported an append as failed that a later leader committed: \
                  vesoft-inc/nebula pull request 3880, 2022",
    },
];

impl RaftConfig {
    /// A cluster that is set up as the options of this page say.
    ///
    /// # Errors
    /// A value that an option cannot have.
    pub fn configured(setup: &Setup<'_>) -> Result<Self, SetupError> {
        let Self { election_timeout_ms, heartbeat_ms, snapshot_every_entries, .. } =
            Self::of(Vec::new());
        let reads = [("index", Reads::Index), ("lease", Reads::Lease)];
        Ok(Self {
            voters: setup.all_nodes(),
            election_timeout_ms: setup.number("election-timeout", election_timeout_ms)?,
            heartbeat_ms: setup.number("heartbeat", heartbeat_ms)?,
            reads: setup.choice("reads", &reads)?,
            snapshot_every_entries: setup.number("snapshot-every", snapshot_every_entries)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    /// Options for one case of a hunt.
    pub fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = Vec::new();
        if draw.pinned("reads").is_none() {
            let lease = draw.stream("reads").below(2) == 0;
            let reads = if lease && !draw.clocks_jump { "lease" } else { "index" };
            options.push(("reads", reads.to_owned()));
        }
        if draw.pinned("election-timeout").or(draw.pinned("heartbeat")).is_none() {
            let mut stream = draw.stream("patience");
            if stream.below(3) == 0 {
                // A heartbeat has to come several times in an election timeout.
                let election_ms = stream.spread(100, 1000);
                let heartbeat_ms = election_ms / stream.between(3, 8);
                options.push(("election-timeout", election_ms.to_string()));
                options.push(("heartbeat", heartbeat_ms.to_string()));
            }
        }
        options.extend(draw.one_of("snapshot-every", &[5, 20, 100, 500, 2000]));
        options
    }

    /// Whether a cluster with these options relies on clocks.
    pub fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool {
        option("reads").is_some_and(|reads| reads == "lease")
    }
}

impl Bundled for Replica<Store> {
    const MAJORITY_SERVES: bool = true;
    fn configure(setup: &Setup<'_>) -> Result<ReplicaConfig<()>, SetupError> {
        Ok(ReplicaConfig { log: RaftConfig::configured(setup)?, machine: () })
    }

    fn election_ms(config: &ReplicaConfig<()>) -> u64 {
        config.log.election_timeout_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        RaftConfig::draw(draw)
    }

    fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool {
        RaftConfig::relies_on_clocks(option)
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::raft::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        let names: Vec<_> = Bug::ALL.iter().map(|bug| bug.name()).collect();
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), names);
        assert!(Bug::ALL.iter().all(|bug| Bug::named(bug.name()) == Some(*bug)));
    }
}
