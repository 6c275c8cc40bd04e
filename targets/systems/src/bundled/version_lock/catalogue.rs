//! What people are told of optimistic locking, and how its options become a configuration.

use super::{Bug, VersionLock};
use crate::Of;
use crate::bundled::raft::{
    self, ELECTION_TIMEOUT, HEARTBEAT, PLACES, READS, RaftConfig, ReplicaConfig, SNAPSHOT_EVERY,
};
use targets_core::interfaces::Interface;
use targets_core::system::{Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target};

/// Optimistic locking as a bundled system.
pub const TARGET: Target = Target {
    name: "version-lock",
    about: "Optimistic locking on a replicated log: a write succeeds only if its version is still \
            current.",
    claims: &[(Interface::Lock, "versioned")],
    options: &[READS, ELECTION_TIMEOUT, HEARTBEAT, SNAPSHOT_EVERY],
    bugs: &[
        PlantedBug {
            name: "compared-at-proposal",
            breaks: Breaks::Safety,
            about: "The version is checked when a write is proposed, not when it is applied.",
            exposed_by: "--faults none --time 20s",
            seen_in: "A time-of-check to time-of-use race, CWE-367",
        },
        PlantedBug {
            name: "versions-start-again",
            breaks: Breaks::Safety,
            about: "A snapshot stores values but not their versions.",
            exposed_by: "--faults kill-all --fault-interval 1s --set snapshot-every=20 --time 30s",
            seen_in: "Riak restarted key versions after a deletion, so old values won: \
                      basho/riak_kv pull request 1094, 2015",
        },
    ],
    places: PLACES,
    breaks_claim: None,
    elects: true,
    system: &Of::<VersionLock>::SYSTEM,
};

impl Bundled for VersionLock {
    fn configure(setup: &Setup<'_>) -> Result<ReplicaConfig<bool>, SetupError> {
        let mut log = RaftConfig::configured(setup)?;
        // The log has this mistake already; its state machine says what it means here.
        let bug = setup.bug.and_then(Bug::named);
        log.bug = (bug == Some(Bug::ComparedAtProposal)).then_some(raft::Bug::CasAtProposal);
        Ok(ReplicaConfig { log, machine: bug == Some(Bug::VersionsStartAgain) })
    }

    fn election_ms(config: &ReplicaConfig<bool>) -> u64 {
        config.log.election_timeout_ms
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        RaftConfig::draw(draw)
    }

    fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool {
        RaftConfig::relies_on_clocks(option)
    }
}
