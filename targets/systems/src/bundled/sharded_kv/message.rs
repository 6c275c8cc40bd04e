//! What nodes say to one another, and what they write to disk.

use super::command::{Command, Outcome, Slot};
use super::shard::Shard;
use crate::bundled::raft::Replica;
use serde::{Deserialize, Serialize};
use targets_core::protocol::Protocol;

/// What the logs of a group say to one another.
type LogMessage = <Replica<Shard> as Protocol>::Message;
/// What they write to disk.
type LogRecord = <Replica<Shard> as Protocol>::Record;

/// A message between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Within a group.
    Log {
        /// The group.
        group: u8,
        /// What its log says.
        message: Box<LogMessage>,
    },
    /// To everybody: what a leader knows.
    Known {
        /// The groups that the sender leads.
        groups: Vec<u8>,
        /// Where slots are.
        slots: Vec<(u8, Slot)>,
    },
    /// To the leader of a group: put this into its log.
    Ask {
        /// Comes back with the answer.
        number: u64,
        /// The group.
        group: u8,
        /// What it is asked for.
        command: Command,
    },
    /// The answer.
    Told {
        /// The question's.
        number: u64,
        /// What became of it.
        outcome: Outcome,
    },
}

/// What a node writes to disk: the records of its logs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Record {
    /// The group.
    pub group: u8,
    /// What its log has written.
    pub record: LogRecord,
}
