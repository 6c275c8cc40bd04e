//! How a container is attached to the bridges of this machine, as the kernel describes it.

use crate::interfaces::{Interface, interfaces};
use crate::namespace::run_in;
use crate::netlink::{Mac, NetlinkSocket};
use crate::sys;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{BorrowedFd, OwnedFd};
use std::sync::Arc;

/// Who is where now.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// By position in the link matrix; nothing for an endpoint that has not started yet.
    pub endpoints: Vec<Option<Arc<Attachment>>>,
    /// The bridge ports of other containers, which no fault touches.
    pub other_ports: Vec<i32>,
}

/// The ways to one container.
#[derive(Debug)]
pub struct Attachment {
    pub(super) cables: Vec<Cable>,
    /// The addresses of all its interfaces.
    pub addresses: Vec<IpAddr>,
    /// The addresses of this machine that lead to it, each with its IP protocol.
    pub published: Vec<(u8, SocketAddr)>,
}

/// A veth pair between a container and a bridge.
#[derive(Debug)]
pub(super) struct Cable {
    /// The interface indexes of the bridge and of its port.
    pub(super) bridge: i32,
    pub(super) port: i32,
    /// The address of the container's end.
    pub(super) mac: Mac,
    /// Sends from that end, which is the only way into the port.
    pub(super) inner_socket: Option<OwnedFd>,
}

impl Attachment {
    /// What remains while the container is away. This machine would answer on its published ports,
    /// so they stay part of its links.
    #[must_use]
    pub fn without_cables(&self) -> Self {
        Self { cables: Vec::new(), addresses: Vec::new(), published: self.published.clone() }
    }

    /// Describes the container that has this network namespace.
    pub fn of(namespace: BorrowedFd<'_>, published: Vec<(u8, SocketAddr)>) -> io::Result<Self> {
        let (mut cables, mut addresses) = (Vec::new(), Vec::new());
        for (interface, bridge_and_port) in find_ports(namespace)? {
            addresses.extend(&interface.addresses);
            let Some((bridge, port)) = bridge_and_port else { continue };
            let open = || Ok(sys::deaf_packet_socket(interface.index).map_err(|it| it.1)?);
            let inner_socket = Some(run_in(namespace, open)?);
            cables.push(Cable { bridge, port, mac: interface.mac, inner_socket });
        }
        Ok(Self { cables, addresses, published })
    }

    pub(super) fn cable_with(&self, mac: Mac) -> Option<&Cable> {
        self.cables.iter().find(|it| it.mac == mac)
    }

    pub(super) fn cable_to(&self, bridge: i32) -> Option<&Cable> {
        self.cables.iter().find(|it| it.bridge == bridge)
    }
}

/// The bridge ports of the container that has this network namespace.
pub fn bridge_ports(namespace: BorrowedFd<'_>) -> io::Result<Vec<i32>> {
    Ok(find_ports(namespace)?.into_iter().filter_map(|(_, found)| Some(found?.1)).collect())
}

/// An interface of a container, with the bridge and the port that it leads to, if any.
type Found = (Interface, Option<(i32, i32)>);

fn find_ports(namespace: BorrowedFd<'_>) -> io::Result<Vec<Found>> {
    let routes = || NetlinkSocket::routes().map_err(io::Error::other);
    let (inside, interfaces) = run_in(namespace, || Ok((routes()?, interfaces()?)))?;
    let outside = routes()?;
    let bridge_and_port = |interface: &Interface| {
        let port = inside.link_number(interface.index, libc::IFLA_LINK)?;
        // The other end may be in a third namespace, where the index means something else.
        outside.link_number(port, libc::IFLA_LINK).filter(|it| *it == interface.index)?;
        Some((outside.link_number(port, libc::IFLA_MASTER)?, port))
    };
    let ports = Vec::from_iter(interfaces.iter().map(bridge_and_port));
    Ok(interfaces.into_iter().zip(ports).collect())
}
