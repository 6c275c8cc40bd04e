//! The `consensus` interface: one value is decided for each key, once and for all.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `propose` | a value | the value that is decided, its own or another's | nobody knows |
//! | `learn` | | the decided value, nil if nothing is known to be decided | nothing happened |

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConsensusRequest {
    /// Let something be decided, this if nothing is yet.
    Propose {
        /// What is to be decided.
        key: i64,
        /// The proposal.
        value: i64,
    },
    /// What was decided?
    Learn {
        /// What was to be decided.
        key: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<ConsensusRequest> {
    let key = op.key?;
    match (op.f, &op.value) {
        ("propose", Datum::Int(value)) => Some(ConsensusRequest::Propose { key, value: *value }),
        ("learn", _) => Some(ConsensusRequest::Learn { key }),
        _ => None,
    }
}
