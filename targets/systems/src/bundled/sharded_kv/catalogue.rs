//! What people are told of the sharded store, and how its options become a configuration.

use super::{Bug, Config, Place, ShardedKv};
use crate::Of;
use crate::bundled::raft::{ELECTION_TIMEOUT, HEARTBEAT, RaftConfig, SNAPSHOT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// The sharded key-value store as a bundled system.
pub const TARGET: Target = Target {
    name: "sharded-kv",
    about: "A sharded key-value store on Raft groups, with live shard migration and cross-shard \
            transactions.",
    claims: &[(Interface::Kv, "linearizable"), (Interface::Txn, "strict-serializable")],
    options: &[
        TargetOption {
            name: "groups",
            takes: "1 to 8",
            default: "3",
            about: "Number of groups across which keys are sharded.",
        },
        TargetOption {
            name: "move-every",
            takes: "milliseconds",
            default: "500",
            about: "Interval between slot migrations from a group.",
        },
        ELECTION_TIMEOUT,
        HEARTBEAT,
        SNAPSHOT_EVERY,
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: false,
    system: &Of::<ShardedKv>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::AnswersAfterSplit.name(),
        breaks: Breaks::Safety,
        about: "A group checks key ownership when a read arrives, but serves it after the key has \
                migrated.",
        exposed_by: "--faults none --set move-every=50 --time 20s",
        seen_in: "TiKV served reads of ranges that had since been split: tikv/tikv issue 14699, \
                  2023",
    },
    PlantedBug {
        name: Bug::OwnerReturns.name(),
        breaks: Breaks::Safety,
        about: "A group reclaims slots if the new owner does not acknowledge them in time, so both \
                groups serve them.",
        exposed_by: "--faults slow,partition --fault-interval 300ms --set move-every=50 --time 30s",
        seen_in: "ArangoDB leaders briefly reclaimed a shard after resigning: arangodb/arangodb \
                  pull request 12465, 2020",
    },
    PlantedBug {
        name: Bug::WindowLost.name(),
        breaks: Breaks::Safety,
        about: "Data is copied before the old owner stops serving it, so writes in between are \
                lost.",
        exposed_by: "--faults none --set move-every=50 --time 20s",
        seen_in: "Dgraph lost a window of writes when tablets moved: \
                  jepsen.io/analyses/dgraph-1.1.1, 2020",
    },
    PlantedBug {
        name: Bug::MovesIntoItself.name(),
        breaks: Breaks::Safety,
        about: "A group can migrate slots to itself, and deletes their data when the migration \
                completes.",
        exposed_by: "--faults none --set move-every=50 --time 20s",
        seen_in: "ScalienDB moved shards into the quorum that already owned them: \
                  scalien/scaliendb issue 103, 2011",
    },
];

impl Bundled for ShardedKv {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let groups = setup.number("groups", 3)?;
        let Some(groups) = u8::try_from(groups).ok().filter(|groups| *groups <= 8) else {
            let (value, expected) = (groups.to_string(), "a number from 1 to 8".to_owned());
            return Err(SetupError::Value { name: "groups", value, expected });
        };
        Ok(Config {
            nodes: setup.nodes,
            groups,
            move_every_ms: setup.number("move-every", 500)?,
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
        // The same times as Raft has; there is one way to read.
        let options = RaftConfig::draw(draw).into_iter();
        let mut options: Vec<_> = options.filter(|(name, _)| *name != "reads").collect();
        options.extend(draw.spread("groups", 2, 5));
        options.extend(draw.spread("move-every", 40, 1000));
        options
    }

    /// A node whose clock was set back asks nobody again until the true time has caught up.
    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::sharded_kv::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
