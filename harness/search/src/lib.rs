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

mod admission;
#[cfg(test)]
mod admission_tests;
mod capacity;
mod code_coverage;
mod confirm;
mod corpus;
pub mod corpus_directory;
mod coverage;
mod crash_site;
mod crash_violations;
pub mod directory;
mod earlier_findings;
pub mod explain;
#[cfg(test)]
mod fake_executor_tests;
mod fault_admission;
pub mod finding;
mod finding_record;
mod grouping;
pub mod hunt;
pub mod journal;
pub mod known;
pub mod known_file;
pub mod matrix;
pub mod matrix_coverage;
pub mod merge;
pub mod migrate;
pub mod observation;
mod page_facts;
mod pages;
mod plural;
pub mod pool;
pub mod profile;
mod rate;
mod recipe;
mod relative_targets;
pub mod reported;
pub mod runner;
mod scheduler;
mod scope;
pub mod shrink;
pub mod strategies;
mod subject;
pub mod summary;
mod suspicious;
mod symptom;
pub mod tally;
mod triage;
pub mod verify;
mod violations;
mod workers;

pub use capacity::{Capacity, Purpose};

#[cfg(test)]
harness_config::define_version!("test");
