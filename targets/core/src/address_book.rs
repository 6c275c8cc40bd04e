//! Where nodes serve now.
//!
//! Most environments give a node one address for good. A container of somebody else's network may
//! come back under another one, and clients must not take its successor there for the node.

use crate::links::NodeId;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;

/// The addresses of all nodes, shared by whoever needs them and whoever learns them.
#[derive(Clone, Debug)]
pub struct AddressBook(Arc<[Mutex<SocketAddr>]>);

impl AddressBook {
    /// Where a node serves; nothing if there is no such node.
    pub fn find(&self, node: NodeId) -> Option<SocketAddr> {
        let entry = self.0.get(usize::from(node.0))?;

        Some(*entry.lock())
    }

    /// Where all of them serve.
    pub fn all(&self) -> Vec<SocketAddr> {
        let entries = self.0.iter();
        entries.map(|entry| *entry.lock()).collect()
    }

    /// A node has moved.
    pub fn set(&self, node: NodeId, address: SocketAddr) {
        if let Some(entry) = self.0.get(usize::from(node.0)) {
            *entry.lock() = address;
        }
    }

    /// The number of nodes.
    pub fn nodes(&self) -> usize {
        self.0.len()
    }
}

impl From<&[SocketAddr]> for AddressBook {
    fn from(addresses: &[SocketAddr]) -> Self {
        Self(addresses.iter().copied().map(Mutex::new).collect())
    }
}

impl From<Arc<[SocketAddr]>> for AddressBook {
    fn from(addresses: Arc<[SocketAddr]>) -> Self {
        Self::from(&addresses[..])
    }
}
