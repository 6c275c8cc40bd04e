//! The producers in each node, which bring commands to the leaders of the partitions.
//!
//! One batch of a partition is under way at a time, and is sent again until it is answered: after a
//! while, and to whoever leads next. Its stamp keeps it from being appended twice.

use super::command::{Command, Number, TxnId};
use super::log::Stamp;
use super::message::Message;
use super::{Bug, Place, Round};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// The most commands in one batch.
const COMMANDS_MAX: usize = 256;
/// When so many commands wait for one partition, clients are refused.
const WAITING_MAX: usize = 10_000;

/// Who waits for what comes of a command.
#[derive(Clone, Copy, Debug)]
pub(super) enum Asker {
    /// The client of a log or a queue.
    Client(RequestId),
    /// A client that reads this key of the topic.
    Reader(RequestId, i64),
    /// A transaction of this node.
    Transaction {
        slot: usize,
        part: usize,
    },
    /// The coordinator, which completes this transaction.
    Completion(TxnId),
    Nobody,
}

/// The producer of one partition.
#[derive(Clone, Debug)]
struct Producer {
    /// Of the batch that is under way, or was the last one.
    stamp: Stamp,
    under_way: Vec<(Asker, Command)>,
    waiting: Vec<(Asker, Command)>,
    /// To whom the batch was sent.
    sent_to: Option<NodeId>,
}

/// A producer for each partition.
#[derive(Clone, Debug, Default)]
pub(super) struct Producers(Vec<Producer>);

impl Producers {
    /// Producers that nobody has heard of; `id` is drawn anew in each life of the node.
    pub(super) fn new(partitions: Number, id: u64) -> Self {
        let stamp = Stamp { producer: id, sequence: 0 };
        let one = Producer { stamp, under_way: Vec::new(), waiting: Vec::new(), sent_to: None };
        Self(vec![one; partitions.into()])
    }

    /// How many partitions there are.
    pub(super) fn count(&self) -> Number {
        self.0.len() as Number
    }

    /// Whether nothing new should be begun.
    pub(super) fn is_full(&self) -> bool {
        self.0.iter().any(|producer| producer.waiting.len() >= WAITING_MAX)
    }

    /// Leaves a command for the next batch of a partition.
    pub(super) fn submit(&mut self, partition: Number, asker: Asker, command: Command) {
        self.0[usize::from(partition)].waiting.push((asker, command));
    }

    /// Sends what waits, unless a batch is under way.
    pub(super) fn begin_batch(
        &mut self,
        round: &mut Round<'_, '_>,
        partition: Number,
        leader: Option<NodeId>,
    ) {
        let producer = &mut self.0[usize::from(partition)];
        if producer.under_way.is_empty() && !producer.waiting.is_empty() {
            let count = producer.waiting.len().min(COMMANDS_MAX);
            producer.under_way = producer.waiting.drain(..count).collect();
            producer.stamp.sequence += 1;
            producer.sent_to = None;
            self.send(round, partition, leader);
        }
    }

    /// Sends what is under way to whoever leads now.
    pub(super) fn send(
        &mut self,
        round: &mut Round<'_, '_>,
        partition: Number,
        leader: Option<NodeId>,
    ) {
        let Producer { stamp, under_way, sent_to, .. } = &mut self.0[usize::from(partition)];
        let Some(leader) = leader.filter(|_| !under_way.is_empty()) else { return };
        if sent_to.is_some_and(|before| before != leader) {
            round.reached(Place::LeaderChangedUnderWay);
            if round.has(Bug::SequenceForgotten) {
                *stamp = Stamp { producer: stamp.producer.wrapping_add(1), sequence: 1 };
            }
        }
        *sent_to = Some(leader);
        let commands = under_way.iter().map(|(_, command)| command.clone()).collect();
        round.send(leader, Message::Produce { partition, stamp: *stamp, commands });
    }

    /// A batch was answered: who waits for its commands, if it is the one that is under way.
    pub(super) fn on_produced(&mut self, partition: Number, stamp: Stamp) -> Vec<Asker> {
        let producer = &mut self.0[usize::from(partition)];
        if stamp != producer.stamp {
            return Vec::new();
        }
        producer.under_way.drain(..).map(|(asker, _)| asker).collect()
    }
}
