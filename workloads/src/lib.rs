//! What clients do, and which checkers judge them. Pure.
//!
//! ```
//! use checkers_core::history::{Datum, Op};
//! use workloads::generator::{Context, Generator, GeneratorExt, Next, repeat};
//!
//! let mut reads = repeat(Op { f: "read", key: Some(0), value: Datum::Nil }).limit(1);
//! let context = Context { now_ns: 0, free: &[0], threads: &[0] };
//! assert!(matches!(reads.next(&context), Next::Op { thread: 0, .. }));
//! assert_eq!(reads.next(&context), Next::Done);
//! ```
//!
//! Compose operations with [`generator`], and run them with `tribunal::Test`. [`catalogue`] lists
//! the bundled workloads.
//!
//! ```text
//!   generator   next(context) -> op | wait until | pending | done, update(event)
//!     combinators  mix, stagger, limit, phases, reserve, until ok, ...
//!   simulate    steps a generator in virtual time, for tests
//!   keys        keys that are used for a while each
//!   keyed       operations on such keys
//!   txns        transactions on them
//!   final_reads every key is looked at once more
//!   final_rounds the same, and then by everybody else
//!   choice      which node is asked: round robin, random, weights, leader, key, load
//!   workload    what a workload is, and what a run asks of it
//!   question    what its history is asked, and who answers
//!   eventual    what is asked of who only promises to agree in the end
//!   call_list   calls that take the place of a generator
//!   bundled     the workloads, a folder each
//!   catalogue   which of them there are
//! ```

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

pub mod added;
pub mod bundled;
pub mod call_list;
pub mod catalogue;
pub mod choice;
mod distribution;
pub mod eventual;
pub mod final_reads;
pub mod final_rounds;
pub mod generator;
pub mod keyed;
pub mod keys;
pub mod question;
pub mod read_back;
pub mod repetition;
pub mod simulate;
pub mod submissions;
mod templates;
pub mod txns;
pub mod user_operations;
pub mod workload;

// Former places of these modules, for programs that were written with them.
#[doc(no_inline)]
pub use bundled::*;
