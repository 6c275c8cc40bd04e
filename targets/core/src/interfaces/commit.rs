//! The `commit` interface: transactions that every node takes part in. All decide alike.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `vote` | `[txn, "yes"]` or `[txn, "no"]` | the argument | nobody knows |
//! | `decide` | `txn` | `[txn, "commit"]` or `[txn, "abort"]` | nobody knows |
//! | `outcome` | `txn` | the same, or refused if nothing is known | nothing happened |
//!
//! `vote` tells the node that is asked what it is to say when it is asked whether it can commit.
//! `decide` lets the transaction be decided; `outcome` asks what this node knows of it.
//! A node that was not told how to vote says yes.

use super::Value;
use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommitRequest {
    /// Say this when you are asked whether you can commit.
    Vote {
        /// The transaction.
        txn: i64,
        /// Yes or no.
        yes: bool,
    },
    /// Let the transaction be decided.
    Decide {
        /// The transaction.
        txn: i64,
    },
    /// What was decided?
    Outcome {
        /// The transaction.
        txn: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<CommitRequest> {
    match (op.f, &op.value) {
        ("vote", Datum::Json(json)) => {
            let [txn, vote] = json.as_array()?.as_slice() else { return None };
            let yes = match vote.as_str()? {
                "yes" => true,
                "no" => false,
                _ => return None,
            };
            Some(CommitRequest::Vote { txn: txn.as_i64()?, yes })
        }
        ("decide", Datum::Int(txn)) => Some(CommitRequest::Decide { txn: *txn }),
        ("outcome", Datum::Int(txn)) => Some(CommitRequest::Outcome { txn: *txn }),
        _ => None,
    }
}

/// A decision as it stands in an answer.
pub fn decided(txn: i64, committed: bool) -> Value {
    let word = if committed { "commit" } else { "abort" };
    Value::List(vec![Value::Int(txn), Value::Text(word.into())])
}
