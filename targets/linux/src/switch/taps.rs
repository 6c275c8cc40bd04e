//! Taps on bridges that carry packets by themselves.
//!
//! ```text
//!   container a --veth--> [tap] --bridge--> [table] drops what goes over a taken link
//!                           |
//!                           +--> switch: lose, delay, ... --> [tap] --veth--> container b
//! ```
//!
//! A tap hears a frame before the table can drop it, and the switch carries the frames of taken
//! links past the table. All other links stay the kernel's, and as quick as before; when no link is
//! taken, nobody listens.
//!
//! A connection to a published port belongs to the link between its caller and the port's owner.
//! Both directions are taken on the caller's side, where no address has been translated yet.
//!
//! A tap also hears what its container receives. The table knows a sender by its port, and the tap
//! by its address, so it notices a packet that has found a way around a cut.

use super::attachment::{Attachment, Cable, Directory};
use super::packet::{self, ARP, Ethernet, VNET_HEADER_BYTES};

use super::table::{Contents, Table};
use super::wire::{Way, Wire};
use crate::ip_packet::IpPacket;
use crate::namespace::mac;
use crate::sys;
use nix::errno::Errno;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::{Duration, Instant};
use targets_core::environment::Crossing;
use targets_core::links::{Endpoint, Link, LinkMatrix};

/// A packet that had passed the table before a cut may reach its tap so much later.
const IN_FLIGHT_MAX: Duration = Duration::from_millis(50);

/// The taps on the bridges of a cluster.
#[derive(Debug)]
pub struct Taps {
    table: Table,
    /// The index of the port or the bridge that each input hears.
    tapped: Vec<i32>,
    inputs: Vec<OwnedFd>,
    directory: Directory,
    /// The switch carries the links that are not clear in it.
    matrix: LinkMatrix,
    /// The links that nothing may pass, with the moment from which that is certain.
    cut_since: BTreeMap<(usize, usize), Instant>,
    crossings: BTreeMap<(usize, usize), String>,
}

impl Taps {
    /// Taps in the network namespace of the calling thread. No link is taken.
    pub fn open(nodes: u8) -> Result<Self, String> {
        Ok(Self {
            table: Table::create().map_err(|error| error.to_string())?,
            tapped: Vec::new(),
            inputs: Vec::new(),
            directory: Directory::default(),
            matrix: LinkMatrix::clear(nodes),
            cut_since: BTreeMap::new(),
            crossings: BTreeMap::new(),
        })
    }

    /// Takes the links of a matrix from the bridges.
    fn take_links(&mut self, matrix: &LinkMatrix) -> Result<(), String> {
        if matrix.touched().next().is_some() {
            self.listen()?;
        }
        self.table.fill(&contents(&self.directory, matrix)).map_err(|error| error.to_string())
    }

    /// Hears the ports that the endpoints have now, and the replies from published ports.
    fn listen(&mut self) -> Result<(), String> {
        let cables = || present(&self.directory).flat_map(|(_, it)| &it.cables);
        let mut wanted = BTreeSet::from_iter(cables().map(|it| it.port));
        if present(&self.directory).any(|(_, it)| !it.published.is_empty()) {
            wanted.extend(cables().map(|it| it.bridge));
        }
        let old = self.tapped.drain(..).zip(self.inputs.drain(..));
        (self.tapped, self.inputs) = old.filter(|(index, _)| wanted.remove(index)).unzip();
        for index in wanted {
            match sys::two_way_packet_socket(index) {
                Ok(input) => {
                    self.tapped.push(index);
                    self.inputs.push(input);
                }
                // Its container has just ended.
                Err((_, Errno::ENODEV | Errno::ENXIO)) => {}
                Err((step, errno)) => {
                    return Err(format!("a packet socket on interface {index}, {step}: {errno}"));
                }
            }
        }
        Ok(())
    }

    fn endpoint(&self, position: usize) -> Endpoint {
        Endpoint::at(position, self.matrix.nodes().into())
    }

    fn find(&self, is_it: impl Fn(&Attachment) -> bool) -> Option<usize> {
        present(&self.directory).find(|(_, it)| is_it(it)).map(|(position, _)| position)
    }

    /// The endpoint that has published one end of a packet.
    fn publisher(&self, protocol: u8, address: SocketAddr) -> Option<usize> {
        self.find(|it| it.published.contains(&(protocol, address)))
    }

    /// The endpoints for which a container has sent a frame.
    fn receivers(&self, cable: &Cable, ethernet: Ethernet, ip: Option<IpPacket<'_>>) -> Vec<usize> {
        let is_addressed = |other: &Attachment| {
            let other = other.cable_to(cable.bridge);
            other.is_some_and(|it| ethernet.is_multicast() || it.mac == ethernet.destination)
        };
        let published =
            ip.and_then(|it| it.flow()).and_then(|it| self.publisher(it.protocol, it.to));
        let addressed = present(&self.directory).filter(|(_, it)| is_addressed(it));
        addressed.map(|(position, _)| position).chain(published).collect()
    }

    fn note_arrival(&mut self, to: usize, ip: IpPacket<'_>) {
        let published = ip.flow().and_then(|it| self.publisher(it.protocol, it.from));
        if let Some(from) = published.or_else(|| self.find(|it| it.addresses.contains(&ip.source)))
            && self.cut_since.get(&(from, to)).is_some_and(|it| Instant::now() > *it)
        {
            self.crossings.entry((from, to)).or_insert_with(|| ip.ends().to_string());
        }
    }

    fn tap_on(&self, index: i32) -> Option<BorrowedFd<'_>> {
        Some(self.inputs[self.tapped.iter().position(|it| *it == index)?].as_fd())
    }

    /// Says how many packets were refused; nothing if an end has gone.
    fn deliver(&self, (from, to): (usize, usize), packet: &[u8]) -> Option<u32> {
        let ethernet = Ethernet::of(packet)?;
        let attachment = |position: usize| self.directory.endpoints.get(position)?.as_deref();
        let sending = || attachment(from)?.cable_with(ethernet.source);
        let receiving = match ethernet.is_multicast() {
            true => Some(attachment(to)?.cable_to(sending()?.bridge)?),
            false => attachment(to)?.cable_with(ethernet.destination),
        };
        if let Some(cable) = receiving {
            return Some(sys::send_packets(self.tap_on(cable.port)?, &[packet]));
        }
        // It is for a published port, so it enters the bridge again, marked for the table.
        let mut marked = packet.to_vec();
        marked[VNET_HEADER_BYTES + 6..][..6].copy_from_slice(&mac(from));
        Some(sys::send_packets(sending()?.inner_socket.as_ref()?.as_fd(), &[&marked]))
    }
}

impl Wire for Taps {
    fn inputs(&self) -> &[OwnedFd] {
        &self.inputs
    }

    fn way(&mut self, input: usize, packet: &[u8]) -> Option<Way> {
        let (index, ethernet, ip) = (self.tapped[input], Ethernet::of(packet)?, packet::ip(packet));
        if ethernet.kind == ARP || ip.is_some_and(|it| it.is_neighbour_discovery()) {
            return None;
        }
        let owner = present(&self.directory).find_map(|(position, attachment)| {
            Some((position, attachment.cables.iter().find(|it| it.port == index)?))
        });
        let (from, receivers) = match owner {
            Some((from, cable)) if cable.mac == ethernet.source => {
                (from, self.receivers(cable, ethernet, ip))
            }
            Some((to, _)) => {
                self.note_arrival(to, ip?);
                return None;
            }
            // The tap is on a bridge, where this machine's own packets enter.
            None => {
                let flow = ip?.flow()?;
                let to = self.find(|it| it.cable_with(ethernet.destination).is_some())?;
                (self.publisher(flow.protocol, flow.from)?, vec![to])
            }
        };
        let is_taken =
            |to: &usize| !self.matrix.link(self.endpoint(from), self.endpoint(*to)).is_clear();
        Some(Way::new(from, receivers.into_iter().filter(is_taken)))
    }

    fn send(&self, link: (usize, usize), packets: &[&[u8]]) -> u32 {
        packets.iter().filter_map(|packet| self.deliver(link, packet)).sum()
    }

    fn prepare(&mut self, matrix: &LinkMatrix) -> Result<bool, String> {
        // The kernel delivers on a healed link from now on.
        let still_cut = cuts(matrix);
        self.cut_since.retain(|link, _| still_cut.contains(link));
        self.take_links(matrix).map(|()| true)
    }

    fn adopt(&mut self, carried: &LinkMatrix) {
        self.matrix.clone_from(carried);
        let since = Instant::now() + IN_FLIGHT_MAX;
        for link in cuts(carried) {
            self.cut_since.entry(link).or_insert(since);
        }

        if carried.touched().next().is_none() {
            self.tapped.clear();
            self.inputs.clear();
        }
    }

    fn learn(&mut self, directory: Directory) -> Result<(), String> {
        self.directory = directory;
        self.take_links(&self.matrix.clone())?;
        let since = Instant::now() + IN_FLIGHT_MAX;
        self.cut_since.values_mut().for_each(|it| *it = since);
        Ok(())
    }

    fn take_crossings(&mut self) -> Vec<Crossing> {
        let crossings = std::mem::take(&mut self.crossings);
        let crossing = |((from, to), path)| Crossing {
            from: self.endpoint(from),
            to: self.endpoint(to),
            path,
            relay: None,
        };
        crossings.into_iter().map(crossing).collect()
    }
}

fn present(directory: &Directory) -> impl Iterator<Item = (usize, &Attachment)> {
    let endpoints = directory.endpoints.iter().enumerate();
    endpoints.filter_map(|(position, attachment)| Some((position, attachment.as_deref()?)))
}

/// The links that drop everything, by positions. The switch also holds the links that it only
/// wants to see, and delivers their packets.
fn cuts(matrix: &LinkMatrix) -> BTreeSet<(usize, usize)> {
    let cut = matrix.touched().filter(|(.., Link { drop, .. })| *drop);
    cut.map(|(from, to, _)| (matrix.position(from), matrix.position(to))).collect()
}

/// What the table must hold. A node that is away will return through a new port, which is kept
/// from the other nodes until it is known.
fn contents(directory: &Directory, matrix: &LinkMatrix) -> Contents {
    let mut contents = Contents::default();
    let attachment = |end| directory.endpoints.get(matrix.position(end))?.as_deref();
    let paths = |caller: &Attachment, server: &Attachment| {
        let to_server = |cable: &Cable| {
            Vec::from_iter(
                server.published.iter().map(|(protocol, to)| (cable.port, *protocol, *to)),
            )
        };
        Vec::from_iter(caller.cables.iter().flat_map(to_server))
    };
    for (from, to, _) in matrix.touched() {
        let (Some(from), Some(to)) = (attachment(from), attachment(to)) else { continue };
        let pair = |cable: &Cable| Some((cable.port, to.cable_to(cable.bridge)?.port));
        contents.taken.extend(from.cables.iter().filter_map(pair));
        contents.requests.extend(paths(from, to));
        contents.replies.extend(paths(to, from));
    }
    let ports = present(directory).flat_map(|(_, it)| &it.cables).map(|it| it.port);
    let ports = Vec::from_iter(ports);
    let is_away = |end| attachment(end).is_none_or(|it| it.cables.is_empty());
    if matrix.touched().any(|(from, to, _)| is_away(from) || is_away(to)) {
        contents.guarded.clone_from(&ports);
    }
    contents.known = [&ports[..], &directory.other_ports].concat();
    contents
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ip_packet::TCP;
    use std::sync::Arc;
    use targets_core::links::NodeId;

    fn attached(cables: &[(i32, i32)], published: &[SocketAddr]) -> Option<Arc<Attachment>> {
        let cable = |&(bridge, port)| Cable { bridge, port, mac: [0; 6], inner_socket: None };
        Some(Arc::new(Attachment {
            cables: cables.iter().map(cable).collect(),
            addresses: Vec::new(),
            published: published.iter().map(|it| (TCP, *it)).collect(),
        }))
    }

    #[test]
    fn a_link_has_every_shared_bridge_and_waits_for_a_node_that_is_away() {
        let published = SocketAddr::from(([172, 18, 0, 1], 8080));
        let endpoints = vec![
            attached(&[(1, 11), (2, 21), (3, 31)], &[]),
            attached(&[(1, 12), (2, 22)], &[published]),
            attached(&[(1, 13)], &[]),
        ];
        let mut directory = Directory { endpoints, other_ports: vec![19] };
        let mut matrix = LinkMatrix::clear(2);
        *matrix.link_mut(Endpoint::Node(NodeId(0)), Endpoint::Node(NodeId(1))) = Link::CUT;

        let both_here = contents(&directory, &matrix);
        assert_eq!(both_here.taken, [(11, 12), (21, 22)]);
        assert_eq!(both_here.requests, [11, 21, 31].map(|port| (port, TCP, published)));
        assert!(both_here.replies.is_empty() && both_here.guarded.is_empty());

        directory.endpoints[1] = attached(&[], &[published]);
        let (guarded, known) = (vec![11, 21, 31, 13], vec![11, 21, 31, 13, 19]);
        let expected =
            Contents { guarded, known, requests: both_here.requests, ..Contents::default() };
        assert_eq!(contents(&directory, &matrix), expected);
    }
}
