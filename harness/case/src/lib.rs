//! From a command line or a suite to a validated case, and the backends that prepare its
//! environment.

#![allow(missing_debug_implementations, reason = "for types that only inner crates share")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod backends;
pub mod case;
pub mod cli;
pub mod compat;
pub mod suite;

// What the modules of this crate import through `crate::`.
use harness_config::{config, control, exit, shard, terminal};
use harness_store as store;

#[cfg(test)]
harness_config::define_version!("test");
