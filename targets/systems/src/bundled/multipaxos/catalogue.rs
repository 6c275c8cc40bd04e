//! What people are told of Multi-Paxos, and how its options become a configuration.

use super::{Bug, Config, MultiPaxos, PLACES, Reads};
use crate::Of;
use crate::bundled::raft::{ELECTION_TIMEOUT, HEARTBEAT, RaftConfig, SNAPSHOT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Multi-Paxos as a bundled system.
pub const TARGET: Target = Target {
    name: "multipaxos",
    about: "Multi-Paxos: a replicated log with a distinguished proposer, serving registers, \
            transactions, sets and more.",
    claims: &[
        (Interface::Kv, "linearizable"),
        (Interface::Log, "linearizable"),
        (Interface::Ids, "linearizable"),
        (Interface::Txn, "strict-serializable"),
        (Interface::Set, "linearizable"),
        (Interface::Counter, "linearizable"),
        (Interface::Queue, "linearizable"),
    ],
    options: OPTIONS,
    bugs: BUGS,
    places: PLACES,
    breaks_claim: None,
    elects: true,
    system: &Of::<MultiPaxos>::SYSTEM,
};

const OPTIONS: &[TargetOption] = &[
    TargetOption {
        name: "reads",
        takes: "log | lease",
        default: "log",
        about: "How reads are ordered with writes: through a log slot, or served locally by the \
                leader under a lease that depends on its clock.",
    },
    ELECTION_TIMEOUT,
    HEARTBEAT,
    SNAPSHOT_EVERY,
];

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::LogsMergedAskew.name(),
        breaks: Breaks::Safety,
        about: "A new leader aligns the logs of its quorum by their last slots although their \
                lengths differ, so commands end up in the wrong slots.",
        exposed_by: "--faults kill-leader --time 45s",
        seen_in: "OCons aligned logs by their last entries (found with Jepsen): Cjen1/OCons pull \
                  request 21, 2021",
    },
    PlantedBug {
        name: Bug::SkipsTheGap.name(),
        breaks: Breaks::Safety,
        about: "A node that missed a slot still applies the chosen slots after it.",
        exposed_by: "--on sim --faults lossy,kill-leader --time 10m",
        seen_in: "Violates section 3 of Paxos Made Simple: a command is executed only when all \
                  earlier ones are known",
    },
    PlantedBug {
        name: Bug::OldLeaseUnknown.name(),
        breaks: Breaks::Safety,
        about: "A new leader waits out an outdated lease: acceptors record the lease when they \
                start following a leader, but not on renewal.",
        exposed_by: "--faults partition-leader,pause --reads lease --time 45s",
        seen_in: "New YugabyteDB leaders used an outdated lease: yugabyte/yugabyte-db issue 18121, \
                  2023",
    },
    PlantedBug {
        name: Bug::EmptyDiskRejoins.name(),
        breaks: Breaks::Safety,
        about: "A node that lost its disk immediately promises and accepts as if it had no earlier \
                state.",
        exposed_by: "--faults wipe,kill-leader --time 45s",
        seen_in: "AtlasDB timestamps restarted at 0: palantir/atlasdb issue 1504, 2017",
    },
    PlantedBug {
        name: Bug::SameNameAfterWipe.name(),
        breaks: Breaks::Safety,
        about: "A node that lost its disk rejoins as soon as a peer treats it as a member, before \
                recovering what it had promised and accepted.",
        exposed_by: "--faults wipe,kill-leader --time 45s",
        seen_in: "RethinkDB re-activated members whose logs were wiped: rethinkdb/rethinkdb issue \
                  5289, 2016",
    },
    PlantedBug {
        name: Bug::OwnValueFirst.name(),
        breaks: Breaks::Safety,
        about: "A new leader re-proposes its own accepted command, although a promise carried one \
                with a higher ballot for that slot.",
        exposed_by: "--faults deposed-leaders --time 45s",
        seen_in: "Violates section 2.2 of Paxos Made Simple",
    },
    PlantedBug {
        name: Bug::ReadsTooEarly.name(),
        breaks: Breaks::Safety,
        about: "A new leader serves lease reads before it has learned all commands chosen under \
                earlier leaders.",
        exposed_by: "--faults kill-leader --reads lease --time 45s",
        seen_in: "A new leader in Adjoint's Raft returned the state before the last write: \
                  adjoint-io/raft pull request 54, 2018",
    },
    PlantedBug {
        name: Bug::ChosenByNumber.name(),
        breaks: Breaks::Safety,
        about: "When a slot is chosen, a node applies whichever command it accepted for that slot, \
                even one from a lower ballot.",
        exposed_by: "--faults partition-leader --time 45s",
        seen_in: "The check that prevents it is explained in Tencent/phxpaxos issue 140, 2018",
    },
];

impl Bundled for MultiPaxos {
    const MAJORITY_SERVES: bool = true;
    const SURVIVES: &'static [&'static str] = &["wipe"];

    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let Config { election_timeout_ms, heartbeat_ms, snapshot_every_slots, .. } =
            Config::of(Vec::new());
        let reads = [("log", Reads::Log), ("lease", Reads::Lease)];
        Ok(Config {
            nodes: setup.all_nodes(),
            election_timeout_ms: setup.number("election-timeout", election_timeout_ms)?,
            heartbeat_ms: setup.number("heartbeat", heartbeat_ms)?,
            reads: setup.choice("reads", &reads)?,
            snapshot_every_slots: setup.number("snapshot-every", snapshot_every_slots)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.election_timeout_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        // The same knobs as Raft has, but for the name of the reads that need no clock.
        let named = |(name, value): (&'static str, String)| match value.as_str() {
            "index" => (name, "log".to_owned()),
            _ => (name, value),
        };
        RaftConfig::draw(draw).into_iter().map(named).collect()
    }

    fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool {
        RaftConfig::relies_on_clocks(option)
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::multipaxos::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
