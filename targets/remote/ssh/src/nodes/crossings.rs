//! Finds the packets of a service that a cut has let pass, because their ports or addresses are not
//! granted. The receiver's agent records what passed, and both hosts say whose the ends are.

use super::discovery::{inodes, sockets};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use targets_linux::ip_packet::{Flow, IpPacket, TCP, UDP};

/// Other programs may open many connections during a cut.
const FLOWS_MAX: usize = 8192;

/// An IP protocol and a port of one host.
pub(super) type Port = (u8, u16);

/// Who has a socket on a port. The greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Owner {
    /// The connection may have been closed since.
    Nobody,
    OtherProgram,
    Service,
}

/// The flows that have passed cuts on their way to this host, each with its sender's position.
#[derive(Debug, Default)]
pub(super) struct PassedFlows(BTreeSet<(usize, Flow)>);

impl PassedFlows {
    pub(super) fn record(&mut self, sender: usize, packet: &IpPacket<'_>) {
        // An attempt to connect that is refused tells nobody anything.
        let has_data = packet.payload().is_some_and(|it| !it.is_empty());
        if has_data && self.0.len() < FLOWS_MAX {
            self.0.extend(packet.flow().map(|flow| (sender, flow)));
        }
    }

    pub(super) fn take(&mut self) -> Vec<(usize, Flow)> {
        std::mem::take(&mut self.0).into_iter().collect()
    }
}

/// Whose these ports of this host are. It takes root to see the sockets of another user's service.
pub(super) fn owners(ports: &[Port], service: &[i32]) -> Vec<Owner> {
    let of_service = BTreeSet::from_iter(service.iter().flat_map(|pid| inodes(*pid)));
    let mut owners = BTreeMap::new();
    // A connection that has not been accepted yet has no inode.
    for socket in sockets("self").into_iter().filter(|it| it.inode != 0) {
        let owner =
            if of_service.contains(&socket.inode) { Owner::Service } else { Owner::OtherProgram };
        let port = (if socket.is_tcp { TCP } else { UDP }, socket.local.port());
        let known = owners.entry(port).or_insert(owner);
        *known = owner.max(*known);
    }
    ports.iter().map(|port| owners.get(port).copied().unwrap_or(Owner::Nobody)).collect()
}

/// Whether a flow went from the service on one host to that on another.
pub(super) fn is_of_service(flow: &Flow, sender: Owner, receiver: Owner) -> bool {
    match (sender, receiver) {
        (Owner::Service | Owner::Nobody, Owner::Service) => true,
        // A datagram for a closed port reaches nobody.
        (Owner::Service, Owner::Nobody) => flow.protocol == TCP,
        _ => false,
    }
}
