//! What nodes say to one another, and what they write down.

use super::command::{Applied, Command, Number};
use super::log::{Batch, Stamp};
use crate::parts::history::Position;
use crate::parts::observer::{News, Report, View};
use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To the controller: the sender is there, and stands so in each partition.
    Reports(Vec<Report>),
    /// From the controller: this is how it is in some partitions.
    News(Vec<(Number, News)>),
    /// To the controller: this node has everything, and the leader waits for it from now on.
    Join {
        /// In which partition.
        partition: Number,
        /// In this epoch.
        epoch: u64,
        /// The node.
        node: NodeId,
    },
    /// To a leader: what comes behind this?
    Fetch {
        /// In which partition.
        partition: Number,
        /// The leader's.
        epoch: u64,
        /// The newest place that the follower has on disk.
        last: Position,
        /// Up to here it knows that everybody in sync has it.
        committed: u64,
    },
    /// To a follower: this.
    Fetched {
        /// In which partition.
        partition: Number,
        /// The leader's.
        epoch: u64,
        /// What the follower has.
        after: Position,
        /// What comes behind it.
        batches: Vec<Batch>,
        /// Up to here everybody in sync has it.
        committed: u64,
    },
    /// To a follower: the leader does not have what it has.
    Diverged {
        /// In which partition.
        partition: Number,
        /// The leader's.
        epoch: u64,
        /// The newest place of the follower.
        last: Position,
        /// The newest place of the leader that is no later.
        to: Position,
    },
    /// To a leader: these are to be appended.
    Produce {
        /// In which partition.
        partition: Number,
        /// Which batch it is.
        stamp: Stamp,
        /// What is to be done.
        commands: Vec<Command>,
    },
    /// To a producer: that is done.
    Produced {
        /// In which partition.
        partition: Number,
        /// Which batch it was.
        stamp: Stamp,
        /// What came of its commands, one by one.
        replies: Vec<Applied>,
    },
}

/// What a node writes down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The latest epoch of a partition that the node has obeyed.
    Epoch(Number, u64),
    /// The controller's view of a partition.
    View(Number, View),
    /// A batch has this index, and nothing stands behind it.
    Batch(Number, u64, Batch),
}
