//! Systems under test, and where they run.
//!
//! ```text
//!   core           the contracts: protocol, interfaces, client, system, environment, links
//!   environments   local, docker, ssh and sim, over shared Linux mechanisms      -> core
//!   systems        the bundled systems, a directory each; `catalogue` lists them -> core, sim
//!   external       users' systems, described by a file, and their clients        -> environments
//!   compat         paths and types of earlier releases
//! ```

mod compat;
pub mod environments;
pub mod external;

#[doc(inline)]
pub use self::core::{
    address_book, client, connections, environment, events, fresh_keys, inspection, interfaces,
    kv_client, links, node, node_names, persistence, protocol, remote_client, secrets, seed,
    service, sys, tap, user_input, vec_map,
};
#[doc(hidden)]
pub use self::core::{child_exits, threads};
#[doc(hidden)]
pub use checkers::fault_names;
use targets_core as core;
#[doc(inline)]
pub use targets_systems::{catalogue, machine, parts, system, systems};

// Paths of earlier releases.
pub use compat::{local, own};
#[doc(no_inline)]
pub use environments::{docker, sim, ssh as hosts};
#[doc(no_inline)]
pub use interfaces::kv;
#[doc(no_inline)]
pub use systems::*;
