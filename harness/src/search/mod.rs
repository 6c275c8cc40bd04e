//! Searches for failing cases, and minimizes them.
//!
//! ```text
//!   strategy --case--> runner --observation--+--> strategy
//!                                            '--> journal --> shrink --> summary, merge
//! ```
//!
//! [`hunt`] is the same loop for every system and environment.

mod capacity;
mod confirm;
pub(crate) mod corpus_directory;
mod coverage;
pub(crate) mod directory;
pub(crate) mod explain;
mod features;
pub(crate) mod finding;
mod grouping;
pub(crate) mod hunt;
pub(crate) mod journal;
pub(crate) mod known;
pub mod matrix;
pub(crate) mod matrix_coverage;
pub(crate) mod merge;
pub(crate) mod migrate;
pub(crate) mod observation;
pub(crate) mod pool;
pub(crate) mod profile;
mod recipe;
mod relative_targets;
pub(crate) mod runner;
pub mod shard;
pub(crate) mod shrink;
pub(crate) mod strategies;
mod subject;
pub(crate) mod summary;
mod suspicious;
mod symptom;
pub mod tally;
mod triage;
mod violations;
mod workers;

pub(crate) use capacity::{Capacity, Purpose};
