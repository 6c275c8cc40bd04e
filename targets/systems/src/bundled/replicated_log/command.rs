//! What the log of a partition holds, and what comes of each entry when it is done.

use serde::{Deserialize, Serialize};
use targets_core::interfaces::topic::TopicRecord;
use targets_core::interfaces::{Reply, Request};

/// The number of a partition, from zero.
pub type Number = u8;

/// The partition that keeps the state of all transactions and of the consumer group.
pub(super) const COORDINATOR: Number = 0;

/// The partition in which a key lies.
pub(super) fn partition_of(key: i64, partitions: Number) -> Number {
    key.rem_euclid(partitions.into()) as Number
}

/// Names a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxnId {
    /// The transactional producer, which has one transaction at a time.
    pub producer: u64,
    /// Grows from each of its transactions to the next.
    pub epoch: u64,
}

/// Where a member of the group stands in the partitions that are assigned to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Positions {
    /// The generation of the group in which they were assigned.
    pub generation: u64,
    /// The next offset of each partition.
    pub offsets: Vec<(Number, u64)>,
}

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// What a client asks of a log or a queue.
    Client(Request),
    /// To the coordinator: a transaction begins.
    Begin {
        /// Which one.
        txn: TxnId,
        /// Where it will send records, and so where markers have to go.
        partitions: Vec<Number>,
        /// The member of the group that wants to consume in it.
        member: Option<u64>,
    },
    /// To the coordinator: a transaction is to commit, with what it has consumed.
    Commit(TxnId, Option<Positions>),
    /// To the coordinator: a transaction has taken too long.
    Abort(TxnId),
    /// To the coordinator: every marker of a transaction is written.
    Forget(TxnId),
    /// To the coordinator: a member has not polled for too long.
    Expel(u64),
    /// A transaction sends a record, with this key and value.
    Send(TxnId, i64, i64),
    /// A transaction is over.
    Marker {
        /// Which one.
        txn: TxnId,
        /// Whether its records count.
        commits: bool,
    },
    /// The next committed records, from this offset on.
    Consume(u64),
    /// All committed records of a key.
    Read {
        /// The key.
        key: i64,
        /// Up to which offset no transaction may be open; the present end if none is given.
        until: Option<u64>,
    },
}

/// What came of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Applied {
    /// What the client of a log or a queue is answered.
    Client(Reply),
    /// It was done.
    Done,
    /// The transaction has begun, and this is what its member is to consume.
    Begun(Option<Positions>),
    /// The record has this offset.
    Sent(u64),
    /// These records are committed, and the next ones begin at this offset.
    Records(Vec<TopicRecord>, u64),
    /// A transaction is still open before this offset.
    Unstable(u64),
    /// The transaction took too long, and was aborted.
    TimedOut,
    /// The transaction was aborted because the group has changed since it polled.
    Fenced,
}
