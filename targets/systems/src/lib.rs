//! The bundled systems (`systems`), the building blocks that they share (`parts`), and the state
//! machine that replicated logs drive (`machine`).

pub mod catalogue;
pub mod machine;
mod named;
pub mod parts;
pub mod systems;

pub mod system {
    //! A system under test as the harness sees it: what it is, and how it is set up, run and
    //! simulated. [`Of`] makes one of a protocol.

    pub use crate::core::system::{
        Breaks, Bundled, ClientSeat, Draw, PlantedBug, Setup, SetupError, SimulationSpec, System,
        Target, TargetOption,
    };
    pub use crate::systems::of::Of;
}

// What the modules of this crate import through `crate::`.
#[cfg(test)]
use systems::raft;
use targets_core as core;
use targets_core as environments;
use targets_core::interfaces::{self, kv};
use targets_core::{environment, links, node, protocol, remote_client, service, vec_map};
