//! The settings of a case, system files, exit codes and terminal output.

#![allow(missing_docs, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod branch;
pub mod checks;
pub mod claim;
pub mod exit;
mod flags;
pub mod jepsen_values;
pub mod shard;
mod spec;
pub mod sys;
pub mod system_file;
pub mod terminal;

pub mod toml_error;
pub mod values;

pub use spec::{CaseSpec, PartialSpec};
