//! The world of a run: a network namespace for every endpoint and one for the hub, all anonymous.
//!
//! ```text
//!   n1 10.77.0.1 eth0 ---veth--- p0 \
//!   n2 10.77.0.2 eth0 ---veth--- p1  > hub: no addresses, no bridge, one packet socket a port
//!   clients .100 eth0 ---veth--- p2 /
//! ```
//!
//! A namespace lives as long as a process, a descriptor or a socket refers to it, so nothing has to
//! be taken down. One thread that is thrown away makes them all: it steps from each into the next
//! and leaves sockets behind; a socket belongs to the namespace in which it was opened, whoever
//! uses it.
//!
//! There is no route out: endpoints see each other and nothing else. The IPv6 address of an
//! endpoint ends with its IPv4 address, so that a system file can write it as `fd77::{ip}`.

use super::netlink::{Batch, FarEnd, LOOPBACK_INDEX, Mac, NearEnd, NetlinkError, NetlinkSocket};
use super::probe::Socket;
use super::refusal::{Facts, Piece, Refused};
use super::sys;
use nix::errno::Errno;
use nix::sched::{CloneFlags, setns, unshare};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use targets_core::links::{Endpoint, LinkMatrix, NodeId};

/// Where an endpoint hears probes.
pub(crate) const PROBE_PORT: u16 = 7007;

/// Beyond [`crate::cluster::NODES_MAX`].
const CLIENTS_HOST: u8 = 100;
const PREFIX_BITS: u8 = 24;
const IPV6_PREFIX_BITS: u8 = 64;
/// The multicast groups, and the broadcast address 255.255.255.255.
const GROUPS: (Ipv4Addr, u8) = (Ipv4Addr::new(224, 0, 0, 0), 3);
/// The index of every endpoint's `eth0`.
const ETH0_INDEX: i32 = 2;
/// The hub's ports are numbered from here.
const PORT_INDEX: i32 = 10;

/// Why the namespaces of a cluster could not be built.
#[derive(Debug, thiserror::Error)]
pub enum NamespaceError {
    #[error(transparent)]
    Refused(#[from] Refused),
    #[error("the probe socket of {endpoint}: {error}")]
    ProbeSocket { endpoint: Endpoint, error: io::Error },
    #[error("cannot start a controller thread: {0}; raise the process and open file limits")]
    Thread(io::Error),
}

/// The namespaces, and the sockets that were opened in them.
#[derive(Debug)]
pub(crate) struct World {
    /// By position in the link matrix.
    pub(crate) endpoints: Vec<Arc<OwnedFd>>,
    /// By position: probes leave from here and arrive here.
    pub(crate) probes: Vec<Socket>,
    /// The hub's ends of the cables, as [`crate::switch::Cables`] wants them.
    pub(crate) sockets: Vec<OwnedFd>,
    pub(crate) hub: OwnedFd,
}

/// The address of the endpoint at a position of the link matrix.
pub fn address(endpoint: Endpoint) -> Ipv4Addr {
    let host = match endpoint {
        Endpoint::Node(node) => node.0 + 1,
        Endpoint::Clients => CLIENTS_HOST,
    };
    Ipv4Addr::new(10, 77, 0, host)
}

/// The IPv6 addresses of an endpoint: its own, and the link-local one that the kernel would derive
/// from its Ethernet address (RFC 4291).
fn ipv6_addresses(endpoint: Endpoint, position: usize) -> Vec<IpAddr> {
    let own = Ipv6Addr::from_bits(0xfd77 << 112 | u128::from(address(endpoint).to_bits()));
    let [a, b, c, d, e, f] = mac(position);
    let link_local = [0xfe, 0x80, 0, 0, 0, 0, 0, 0, a ^ 2, b, c, 0xff, 0xfe, d, e, f];
    vec![own.into(), link_local.into()]
}

/// The Ethernet address of a position: locally administered, the position in its last byte.
pub(crate) fn mac(position: usize) -> Mac {
    [0x02, 0x54, 0x52, 0x49, 0x42, position as u8]
}

pub(crate) fn port_name(position: usize) -> String {
    format!("p{position}")
}

pub(crate) fn port_index(position: usize) -> i32 {
    PORT_INDEX + position as i32
}

/// Moves the calling thread into a new network namespace and returns a descriptor of it.
pub(crate) fn anonymous() -> Result<OwnedFd, Errno> {
    unshare(CloneFlags::CLONE_NEWNET)?;
    let file = std::fs::File::open("/proc/thread-self/ns/net");
    file.map(OwnedFd::from)
        .map_err(|error| error.raw_os_error().map_or(Errno::EIO, Errno::from_raw))
}

/// Moves the calling thread into the network namespace behind a file, and returns a descriptor of
/// it.
fn enter(path: &Path) -> Result<OwnedFd, Errno> {
    let number = |error: io::Error| error.raw_os_error().map_or(Errno::EIO, Errno::from_raw);
    let namespace = OwnedFd::from(std::fs::File::open(path).map_err(number)?);
    setns(&namespace, CloneFlags::CLONE_NEWNET)?;
    Ok(namespace)
}

/// Does something in a network namespace, on a thread of its own.
pub fn run_in<T: Send>(
    namespace: BorrowedFd<'_>,
    act: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, || {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            act()
        })?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Moves the cable of a node to a new namespace, which takes the place of the old one for everybody
/// who holds `namespace`. Returns its probe socket.
pub(crate) fn replace(
    node: NodeId,
    nodes: u8,
    namespace: &OwnedFd,
    hub: &OwnedFd,
) -> io::Result<Socket> {
    let (position, endpoints) =
        (usize::from(node.0), Vec::from_iter(LinkMatrix::clear(nodes).endpoints()));
    let routes = || NetlinkSocket::routes().map_err(io::Error::other);
    let (old_route, site) = run_in(namespace.as_fd(), || {
        Ok((routes()?, open_site(Endpoint::Node(node), None).map_err(io::Error::other)?))
    })?;
    let mut batch = Batch::default();
    batch.move_link(format!("the eth0 of {node}"), ETH0_INDEX, site.namespace.as_fd());
    old_route.commit(&batch).map_err(io::Error::other)?;
    configure(&site, position, &endpoints).map_err(io::Error::other)?;
    run_in(hub.as_fd(), routes)?
        .await_link("its port", port_index(position))
        .map_err(io::Error::other)?;
    sys::replace_descriptor(namespace, &site.namespace)?;
    Ok(site.probe)
}

/// Builds the world for so many nodes and their clients. The nodes' namespaces are made, unless
/// files of some that exist are given.
pub(crate) fn build(nodes: u8, given: Option<Vec<PathBuf>>) -> Result<World, NamespaceError> {
    let builder = std::thread::Builder::new().name("namespaces".to_owned());
    let build = move || build_here(nodes, &given.unwrap_or_default());
    let thread = builder.spawn(build).map_err(NamespaceError::Thread)?;
    thread.join().expect("the builder of namespaces does not panic")
}

struct Site {
    endpoint: Endpoint,
    namespace: OwnedFd,
    route: NetlinkSocket,
    probe: Socket,
}

fn build_here(nodes: u8, given: &[PathBuf]) -> Result<World, NamespaceError> {
    let endpoints: Vec<Endpoint> = LinkMatrix::clear(nodes).endpoints().collect();
    let sites = endpoints.iter().enumerate();
    let sites = sites.map(|(position, one)| open_site(*one, given.get(position)));
    let sites = sites.collect::<Result<Vec<_>, _>>()?;
    // The last namespace is the hub's.
    let hub = anonymous().map_err(|errno| refused(Piece::NetworkNamespace, "the hub", errno))?;
    let route = NetlinkSocket::routes().map_err(|error| refused_by(Piece::Veth, &error))?;
    let mut cables = Batch::default();
    for (position, site) in sites.iter().enumerate() {
        cables.add_veth(
            format!("the veth pair of {}", site.endpoint),
            &NearEnd { name: &port_name(position), index: port_index(position) },
            &FarEnd {
                name: "eth0",
                index: ETH0_INDEX,
                mac: mac(position),
                namespace: site.namespace.as_fd(),
            },
        );
    }
    route.commit(&cables).map_err(|error| refused_by(Piece::Veth, &error))?;
    let mut world = World { endpoints: Vec::new(), probes: Vec::new(), sockets: Vec::new(), hub };
    for (position, site) in sites.into_iter().enumerate() {
        let port = sys::protocol_socket(port_index(position), libc::ETH_P_IP).map_err(
            |(step, errno)| {
                refused(
                    Piece::PacketSocket,
                    &format!("the port of {}, {step}", site.endpoint),
                    errno,
                )
            },
        )?;
        configure(&site, position, &endpoints)?;
        route
            .await_link(&format!("the port of {}", site.endpoint), port_index(position))
            .map_err(|error| refused_by(Piece::Veth, &error))?;
        world.endpoints.push(Arc::new(site.namespace));
        world.probes.push(site.probe);
        world.sockets.push(port);
    }
    let ipv6 = sys::protocol_socket(0, libc::ETH_P_IPV6);
    world.sockets.push(ipv6.map_err(|(step, errno)| refused(Piece::PacketSocket, step, errno))?);
    Ok(world)
}

/// Gives the calling thread's namespace the interfaces of an endpoint, for programs to look at.
/// They last as long as the returned namespace, which has the other end of `eth0`.
pub fn add_unconnected_interface(position: usize, ip: Ipv4Addr) -> Result<OwnedFd, NamespaceError> {
    let no_namespace = |errno| refused(Piece::NetworkNamespace, "", errno);
    let no_link = |error| refused_by(Piece::Veth, &error);
    // Its addresses would appear in real time. A kernel may lack IPv6 altogether.
    let disable_ipv6 = || drop(std::fs::write("/proc/sys/net/ipv6/conf/all/disable_ipv6", "1"));
    let own = enter("/proc/thread-self/ns/net".as_ref()).map_err(no_namespace)?;
    let other = anonymous().map_err(no_namespace)?;
    disable_ipv6();
    let other_route = NetlinkSocket::routes();
    setns(&own, CloneFlags::CLONE_NEWNET).map_err(no_namespace)?;
    disable_ipv6();

    let (mut pair, mut settings) = (Batch::default(), Batch::default());
    let eth0 =
        FarEnd { name: "eth0", index: ETH0_INDEX, mac: mac(position), namespace: own.as_fd() };
    pair.add_veth("the veth pair".into(), &NearEnd { name: "p0", index: PORT_INDEX }, &eth0);
    other_route.and_then(|it| it.commit(&pair)).map_err(no_link)?;
    settings.set_up("the loopback interface".into(), LOOPBACK_INDEX);
    settings.add_address("the address".into(), ETH0_INDEX, ip.into(), PREFIX_BITS);
    settings.set_up("eth0".into(), ETH0_INDEX);
    let route = NetlinkSocket::routes().map_err(no_link)?;
    route.commit(&settings).and_then(|()| route.await_link("eth0", ETH0_INDEX)).map_err(no_link)?;
    Ok(other)
}

fn open_site(endpoint: Endpoint, given: Option<&PathBuf>) -> Result<Site, NamespaceError> {
    let namespace = given.map_or_else(anonymous, |path| enter(path)).map_err(|errno| {
        refused(Piece::NetworkNamespace, &format!("the namespace of {endpoint}"), errno)
    })?;
    let route =
        NetlinkSocket::routes().map_err(|error| refused_by(Piece::NetworkNamespace, &error))?;
    let probe = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PROBE_PORT))
        .and_then(|socket| socket.set_nonblocking(true).map(|()| socket))
        .map_err(|error| NamespaceError::ProbeSocket { endpoint, error })?;
    let probe = Socket { socket: probe, address: (address(endpoint), PROBE_PORT).into() };
    Ok(Site { endpoint, namespace, route, probe })
}

fn configure(site: &Site, position: usize, endpoints: &[Endpoint]) -> Result<(), NamespaceError> {
    let of = |what: &str| format!("the {what} of {}", site.endpoint);
    let assign = |addresses: &dyn Fn(Endpoint, usize) -> Vec<IpAddr>, prefix: u8| {
        let mut batch = Batch::default();
        for (other, endpoint) in endpoints.iter().enumerate() {
            for address in addresses(*endpoint, other) {
                match other == position {
                    true => batch.add_address(of("address"), ETH0_INDEX, address, prefix),
                    false => batch.add_neighbour(of("neighbour"), ETH0_INDEX, address, mac(other)),
                }
            }
        }
        site.route.commit(&batch)
    };
    let refuse = |error| refused_by(Piece::Veth, &error);
    let mut batch = Batch::default();
    batch.set_up(of("loopback interface"), LOOPBACK_INDEX);
    batch.set_up(of("eth0"), ETH0_INDEX);
    batch.add_route(of("multicast route"), ETH0_INDEX, GROUPS.0, GROUPS.1);
    // Before the link is up, so that the kernel does not begin to test its own link-local address.
    match assign(&ipv6_addresses, IPV6_PREFIX_BITS) {
        // The kernel has no IPv6, or it is disabled.
        Err(NetlinkError {
            errno: Errno::EOPNOTSUPP | Errno::EAFNOSUPPORT | Errno::EACCES,
            ..
        }) => {}
        result => result.map_err(refuse)?,
    }
    site.route.commit(&batch).map_err(refuse)?;
    assign(&|endpoint, _| vec![address(endpoint).into()], PREFIX_BITS).map_err(refuse)
}

fn refused(piece: Piece, detail: &str, errno: Errno) -> NamespaceError {
    Refused::explain(piece, detail, errno, &Facts::read()).into()
}

fn refused_by(piece: Piece, error: &NetlinkError) -> NamespaceError {
    refused(piece, &error.object, error.errno)
}
