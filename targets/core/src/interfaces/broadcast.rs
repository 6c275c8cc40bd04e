//! The `broadcast` interface: a message that one node is given reaches all nodes.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `broadcast` | a message | the argument | nobody knows |
//! | `read` | | the messages that this node has | nothing happened |
//!
//! To a node, the messages are one set, so it gets the requests of `set`.

use super::set::SetRequest;
use checkers_core::history::{Datum, Op};

/// The operation as a request to a node; nothing if the interface has none for it.
pub fn request(op: &Op) -> Option<SetRequest> {
    match (op.f, &op.value) {
        ("broadcast", Datum::Int(message)) => Some(SetRequest::Add { key: 0, element: *message }),
        ("read", _) => Some(SetRequest::Read { key: 0 }),
        _ => None,
    }
}
