//! Systems under test, and where they run.
//!
//! ```text
//!   core           the contracts: protocol, interfaces, client, system, environment, links
//!   environments   local, docker, ssh and sim, over shared Linux mechanisms      -> core
//!   systems        the bundled systems, a directory each; `catalogue` lists them -> core, sim
//!   external       users' systems, described by a file, and their clients        -> environments
//!   compat         paths and types of earlier releases
//! ```

pub mod catalogue;
mod compat;
mod core;
pub mod environments;
pub mod external;
pub mod systems;

#[doc(hidden)]
pub use self::core::threads;
pub use self::core::{
    address_book, client, connections, environment, events, fresh_keys, inspection, interfaces,
    kv_client, links, machine, node, node_names, parts, persistence, protocol, remote_client,
    secrets, seed, service, sys, tap, user_input, vec_map,
};
use self::core::{named, timers, unconnected};

pub mod system {
    //! A system under test as the harness sees it: what it is, and how it is set up, run and
    //! simulated. [`Of`] makes one of a protocol.

    pub use crate::core::system::{
        Breaks, Bundled, ClientSeat, Draw, PlantedBug, Setup, SetupError, SimulationSpec, System,
        Target, TargetOption,
    };
    pub use crate::systems::of::Of;
}

// Paths of earlier releases.
pub use compat::{local, own};
#[doc(no_inline)]
pub use environments::{docker, sim, ssh as hosts};
#[doc(no_inline)]
pub use interfaces::kv;
#[doc(no_inline)]
pub use systems::*;

#[cfg(test)]
#[path = "../../checkers/tests/support/prerequisite.rs"]
mod prerequisite;
