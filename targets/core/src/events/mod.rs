//! Events of real nodes, which are seen without instrumenting them, and at which faults can be
//! injected.
//!
//! ```text
//!   disk, log, packet switch, engine --Event--> EventHub --fired--> engine --release--> disk
//! ```
//!
//! An [`Event`] is also a pattern: `*` in its text stands for whatever differs between runs.

mod hub;
mod pattern;

pub use hub::{ArmedTrigger, EventCount, EventHub, Trigger};
pub use hub::{HeldOperation, HitOperation, Release};
pub use pattern::{mask_line, mask_message, mask_path};

pub use pattern::path_matches;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Something that a node does.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Event {
    /// An operation on a file, which can be held.
    File {
        /// Whether the operation has been done.
        is_after: bool,
        /// Which.
        operation: FileOperation,
        /// Below the data directory; of a rename, the new path. Empty for any file.
        path: String,
    },
    /// It logs a line.
    Log {
        /// The line, or a part of it.
        text: String,
    },
    /// It opens a TCP connection to another node.
    Connection {
        /// The other node's port.
        port: u16,
    },
    /// It receives much data from another node at once, such as a snapshot.
    Transfer,
    /// It becomes the leader.
    Election,
    /// Its native program calls a function, which can be held.
    Call {
        /// The name, or its end.
        function: String,
    },
}

/// What is done to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
#[expect(missing_docs, reason = "these are the system calls of the same names")]
pub enum FileOperation {
    Write,
    Fsync,
    Rename,
    Unlink,
    Truncate,
    Read,
    Open,
    /// Of a file, a directory or a link.
    Create,
    /// `fallocate`.
    Allocate,
}

impl FileOperation {
    /// The operations that are an event both before and after they are done.
    pub const ALL: [Self; 5] =
        [Self::Write, Self::Fsync, Self::Rename, Self::Unlink, Self::Truncate];

    /// The others. They store no data, so the moment after one is like that before the next event.
    pub const ONLY_BEFORE: [Self; 4] = [Self::Read, Self::Open, Self::Create, Self::Allocate];

    /// The last event of this operation on a file, from which a trigger can count.
    pub fn last_event(self, path: &str) -> Event {
        Event::File { is_after: Self::ALL.contains(&self), operation: self, path: path.to_owned() }
    }

    /// Its name in scenarios.
    pub fn name(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::Fsync => "fsync",
            Self::Rename => "rename",
            Self::Unlink => "unlink",
            Self::Truncate => "truncate",
            Self::Read => "read",
            Self::Open => "open",
            Self::Create => "create",
            Self::Allocate => "allocate",
        }
    }
}

/// A change in the life of a node, from which a trigger counts its events. It tells the rare syncs
/// of a failover, for example, from the ordinary ones of the same file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Context {
    /// Any node has become the leader.
    Election,
    /// It has connected to another node, or a fault of its links has ended.
    Reconnection,
    /// It has started again.
    Restart,
}

impl Context {
    pub const ALL: [Self; 3] = [Self::Election, Self::Reconnection, Self::Restart];

    /// As a scenario names it after `since`.
    pub fn words(self) -> &'static str {
        match self {
            Self::Election => "an election",
            Self::Reconnection => "a reconnection",
            Self::Restart => "a restart",
        }
    }
}

/// Damage to a file of a node that does not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum FileDamage {
    /// One bit is inverted.
    FlipBit,
    /// The end is cut off.
    Truncate,
    /// A block holds what it held before a recent write.
    LostWrite,
    /// A chunk holds bytes from elsewhere in the node's files.
    MisdirectedWrite,
}

impl Event {
    /// Whether it is an operation on a file.
    pub fn is_of_file(&self) -> bool {
        matches!(self, Self::File { .. })
    }

    /// Whether the node can be made to wait at it.
    pub fn can_be_held(&self) -> bool {
        matches!(self, Self::File { .. } | Self::Call { .. })
    }

    /// Whether an error can be returned in its place.
    pub fn can_fail(&self) -> bool {
        matches!(self, Self::File { is_after: false, .. })
    }

    /// Whether this pattern stands for that event.
    fn matches(&self, event: &Self) -> bool {
        match (self, event) {
            (
                Self::File { is_after, operation, path },
                Self::File { is_after: after, operation: done, path: real },
            ) => (is_after, operation) == (after, done) && path_matches(path, real),
            (Self::Log { text }, Self::Log { text: line }) => pattern::line_matches(text, line),
            _ => self == event,
        }
    }

    /// The pattern of all events like this one; nothing for a log line without words.
    fn masked(&self) -> Option<Self> {
        Some(match self {
            &Self::File { is_after, operation, ref path } => {
                Self::File { is_after, operation, path: mask_path(path) }
            }
            Self::Log { text } => {
                Self::Log { text: Some(mask_line(text)).filter(|text| text.len() > 3)? }
            }
            // Calls are seen only while a trigger waits for them, so they are not counted.
            Self::Call { .. } => return None,
            other => other.clone(),
        })
    }
}

/// As a scenario names it.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { is_after, operation, path } => {
                let moment = if *is_after { "after" } else { "before" };
                let space = if path.is_empty() { "" } else { " " };
                write!(f, "{moment} {}{space}{path}", operation.name())
            }
            Self::Log { text } => write!(f, "after log \"{text}\""),
            Self::Connection { port } => write!(f, "after connect {port}"),
            Self::Call { function } => write!(f, "before call \"{function}\""),
            Self::Transfer => f.write_str("after transfer"),
            Self::Election => f.write_str("after election"),
        }
    }
}
