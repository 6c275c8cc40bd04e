//! What people are told of chain replication, and how its options become a configuration.

use super::{Bug, Chain, Config, Place};
use crate::Of;
use crate::bundled::primary_backup::{FAILOVER, draw_patience};
use crate::bundled::raft::{HEARTBEAT, SNAPSHOT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target};

/// Chain replication as a bundled system.
pub const TARGET: Target = Target {
    name: "chain",
    about: "Chain replication: writes propagate from head to tail, and every node serves reads, as \
            in CRAQ.",
    claims: &[(Interface::Kv, "linearizable")],
    options: &[FAILOVER, HEARTBEAT, SNAPSHOT_EVERY],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: true,
    system: &Of::<Chain>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::HeadAnswers.name(),
        breaks: Breaks::Safety,
        about: "The head acknowledges a write before the tail has it.",
        exposed_by: "--faults slow,partition --time 45s",
        seen_in: "Violates section 3 of the paper by van Renesse and Schneider: the tail sends the \
                  reply",
    },
    PlantedBug {
        name: Bug::NotSentAgain.name(),
        breaks: Breaks::Safety,
        about: "Writes in flight to a failed node are not resent to its successor, which continues \
                without them.",
        exposed_by: "--faults kill-one,slow --fault-interval 1s --time 45s",
        seen_in: "Violates section 3 of the paper by van Renesse and Schneider: a node sends its \
                  new successor all writes that the tail has not acknowledged",
    },
    PlantedBug {
        name: Bug::HalfWrittenStays.name(),
        breaks: Breaks::Safety,
        about: "A rejoining node keeps a write that no other node has, so replicas diverge.",
        exposed_by: "--faults partition-leader --fault-interval 500ms --fault-length 1s --keys 1 \
                     --time 45s",
        seen_in: "Machi did not roll back writes that had reached only part of the chain: \
                  basho/machi issue 60, 2015",
    },
    PlantedBug {
        name: Bug::DirtyRead.name(),
        breaks: Breaks::Safety,
        about: "A node serves its newest write without checking with the tail that it is \
                committed.",
        exposed_by: "--faults none --time 20s",
        seen_in: "Violates section 2 of the CRAQ paper: a read of a dirty key must query the tail",
    },
];

impl Bundled for Chain {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.all_nodes(),
            failover_ms: setup.number("failover", 250)?,
            heartbeat_ms: setup.number("heartbeat", 50)?,
            snapshot_every: setup.number("snapshot-every", 2000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.failover_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        draw_patience(draw)
    }

    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::chain::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
