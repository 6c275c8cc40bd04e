//! What every other part of the harness uses: settings, exit codes, terminal output and the control
//! socket.

#![allow(missing_docs, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod config;
pub mod control;
pub mod exit;
pub mod shard;
pub mod sys;
pub mod terminal;
