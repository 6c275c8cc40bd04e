//! Systems under test, and where they run.
//!
//! ```
//! use targets::catalogue::{self, Interface};
//!
//! let raft = catalogue::target("raft").expect("it is bundled");
//! assert!(raft.claims.contains(&(Interface::Kv, "linearizable")));
//! assert!(raft.bugs.iter().any(|bug| bug.name == "stale-read"));
//! ```
//!
//! For a system of your own, implement [`protocol::Protocol`], [`service::Service`] and
//! [`system::Bundled`], and give its [`system::Target`] to `harness::Test`;
//! `harness/examples/own_system/` has such a system. A new client protocol is an
//! [`external::clients::ClientDriver`].
//!
//! ```text
//!   core           the contracts: protocol, interfaces, client, system, environment, links
//!   environments   local, docker, ssh and sim, over shared Linux mechanisms      -> core
//!   systems        the bundled systems, a directory each; `catalogue` lists them -> core, sim
//!   external       users' systems, described by a file, and their clients        -> environments
//!   compat         paths and types of earlier releases
//! ```

mod api;
mod compat;
pub mod external;

pub use api::*;

// Paths of earlier releases.
pub use compat::{local, own};
#[doc(no_inline)]
pub use environments::{docker, sim, ssh as hosts};
#[doc(no_inline)]
pub use interfaces::kv;
#[doc(no_inline)]
pub use systems::*;
