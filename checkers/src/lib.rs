//! History in, verdict out.
//!
//! This crate has the checks that need no search: [`invariants`], weaker [`consistency`] models,
//! and those of a run as a whole. The history and the verdict are in `checkers-core`; the searches
//! are in `checkers-linearizable` and `checkers-transactions`. All four are pure: no clock, no
//! network, no async runtime, no random-state maps. A budget is counted in work, or cancelled from
//! outside through a flag.
//!
//! ```text
//!   history.jsonl --> history::jsonl --> History --> pairing --> checker --> Verdict + Evidence
//! ```

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

pub mod audit;
pub mod consistency;
pub mod contrast;
pub mod elections;
pub mod final_state;
pub mod invariants;
pub mod liveness;
pub mod logins;
pub mod majority;
pub mod progress;
pub mod ranges;
pub mod recovery;
mod roll_call;
pub mod signature;
pub mod user_checker;
pub mod value_path;
