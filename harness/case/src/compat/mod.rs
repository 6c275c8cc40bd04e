//! The released types that describe a command line or a request.

pub mod cli;
pub mod raft_options;
pub mod request;
pub mod services;
pub mod system_file;

#[cfg(test)]
mod system_file_tests;
