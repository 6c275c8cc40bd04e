//! Where nodes run.
//!
//! ```text
//!                     kubernetes             uses the agent of SSH hosts
//!   local     docker     ssh        sim      one directory for each environment
//!     '---------+---------'
//!            cluster                         real nodes and their links, wherever they are
//!             linux                          namespaces, the packet switch, clocks, disks
//!            servers                         a world of a user's programs, on the links of sim
//!         virtual_time                       unmodified programs for the simulator
//! ```

#[doc(inline)]
pub use {
    targets_core::sim,
    targets_docker as docker, targets_kubernetes as kubernetes,
    targets_linux::{cluster, linux, local},
    targets_ssh as ssh,
    targets_tracer::virtual_time,
};

#[doc(hidden)]
pub use targets_linux::code;
pub(crate) use targets_tracer::servers;
