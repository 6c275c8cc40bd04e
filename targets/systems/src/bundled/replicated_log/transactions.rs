//! What a client library does for the interface `topic`. Each node does it for those who ask it,
//! and is one member of the consumer group.
//!
//! ```text
//!   coordinator   Begin: where to consume?                     Commit, with the new offsets
//!   partitions                              Consume, Send ...
//! ```
//!
//! The client is answered when the coordinator has decided. The markers follow: see `completion`.

use super::command::{Applied, COORDINATOR, Command, Number, Positions, TxnId, partition_of};
use super::producer::{Asker, Producers};
use super::{Place, Round};
use targets_core::interfaces::Reply;
use targets_core::interfaces::topic::{self, TopicRecord, TopicRequest};
use targets_core::protocol::RequestId;

/// The most transactions, and the most reads, that a node has under way; more are refused.
const UNDER_WAY_MAX: usize = 1_000;

/// A transaction under way.
#[derive(Clone, Debug)]
struct Transaction {
    id: TxnId,
    client: RequestId,
    /// Each gets its offset when it is sent.
    sends: Vec<TopicRecord>,
    /// Nothing if the client did not ask for a poll.
    polled: Option<Vec<TopicRecord>>,
    /// Whether it has the member's turn to poll. Other polls through this node are empty meanwhile.
    consumes: bool,
    positions: Option<Positions>,
    /// How many of its sends and polls have no answer yet.
    awaited: usize,
}

/// The transactions and reads of one node's clients.
#[derive(Clone, Debug, Default)]
pub(super) struct Transactions {
    /// The node's name in the group, drawn anew in each of its lives.
    member: u64,
    epoch: u64,
    /// Each slot is a transactional producer.
    slots: Vec<Option<Transaction>>,
    /// Reads that met an open transaction: the client, the key, and the offset to wait for.
    reads: Vec<(RequestId, i64, u64)>,
}

impl Transactions {
    pub(super) fn new(member: u64) -> Self {
        Self { member, ..Self::default() }
    }

    pub(super) fn on_request(
        &mut self,
        round: &mut Round<'_, '_>,
        producers: &mut Producers,
        client: RequestId,
        request: TopicRequest,
    ) {
        let (polls, sends) = match request {
            TopicRequest::Txn { polls, sends } => (polls, sends),
            TopicRequest::Read { key } => return read(producers, client, key, None),
        };
        let slot = self.slots.iter().position(Option::is_none).unwrap_or(self.slots.len());
        if slot == UNDER_WAY_MAX {
            return round.step.reply(client, Reply::Refused("too many transactions".into()));
        }
        self.epoch += 1;
        let id = TxnId { producer: self.member.wrapping_add(slot as u64), epoch: self.epoch };
        let consumes = polls && !self.slots.iter().flatten().any(|other| other.consumes);
        let count = producers.count();
        let is_used = |at: &Number| sends.iter().any(|(key, _)| partition_of(*key, count) == *at);
        let partitions = (0..count).filter(is_used).collect();
        let begin = Command::Begin { txn: id, partitions, member: consumes.then_some(self.member) };
        producers.submit(COORDINATOR, Asker::Transaction { slot, part: 0 }, begin);
        let record = |(key, value)| TopicRecord { key, offset: 0, value };
        self.slots.resize(self.slots.len().max(slot + 1), None);
        self.slots[slot] = Some(Transaction {
            id,
            client,
            sends: sends.into_iter().map(record).collect(),
            polled: polls.then(Vec::new),
            consumes,
            positions: None,
            awaited: 0,
        });
    }

    /// A command of a transaction was done. `part` says for which of its sends or partitions.
    pub(super) fn on_applied(
        &mut self,
        round: &mut Round<'_, '_>,
        producers: &mut Producers,
        (slot, part): (usize, usize),
        applied: Applied,
    ) {
        let Some(txn) = &mut self.slots[slot] else { return };
        match applied {
            Applied::Begun(positions) => txn.work(producers, slot, positions),
            applied if txn.awaited > 0 => txn.take(round, part, applied),
            decision => {
                txn.answer(round, &decision);
                self.slots[slot] = None;
                return;
            }
        }
        if txn.awaited == 0 {
            let commit = Command::Commit(txn.id, txn.positions.take());
            producers.submit(COORDINATOR, Asker::Transaction { slot, part: 0 }, commit);
        }
    }

    pub(super) fn on_read(
        &mut self,
        round: &mut Round<'_, '_>,
        (client, key): (RequestId, i64),
        applied: Applied,
    ) {
        match applied {
            Applied::Records(records, _) => {
                round.step.reply(client, Reply::Value(topic::read(key, &records)));
            }
            Applied::Unstable(until) if self.reads.len() < UNDER_WAY_MAX => {
                round.reached(Place::ReadWaited);
                self.reads.push((client, key, until));
            }
            _ => round.step.reply(client, Reply::Refused("a transaction is open".into())),
        }
    }

    /// Tries the reads again that wait.
    pub(super) fn on_tick(&mut self, producers: &mut Producers) {
        for (client, key, until) in self.reads.drain(..) {
            read(producers, client, key, Some(until));
        }
    }
}

fn read(producers: &mut Producers, client: RequestId, key: i64, until: Option<u64>) {
    let partition = partition_of(key, producers.count());
    producers.submit(partition, Asker::Reader(client, key), Command::Read { key, until });
}

impl Transaction {
    /// Polls and sends, in all partitions at once.
    fn work(&mut self, producers: &mut Producers, slot: usize, positions: Option<Positions>) {
        self.positions = positions.filter(|positions| !positions.offsets.is_empty());
        let assigned = self.positions.as_ref().map_or(&[][..], |positions| &positions.offsets);
        for (part, (partition, from)) in assigned.iter().enumerate() {
            producers.submit(
                *partition,
                Asker::Transaction { slot, part },
                Command::Consume(*from),
            );
        }
        for (part, record) in self.sends.iter().enumerate() {
            let partition = partition_of(record.key, producers.count());
            let send = Command::Send(self.id, record.key, record.value);
            producers.submit(partition, Asker::Transaction { slot, part }, send);
        }
        self.awaited = assigned.len() + self.sends.len();
    }

    /// Takes the answer to a send or a poll.
    fn take(&mut self, round: &mut Round<'_, '_>, part: usize, applied: Applied) {
        self.awaited -= 1;
        match (applied, &mut self.positions, &mut self.polled) {
            (Applied::Sent(offset), ..) => self.sends[part].offset = offset,
            (Applied::Records(records, next), Some(positions), Some(polled)) => {
                positions.offsets[part].1 = next;
                polled.extend(records);
            }
            // The coordinator has aborted it, and will say so when it is asked to commit.
            _ => round.reached(Place::SentBehindMarker),
        }
    }

    fn answer(&self, round: &mut Round<'_, '_>, decision: &Applied) {
        let reply = match decision {
            Applied::Done => Reply::Value(topic::committed(self.polled.as_deref(), &self.sends)),
            Applied::Fenced => {
                round.reached(Place::ZombieFenced);
                Reply::Refused("aborted: the group has rebalanced".into())
            }
            _ => Reply::Refused("aborted: it took too long".into()),
        };
        round.step.reply(self.client, reply);
    }
}
