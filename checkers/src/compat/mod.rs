//! Adapters for released items and messages. The items are re-exported at their old paths.

mod messages;
pub mod sorting;
