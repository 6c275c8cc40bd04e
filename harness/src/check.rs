//! Checks a history that you have recorded or read yourself.
//!
//! ```
//! use tribunal::check::{Budget, Object, Semantics, check, jsonl};
//!
//! let lines = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","value":1}
//! {"index":1,"time":2,"process":0,"type":"ok","f":"write","value":1}
//! {"index":2,"time":3,"process":1,"type":"invoke","f":"read"}
//! {"index":3,"time":4,"process":1,"type":"ok","f":"read","value":null}
//! "#;
//! let history = jsonl::read(lines.as_bytes(), "example")?.history;
//! let budget = Budget::default();
//! let result = check("a register", &history, Object::Register, &Semantics::STRICT, &budget);
//! assert_eq!(result.verdict.word(), "invalid");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`check_model`] does the same for a [`Model`](crate::Model) of your own.

pub use checkers_core::budget::Budget;
pub use checkers_core::history::{Event, EventType, History, Process};
pub use checkers_core::reason::{Reason, Reasons};
pub use checkers_core::verdict::{Judgement, Verdict};
pub use checkers_linearizable::{Object, Semantics, check, check_model};

/// Reads the `history.jsonl` of a run.
pub mod jsonl {
    pub use checkers_core::history::jsonl::read;
}
