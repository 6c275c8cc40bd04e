//! Finds the packets of a service that a cut has let pass, because their ports or addresses are not
//! granted, or because their sender had just gained its address. An agent records what passed, and
//! both hosts say whose the ends are.

use super::discovery::{portless_sockets, socket_inodes, sockets};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use targets_linux::ip_packet::{Flow, ICMP, ICMPV6, IpPacket, TCP, UDP};

/// Other programs may open many connections during a cut.
const FLOWS_MAX: usize = 8192;

/// An IP protocol and a port of one host. It is 0 for a protocol without ports.
pub(super) type Port = (u8, u16);

/// Who has a socket on a port. The greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Owner {
    /// The connection may have been closed since.
    Nobody,
    OtherProgram,
    Service,
}

/// How a flow has got past the agent that reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Passage {
    /// From the host at this position.
    Received(usize),
    /// From an address that the other hosts did not know yet.
    Sent,
}

/// The flows that may have passed cuts.
#[derive(Debug, Default)]
pub(super) struct PassedFlows(BTreeSet<(Passage, Flow)>);

impl PassedFlows {
    pub(super) fn record(&mut self, passage: Passage, packet: &IpPacket<'_>) {
        // An attempt to connect that is refused tells nobody anything.
        let has_data = match packet.protocol {
            TCP | UDP => packet.payload().is_some_and(|it| !it.is_empty()),
            _ => true,
        };
        if has_data && self.0.len() < FLOWS_MAX {
            self.0.insert((passage, packet.ends()));
        }
    }

    pub(super) fn take(&mut self) -> Vec<(Passage, Flow)> {
        std::mem::take(&mut self.0).into_iter().collect()
    }
}

/// Whose these ports of this host are. It takes root to see the sockets of another user's service.
pub(super) fn owners(ports: &[Port], service: &[i32]) -> Vec<Owner> {
    let of_service = socket_inodes(service);
    let with_ports = sockets("self").into_iter();
    let with_ports =
        with_ports.map(|it| ((if it.is_tcp { TCP } else { UDP }, it.local.port()), it.inode));
    let without = portless_sockets().into_iter().map(|(protocol, inode)| ((protocol, 0), inode));
    let mut owners = BTreeMap::new();
    // A connection that has not been accepted yet has no inode.
    for (port, inode) in with_ports.chain(without).filter(|(_, inode)| *inode != 0) {
        let owner = if of_service.contains(&inode) { Owner::Service } else { Owner::OtherProgram };
        let known = owners.entry(port).or_insert(owner);
        *known = owner.max(*known);
    }
    ports.iter().map(|port| owners.get(port).copied().unwrap_or(Owner::Nobody)).collect()
}

/// The protocols without ports that only the service uses here, so that a fault of them touches
/// nobody else. The kernel itself uses ICMP.
pub(super) fn exclusive_protocols(service: &[i32]) -> BTreeSet<u8> {
    let all = portless_sockets();
    let of_service = if all.is_empty() { BTreeSet::new() } else { socket_inodes(service) };
    let mut protocols = BTreeSet::from_iter(all.iter().map(|(protocol, _)| *protocol));
    protocols.retain(|protocol| {
        let mut sockets = all.iter().filter(|(it, _)| it == protocol);
        ![ICMP, ICMPV6].contains(protocol) && sockets.all(|(_, it)| of_service.contains(it))
    });
    protocols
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
