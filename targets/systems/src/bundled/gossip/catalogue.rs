//! What people are told of gossip, and how its options become a configuration.

use super::{Bug, Config, Exchange, Gossip, Place};
use crate::Of;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Gossip as a bundled system.
pub const TARGET: Target = Target {
    name: "gossip",
    about: "Eventually consistent sets, counters, registers and broadcasts, served locally by \
            every node and spread by gossip.",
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
            about: "Which side sends its state in a gossip round: both, the initiator, or the \
                    peer.",
        },
        TargetOption {
            name: "interval",
            takes: "milliseconds",
            default: "50",
            about: "Interval between gossip rounds.",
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
        about: "Every node tags its updates with the first node's ID, so two updates can count as \
                one.",
        exposed_by: "--faults none --time 20s",
        seen_in: "A counter in which every node used ID 0: nurl-lang/nurl pull request 169",
    },
    PlantedBug {
        name: Bug::AddsAgain.name(),
        breaks: Breaks::Safety,
        about: "An update that is delivered twice is applied twice.",
        exposed_by: "--workload counter --faults lossy --time 20s",
        seen_in: "Counter deltas were added on every delivery: sourcenetwork/defradb.rs issue 847",
    },
    PlantedBug {
        name: Bug::Amnesia.name(),
        breaks: Breaks::Safety,
        about: "A restarted node loses its updates but keeps its ID, so its new updates are \
                discarded as duplicates.",
        exposed_by: "--faults kill --fault-interval 1s --time 30s",
        seen_in: "Riak nodes that had lost their state kept their old IDs: basho/riak_kv issue \
                  679, 2013; also pathosDev/actor-ts issue 955",
    },
    PlantedBug {
        name: Bug::DeltaForgotten.name(),
        breaks: Breaks::Safety,
        about: "Pending deltas for a peer are discarded when a message from that peer arrives.",
        exposed_by: "--nodes 2 --faults none --time 20s",
        seen_in: "Pending deltas were cleared when others arrived: apple/swift-distributed-actors \
                  pull request 210, 2019",
    },
    PlantedBug {
        name: Bug::IncarnationZero.name(),
        breaks: Breaks::Safety,
        about: "A member refutes a report of its death with its old incarnation number, so the \
                report wins and the member is ignored from then on.",
        exposed_by: "--faults kill,partition --fault-length 5s --time 45s",
        seen_in: "Restarted members began at incarnation 0 and were still considered dead: \
                  NodeDB-Lab/nodedb pull request 243; also habitat-sh/habitat issue 5581, 2018",
    },
    PlantedBug {
        name: Bug::TieKeepsOwn.name(),
        breaks: Breaks::Safety,
        about: "When two writes have the same timestamp, each node keeps the one it saw first, so \
                the nodes never converge.",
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
    use crate::bundled::gossip::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
