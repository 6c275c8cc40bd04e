//! Searches for failing cases, and minimizes them.
//!
//! ```text
//!   strategy --case--> runner --observation--+--> strategy
//!                                            '--> journal --> shrink --> summary, merge
//! ```
//!
//! [`hunt`] is the same loop for every system and environment.

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod analysis;
pub mod execution;
pub mod explain;
#[cfg(test)]
mod fake_executor_tests;
pub mod findings;
pub mod hunt;
pub mod merge;
pub mod output;
mod plural;
pub mod shrink;
pub mod space;
pub mod state;
pub mod strategies;

pub use crate::execution::capacity::{Capacity, Purpose};

#[cfg(test)]
harness_config::define_version!("test");
