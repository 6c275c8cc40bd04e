//! Transactions: what they do, who decides them, and how they end.

use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;

/// A logical clock (Lamport 1978): whoever is told of a later time goes on from there.
pub type Time = u64;

/// Names a transaction for good: no number is used twice by one coordinator, nor after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TxnId {
    /// The coordinator's time when it began.
    pub number: Time,
    /// Who decides it.
    pub coordinator: NodeId,
}

/// What a transaction does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Moves money between accounts.
    Transfer {
        /// The account that pays.
        from: i64,
        /// The account that is paid.
        to: i64,
        /// How much.
        amount: i64,
    },
    /// Decides what clients call by this number.
    Named(i64),
}

/// A transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Txn {
    /// Its name.
    pub id: TxnId,
    /// What it does.
    pub work: Work,
}

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    /// It takes effect at this time.
    Commit(Time),
    /// It never happened.
    Abort,
}

/// Why a participant votes no.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum No {
    /// Another transaction holds what this one needs.
    Conflict,
    /// The account does not have so much.
    Overdrawn,
    /// A client told it to.
    Told,
    /// The transaction was given up before it was heard of.
    GivenUp,
}

impl No {
    /// The reason for people.
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Conflict => "another transaction is under way there",
            Self::Overdrawn => "the account does not have so much",
            Self::Told => "a participant was told to vote no",
            Self::GivenUp => "a participant had given up waiting",
        }
    }
}
