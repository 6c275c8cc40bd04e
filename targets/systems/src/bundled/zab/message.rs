//! What nodes say to one another, and what they write to disk.

use crate::parts::data::{Saved, Snapshot};
use crate::parts::history::{Entry, Position};
use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The latest epoch that its sender has accepted.
    pub epoch: u64,
    /// What it says.
    pub body: Body,
}

/// Who should lead, and why. The greatest vote wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Vote {
    /// The epoch whose history that node has.
    pub current: u64,
    /// Where its history ends.
    pub last: Position,
    /// The node.
    pub leader: NodeId,
}

/// What a follower can build on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Past {
    /// Where its history ends.
    pub last: Position,
    /// Places in it. If the leader has none of them, the follower needs a snapshot.
    pub known: Vec<Position>,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// To everybody: for whom the sender votes, or whom it follows.
    Ballot {
        /// The election.
        round: u64,
        /// Its vote; of a node that has a leader, only that counts.
        vote: Vote,
        /// Whether it has no leader.
        is_looking: bool,
    },
    /// To the leader: the sender wants to follow.
    FollowerInfo,
    /// From the leader: the message's epoch is to begin.
    LeaderInfo,
    /// To the leader: the sender obeys nobody of an earlier epoch.
    AckEpoch {
        /// The epoch whose history it has.
        current: u64,
        /// That history.
        past: Past,
        /// Whether it had accepted this epoch from nobody else before.
        is_promise: bool,
    },
    /// From the leader: what the follower misses of its history.
    Sync {
        /// What comes before.
        after: Position,
        /// What comes next.
        entries: Vec<Entry>,
    },
    /// From the leader: everything that is done.
    Snapshot(Snapshot),
    /// From the leader: that was all.
    NewLeader {
        /// Where its history ends.
        last: Position,
    },
    /// To the leader: everything is on the sender's disk.
    Ack {
        /// Up to here.
        index: u64,
    },
    /// From the leader: this comes next.
    Propose {
        /// What comes before.
        after: Position,
        /// The change.
        entry: Entry,
    },
    /// From the leader: a majority has everything.
    Commit {
        /// Up to here.
        index: u64,
    },
    /// From the leader: a sign of life, to be answered with [`Body::Ack`].
    Ping {
        /// Up to here a majority has everything.
        committed: u64,
        /// What was proposed last.
        last: Position,
    },
}

/// What a node writes to disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// It obeys nobody of an earlier epoch.
    Accepted(u64),
    /// It has the history of this epoch.
    Current(u64),
    /// Something of the data.
    Data(Saved),
}
