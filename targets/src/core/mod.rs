//! The contracts that systems, environments, workloads and faults share, and what implements them
//! for every protocol. The crate's root re-exports the public modules.
//!
//! ```text
//!   protocol     a server as a pure state machine: inputs in, effects out
//!   interfaces   requests, and what responses mean: one file each
//!   machine      the state machine that replicated logs drive
//!   parts        building blocks that several protocols share
//!   service      what a protocol declares so that it can be tested
//!   system       a system under test, whatever its type
//!   node         the driver that steps a protocol on a real machine (tokio, TCP, write-ahead log)
//!   client       invoke(op) -> outcome; remote_client, address_book, fresh_keys, tap
//!   environment  the primitives that faults are built from; links; simulation; node_clock
//!   events       what real nodes are seen to do, and the triggers that wait for it
//!   persistence  what a power failure can leave of a node's files
//!   secrets      masks the values of `{env:NAME}` in what a system says; masking_client
//!   node_names   the names that a user gave to nodes; user_input: durations, mistyped names
//!   seed         one seed per run, one named stream per component
//!   sys          the allocator: large pages for long histories, a block cache for simulations
//! ```

pub mod address_book;
pub mod client;
pub mod connections;
pub mod environment;
pub mod events;
pub mod fresh_keys;
pub mod inspection;
pub mod interfaces;
pub mod kv_client;
pub mod links;
pub mod machine;
pub(crate) mod masking_client;
pub(crate) mod named;
pub mod node;
pub(crate) mod node_clock;
pub mod node_names;
pub mod parts;
pub mod persistence;
pub(crate) mod program_output;
pub mod protocol;
pub mod remote_client;
pub mod secrets;
pub mod seed;
pub mod service;
pub(crate) mod simulation;
pub mod sys;
pub(crate) mod system;
pub mod tap;
#[doc(hidden)]
pub mod threads;
pub(crate) mod timers;
pub(crate) mod unconnected;
pub mod user_input;
pub mod vec_map;
