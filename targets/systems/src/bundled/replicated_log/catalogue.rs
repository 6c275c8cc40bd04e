//! What people are told of the replicated log, and how its options become a configuration.

use super::{Bug, Config, Place, ReplicatedLog};
use crate::Of;
use crate::bundled::primary_backup::{FAILOVER, draw_patience};
use crate::bundled::raft::HEARTBEAT;
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// The replicated log as a bundled system.
pub const TARGET: Target = Target {
    name: "replicated-log",
    about: "A Kafka-style partitioned log with idempotent producers, cross-partition transactions, \
            and a consumer group that processes each record exactly once.",
    claims: &[
        (Interface::Log, "linearizable"),
        (Interface::Queue, "linearizable"),
        (Interface::Topic, "exactly-once"),
    ],
    options: &[PARTITIONS, TIMEOUT, FAILOVER, HEARTBEAT],
    bugs: BUGS,
    places: Place::NAMES,
    breaks_claim: None,
    elects: true,
    system: &Of::<ReplicatedLog>::SYSTEM,
};

/// The most partitions: nodes speak of each of them with every report.
const PARTITIONS_MAX: u64 = 64;

const PARTITIONS: TargetOption = TargetOption {
    name: "partitions",
    takes: "a number up to 64",
    default: "3",
    about: "Number of partitions across which the logs are distributed.",
};

const TIMEOUT: TargetOption = TargetOption {
    name: "timeout",
    takes: "milliseconds",
    default: "500",
    about: "Maximum duration of a transaction, and maximum time between polls of a group member.",
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::CutsAtTheWatermark.name(),
        breaks: Breaks::Safety,
        about: "A new follower truncates its log to its high watermark before contacting the \
                leader. If it becomes the next leader, acknowledged records are lost.",
        exposed_by: "--nodes 3 --faults power-all,pause --fault-interval 300ms --fault-length 300ms \
                     --time 45s",
        seen_in: "Kafka until 0.11: KIP-101 and apache/kafka pull request 2743",
    },
    PlantedBug {
        name: Bug::TwoQuickElections.name(),
        breaks: Breaks::Safety,
        about: "For an epoch it never saw, a leader reports the start of the next epoch as the end \
                offset, so a follower keeps divergent records at the same offsets.",
        exposed_by: "--nodes 4 --set partitions=1 --faults partition,pause --fault-interval 300ms \
                     --fault-length 300ms --time 2m",
        seen_in: "Kafka until 2.0: KIP-279 and apache/kafka pull request 4882",
    },
    PlantedBug {
        name: Bug::SequenceForgotten.name(),
        breaks: Breaks::Safety,
        about: "After a leader change, a producer resets its sequence numbers and resends batches \
                that are already in the log.",
        exposed_by: "--faults partition-leader --time 45s",
        seen_in: "librdkafka's idempotent producer duplicated records after a leader change: \
                  confluentinc/librdkafka issue 4953",
    },
    PlantedBug {
        name: Bug::OffsetZero.name(),
        breaks: Breaks::Safety,
        about: "A duplicate batch is acknowledged with offset zero.",
        exposed_by: "--faults partition --time 45s",
        seen_in: "Bufstream 0.1.0 occasionally acknowledged records with offset zero: Jepsen's \
                  analysis, 2024",
    },
    PlantedBug {
        name: Bug::LateCommit.name(),
        breaks: Breaks::Safety,
        about: "A marker does not identify its transaction, so a delayed marker commits or aborts \
                part of the producer's next transaction.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --set timeout=50 --time 45s",
        seen_in: "Kafka's transaction protocol: Jepsen's analysis of Bufstream 0.1.0, 2024",
    },
    PlantedBug {
        name: Bug::HangingTransaction.name(),
        breaks: Breaks::Liveness,
        about: "A slow producer keeps sending after its transaction was aborted. No marker \
                follows, so consumers block at that record forever.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --set timeout=50 --time 45s --on sim",
        seen_in: "Producers kept writing to transactions that had timed out: nisshi-io/nisshi pull \
                  request 712; Kafka has tools for hanging transactions, KIP-664",
    },
    PlantedBug {
        name: Bug::ReadsPastStable.name(),
        breaks: Breaks::Safety,
        about: "The end of the log is used as the last stable offset, so consumers see records of \
                transactions that later abort.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --set timeout=50 --time 45s",
        seen_in: "Aborted transactions were visible: redpanda-data/redpanda pull request 10671, \
                  2023",
    },
    PlantedBug {
        name: Bug::ZombieCommits.name(),
        breaks: Breaks::Safety,
        about: "A member commits offsets for a partition that has been reassigned, so two members \
                consume the same records.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --time 45s",
        seen_in: "Kafka transactions carried no group generation before KIP-447: apache/kafka pull \
                  request 7897; also robot-head/crabka pull request 371",
    },
    PlantedBug {
        name: Bug::AbortKeepsPosition.name(),
        breaks: Breaks::Safety,
        about: "The group does not rewind after an aborted transaction, so the records it had \
                polled are never consumed.",
        exposed_by: "--workload exactly-once --faults none --set timeout=30 --time 30s",
        seen_in: "Kafka's transactional message copier did not rewind after an abort: KAFKA-9079, \
                  apache/kafka pull request 7653",
    },
];

impl Bundled for ReplicatedLog {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let partitions = setup.number("partitions", 3)?;
        if partitions > PARTITIONS_MAX {
            let value = partitions.to_string();
            let expected = format!("a number from 1 to {PARTITIONS_MAX}");
            return Err(SetupError::Value { name: "partitions", value, expected });
        }
        Ok(Config {
            nodes: setup.all_nodes(),
            partitions: partitions as u8,
            failover_ms: setup.number("failover", 250)?,
            heartbeat_ms: setup.number("heartbeat", 50)?,
            timeout_ms: setup.number("timeout", 500)?,
            bug: setup.bug.and_then(Bug::named),
        })
    }

    fn election_ms(config: &Config) -> u64 {
        config.failover_ms
    }

    /// A coordinator whose clock stands still aborts nothing, and reads wait for it.
    fn interface_relies_on_clocks(
        interface: Interface,
        _: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        interface == Interface::Topic
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        let mut options = draw_patience(draw);
        options.retain(|(name, _)| *name != "snapshot-every");
        // Faults aim at the leader of the first partition: alone, it serves all clients.
        options.extend(draw.one_of("partitions", &[1, 1, 1, 2, 4]));
        options.extend(draw.spread("timeout", 50, 1000));
        options
    }
}

#[cfg(test)]
mod tests {
    use super::BUGS;
    use crate::bundled::replicated_log::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
