//! The `set` interface: sets that elements are added to, one for each key.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `add` | an element | the argument | nobody knows |
//! | `read` | | the list of all elements | nothing happened |

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SetRequest {
    /// Add an element.
    Add {
        /// Which set.
        key: i64,
        /// The element.
        element: i64,
    },
    /// All elements.
    Read {
        /// Which set.
        key: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<SetRequest> {
    let key = op.key?;
    match (op.f, &op.value) {
        ("add", Datum::Int(element)) => Some(SetRequest::Add { key, element: *element }),
        ("read", _) => Some(SetRequest::Read { key }),
        _ => None,
    }
}
