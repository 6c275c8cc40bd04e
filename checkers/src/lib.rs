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

mod api;
#[doc(hidden)]
pub mod audit;
pub mod consistency;
pub mod elections;
pub mod final_state;
pub mod invariants;
pub mod liveness;
#[doc(hidden)]
pub mod logins;
#[doc(hidden)]
pub mod majority;
pub mod progress;
pub mod recovery;
mod roll_call;
#[doc(hidden)]
pub mod signature;
pub mod user_checker;

pub use api::*;
