//! The contracts that systems, environments, workloads and faults share, and what implements them
//! for every protocol.
//!
//! ```text
//!   protocol     a server as a pure state machine: inputs in, effects out
//!   interfaces   requests, and what responses mean: one file each
//!   service      what a protocol declares so that it can be tested
//!   system       a system under test, whatever its type
//!   node         the driver that steps a protocol on a real machine (tokio, TCP, write-ahead log)
//!   client       invoke(op) -> outcome; remote_client, address_book, fresh_keys, tap
//!   environment  the primitives that faults are built from; links; simulation; node_clock
//!   events       what real nodes are seen to do, and the triggers that wait for it
//!   persistence  what a power failure can leave of a node's files
//!   secrets      finds and masks secrets in what a system says
//!   node_names   the names that a user gave to nodes; user_input: durations, mistyped names
//!   sim          the driver that steps a protocol in virtual time
//!   seed         one seed per run, one named stream per component
//!   shortage     the lack of descriptors, space or memory, for which no node is blamed
//!   sys          the allocator: large pages for long histories, a block cache for simulations
//! ```

#![allow(missing_docs, reason = "for items that are not public API")]

pub mod address_book;
pub mod child_exits;
pub mod client;
pub mod connections;
pub mod environment;
pub mod events;
pub mod fresh_keys;
pub mod growing_list;
pub mod image_defaults;
pub mod inspection;
pub mod interfaces;
pub mod links;
pub mod markers;
pub mod member_commands;
pub mod node;
pub mod node_clock;
pub mod node_names;
pub mod node_settings;
pub mod persistence;
pub mod program_output;
pub mod protocol;
pub mod remote_client;
pub mod replica_history;
pub mod saved_values;
pub mod secrets;
pub mod seed;
pub mod service;
pub mod shortage;
pub mod sim;
pub mod simulation;
pub mod static_names;
pub mod sys;
pub mod system;
pub mod tap;
pub mod threads;
pub(crate) mod timers;
pub mod traffic;
pub mod unconnected;
pub mod user_input;
pub mod vec_map;

pub use checkers_core::fault_names;
