//! What a power failure can leave of a node's files. Pure, and shared by real and simulated disks.
//!
//! ```text
//!   update      a file operation as atomic updates, each with the old and the new contents
//!   pending     the updates that are not durable, and the rules that order them
//!   states      which of those updates may survive together
//!   survivors   how a scenario names such a state;  report: how a finding explains it
//!   recording   all states of a recorded run, and the way from one to another
//!   request     what a disk can be asked
//! ```
//!
//! `docs/design/disk-model.md` has the rules with their sources.

mod digest;
mod pending;
mod recording;
mod report;
mod request;
mod states;
mod survivors;
#[cfg(test)]
mod tests;
mod update;

pub use recording::{CrashState, Recording, Rewinder, Rewrite};
pub use report::CrashReport;
pub use request::{DiskOptions, DiskReply, DiskRequest, PowerFailures};
pub use survivors::{Survivors, SurvivorsError};

pub use pending::Pending;
pub use states::StateSpace;
pub use update::{
    BLOCK_BYTES, Block, Cell, Change, Inode, Kind, Mark, Operation, SyncScope, Update, Value,
};

use serde::{Deserialize, Serialize};
use std::fmt;

/// The rules for what survives a power failure. Each allows all states of the one before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum DiskModel {
    /// What ext4 in ordered mode can produce.
    #[default]
    Ext4,
    /// Only what was synced is ordered, and a block can tear between sectors.
    Posix,
    /// A sector can tear too.
    Bytes,
}

impl fmt::Display for DiskModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ext4 => "ext4",
            Self::Posix => "posix",
            Self::Bytes => "bytes",
        })
    }
}

/// A name that is not that of a [`DiskModel`].
#[derive(Debug, thiserror::Error)]
#[error("expected ext4, posix or bytes")]
#[non_exhaustive]
pub struct UnknownDiskModel;

impl std::str::FromStr for DiskModel {
    type Err = UnknownDiskModel;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let mut models = [Self::Ext4, Self::Posix, Self::Bytes].into_iter();
        models.find(|model| model.to_string() == name).ok_or(UnknownDiskModel)
    }
}
