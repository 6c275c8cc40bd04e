//! The bundled workloads: a folder each, which says everything about one of them, and a line each
//! in the table below. No other file of the project names one.
//!
//! ```text
//!   bundled/NAME/mod.rs   pub const WORKLOAD: Workload    what it needs, offers and asks
//!                         build                           its generators
//!                         questions                       who judges it
//! ```
//!
//! The table is a macro so that one line does it all. `rustfmt` does not look into macros; run
//! `scripts/format`, which names these files to it.

use crate::workload::Workload;

/// Declares the module of each workload and lists its `WORKLOAD`.
macro_rules! workloads {
    ($($name:ident)*) => {
        $(pub mod $name;)*

        /// The bundled workloads. Of those that need the same interface, the first one shows most.
        pub(crate) static ALL: [Workload; [$(stringify!($name)),*].len()] = [$($name::WORKLOAD),*];
    };
}

workloads! {
    consensus
    lock
    register
    monotonic
    watch
    ranges
    list_append
    rw_register
    long_fork
    write_skew
    set
    counter
    queue
    log
    exactly_once
    broadcast
    ids
    commit
    bank
    commands
    custom
    effects
}
