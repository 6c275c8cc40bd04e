//! The active faults of the catalogue, and of steps that have no file in the registry.

pub(crate) mod catalogued;
pub(crate) mod command;
mod describe;
pub(crate) mod directed;
pub(crate) mod disks;
mod members;
mod scripted;
