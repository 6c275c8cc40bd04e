//! What people are told of this lock, and how its options become a configuration.

use super::{Bug, Mode, Place, SetnxConfig, SetnxLock};
use crate::Of;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// The lock as a bundled system.
pub const TARGET: Target = Target {
    name: "setnx-lock",
    about: "A Redis-style lock on a key with an expiry: asynchronously replicated, or Redlock.",
    claims: &[(Interface::Lock, "mutual-exclusion")],
    options: OPTIONS,
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: Some("--faults partition-leader --time 30s"),
    elects: false,
    system: &Of::<SetnxLock>::SYSTEM,
};

const OPTIONS: &[TargetOption] = &[
    TargetOption {
        name: "mode",
        takes: "replicated | redlock",
        default: "replicated",
        about: "Where keys are stored: on a primary with asynchronous replicas, or on a majority \
                of independent servers.",
    },
    TargetOption {
        name: "expiry",
        takes: "milliseconds",
        default: "1000",
        about: "Time to live of a key. A holder may rely on three quarters of it.",
    },
    TargetOption {
        name: "failover",
        takes: "milliseconds",
        default: "250",
        about: "How long a primary may be unresponsive before a replica is promoted.",
    },
];

/// In the order of [`Bug::ALL`]. All of them are planted into Redlock, which is not accused without
/// them.
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: "releases-anyones",
        breaks: Breaks::Safety,
        about: "A release deletes the key without checking its token, so a client that outlived \
                its lease releases the next holder's lock.",
        exposed_by: "--set mode=redlock --faults none --time 20s",
        seen_in: "A server deleted locks that other clients had since acquired: \
                  nexspence/nexspence issue 223; also kent8192/reinhardt-web issue 2714",
    },
    PlantedBug {
        name: "expiry-in-second-command",
        breaks: Breaks::Liveness,
        about: "The key and its expiry are set by separate commands, so a crash between them \
                leaves the lock held forever.",
        exposed_by: "--on sim --set mode=redlock --faults kill,partition --fault-interval 500ms \
                     --time 45s",
        seen_in: "redis-py's lock set the key and then its expiry: redis/redis-py issue 554",
    },
    PlantedBug {
        name: "all-take-the-expired",
        breaks: Breaks::Safety,
        about: "A client that finds an expired lock deletes and acquires it, without checking \
                whether another client already has.",
        exposed_by: "--set mode=redlock --faults none --clients 30 --time 45s",
        seen_in: "Several clients deleted the same expired lock and all proceeded: \
                  phpnode/YiiRedis pull request 18",
    },
    PlantedBug {
        name: "watchdog-dies",
        breaks: Breaks::Safety,
        about: "A renewal without a response stays pending forever, so that lock and later locks \
                with the same name are never renewed.",
        exposed_by: "--set mode=redlock --faults partition --keys 4 --clients 20 --time 45s",
        seen_in: "Redisson's watchdog after a timeout: redisson/redisson issues 2515 and 3194, \
                  2020",
    },
    PlantedBug {
        name: "restart-forgets",
        breaks: Breaks::Safety,
        about: "Servers respond before persisting their keys, so a restarted server grants the \
                lock again too early.",
        exposed_by: "--set mode=redlock --faults kill-majority --fault-interval 700ms \
                     --fault-length 200ms --time 45s",
        seen_in: "Described for Redlock by Martin Kleppmann, How to do distributed locking, 2016; \
                  by default, Redis syncs its log once a second",
    },
    PlantedBug {
        name: "late-answer",
        breaks: Breaks::Safety,
        about: "The time spent acquiring the lock is not subtracted from its validity period.",
        exposed_by: "--set mode=redlock --set expiry=300 --faults pause,slow --fault-interval \
                     500ms --fault-length 500ms --time 45s",
        seen_in: "Described for Redlock by Martin Kleppmann, How to do distributed locking, 2016",
    },
];

impl Bundled for SetnxLock {
    fn configure(setup: &Setup<'_>) -> Result<SetnxConfig, SetupError> {
        let modes = [("replicated", Mode::Replicated), ("redlock", Mode::Redlock)];
        Ok(SetnxConfig {
            nodes: setup.all_nodes(),
            mode: setup.choice("mode", &modes)?,
            expiry_ms: setup.number("expiry", 1000)?,
            failover_ms: setup.number("failover", 250)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &SetnxConfig) -> u64 {
        config.failover_ms
    }

    /// Its claim is about the lock alone: the guarded value is lost with a primary.
    fn is_durable(_: &dyn Fn(&str) -> Option<String>) -> bool {
        false
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = Vec::new();
        if draw.pinned("mode").is_none() && draw.stream("mode").below(3) == 0 {
            options.push(("mode", "redlock".to_owned()));
        }
        options.extend(draw.spread("expiry", 300, 2000));
        options
    }

    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }
}
