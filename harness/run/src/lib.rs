//! Runs one case (`run`), and checks its history (`verdict`).

#![allow(missing_debug_implementations, reason = "for types that only inner crates share")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod compat;
pub mod run;
pub mod verdict;

// What the modules of this crate import through `crate::`.
use harness_case::{backends, case, suite};
use harness_config::{config, control, exit, terminal};
use harness_store as store;

#[cfg(test)]
harness_config::define_version!("test");
