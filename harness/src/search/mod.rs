//! Searches for failing cases, and minimizes them.

pub mod shard;
pub(crate) mod shrink;
