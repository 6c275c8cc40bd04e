//! What nodes say to one another.

use crate::parts::data::Snapshot;
use crate::parts::history::{Entry, Position};
use crate::parts::observed::Word;
use serde::{Deserialize, Serialize};

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To or from the observer.
    Watch(Word),
    /// Down the chain: this comes next. Without entries it is a sign of life.
    Forward {
        /// Of the view.
        epoch: u64,
        /// What comes before.
        after: Position,
        /// What comes next.
        entries: Vec<Entry>,
        /// Up to here the whole chain has it.
        committed: u64,
    },
    /// Down the chain: this is everything.
    Copy {
        /// Of the view.
        epoch: u64,
        /// The state.
        snapshot: Snapshot,
    },
    /// Up the chain: what the sender has, and what everybody has.
    Stored {
        /// Of the view.
        epoch: u64,
        /// Up to here the sender has the same.
        index: u64,
        /// Up to here the whole chain has it.
        committed: u64,
    },
    /// Up the chain: something is missing between what the sender has and what it was sent.
    Missing {
        /// Of the view.
        epoch: u64,
        /// Places from which it could go on. If they are unknown, it needs a copy.
        known: Vec<Position>,
    },
    /// To the tail: up to where does everybody have everything?
    Ask {
        /// Of the view.
        epoch: u64,
        /// Returned by the answer.
        round: u64,
    },
    /// From the tail.
    Newest {
        /// Of the view.
        epoch: u64,
        /// The question's.
        round: u64,
        /// Up to here.
        index: u64,
    },
}
