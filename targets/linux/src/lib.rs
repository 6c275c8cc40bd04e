//! The Linux mechanisms behind real nodes (`linux`), a cluster of such nodes wherever they run
//! (`cluster`), and the environment of local processes (`local`).

#![allow(missing_debug_implementations, reason = "for types that only inner crates share")]

pub mod cluster;
pub mod compat;
pub mod linux;
pub mod local;

pub use targets_code as code;

// What the modules of this crate import through `crate::`.
use crate as environments;
use targets_core as core;
use targets_core::{
    address_book, connections, environment, events, inspection, interfaces, links, node,
    node_names, persistence, protocol, secrets, seed, sys, system, threads, traffic,
};

#[cfg(test)]
#[path = "../../../checkers/tests/support/prerequisite.rs"]
mod prerequisite;
