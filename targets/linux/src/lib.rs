//! The Linux mechanisms behind real nodes (`linux`), a cluster of such nodes wherever they run
//! (`cluster`), and the environment of local processes (`local`).

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

pub mod cluster;
pub mod compat;
pub mod linux;
pub mod local;

#[cfg(test)]
#[path = "../../../checkers/tests/support/prerequisite.rs"]
mod prerequisite;
