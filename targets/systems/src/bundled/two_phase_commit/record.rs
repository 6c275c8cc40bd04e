//! What a node writes to disk.
//!
//! ```text
//!   record --apply--> state          while it runs: applied and written down at once
//!                                    after a restart: the same records, applied again
//! ```
//!
//! Whatever is on disk is therefore known to be enough. A checkpoint is the state itself.

use super::state::State;
use super::txn::{Decision, Time, Txn, TxnId};
use serde::{Deserialize, Serialize};

/// What a node writes to disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// Every time below this may have been used.
    TimeLimit(Time),
    /// A client says how to vote.
    Told {
        /// What clients call the transaction.
        name: i64,
        /// Yes or no.
        yes: bool,
    },
    /// This node votes yes.
    Prepared {
        /// The transaction.
        txn: Txn,
        /// The time from which on it can commit.
        at: Time,
    },
    /// This node knows that all voted yes.
    PreCommitted {
        /// The transaction.
        txn: Txn,
        /// When it is to take effect.
        at: Time,
    },
    /// A transaction is over for this node.
    Over {
        /// The transaction.
        txn: Txn,
        /// How it ended.
        decision: Decision,
    },
    /// This node, the coordinator, commits.
    Committed {
        /// The transaction.
        txn: Txn,
        /// When it takes effect.
        at: Time,
    },
    /// All participants have confirmed a commit of this coordinator.
    Forgotten(TxnId),
    /// Everything that the records before it said.
    Checkpoint(Box<State>),
}

impl State {
    /// Does what a record says.
    pub(super) fn apply(&mut self, record: &Record) {
        match record {
            Record::TimeLimit(limit) => self.time_limit = *limit,
            Record::Told { name, yes } => self.names.change(*name, |known| known.told = Some(*yes)),
            Record::Prepared { txn, at } => self.hold(*txn, *at),
            Record::PreCommitted { txn, at } => {
                if let Some(held) = self.held.get_mut(&txn.id) {
                    held.pre_committed = Some(*at);
                }
            }
            Record::Over { txn, decision } => self.end(*txn, *decision),
            Record::Committed { txn, at } => _ = self.committed.insert(txn.id, (*txn, *at)),
            Record::Forgotten(id) => _ = self.committed.remove(id),
            Record::Checkpoint(state) => *self = (**state).clone(),
        }
    }
}
