//! Marks the values of clients, and follows them through files and packets. Real and simulated
//! nodes share all of it.

mod client;
mod files;
mod packets;

pub use client::MarkingClient;
pub use files::FileMarkers;
pub use packets::{PacketMarkers, Passage};
