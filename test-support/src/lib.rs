//! What the tests, benchmarks and fuzz targets of several crates share.

#![allow(missing_docs, missing_debug_implementations, reason = "only tests use this crate")]

pub mod oracle;
pub mod prerequisite;
pub mod random;
pub mod registers;
pub mod survive;
pub mod test_history;
pub mod transactions;

// `test_history` takes these from its parent, because `checkers-core` compiles it too: the unit
// tests of a crate cannot exchange its types with another crate.
use checkers_core::{history, service};
