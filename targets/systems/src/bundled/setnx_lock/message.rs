//! What servers are told, what they answer, and what they write down.

use serde::{Deserialize, Serialize};

/// Names an attempt of a client library, so that late answers to others are not taken for its own.
pub type CallId = u64;

/// What each lock's key holds, and for how many nanoseconds more, if not for ever.
pub type Keys = Vec<(i64, i64, Option<u64>)>;

/// What a server is told to do. `Set` with `expires` is `SET lock token NX PX expiry`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Set the key of a lock if it is not there.
    Set {
        /// The lock.
        lock: i64,
        /// A random number that names the holder.
        token: i64,
        /// Whether the key expires. Without, [`Command::Extend`] has to follow.
        expires: bool,
    },
    /// Let the key live for the whole time again if it still has this value.
    Extend {
        /// The lock.
        lock: i64,
        /// Its value.
        token: i64,
    },
    /// Delete the key if it still has this value.
    Delete {
        /// The lock.
        lock: i64,
        /// Its value.
        token: i64,
    },
    /// Delete the key, whatever it holds, and set it. Only [`super::Bug::AllTakeTheExpired`] asks
    /// for it.
    Overwrite {
        /// The lock.
        lock: i64,
        /// Its new value.
        token: i64,
    },
    /// Change what the lock guards.
    Write {
        /// The lock.
        lock: i64,
        /// The new value.
        value: i64,
    },
    /// What the lock guards.
    Read {
        /// The lock.
        lock: i64,
    },
}

/// What a server answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Done.
    Yes,
    /// The key is there already, or is not there, or has another value.
    No,
    /// The key is there, and its time is over. Only [`super::Bug::AllTakeTheExpired`] says so.
    Expired,
    /// The guarded value.
    Value(Option<i64>),
}

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SetnxMessage {
    /// A client library to a server.
    Command {
        /// The attempt that it belongs to.
        call: CallId,
        /// What to do.
        command: Command,
    },
    /// A server to a client library.
    Answer {
        /// The attempt that it belongs to.
        call: CallId,
        /// How it went.
        answer: Answer,
    },
    /// The primary lives, and this is what it holds.
    Copy {
        /// Of this primary's time.
        epoch: u64,
        /// What each lock's key holds.
        locks: Keys,
        /// What the locks guard.
        values: Vec<(i64, i64)>,
    },
    /// Let me be the primary of this time.
    Candidate {
        /// Later than every one that the candidate knows.
        epoch: u64,
    },
    /// Be it.
    Vote {
        /// The time that was asked for.
        epoch: u64,
    },
}

/// What is written to disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SetnxRecord {
    /// The key of a lock holds this, or is gone.
    Lock {
        /// The lock.
        lock: i64,
        /// Its value.
        token: Option<i64>,
        /// Whether it expires.
        expires: bool,
    },
    /// A lock guards this.
    Value {
        /// The lock.
        lock: i64,
        /// The value.
        value: i64,
    },
    /// The node gave its vote for this time, or saw its primary.
    Epoch(u64),
}
