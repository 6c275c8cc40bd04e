//! Histories and verdicts, and the checks whose records clients and environments write.

#![allow(missing_docs, reason = "for items that are not public API")]

pub mod assertions;
pub mod budget;
pub mod check_table;
pub mod client_error;
pub mod crashes;
pub mod evidence_ops;
pub mod fault_names;
pub mod history;
pub mod integrity;
pub mod nearly_sorted;
pub mod provenance;
pub mod ranges;
pub mod reason;
pub mod service;
pub mod sorting;
pub mod stats;
pub mod still_answering;
pub mod timeline;
pub mod vacuity;
pub mod value_path;
pub mod verdict;
pub mod views;
pub mod watch;
pub mod words;

#[cfg(test)]
#[allow(dead_code, unreachable_pub, reason = "the tests of two crates share it")]
#[path = "../../../test-support/src/test_history.rs"]
mod test_history;

/// The most nodes that a run can have.
pub const CLUSTER_NODES_MAX: u8 = 32;
