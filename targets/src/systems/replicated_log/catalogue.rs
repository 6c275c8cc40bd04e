//! What people are told of the replicated log, and how its options become a configuration.

use super::{Bug, Config, Place, ReplicatedLog};
use crate::interfaces::Interface;
use crate::system::{
    Breaks, Bundled, Draw, Of, PlantedBug, Setup, SetupError, Target, TargetOption,
};
use crate::systems::primary_backup::{FAILOVER, draw_patience};
use crate::systems::raft::HEARTBEAT;

/// The replicated log as a bundled system.
pub const TARGET: Target = Target {
    name: "replicated-log",
    about: "Partitions with a leader each, as in Kafka: producers send again without doubling, \
            transactions span partitions, and a consumer group takes each record once.",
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
    about: "Over how many partitions the logs are spread.",
};

const TIMEOUT: TargetOption = TargetOption {
    name: "timeout",
    takes: "milliseconds",
    default: "500",
    about: "How long a transaction may be open, and a member of the group may go without a poll.",
};

/// In the order of [`Bug::ALL`].
const BUGS: &[PlantedBug] = &[
    PlantedBug {
        name: Bug::CutsAtTheWatermark.name(),
        breaks: Breaks::Safety,
        about: "A follower that begins to follow cuts its log to what it knows to be committed, \
                before it asks the leader. If it leads next, acknowledged records are gone.",
        exposed_by: "--nodes 3 --faults power-all,pause --fault-interval 300ms --fault-length 300ms \
                     --time 45s",
        seen_in: "Kafka until 0.11: KIP-101 and apache/kafka pull request 2743",
    },
    PlantedBug {
        name: Bug::TwoQuickElections.name(),
        breaks: Breaks::Safety,
        about: "Of an epoch that it never saw, a leader says that it ended where the next one \
                began. A follower then keeps records that nobody else has, at the same offsets.",
        exposed_by: "--nodes 4 --set partitions=1 --faults partition,pause --fault-interval 300ms \
                     --fault-length 300ms --time 2m",
        seen_in: "Kafka until 2.0: KIP-279 and apache/kafka pull request 4882",
    },
    PlantedBug {
        name: Bug::SequenceForgotten.name(),
        breaks: Breaks::Safety,
        about: "When another node leads, a producer numbers its batches anew and sends again what \
                is in the log already.",
        exposed_by: "--faults partition-leader --time 45s",
        seen_in: "librdkafka's idempotent producer sent records twice after a change of leader: \
                  confluentinc/librdkafka issue 4953",
    },
    PlantedBug {
        name: Bug::OffsetZero.name(),
        breaks: Breaks::Safety,
        about: "A batch that comes again is acknowledged with offset zero.",
        exposed_by: "--faults partition --time 45s",
        seen_in: "Bufstream 0.1.0 acknowledged records with offset zero now and then: Jepsen's \
                  analysis, 2024",
    },
    PlantedBug {
        name: Bug::LateCommit.name(),
        breaks: Breaks::Safety,
        about: "A marker does not say which transaction it ends. When it is late, it commits or \
                aborts a part of the next one of that producer.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --set timeout=50 --time 45s",
        seen_in: "Kafka's protocol of transactions: Jepsen's analysis of Bufstream 0.1.0, 2024",
    },
    PlantedBug {
        name: Bug::HangingTransaction.name(),
        breaks: Breaks::Liveness,
        about: "A slow producer goes on sending after its transaction was aborted. No marker \
                follows, and consumers never get past that record.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --set timeout=50 --time 45s --on sim",
        seen_in: "Producers went on writing into transactions that had timed out: \
                  nisshi-io/nisshi pull request 712; Kafka has tools for hanging transactions, \
                  KIP-664",
    },
    PlantedBug {
        name: Bug::ReadsPastStable.name(),
        breaks: Breaks::Safety,
        about: "The last stable offset is taken to be the end of the log, so consumers see \
                records of transactions that are aborted later.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --set timeout=50 --time 45s",
        seen_in: "Aborted transactions were visible: redpanda-data/redpanda pull request 10671, \
                  2023",
    },
    PlantedBug {
        name: Bug::ZombieCommits.name(),
        breaks: Breaks::Safety,
        about: "A member commits offsets of a partition that was given to another one meanwhile, \
                so both consume the same records.",
        exposed_by: "--workload exactly-once --faults slow,partition --fault-interval 500ms \
                     --time 45s",
        seen_in: "Kafka's transactions named no generation of the group before KIP-447: \
                  apache/kafka pull request 7897; also robot-head/crabka pull request 371",
    },
    PlantedBug {
        name: Bug::AbortKeepsPosition.name(),
        breaks: Breaks::Safety,
        about: "After an aborted transaction the group does not go back, so the records that it \
                had polled are never consumed.",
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
    use crate::systems::replicated_log::Bug;

    #[test]
    fn every_planted_bug_is_listed_under_its_own_name() {
        assert_eq!(BUGS.iter().map(|bug| bug.name).collect::<Vec<_>>(), Bug::NAMES);
    }
}
