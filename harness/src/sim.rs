//! A simulated world for a [`Service`](crate::protocol::Service), which you step yourself.
//! `harness/examples/own_protocol/` has a complete hunt in one.

pub use targets_core::environment::{Clock, Disk, Environment, EnvironmentError};
pub use targets_core::links::LinkMatrix;
pub use targets_core::seed::Seed;
pub use targets_core::sim::{Advanced, Calm, Completion, World, WorldSpec};
