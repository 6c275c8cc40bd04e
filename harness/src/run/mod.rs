//! Runs a case: starts the cluster, drives clients and faults, and stores the result.

pub(crate) mod cluster;
pub(crate) mod cluster_steps;
pub(crate) mod executor;
pub(crate) mod greeting;
pub(crate) mod needs;
pub mod panics;
mod prepared_data;
pub(crate) mod runner;
pub(crate) mod shortcuts;
pub(crate) mod test_data;
pub(crate) mod trial;
