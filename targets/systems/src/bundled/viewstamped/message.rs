//! What nodes say to one another, and what they write to disk.
//!
//! ```text
//!   backup   --StartViewChange--> all          I miss the primary: binds nobody
//!            --DoViewChange--> next primary    this is how far my log goes
//!   primary  --Prepare--> all                  what comes next, and how far all is committed
//!   backup   --PrepareOk--> primary            I have it on disk
//!   any      --GetState--> one <--NewState--   what I miss
//!   no disk  --Hello, Recovery--> all          see `recovery`
//! ```
//!
//! The paper has two more. Its `StartView` is the first `Prepare` of a view here, whose entry
//! begins the view; its `Commit` is a `Prepare` without entries.

use crate::parts::data::{Saved, Snapshot};
use crate::parts::history::{Entry, Position};
use crate::parts::lives::Lives;
use serde::{Deserialize, Serialize};

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The view that its sender is in.
    pub view: u64,
    /// Which lives of the nodes its sender knows of.
    pub lives: Lives,
    /// What it says.
    pub body: Body,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// The sender wants a later view. It promises nothing yet.
    StartViewChange {
        /// That view.
        wanted: u64,
    },
    /// To the primary of a view that is to begin: the sender obeys nobody of an earlier one.
    DoViewChange {
        /// Where its log ends.
        last: Position,
    },
    /// From the primary: this comes next. Without entries it is a sign of life.
    Prepare {
        /// What comes before.
        after: Position,
        /// What comes next.
        entries: Vec<Entry>,
        /// Up to here a majority has everything.
        committed: u64,
    },
    /// To the primary: what is on the sender's disk.
    PrepareOk {
        /// Up to here it is what the primary has.
        index: u64,
    },
    /// Something is missing.
    GetState {
        /// Places from which the sender could go on. If they are unknown, it needs a snapshot.
        known: Vec<Position>,
    },
    /// The answer.
    NewState(State),
    /// My disk is empty. Do you know why?
    Hello {
        /// Names the question.
        nonce: u64,
    },
    /// The answer.
    HelloReply {
        /// The question's name.
        nonce: u64,
        /// Whether the sender knows what it has promised.
        is_member: bool,
    },
    /// I have lost my disk, and begin another life. Which view are you in?
    Recovery {
        /// Names the question.
        nonce: u64,
    },
    /// The answer is the message's view. That the other node begins another life is on disk.
    RecoveryResponse {
        /// The question's name.
        nonce: u64,
    },
}

/// What somebody misses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// The next entries.
    Entries {
        /// What comes before.
        after: Position,
        /// Those behind it.
        entries: Vec<Entry>,
    },
    /// Everything that is done.
    Snapshot(Snapshot),
}

/// What a node writes to disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// It obeys nobody of an earlier view from here on.
    View(u64),
    /// Something of the data.
    Data(Saved),
    /// The lives known of, in place of those recorded before.
    Lives(Lives),
    /// Whether it has lost its disk and not yet got back what it may have confirmed.
    Behind(bool),
}
