//! What people are told of Viewstamped Replication, and how its options become a configuration.

use super::{Bug, Config, Place, Viewstamped};
use crate::Of;
use crate::bundled::raft::{ELECTION_TIMEOUT, HEARTBEAT, RaftConfig, SNAPSHOT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target};

/// Viewstamped Replication as a bundled system.
pub const TARGET: Target = Target {
    name: "viewstamped",
    about: "Viewstamped Replication: a replicated log with a rotating primary, serving registers, \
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
    options: &[ELECTION_TIMEOUT, HEARTBEAT, SNAPSHOT_EVERY],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: true,
    system: &Of::<Viewstamped>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::CutsBeforeItAsks.name(),
        breaks: Breaks::Safety,
        about: "A node that learns of a later view truncates its log to its commit point before \
                requesting state transfer.",
        exposed_by: "--faults election-storm --fault-interval 500ms --time 45s",
        seen_in: "Specified this way in the paper's section on state transfer: \
                  Vanlightly/vsr-tlaplus, VSR.tla, 2022",
    },
    PlantedBug {
        name: Bug::RecoveringVotes.name(),
        breaks: Breaks::Safety,
        about: "A node that has lost its disk takes part in view changes before it has recovered.",
        exposed_by: "--on sim --faults wipe,kill-leader --nodes 3 --fault-interval 300ms \
                     --time 10m",
        seen_in: "TAPIR replicas had this bug: UWSysLab/tapir issue 15, 2021",
    },
    PlantedBug {
        name: Bug::WorksBeforeTheViewIsSaved.name(),
        breaks: Breaks::Safety,
        about: "The view number is persisted only with the next snapshot, so a restarted node \
                returns to an earlier view and ignores what it acknowledged.",
        exposed_by: "--faults kill-all --rate 300 --time 20s",
        seen_in: "TigerBeetle replicas acknowledged too early: tigerbeetle/tigerbeetle pull \
                  request 768, 2023",
    },
    PlantedBug {
        name: Bug::AnsweredBeforeCommitted.name(),
        breaks: Breaks::Liveness,
        about: "A request in the primary's log stays marked as pending even if the next view drops \
                it, so an identical request never gets a response.",
        exposed_by: "--on sim --faults partition-leader --fault-interval 300ms --fault-length \
                     600ms --time 20s",
        seen_in: "TAPIR updated its client table too early: UWSysLab/tapir issue 16, 2021",
    },
];

impl Bundled for Viewstamped {
    const MAJORITY_SERVES: bool = true;
    const SURVIVES: &'static [&'static str] = &["wipe"];

    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.all_nodes(),
            election_timeout_ms: setup.number("election-timeout", 250)?,
            heartbeat_ms: setup.number("heartbeat", 50)?,
            snapshot_every: setup.number("snapshot-every", 2000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.election_timeout_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        // The same knobs as Raft has, but that there is one way to read.
        let options = RaftConfig::draw(draw).into_iter();
        options.filter(|(name, _)| *name != "reads").collect()
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::viewstamped::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
