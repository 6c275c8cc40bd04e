//! The `counter` interface: numbers that are added to, one for each key.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `add` | a number, which may be negative | the argument | nobody knows |
//! | `read` | | the sum, 0 at first | nothing happened |

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CounterRequest {
    /// Add a number.
    Add {
        /// To which counter.
        key: i64,
        /// The number.
        by: i64,
    },
    /// The sum.
    Read {
        /// Of which counter.
        key: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<CounterRequest> {
    let key = op.key?;
    match (op.f, &op.value) {
        ("add", Datum::Int(by)) => Some(CounterRequest::Add { key, by: *by }),
        ("read", _) => Some(CounterRequest::Read { key }),
        _ => None,
    }
}
