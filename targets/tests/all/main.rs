//! Protocols in virtual time and step by step, the node driver, and clients of somebody else's
//! systems. It is one program: each more would have everything linked to it once again. A new file
//! is named here, or its tests never run.

#![allow(clippy::unwrap_used, reason = "a test may panic, its helpers too")]

mod catalogue;
mod node_disk;
mod node_network;
mod node_support;
mod own;
mod paxos;
mod raft;
mod scripts;
mod sim;
mod staged;
mod support;
mod two_phase_commit;
mod viewstamped;
