//! Clients of users' systems, and the parts of a system file that they read. `clients` has a driver
//! for each protocol.

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

pub mod answer;
pub mod argument_template;
pub mod assertions;
pub mod description;
pub mod diagnosis;
pub mod drivers;
pub(crate) mod exact_json;
pub mod launch;
pub mod maelstrom;
mod node_counts;
pub mod roles;
pub mod seat;
pub(crate) mod shape;
pub mod template;
pub mod user_workload;
pub mod workload;
