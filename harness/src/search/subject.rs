//! What identifies a hunt, apart from its seed.

use super::shard::Shard;
use serde::{Deserialize, Serialize};

/// What is hunted. A journal goes on only with the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subject {
    pub(crate) system: String,
    /// The flags of its cases.
    pub(crate) flags: Vec<String>,
    /// Of the system's description.
    pub(crate) checksum: u32,
    pub(crate) shard: Shard,
    /// For cases that run in memory, the build of which the system is a part.
    #[serde(default)]
    pub(crate) build: Option<String>,
}
