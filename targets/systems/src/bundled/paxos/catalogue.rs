//! What people are told of Paxos, and how its options become a configuration.

use super::{AskedFirst, Bug, PATIENCE_MS, PLACES, Paxos, PaxosConfig};
use crate::Of;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Paxos as a bundled system.
pub const TARGET: Target = Target {
    name: "paxos",
    about: "Leaderless per-key registers, updated by Paxos rounds that any node can start.",
    claims: &[(Interface::Kv, "linearizable"), (Interface::Consensus, "linearizable")],
    options: OPTIONS,
    bugs: BUGS,
    places: PLACES,
    breaks_claim: None,
    elects: false,
    system: &Of::<Paxos>::SYSTEM,
};

const OPTIONS: &[TargetOption] = &[
    TargetOption {
        name: "asked-first",
        takes: "all | majority",
        default: "all",
        about: "Which nodes the first round of a request contacts: all, or a random majority, \
                which saves messages and writes. Later rounds contact all nodes.",
    },
    TargetOption {
        name: "retry-after",
        takes: "milliseconds",
        default: "50",
        about: "How long a round waits for a majority before it is retried; the next round waits \
                twice as long.",
    },
    TargetOption {
        name: "snapshot-every",
        takes: "records",
        default: "2000",
        about: "Number of records written before the log is compacted into a snapshot.",
    },
];

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: "stale-promise",
        breaks: Breaks::Safety,
        about: "A promise from an earlier round is counted in the current one, although it lacks \
                what its sender has accepted since.",
        exposed_by: "--faults slow-all --set retry-after=5 --keys 4 --rate 200 --clients 20 \
                     --time 30s",
        seen_in: "MyPaxos counted late responses toward its latest proposal: luohaha/MyPaxos issue \
                  18",
    },
    PlantedBug {
        name: "accept-below-accepted",
        breaks: Breaks::Safety,
        about: "An acceptor checks an accept request against its promised ballot but not its \
                accepted ballot, so an older value can replace a newer one.",
        exposed_by: "--on sim --faults slow-node,lossy-all --nodes 3 --set asked-first=majority \
                     --keys 2 --rate 300 --clients 20 --time 45s",
        seen_in: "Scylla acceptors checked only the promised ballot: scylladb/scylladb issue 6139, \
                  2020",
    },
    PlantedBug {
        name: "accepted-expires",
        breaks: Breaks::Safety,
        about: "An acceptor discards an accepted value unless it learns within a second that the \
                value was chosen.",
        exposed_by: "--faults pause-majority,slow-all --fault-interval 300ms --rate 200 --time \
                     45s",
        seen_in: "Rows of Scylla's lightweight transactions expired: scylladb/scylladb issue 6149, \
                  2020",
    },
    PlantedBug {
        name: "read-ignores-minority",
        breaks: Breaks::Safety,
        about: "A read returns the newest value it finds without writing it back to a majority, so \
                a later read can return the previous value.",
        exposed_by: "--faults none --keys 1 --rate 300 --clients 20 --time 20s",
        seen_in: "Scylla's serial reads did not complete unfinished rounds: scylladb/scylladb \
                  issue 6299, 2020; also CASSANDRA-12126",
    },
    PlantedBug {
        name: "failed-cas-leaves-no-ballot",
        breaks: Breaks::Safety,
        about: "A compare-and-set that finds a different value fails without completing the round, \
                so its own earlier proposal can still take effect.",
        exposed_by: "--faults none --keys 1 --rate 300 --clients 20 --time 20s",
        seen_in: "Described in a comment on scylladb/scylladb issue 6299, 2020",
    },
    PlantedBug {
        name: "ballot-starts-again",
        breaks: Breaks::Safety,
        about: "A restarted node reuses its last ballot, so one ballot can carry two values.",
        exposed_by: "--faults kill-all --fault-interval 200ms --fault-length 200ms --set \
                     asked-first=majority --keys 8 --rate 300 --clients 20 --time 45s",
        seen_in: "Raised in Tencent/phxpaxos issue 145; that implementation was correct",
    },
    PlantedBug {
        name: "newcomer-votes",
        breaks: Breaks::Safety,
        about: "A node that lost its disk votes immediately, although it has lost what it promised \
                and accepted.",
        exposed_by: "--faults wipe,kill --fault-interval 500ms --time 45s",
        seen_in: "Scylla replacement nodes joined quorums without their predecessor's state: \
                  scylladb/scylladb issues 5251, 2019, and 7243, 2020",
    },
    PlantedBug {
        name: "own-value-first",
        breaks: Breaks::Safety,
        about: "A proposer keeps its own value although a promise carried one.",
        exposed_by: "--workload consensus --faults none --time 10s",
        seen_in: "Violates section 2.2 of Lamport, \"Paxos Made Simple\", 2001",
    },
    PlantedBug {
        name: "counts-up-by-one",
        breaks: Breaks::Liveness,
        about: "A rejected proposer increments its ballot by one instead of jumping past the \
                competing ballot, and may need thousands of rounds.",
        exposed_by: "--on sim --faults kill-all --fault-interval 300ms --set \
                     asked-first=majority --keys 4 --ops-per-key 400..400 --rate 300 --clients 20 \
                     --time 45s",
        seen_in: "CASPaxos in Go incremented by one after a conflict: peterbourgon/caspaxos pull \
                  request 6, 2018",
    },
];

impl Bundled for Paxos {
    const MAJORITY_SERVES: bool = true;
    const SURVIVES: &'static [&'static str] = &["wipe"];

    fn configure(setup: &Setup<'_>) -> Result<PaxosConfig, SetupError> {
        let PaxosConfig { retry_after_ms, snapshot_every_records, .. } =
            PaxosConfig::of(Vec::new());
        Ok(PaxosConfig {
            nodes: setup.all_nodes(),
            retry_after_ms: setup.number("retry-after", retry_after_ms)?,
            asked_first: setup.choice(
                "asked-first",
                &[("all", AskedFirst::All), ("majority", AskedFirst::Majority)],
            )?,
            snapshot_every_records: setup.number("snapshot-every", snapshot_every_records)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    /// Nobody is elected: whoever asked a node that is gone may ask another one at once. After this
    /// time every node has given up what it had begun.
    fn election_ms(_: &PaxosConfig) -> u64 {
        PATIENCE_MS
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = Vec::new();
        if draw.pinned("retry-after").is_none() {
            let mut stream = draw.stream("retry-after");
            if stream.below(2) == 0 {
                options.push(("retry-after", stream.spread(5, 200).to_string()));
            }
        }
        if draw.pinned("asked-first").is_none() {
            let majority = draw.stream("asked-first").below(2) == 0;
            options.push(("asked-first", if majority { "majority" } else { "all" }.to_owned()));
        }
        options.extend(draw.one_of("snapshot-every", &[5, 20, 100, 500, 2000]));
        options
    }
}

#[cfg(test)]
mod tests {
    use super::{BUGS, Bug};

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
