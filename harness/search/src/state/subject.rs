//! What identifies a hunt, apart from its seed.

use harness_config::shard::Shard;
use serde::{Deserialize, Serialize};

/// What is hunted. A journal goes on only with the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subject {
    pub system: String,
    /// The flags of its cases.
    pub flags: Vec<String>,
    /// Of the system's description.
    pub checksum: u32,
    pub shard: Shard,
    /// For cases that run in memory, the build of which the system is a part.
    #[serde(default)]
    pub build: Option<String>,
}
