//! What nodes say to one another, and what they write to disk.

use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;

/// Names a chunk for ever.
pub type ChunkId = u64;

/// Names a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FileName {
    /// It is appended to.
    Log(i64),
    /// It is written whole.
    Whole(i64),
}

/// What the master knows of a chunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    /// Copies of a former version count for nothing.
    pub version: u64,
    /// The nodes that have it; the first one gives records their places.
    pub copies: Vec<NodeId>,
}

/// A message between nodes. A `call` names what a client waits for, and comes back with the answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To the master: a sign of life.
    Alive,
    /// To the master: where is a file?
    Locate {
        /// The call.
        call: u64,
        /// The file.
        file: FileName,
        /// Whether it is to be made if there is none.
        make: bool,
    },
    /// The answer; nothing if there is no such file.
    Located {
        /// The call.
        call: u64,
        /// Its chunk.
        file: Option<(ChunkId, Chunk)>,
    },
    /// To the master: a chunk that no name leads to.
    Create {
        /// The call.
        call: u64,
    },
    /// The answer.
    Created {
        /// The call.
        call: u64,
        /// The chunk.
        id: ChunkId,
        /// Where it is to be.
        copies: Vec<NodeId>,
    },
    /// To the master: this name leads to that chunk from now on.
    Rename {
        /// The call.
        call: u64,
        /// The name.
        to: FileName,
        /// The chunk.
        id: ChunkId,
        /// Where it is.
        copies: Vec<NodeId>,
        /// Where the name must have led so far, if that matters.
        expected: Option<ChunkId>,
    },
    /// The answer.
    Renamed {
        /// The call.
        call: u64,
        /// Whether it was done.
        done: bool,
    },
    /// To the master: not every copy of this version answers.
    Silent {
        /// The chunk.
        id: ChunkId,
        /// The version.
        version: u64,
    },
    /// From the master: store nothing more of a version before this one. What do you have?
    Fence {
        /// The chunk.
        id: ChunkId,
        /// The next version.
        next: u64,
    },
    /// The answer.
    Holding {
        /// The chunk.
        id: ChunkId,
        /// The next version.
        next: u64,
        /// The version of the sender's copy; nothing if it has none.
        version: Option<u64>,
    },
    /// From the master: you come first in this version. Bring the others to the same.
    Lead {
        /// The chunk.
        id: ChunkId,
        /// What it is now.
        chunk: Chunk,
    },
    /// To a copy: this is all of it.
    Copy {
        /// The chunk.
        id: ChunkId,
        /// The version.
        version: u64,
        /// The records.
        records: Vec<i64>,
    },
    /// The answer: it is on disk.
    Copied {
        /// The chunk.
        id: ChunkId,
        /// The version.
        version: u64,
    },
    /// To the master: all copies of this version are the same, and may be used.
    Ready {
        /// The chunk.
        id: ChunkId,
        /// The version.
        version: u64,
    },
    /// From the master: no name leads to that chunk any more.
    Delete {
        /// The chunk.
        id: ChunkId,
    },
    /// To the first copy: add a record.
    Append {
        /// The call.
        call: u64,
        /// The chunk.
        id: ChunkId,
        /// The version that the sender knows.
        version: u64,
        /// The record.
        record: i64,
    },
    /// The answer.
    Appended {
        /// The call.
        call: u64,
        /// Whether all copies have it. If not, another try may add it a second time.
        done: bool,
    },
    /// To the other copies: the record of this place.
    Store {
        /// The chunk.
        id: ChunkId,
        /// The version.
        version: u64,
        /// How many records come before.
        place: u64,
        /// The record.
        record: i64,
    },
    /// The answer: it is on disk, with all before.
    Stored {
        /// The chunk.
        id: ChunkId,
        /// The version.
        version: u64,
        /// How many records there are.
        place: u64,
    },
    /// To a copy: this is a file that was written whole.
    Put {
        /// The call.
        call: u64,
        /// The chunk.
        id: ChunkId,
        /// The records.
        records: Vec<i64>,
    },
    /// The answer: it is on disk.
    HasPut {
        /// The call.
        call: u64,
        /// The chunk.
        id: ChunkId,
    },
    /// To a copy: what is in it?
    Get {
        /// The call.
        call: u64,
        /// The chunk.
        id: ChunkId,
        /// The version, if the file is appended to. Then the first copy has to be asked, which
        /// knows what all of them have.
        version: Option<u64>,
    },
    /// The answer; nothing if it is not there.
    Got {
        /// The call.
        call: u64,
        /// The records.
        records: Option<Vec<i64>>,
    },
}

/// What a node writes to disk. The first five are the master's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// This name leads there.
    Name(FileName, ChunkId),
    /// Nothing has this name.
    NoName(FileName),
    /// What a chunk is. Its number is taken; version 0 has no copies yet.
    Chunk(ChunkId, Chunk),
    /// No name leads to a chunk any more.
    Gone(ChunkId),
    /// A version of a chunk is begun, and may come onto some disk.
    Begun(ChunkId, u64),
    /// All of a copy, with its version.
    Copy(ChunkId, u64, Vec<i64>),
    /// A copy has one more record.
    Added(ChunkId, i64),
    /// A copy stores nothing more of a version before this one.
    Fenced(ChunkId, u64),
    /// A copy is deleted.
    Deleted(ChunkId),
}
