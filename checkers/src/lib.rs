//! History in, verdict out.
//!
//! This crate holds the one record that everything is derived from, the [`history`], and the
//! checkers that decide whether a history keeps a promise. It is pure: no clock, no network, no
//! async runtime, no random-state maps. A budget is counted in work, or cancelled from outside
//! through a flag; a checker never looks at the time.
//!
//! ```text
//!   history.jsonl --> history::jsonl --> History --> pairing --> checker --> Verdict + Evidence
//! ```

pub mod assertions;
pub mod budget;
mod compat;
pub mod consistency;
pub mod crashes;
pub mod elections;
pub mod final_state;
pub mod history;
pub mod integrity;
pub mod invariants;
pub mod linearizable;
pub mod liveness;
mod nearly_sorted;
pub mod progress;
pub mod provenance;
pub mod reason;
pub mod recovery;
pub mod service;
pub mod stats;
pub mod still_answering;
#[cfg(test)]
mod test_history;
pub mod transactions;
pub mod user_checker;
pub mod vacuity;
pub mod verdict;
pub mod watch;
mod words;

#[doc(hidden)]
pub use compat::sorting;

#[cfg(test)]
#[path = "../tests/support/prerequisite.rs"]
mod prerequisite;
