//! History in, verdict out.
//!
//! This crate holds the one record that everything is derived from, the [`history`], and the
//! checkers that decide whether a history keeps a promise. It is pure: no clock, no network, no
//! async runtime, no random-state maps. A budget is counted in work, or cancelled from outside
//! through a flag; a checker never looks at the time.
//!
//! ```
//! use checkers::linearizable::{self, Object, Semantics};
//!
//! let lines = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","value":1}
//! {"index":1,"time":2,"process":0,"type":"ok","f":"write","value":1}
//! {"index":2,"time":3,"process":1,"type":"invoke","f":"read"}
//! {"index":3,"time":4,"process":1,"type":"ok","f":"read","value":null}
//! "#;
//! let history = checkers::history::jsonl::read(lines.as_bytes(), "example")?.history;
//! let (semantics, budget) = (Semantics::STRICT, Default::default());
//! let result = linearizable::check("a register", &history, Object::Register, &semantics, &budget);
//! assert_eq!(result.verdict.word(), "invalid");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`history::import`] reads the formats of other tools. The checkers are in [`linearizable`],
//! [`transactions`], [`consistency`] and [`invariants`]; [`linearizable::Model`] describes an
//! object of your own. To record a history, use `tribunal::Test`.
//!
//! ```text
//!   history.jsonl --> history::jsonl --> History --> pairing --> checker --> Verdict + Evidence
//! ```

mod api;
#[doc(hidden)]
pub mod audit;
pub mod consistency;
#[doc(hidden)]
pub mod contrast;
pub mod elections;
pub mod final_state;
pub mod invariants;
pub mod liveness;
#[doc(hidden)]
pub mod logins;
#[doc(hidden)]
pub mod majority;
pub mod progress;
#[doc(hidden)]
pub mod ranges;
pub mod recovery;
mod roll_call;
#[doc(hidden)]
pub mod signature;
pub mod user_checker;
#[doc(hidden)]
pub mod value_path;

pub use api::*;
