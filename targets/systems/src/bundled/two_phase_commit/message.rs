//! What nodes say to one another.
//!
//! A message carries the whole transaction and not only its name: it is small, and whoever hears of
//! a transaction for the first time knows what it is about.

use super::txn::{Decision, No, Time, Txn};
use serde::{Deserialize, Serialize};

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Can you commit this?
    Prepare {
        /// The transaction.
        txn: Txn,
        /// Every earlier transaction of this coordinator is over, for everybody.
        floor: Time,
    },
    /// The answer. A yes is on disk: the time from which on it can commit.
    Vote {
        /// The transaction.
        txn: Txn,
        /// Yes, or why not.
        vote: Result<Time, No>,
    },
    /// All voted yes. Only with three phases.
    PreCommit {
        /// The transaction.
        txn: Txn,
        /// When it is to take effect.
        at: Time,
    },
    /// The answer, which is on disk.
    PreCommitted(Txn),
    /// This is how it ended.
    Decided {
        /// The transaction.
        txn: Txn,
        /// How.
        decision: Decision,
    },
    /// The answer to a commit, which is on disk.
    Confirmed(Txn),
    /// How did this end? I voted yes and was not told.
    Ask(Txn),
    /// The answer of somebody who does not know either. Only with three phases.
    InDoubt {
        /// The transaction.
        txn: Txn,
        /// When it is to take effect, if it was pre-committed.
        pre_committed: Option<Time>,
        /// Whether it was dead since it voted.
        has_restarted: bool,
    },
    /// What time is it? The first round of a read.
    AskTime {
        /// The read.
        read: Time,
    },
    /// The answer.
    TimeIs {
        /// The read.
        read: Time,
        /// The time.
        now: Time,
    },
    /// What did your accounts hold at that time? The second round.
    AskBalances {
        /// The read.
        read: Time,
        /// The time.
        at: Time,
    },
    /// The answer.
    Balances {
        /// The read.
        read: Time,
        /// Accounts and what they held; nothing if that was too long ago.
        balances: Option<Vec<(i64, i64)>>,
    },
}
