//! What people are told of gossip, and how its options become a configuration.

use super::{Bug, Config, Exchange, Gossip, Place};
use crate::interfaces::Interface;
use crate::system::{
    Breaks, Bundled, Draw, Of, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Gossip as a bundled system.
pub const TARGET: Target = Target {
    name: "gossip",
    about: "Sets, counters, registers and broadcasts that every node answers for at once, and that \
            agree after a while.",
    claims: &[
        (Interface::Set, "eventual"),
        (Interface::Counter, "eventual"),
        (Interface::Kv, "eventual"),
        (Interface::Broadcast, "eventual"),
    ],
    options: &[
        TargetOption {
            name: "exchange",
            takes: "push-pull | push | pull",
            default: "push-pull",
            about: "Who sends what it knows when a node turns to another one: both, the one that \
                    begins, or the one that is asked.",
        },
        TargetOption {
            name: "interval",
            takes: "milliseconds",
            default: "50",
            about: "How often a node turns to another one.",
        },
    ],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: false,
    system: &Of::<Gossip>::SYSTEM,
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::EverybodyIsZero.name(),
        breaks: Breaks::Safety,
        about: "Every node numbers its changes as those of the first one, so two of them count as \
                one.",
        exposed_by: "--faults none --time 20s",
        seen_in: "A counter whose nodes were all number 0 to themselves: nurl-lang/nurl pull \
                  request 169",
    },
    PlantedBug {
        name: Bug::AddsAgain.name(),
        breaks: Breaks::Safety,
        about: "A change that comes twice is added twice.",
        exposed_by: "--workload counter --faults lossy --time 20s",
        seen_in: "Deltas of counters were added whenever they came: sourcenetwork/defradb.rs issue \
                  847",
    },
    PlantedBug {
        name: Bug::Amnesia.name(),
        breaks: Breaks::Safety,
        about: "A restarted node has forgotten what it changed and goes on under its old name, so \
                its new changes are taken for old ones.",
        exposed_by: "--faults kill --fault-interval 1s --time 30s",
        seen_in: "Riak's nodes that had lost their state went on under their old names: \
                  basho/riak_kv issue 679, 2013; also pathosDev/actor-ts issue 955",
    },
    PlantedBug {
        name: Bug::DeltaForgotten.name(),
        breaks: Breaks::Safety,
        about: "What is to be sent to a node is forgotten when something comes from it.",
        exposed_by: "--nodes 2 --faults none --time 20s",
        seen_in: "Deltas were cleared when others came in: apple/swift-distributed-actors pull \
                  request 210, 2019",
    },
    PlantedBug {
        name: Bug::IncarnationZero.name(),
        breaks: Breaks::Safety,
        about: "A member objects to the rumour that it is dead under its old number, so the rumour \
                wins, and nobody listens to it any more.",
        exposed_by: "--faults kill,partition --fault-length 5s --time 45s",
        seen_in: "Restarted members counted from 0 and stayed dead for others: NodeDB-Lab/nodedb \
                  pull request 243; also habitat-sh/habitat issue 5581, 2018",
    },
    PlantedBug {
        name: Bug::TieKeepsOwn.name(),
        breaks: Breaks::Safety,
        about: "Of two writes with the same timestamp, each node keeps the one that it had first, \
                so the nodes differ for ever.",
        exposed_by: "--workload register --faults none --time 20s",
        seen_in: "CockroachDB's logical replication: cockroachdb/cockroach issue 168541; also \
                  CBaquero/delta-enabled-crdts issue 7, 2017",
    },
];

impl Bundled for Gossip {
    /// No node knows what a register holds elsewhere.
    const LACKS: &'static [&'static str] = &["cas"];

    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let exchange =
            [("push-pull", Exchange::PushPull), ("push", Exchange::Push), ("pull", Exchange::Pull)];
        Ok(Config {
            nodes: setup.all_nodes(),
            exchange: setup.choice("exchange", &exchange)?,
            interval_ms: setup.number("interval", 50)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    /// Nobody has to be replaced: every node answers by itself.
    fn election_ms(config: &Config) -> u64 {
        config.interval_ms
    }

    /// A node whose clock stands still tells nobody anything.
    fn relies_on_clocks(_: &dyn Fn(&str) -> Option<String>) -> bool {
        true
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = Vec::new();
        options.extend(draw.one_of("exchange", &["push-pull", "push", "pull"]));
        options.extend(draw.spread("interval", 10, 50));
        options
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::systems::gossip::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
