//! What the nodes say to one another and write to disk.
//!
//! ```text
//!   candidate --Poll--> all        would you promise?           phase 0: binds nobody
//!             --Prepare--> all     promise, for every slot      phase 1, once for all slots
//!   leader    --Accept--> all      these commands, these slots  phase 2, pipelined
//!             --Install--> one     the state, for who lacks too much
//!   no records --Hello, Return--> all                           see `rejoin`
//! ```
//!
//! Every message names the ballot that it belongs to, and the lives that its sender knows of. A
//! leader's messages carry a [`Stamp`] that the answer returns: so a leader knows which of its
//! messages were heard, and counts its lease from the moment when the question was *sent*.

use crate::machine::Store;
use crate::parts::lives::Lives;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::Request;
use targets_core::links::NodeId;

/// A place in the replicated log. The first one is 1; 0 stands before everything.
pub type Slot = u64;

/// What proposals are ordered by. No two nodes ever share one.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Ballot {
    /// Higher than every round that its proposer had heard of. Round 0 is nobody's.
    pub round: u64,
    /// Its proposer.
    pub node: NodeId,
}

impl Ballot {
    /// The same as one number, in a cluster of so many nodes.
    pub(super) fn number(self, nodes: usize) -> u64 {
        self.round * nodes as u64 + u64::from(self.node.0)
    }
}

/// What a slot does when its turn comes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Nothing: it fills a gap.
    Noop,
    /// What a client asked for.
    Do(Request),
}

impl Command {
    /// An upper bound of its size on the wire.
    pub fn bytes_max(&self) -> usize {
        match self {
            Self::Noop => 1,
            Self::Do(request) => 1 + request.bytes_max(),
        }
    }
}

/// What an acceptor accepted for a slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// In which ballot.
    pub ballot: Ballot,
    /// The proposed command.
    pub command: Command,
}

/// The state after all slots up to one of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The last slot whose effect it holds.
    pub up_to: Slot,
    /// The state.
    pub store: Store,
}

/// A leader's mark on what it sends, returned by the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// Counts the messages that this leader sent in its ballot, from one.
    pub sequence: u64,
    /// When it was sent, on the leader's own clock. It means nothing to anybody else.
    pub sent_ns: u64,
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The ballot that it belongs to.
    pub ballot: Ballot,
    /// Which lives of the nodes its sender knows of.
    pub lives: Lives,
    /// What it says.
    pub body: Body,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Would you promise me something now? The ballot is the highest that the sender knows.
    Poll {
        /// Names the question: when it was asked, on the sender's clock.
        asked_ns: u64,
        /// Up to here the sender knows what was chosen.
        chosen: Slot,
    },
    /// The answer is yes; it binds nobody. The ballot is the highest that the sender promised.
    PollReply {
        /// The question.
        asked_ns: u64,
    },
    /// Phase 1a, for all slots: promise to accept nothing of a lower ballot.
    Prepare {
        /// Up to here the sender knows what was chosen.
        chosen: Slot,
    },
    /// Phase 1b. The promise is on disk.
    Promise {
        /// Everything that the sender has accepted behind the slot that the question named.
        accepted: Vec<(Slot, Accepted)>,
        /// How long an earlier leader may still rely on the sender.
        lease_left_ns: u64,
    },
    /// Phase 2a: accept these commands; without any, a sign of life.
    Accept {
        /// Returned by the answer.
        stamp: Stamp,
        /// The slot of the first command.
        first: Slot,
        /// The commands of that slot and those behind it.
        commands: Vec<Command>,
        /// Up to here everything is chosen.
        chosen: Slot,
    },
    /// Replace everything up to the snapshot's end.
    Install {
        /// Returned by the answer.
        stamp: Stamp,
        /// The state.
        snapshot: Box<Snapshot>,
    },
    /// Phase 2b. What was accepted is on disk.
    Accepted {
        /// The question's mark.
        stamp: Stamp,
        /// The first slot that the question was about.
        first: Slot,
        /// The last slot that was accepted because of it; before `first` if there was none.
        last: Slot,
        /// Up to here nothing is missing: it was accepted in this ballot, or is known to be chosen.
        held: Slot,
    },
    /// The question's ballot is too low. The ballot is the one that the sender has promised.
    Refused,
    /// My disk is empty. Do you know why?
    Hello {
        /// Names the question.
        nonce: u64,
    },
    /// The answer.
    HelloReply {
        /// The question's name.
        nonce: u64,
        /// Whether the sender knows what it has promised and accepted.
        member: bool,
        /// Whether it has never promised anything.
        untouched: bool,
    },
    /// I had a former life and begin another one. What may I have done?
    Return {
        /// Names the question.
        nonce: u64,
    },
    /// The answer. The ballot is the highest that the sender has promised, and that the other one
    /// has begun another life is on the sender's disk.
    Welcome {
        /// The question's name.
        nonce: u64,
        /// Up to here the sender knows what was chosen.
        chosen: Slot,
        /// Everything that it has accepted behind that.
        accepted: Vec<(Slot, Accepted)>,
    },
}

/// What a node writes to disk. Recovery reads the records in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// Nothing of a lower ballot is accepted from here on.
    Promised(Ballot),
    /// A slot's command was accepted, in place of what was accepted for it before.
    Accepted(Slot, Accepted),
    /// Up to here, what was accepted is what was chosen.
    Chosen(Slot),
    /// The state up to a slot, where a checkpoint begins.
    Snapshot(Box<Snapshot>),
    /// The lives known of, in place of those recorded before.
    Lives(Lives),
    /// The node has returned without its disk and promises nothing before it knows what was chosen
    /// up to here.
    Owes(Slot),
}
