//! The bundled systems: a folder each, which says everything about one of them, and a line each in
//! the table below. No other file of the project names one.
//!
//! ```text
//!   bundled/NAME/mod.rs   pub const TARGET: Target    what it is, claims, offers, gets wrong
//!                         impl Protocol, Service      what it does
//!                         impl Bundled                how its options become a configuration
//! ```
//!
//! The table is a macro so that one line does it all. `rustfmt` does not look into macros; run
//! `scripts/format`, which names these files to it.

pub(crate) mod of;

use crate::catalogue::Target;

/// Declares the module of each system and lists its `TARGET`.
macro_rules! systems {
    ($($name:ident)*) => {
        $(pub mod $name;)*

        /// The bundled systems, by name.
        pub(crate) const ALL: &[Target] = &[$($name::TARGET),*];
    };
}

systems! {
    cache
    chain
    chubby
    filestore
    gossip
    mapreduce
    multipaxos
    paxos
    primary_backup
    raft
    replicated_log
    saga
    setnx_lock
    sharded_kv
    three_phase_commit
    two_phase_commit
    version_lock
    viewstamped
    zab
}
