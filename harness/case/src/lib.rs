//! From a command line or a suite to a validated case, and the backends that prepare its
//! environment.

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod backends;
pub mod case;
pub mod cli;
pub mod compat;
pub mod suite;

#[cfg(test)]
harness_config::define_version!("test");
