//! How packets come to the switch and leave it.

use super::packet;
use std::fmt;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use targets_core::links::LinkMatrix;

/// Who has which address now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    /// The endpoints' addresses, by position in the link matrix; nothing for one that is away.
    pub endpoints: Vec<Option<Ipv4Addr>>,
    /// Others who may talk to them.
    pub others: Vec<Ipv4Addr>,
}

/// The packets' way in and out.
pub trait Wire: fmt::Debug + Send {
    /// The sockets on which packets arrive.
    fn inputs(&self) -> &[OwnedFd];

    /// Between which positions a packet of this input travels; nothing if the switch has no
    /// business with it.
    fn way(&self, input: usize, packet: &[u8]) -> Option<(usize, usize)>;

    /// The socket that takes packets to a position.
    fn output(&self, to: usize) -> BorrowedFd<'_>;

    /// Links are about to be set. Says whether what has arrived before must be carried first, as
    /// the links are now.
    fn prepare(&mut self, matrix: &LinkMatrix) -> Result<bool, String> {
        let _ = matrix;
        Ok(false)
    }

    /// Links have been set to what was prepared.
    fn adopt(&mut self) {}

    /// The network namespace of its ports, if that belongs to the run.
    fn hub(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Endpoints have moved.
    fn learn(&mut self, directory: Directory) -> Result<(), String> {
        let _ = directory;
        Ok(())
    }
}

/// A cable to each endpoint, and no other way between them.
#[derive(Debug)]
pub(crate) struct Cables {
    pub(crate) ports: Vec<OwnedFd>,
    pub(crate) hub: OwnedFd,
}

impl Wire for Cables {
    fn inputs(&self) -> &[OwnedFd] {
        &self.ports
    }

    fn way(&self, input: usize, packet: &[u8]) -> Option<(usize, usize)> {
        Some((input, packet::destination(packet, self.ports.len())?))
    }

    fn output(&self, to: usize) -> BorrowedFd<'_> {
        self.ports[to].as_fd()
    }

    fn hub(&self) -> Option<BorrowedFd<'_>> {
        Some(self.hub.as_fd())
    }
}
