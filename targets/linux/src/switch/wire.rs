//! How packets come to the switch and leave it.

use super::attachment::Directory;
use super::packet::{self, Ethernet};
use crate::sys;
use std::fmt;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use targets_core::environment::Crossing;
use targets_core::links::LinkMatrix;

/// The links that a packet travels: one, or several if it is a multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Way {
    from: usize,
    /// A bit for each position.
    receivers: u128,
}

impl Way {
    pub(super) fn new(from: usize, receivers: impl IntoIterator<Item = usize>) -> Self {
        Self { from, receivers: receivers.into_iter().fold(0, |bits, to| bits | 1 << to) }
    }
}

impl Iterator for Way {
    type Item = (usize, usize);

    fn next(&mut self) -> Option<Self::Item> {
        let to = (self.receivers != 0).then(|| self.receivers.trailing_zeros())?;
        self.receivers &= !(1 << to);
        Some((self.from, to as usize))
    }
}

/// The packets' way in and out.
pub trait Wire: fmt::Debug + Send {
    /// The sockets on which packets arrive.
    fn inputs(&self) -> &[OwnedFd];

    /// The links of a packet of this input; nothing if the switch has no business with it.
    fn way(&mut self, input: usize, packet: &[u8]) -> Option<Way>;

    /// Delivers at most [`sys::BURST_MAX`] packets of a link, and says how many were refused.
    fn send(&self, link: (usize, usize), packets: &[&[u8]]) -> u32;

    /// Links are about to be set. Says whether what has arrived before must be carried first, as
    /// the links are now.
    fn prepare(&mut self, matrix: &LinkMatrix) -> Result<bool, String> {
        let _ = matrix;
        Ok(false)
    }

    /// Links have been set to this.
    fn adopt(&mut self, matrix: &LinkMatrix) {
        let _ = matrix;
    }

    /// The network namespace of its ports, if that belongs to the run.
    fn hub(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Endpoints have moved.
    fn learn(&mut self, directory: Directory) -> Result<(), String> {
        let _ = directory;
        Ok(())
    }

    /// The packets that have bypassed a cut since the last call, one for each link.
    fn take_crossings(&mut self) -> Vec<Crossing> {
        Vec::new()
    }
}

/// A cable to each endpoint, and no other way between them.
#[derive(Debug)]
pub(crate) struct Cables {
    /// A socket on each port, which hears IPv4 and sends both versions. The last one hears IPv6 on
    /// all ports. A socket for every protocol would also get what the kernel forwards.
    pub(crate) sockets: Vec<OwnedFd>,
    pub(crate) hub: OwnedFd,
}

impl Wire for Cables {
    fn inputs(&self) -> &[OwnedFd] {
        &self.sockets
    }

    fn way(&mut self, input: usize, packet: &[u8]) -> Option<Way> {
        let (ethernet, ports) = (Ethernet::of(packet)?, self.sockets.len() - 1);
        let from = if input < ports { input } else { packet::position(ethernet.source, ports)? };
        Some(match ethernet.is_multicast() {
            true => Way::new(from, (0..ports).filter(|to| *to != from)),
            false => Way::new(from, packet::position(ethernet.destination, ports)),
        })
    }

    fn send(&self, (_, to): (usize, usize), packets: &[&[u8]]) -> u32 {
        sys::send_packets(self.sockets[to].as_fd(), packets)
    }

    fn hub(&self) -> Option<BorrowedFd<'_>> {
        Some(self.hub.as_fd())
    }
}
