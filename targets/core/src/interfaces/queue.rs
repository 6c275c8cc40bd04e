//! The `queue` interface: queues, one for each key. What comes in first goes out first.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `enqueue` | a value | the argument | nobody knows |
//! | `dequeue` | | the value taken out, nil if the queue was empty | nobody knows |

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueRequest {
    /// Put a value in.
    Enqueue {
        /// Into which queue.
        key: i64,
        /// The value.
        value: i64,
    },
    /// Take the first value out.
    Dequeue {
        /// Of which queue.
        key: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<QueueRequest> {
    let key = op.key?;
    match (op.f, &op.value) {
        ("enqueue", Datum::Int(value)) => Some(QueueRequest::Enqueue { key, value: *value }),
        ("dequeue", _) => Some(QueueRequest::Dequeue { key }),
        _ => None,
    }
}
