//! What people are told of the cache, and how its options become a configuration.

use super::{Bug, Cache, Config, Place, Writes};
use crate::Of;
use crate::bundled::raft::SNAPSHOT_EVERY;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// The cache as a bundled system.
pub const TARGET: Target = Target {
    name: "cache",
    about: "Per-node caches in front of a single store, kept consistent with leases.",
    claims: &[(Interface::Kv, "linearizable")],
    options: &[
        TargetOption {
            name: "writes",
            takes: "wait | at-once",
            default: "wait",
            about: "Whether a write waits until no cache holds the old value. With at-once, caches \
                    may be stale for up to one lease, and only convergence is claimed.",
        },
        TargetOption {
            name: "lease",
            takes: "milliseconds",
            default: "500",
            about: "How long a cache may serve a value without revalidating it.",
        },
        SNAPSHOT_EVERY,
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: false,
    system: &Of::<Cache>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::StaleFill.name(),
        breaks: Breaks::Safety,
        about: "A cache stores a response that was in flight when its key was invalidated, and \
                serves the stale value from then on.",
        exposed_by: "--faults lossy,slow --fault-interval 300ms --keys 1 --time 45s",
        seen_in: "Stale values were written back to caches after an invalidation: duomark/epocxy \
                  issue 43, 2014, and apache/gravitino pull request 10740, 2026",
    },
    PlantedBug {
        name: Bug::LeaseFromTheAnswer.name(),
        breaks: Breaks::Safety,
        about: "A cache starts its lease when the response arrives instead of when it sent the \
                request, so the lease expires earlier at the store.",
        exposed_by: "--faults slow --fault-interval 300ms --set lease=20 --keys 1 --time 2m",
        seen_in: "Executors measured their leases from the time of arrival: golemcloud/golem pull \
                  request 3834, 2026",
    },
    PlantedBug {
        name: Bug::ForgetsLeases.name(),
        breaks: Breaks::Safety,
        about: "A restarted store accepts writes immediately, although caches still hold leases \
                that it granted before the crash.",
        exposed_by: "--nodes 2 --faults kill --fault-interval 300ms --fault-length 100ms --set \
                     lease=1000 --keys 1 --time 45s",
        seen_in: "CockroachDB nodes did not wait out their previous leases after a restart: \
                  cockroachdb/cockroach pull request 141637, 2025",
    },
    PlantedBug {
        name: Bug::EvictionFailsSilently.name(),
        breaks: Breaks::Safety,
        about: "The store proceeds with a write although a cache has not acknowledged the \
                invalidation.",
        exposed_by: "--faults partition --set lease=1000 --keys 1 --time 45s",
        seen_in: "Tigris acknowledged a deletion although an eviction had failed, and kept serving \
                  the object: tigrisdata/tigris-blog pull request 379, 2026 (found with \
                  Antithesis)",
    },
];

impl Bundled for Cache {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.all_nodes(),
            writes: setup
                .choice("writes", &[("wait", Writes::Wait), ("at-once", Writes::AtOnce)])?,
            lease_ms: setup.number("lease", 500)?,
            snapshot_every: setup.number("snapshot-every", 2000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    /// A write that waits for a cache which is gone waits for its lease.
    fn election_ms(config: &Config) -> u64 {
        config.lease_ms
    }

    fn claim(_: Interface, option: &dyn Fn(&str) -> Option<String>) -> Option<&'static str> {
        option("writes").is_some_and(|writes| writes == "at-once").then_some("convergence")
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = Vec::new();
        options.extend(draw.spread("lease", 50, 1000));
        if draw.pinned("writes").is_none() && draw.stream("writes").below(8) == 0 {
            options.push(("writes", "at-once".to_owned()));
        }
        options.extend(draw.one_of("snapshot-every", &[5, 100, 2000]));
        options
    }

    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::cache::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
