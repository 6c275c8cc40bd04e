//! Runs a case: starts the cluster, drives clients and faults, checks the history, and stores the
//! result.

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod cluster;
pub mod cluster_steps;
pub mod code_coverage;
pub mod executor;
pub mod greeting;
pub mod masking;
pub mod model_processes;
pub mod needs;
pub mod panics;
mod prepared_data;
pub mod runner;
mod setup_cache;
pub mod shortcuts;
pub mod test_data;
pub mod trial;
mod value_paths;
pub mod verdict;

#[cfg(test)]
harness_config::define_version!("test");
