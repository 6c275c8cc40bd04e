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
    /// From the observer to a primary: somebody else is to take over. Take no more requests.
    HandOver {
        /// In this epoch.
        epoch: u64,
    },
    /// To the observer: the sender has stopped.
    HandedOver {
        /// In this epoch.
        epoch: u64,
    },
    /// From the primary: this comes next. Without entries it is a sign of life.
    Entries {
        /// The primary's.
        epoch: u64,
        /// Names the message, to be returned.
        round: u64,
        /// What comes before.
        after: Position,
        /// What comes next.
        entries: Vec<Entry>,
        /// Up to here clients may see it.
        committed: u64,
    },
    /// From the primary: this is everything.
    Copy {
        /// The primary's.
        epoch: u64,
        /// Names the message, to be returned.
        round: u64,
        /// The state.
        snapshot: Snapshot,
    },
    /// From a backup: everything up to here is on its disk, and the same as the primary's.
    Stored {
        /// The primary's.
        epoch: u64,
        /// The message that it answers.
        round: u64,
        /// Up to here.
        index: u64,
    },
    /// From a backup: something is missing between what it has and what it was sent.
    Missing {
        /// The primary's.
        epoch: u64,
        /// The message that it answers.
        round: u64,
        /// Places from which it could go on. If the primary has none of them, it needs a copy.
        known: Vec<Position>,
    },
    /// There is a later epoch than that of the message.
    Outdated {
        /// The sender's.
        epoch: u64,
    },
}
