//! What nodes say to one another, and what they write to disk.

use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;

/// The number of a round. No two rounds have the same: a node counts its rounds, and draws a number
/// whenever it starts.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Ballot {
    /// Counted up by whoever begins a round.
    pub counter: u64,
    /// Who began it.
    pub node: NodeId,
    /// What that node drew when it started.
    pub life: u64,
}

/// What a key is to hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The value; nothing if the key is as good as never written.
    pub value: Option<i64>,
    /// The rounds whose changes led to it, oldest first: the last [`super::PAST_MAX`] of them. By
    /// these a coordinator knows whether a change of its own took effect.
    pub past: Vec<Ballot>,
}

/// A proposal that an acceptor accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// In which round.
    pub ballot: Ballot,
    /// What.
    pub proposal: Proposal,
}

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaxosMessage {
    /// Something about a round.
    Round(RoundMessage),
    /// A node with this mark on its disk wants to vote.
    Join {
        /// Its mark.
        mark: u64,
    },
    /// The mark that a node had when it wanted to vote for the first time.
    Joined {
        /// That mark.
        mark: u64,
    },
}

/// A message about one round of one key. An answer bears the ballot that it answers to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundMessage {
    /// The key.
    pub key: i64,
    /// The round.
    pub ballot: Ballot,
    /// What is said.
    pub body: Body,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Say what you have accepted, and promise nothing.
    Look,
    /// Promise to serve no earlier round, and say what you have accepted.
    Prepare,
    /// It is promised, if that was asked.
    Promise {
        /// What was accepted last.
        accepted: Option<Accepted>,
        /// Whether that is known to be chosen.
        chosen: bool,
    },
    /// Accept this.
    Accept(Proposal),
    /// It is accepted.
    Accepted,
    /// A later round was promised or accepted.
    Refused {
        /// Which.
        promised: Ballot,
    },
    /// A majority has accepted what this round proposed.
    Chosen,
}

/// A record on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaxosRecord {
    /// The mark of this disk.
    Mark(u64),
    /// This node votes.
    Votes,
    /// The mark that a node had when it wanted to vote for the first time.
    Joined {
        /// Which node.
        node: NodeId,
        /// Its mark.
        mark: u64,
    },
    /// What its acceptor knows of a key. A later record of the same key replaces it.
    Key {
        /// The key.
        key: i64,
        /// No earlier round is served.
        promised: Ballot,
        /// What was accepted last.
        accepted: Option<Accepted>,
    },
}
