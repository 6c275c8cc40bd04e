//! Adapters for released items and messages. The items are re-exported at their old paths.

pub(crate) mod messages;
pub mod sorting;
