//! What is on trial and where it runs.
//!
//! ```text
//!   protocol     a bundled server as a pure state machine: inputs in, effects out
//!   interfaces   what can be asked, and what answers mean: one file each
//!   machine      the state machine that replicated logs drive
//!   parts        what several protocols are made of: a history, an observer
//!   service      what a protocol says of itself to be tested
//!   system       a protocol whose type nobody else knows, with what people are told of it
//!     systems    the bundled ones, a folder each
//!     catalogue  which there are
//!     own        systems of somebody's own, described by a file; tap: what they say, for people
//!   node         the driver that steps a protocol on a real machine (tokio, TCP, write-ahead log)
//!   client       one method that matters: invoke(op) -> outcome
//!     remote_client   the client of real nodes, for every system and interface
//!     address_book    where these serve now
//!     fresh_keys      what a run may find in a system that runs already: nothing
//!   environment  the primitives that a fault is built from: start, kill, pause, links
//!     local      processes or containers, joined by a packet switch of our own
//!     docker     what is asked of a Docker engine for that
//!     sim        state machines in this process, in virtual time
//!   seed         one seed a run, one named stream a component
//!   timers       of a node, real or simulated
//!   vec_map      a map for few entries
//!   sys          memory for the large tables of long histories
//! ```

pub mod address_book;
pub mod catalogue;
pub mod client;
pub mod docker;
pub mod environment;
pub mod fresh_keys;
pub mod hosts;
pub mod interfaces;
pub mod kv_client;
pub mod links;
pub mod local;
pub mod machine;
mod named;
pub mod node;
pub mod own;
pub mod parts;
pub mod protocol;
pub mod remote_client;
pub mod seed;
pub mod service;
pub mod sim;
pub mod sys;
pub mod system;
pub mod systems;
pub mod tap;
#[doc(hidden)]
pub mod threads;
mod timers;
mod unconnected;
pub mod vec_map;

// Former places of these modules, for programs that were written with them.
#[doc(no_inline)]
pub use interfaces::kv;
#[doc(no_inline)]
pub use systems::*;
