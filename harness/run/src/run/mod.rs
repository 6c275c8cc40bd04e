//! Runs a case: starts the cluster, drives clients and faults, and stores the result.

pub mod cluster;
pub mod cluster_steps;
pub mod code_coverage;
pub mod executor;
pub mod greeting;
pub mod needs;
pub mod panics;
mod prepared_data;
pub mod runner;
pub mod shortcuts;
pub mod test_data;
pub mod trial;
