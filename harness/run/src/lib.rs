//! Runs one case (`run`), and checks its history (`verdict`).

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod compat;
pub mod run;
pub mod verdict;

#[cfg(test)]
harness_config::define_version!("test");
