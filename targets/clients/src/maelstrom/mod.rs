//! Nodes that speak Maelstrom's protocol: a line of JSON for each message, on standard input and
//! output. They run as they are.
//!
//! ```text
//!   node.py <--stdin, stdout--> tribunal node --TCP--> tribunal node <--> node.py
//!                                  ^       ^
//!                     clients --TCP'       'TCP-- services
//! ```
//!
//! Messages travel between the nodes' networks, so every fault of links meets them, and a node is
//! killed and started again as a process.
//!
//! `words` are the messages of each workload, `node` is what stands around a node's program,
//! `client` asks it, `services` are the stores that nodes may call, and `beside` is where these
//! live. `names` are the nodes' names in messages, and `commits` checks committed offsets.
//! `polls` adds keys to a poll, and checks their records.
//! `routing` says where a message goes, and `simulated` speaks for the simulator.
//!
//! Source: <https://github.com/jepsen-io/maelstrom/blob/main/doc/protocol.md>

mod beside;
mod client;
mod commits;
mod names;
mod node;
mod polls;
mod routing;
mod services;
mod simulated;
mod words;

pub use beside::serve as serve_beside;
pub(super) use client::{MaelstromClient, Plan};
pub use node::become_node;
pub use simulated::simulated_lines;

use targets_virtual_time::servers::LINE_BYTES_MAX;

/// Who speaks first on a connection on which services are.
const SERVICES: &str = "services";
