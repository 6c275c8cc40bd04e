//! The `ids` interface: numbers that nobody else is given.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `generate` | | a number | nobody was shown one |

use checkers_core::history::Op;
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdsRequest;

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<IdsRequest> {
    (op.f == "generate").then_some(IdsRequest)
}
