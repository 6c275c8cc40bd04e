//! What people are told of the file store, and how its options become a configuration.

use super::{Bug, Config, FileStore, Place};
use crate::Of;
use crate::bundled::two_phase_commit::CHECKPOINT_EVERY;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// The file store as a bundled system.
pub const TARGET: Target = Target {
    name: "filestore",
    about: "A replicated file system with appends, atomic renames, and a master that tracks file \
            locations.",
    claims: &[(Interface::Set, "eventual"), (Interface::Kv, "linearizable")],
    options: &[
        TargetOption {
            name: "copies",
            takes: "nodes",
            default: "3",
            about: "Number of replicas of each chunk.",
        },
        TargetOption {
            name: "patience",
            takes: "milliseconds",
            default: "250",
            about: "How long a node may be unresponsive before the others proceed without it.",
        },
        CHECKPOINT_EVERY,
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: false,
    system: &Of::<FileStore>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::AcksWithoutReplica.name(),
        breaks: Breaks::Safety,
        about: "A record is acknowledged although a replica has not responded, and that replica is \
                still considered up to date.",
        exposed_by: "--faults kill,partition --fault-interval 300ms --set patience=50 --time 45s",
        seen_in: "SeaweedFS acknowledged files that one of two servers had not stored: \
                  seaweedfs/seaweedfs issue 227, 2015",
    },
    PlantedBug {
        name: Bug::StaleCopyCounts.name(),
        breaks: Breaks::Safety,
        about: "A stale replica can become the primary, and the others are overwritten to match \
                it.",
        exposed_by: "--faults kill --fault-interval 300ms --set patience=50 --time 45s",
        seen_in: "Elasticsearch treated stale copies as the newest after a restart: \
                  elastic/elasticsearch issue 14739, 2015",
    },
    PlantedBug {
        name: Bug::DeletesBeforeRename.name(),
        breaks: Breaks::Safety,
        about: "A rename first deletes the destination, so the file is briefly missing.",
        exposed_by: "--workload register --faults none --time 20s",
        seen_in: "Tera deleted files before renaming their replacements: baidu/tera issue 314, \
                  2015; also loonfs/loonfs pull request 377, 2026",
    },
    PlantedBug {
        name: Bug::RenamesBlindly.name(),
        breaks: Breaks::Safety,
        about: "A compare-and-set reads the file, then renames without checking that the name \
                still refers to it.",
        exposed_by: "--workload register --faults none --keys 1 --time 20s",
        seen_in: "Iceberg tables lost commits when writers renamed concurrently: apache/iceberg \
                  issue 970, 2020",
    },
];

impl Bundled for FileStore {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.nodes,
            copies: setup.number("copies", 3)?,
            patience_ms: setup.number("patience", 250)?,
            checkpoint_every: setup.number("checkpoint-every", 5000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.patience_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let options = [
            draw.spread("copies", 2, 4),
            draw.spread("patience", 50, 500),
            draw.spread("checkpoint-every", 20, 5000),
        ];
        options.into_iter().flatten().collect()
    }

    /// A node whose clock was set back asks nobody again until the true time has caught up.
    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::filestore::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
