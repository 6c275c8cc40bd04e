//! The `log` interface: append-only logs, one for each key.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `append` | a value | its offset, from 0 | nobody knows |
//! | `poll` | the offset to begin at | `[[offset, value], ...]` | nothing happened |
//!
//! A poll is answered with the next entries, at most [`POLL_MAX`] of them, and with none at the
//! end.

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// The most entries that one answer has.
pub const POLL_MAX: usize = 100;

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogRequest {
    /// Add an entry at the end.
    Append {
        /// To which log.
        key: i64,
        /// The entry.
        value: i64,
    },
    /// The next entries.
    Poll {
        /// Of which log.
        key: i64,
        /// The first offset wanted.
        from: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<LogRequest> {
    let key = op.key?;
    match (op.f, &op.value) {
        ("append", Datum::Int(value)) => Some(LogRequest::Append { key, value: *value }),
        ("poll", Datum::Int(from)) => Some(LogRequest::Poll { key, from: *from }),
        _ => None,
    }
}

/// The poll that continues after these entries; nothing at the end of the log.
pub fn next_poll(poll: &Op, entries: &Datum) -> Option<Op> {
    let last = entries.to_json().as_array()?.last()?.get(0)?.as_i64()?;
    Some(Op { value: Datum::Int(last.checked_add(1)?), ..poll.clone() })
}
