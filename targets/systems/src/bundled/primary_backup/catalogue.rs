//! What people are told of primary and backup, and how its options become a configuration.

use super::{Bug, Config, Place, PrimaryBackup, Reads, Replication};
use crate::Of;
use crate::bundled::raft::{HEARTBEAT, SNAPSHOT_EVERY};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Primary and backup as a bundled system.
pub const TARGET: Target = Target {
    name: "primary-backup",
    about: "Asynchronous, semi-synchronous or synchronous primary-backup replication, with read \
            replicas and an observer that performs failover.",
    claims: &[(Interface::Kv, SESSIONS)],
    options: OPTIONS,
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: true,
    system: &Of::<PrimaryBackup>::SYSTEM,
};

/// What holds whatever is lost: a client sees what it wrote, never less than before, and the writes
/// of each other one in their order.
const SESSIONS: &str = "pram";

const OPTIONS: &[TargetOption] = &[
    TargetOption {
        name: "replication",
        takes: "async | semi-sync | sync",
        default: "async",
        about: "Which backups must persist a write before it is acknowledged: none, one, or all \
                in-sync backups. With sync, the claim is a linearizable kv, or a sequential one if \
                replicas serve reads.",
    },
    TargetOption {
        name: "reads",
        takes: "replicas | primary | lease",
        default: "replicas",
        about: "Which node serves reads: any replica that has caught up with the client's session; \
                the primary, after confirming its role with the in-sync backups; or the primary \
                alone, under a lease that depends on the failover timeout and its clock.",
    },
    FAILOVER,
    HEARTBEAT,
    SNAPSHOT_EVERY,
];

/// When the observer loses patience.
pub const FAILOVER: TargetOption = TargetOption {
    name: "failover",
    takes: "milliseconds",
    default: "250",
    about: "How long a node may be unresponsive before the observer removes it.",
};

/// Options of a cluster with an observer for one case of a hunt.
pub fn draw_patience(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
    let mut options = Vec::new();
    if draw.pinned("failover").or(draw.pinned("heartbeat")).is_none() {
        let mut stream = draw.stream("patience");
        if stream.below(3) == 0 {
            // A report has to come several times before a node counts as silent.
            let failover_ms = stream.spread(100, 1000);
            let heartbeat_ms = failover_ms / stream.between(3, 8);
            options.push(("failover", failover_ms.to_string()));
            options.push(("heartbeat", heartbeat_ms.to_string()));
        }
    }
    options.extend(draw.one_of("snapshot-every", &[5, 20, 100, 500, 2000]));
    options
}

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::AcksDespiteLostReplica.name(),
        breaks: Breaks::Safety,
        about: "A primary stops waiting for an unresponsive backup before the observer has removed \
                it, so acknowledged writes are lost if that backup is promoted.",
        exposed_by: "--set replication=sync --set reads=primary --faults partition-leader --time \
                     45s",
        seen_in: "Elasticsearch acknowledged writes before the master knew that a replica had \
                  missed them: elastic/elasticsearch issue 10407, 2015 (found by Jepsen); also \
                  issue 7572",
    },
    PlantedBug {
        name: Bug::SwitchUndone.name(),
        breaks: Breaks::Safety,
        about: "A primary cancels a slow switchover, although the other node completes it.",
        exposed_by: "--set replication=sync --set reads=primary --faults \
                     kill-leader,slow,partition-leader --time 45s",
        seen_in: "A switchover that had timed out was rolled back: apecloud/kubeblocks-addons pull \
                  request 3066",
    },
    PlantedBug {
        name: Bug::StepsDownLate.name(),
        breaks: Breaks::Safety,
        about: "An isolated primary's lease lasts longer than the observer waits before promoting \
                another node.",
        exposed_by: "--set replication=sync --set reads=lease --faults partition-leader --time 45s",
        seen_in: "Tarantool's old leader resigned after the others could already elect a new one: \
                  tarantool/tarantool issue 7110, 2022",
    },
    PlantedBug {
        name: Bug::ReadsWithoutMajority.name(),
        breaks: Breaks::Safety,
        about: "A primary serves reads without confirming that it is still the primary.",
        exposed_by: "--set replication=sync --set reads=primary --faults partition-leader --time \
                     45s",
        seen_in: "RethinkDB's primary served reads while partitioned from the other nodes: \
                  rethinkdb/rethinkdb issue 4587, 2015",
    },
    PlantedBug {
        name: Bug::ReadsTheUnreplicated.name(),
        breaks: Breaks::Safety,
        about: "Reads return writes that no backup has acknowledged, which a failover can roll \
                back.",
        exposed_by: "--set replication=sync --set reads=lease --faults partition-leader \
                     --fault-interval 500ms --time 45s",
        seen_in: "RethinkDB reads returned unreplicated writes: rethinkdb/rethinkdb issue 3895, \
                  2015",
    },
    PlantedBug {
        name: Bug::LastFailoverWins.name(),
        breaks: Breaks::Safety,
        about: "Any reachable backup is promoted, in sync or not, and a rejoining primary discards \
                its own writes, including acknowledged ones.",
        exposed_by: "--set replication=sync --set reads=primary --faults kill,partition \
                     --fault-interval 1s --time 45s",
        seen_in: "Documented behaviour of Redis Sentinel; discussed in redis/redis issue 4819",
    },
    PlantedBug {
        name: Bug::SessionIgnored.name(),
        breaks: Breaks::Safety,
        about: "Replicas ignore the client's session position when serving reads, so a client can \
                miss its own writes.",
        exposed_by: "--faults partition --keys 1 --time 20s",
        seen_in: "Reads were sent without the session token: Azure/azure-sdk-for-rust issue 4625, \
                  2026",
    },
];

impl Bundled for PrimaryBackup {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let replication = [
            ("async", Replication::Async),
            ("semi-sync", Replication::SemiSync),
            ("sync", Replication::Sync),
        ];
        let reads =
            [("replicas", Reads::Replicas), ("primary", Reads::Primary), ("lease", Reads::Lease)];
        Ok(Config {
            nodes: setup.all_nodes(),
            replication: setup.choice("replication", &replication)?,
            reads: setup.choice("reads", &reads)?,
            failover_ms: setup.number("failover", 250)?,
            heartbeat_ms: setup.number("heartbeat", 50)?,
            snapshot_every: setup.number("snapshot-every", 2000)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.failover_ms
    }

    fn claim(_: Interface, option: &dyn Fn(&str) -> Option<String>) -> Option<&'static str> {
        let is = |name: &str, value: &str| option(name).is_some_and(|set| set == value);
        let from_primary = is("reads", "primary") || is("reads", "lease");
        match (is("replication", "sync"), from_primary) {
            (false, _) => None,
            (true, false) => Some("sequential"),
            (true, true) => Some("linearizable"),
        }
    }

    fn is_durable(option: &dyn Fn(&str) -> Option<String>) -> bool {
        option("replication").is_some_and(|mode| mode == "sync")
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = draw_patience(draw);
        let mut choose = |name, choices: &[&str]| {
            if draw.pinned(name).is_none()
                && let Some(choice) = draw.stream(name).pick(choices)
            {
                options.push((name, (*choice).to_owned()));
            }
        };
        choose("replication", &["async", "semi-sync", "sync", "sync", "sync", "sync"]);
        let without_clocks = if draw.clocks_jump { 2 } else { 3 };
        choose("reads", &["replicas", "primary", "lease"][..without_clocks]);
        options
    }

    fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool {
        let is = |name: &str, value: &str| option(name).is_some_and(|set| set == value);
        is("replication", "sync") && is("reads", "lease")
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::primary_backup::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
