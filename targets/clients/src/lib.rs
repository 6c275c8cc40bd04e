//! Clients of users' systems, and the parts of a system file that they read. `clients` has a driver
//! for each protocol; `targets::external` lists the other modules.

#![allow(missing_debug_implementations, reason = "for types that only inner crates share")]

pub mod answer;
pub mod assertions;
pub mod clients;
pub mod description;
pub mod diagnosis;
pub(crate) mod exact_json;
pub mod launch;
pub mod maelstrom;
mod node_counts;
pub mod roles;
pub mod seat;
pub(crate) mod shape;
pub mod template;
pub mod workload;

// What the modules of this crate import through `crate::`.
use crate as external;
use crate as environments;
use targets_core as core;
use targets_core::{
    address_book, client, interfaces, links, node, node_names, remote_client, secrets, seed,
    system, tap, threads, unconnected, user_input, vec_map,
};
use targets_docker as docker;
use targets_kubernetes as kubernetes;
use targets_linux::cluster;
use targets_ssh as ssh;
use targets_tracer::servers;

#[cfg(test)]
#[path = "../../../checkers/tests/support/prerequisite.rs"]
mod prerequisite;
