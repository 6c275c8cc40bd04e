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

pub mod cluster;
pub mod docker;
pub mod kubernetes;
pub mod linux;
pub mod local;
pub(crate) mod servers;
pub mod sim;
pub mod ssh;
pub mod virtual_time;
