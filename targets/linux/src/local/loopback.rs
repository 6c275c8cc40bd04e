//! Plain processes on 127.0.0.1, for machines that refuse namespaces.

use super::{child_processes, supported};
use crate::clock;
use crate::cluster::network::Network;
use crate::cluster::{Children, ClusterError, ClusterSpec, Deployment, Parts, RealCluster};
use crate::nursery::Nursery;
use socket2::{Domain, Socket, Type};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use targets_core::environment::{Capabilities, EnvironmentError, LinkCounters, LinkSeen};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};

const NO_LINKS: &str =
    "nodes share the loopback interface; `tribunal doctor` shows what network namespaces require";

const NO_MOUNTS: &str = "private mounts for nodes need a namespace; see `tribunal doctor`";

/// Processes that share the loopback interface.
#[derive(Clone, Copy, Debug, Default)]
pub struct Loopback(());

impl Loopback {
    /// It needs nothing of the machine.
    pub fn new() -> Self {
        Self(())
    }
}

impl Deployment for Loopback {
    fn capabilities(&self) -> Capabilities {
        Capabilities {
            links: Err(NO_LINKS.to_owned()),
            clock: clock::missing().map_or(Ok(()), Err),
            disk: Err(NO_MOUNTS.to_owned()),
            ..supported()
        }
    }

    fn runs_commands(&self) -> bool {
        true
    }

    fn upgrades_nodes(&self) -> bool {
        true
    }

    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError> {
        let desk = spec.begin()?;
        let ports = spec.node_ids().map(reserve_port).collect::<Result<(Vec<_>, Vec<_>), _>>();
        let (reserved, addresses) = ports.map_err(ClusterError::environment)?;
        spec.write_node_files(&addresses)?;
        let nursery = Arc::new(Nursery::open().map_err(ClusterError::Thread)?);
        Ok(RealCluster::assemble(Parts {
            nodes: child_processes(&spec, &[], &nursery),
            desk,
            addresses,
            network: Box::new(SharedInterface { _reserved: reserved }),
            namespaces: Vec::new(),
            children: Some(Children { nursery, inherits_orphans: false }),
            capabilities: self.capabilities(),
        }))
    }
}

#[derive(Debug)]
struct SharedInterface {
    /// Sockets that keep the ports of nodes that do not run from being given to others.
    _reserved: Vec<Socket>,
}

impl Network for SharedInterface {
    fn set(&mut self, _: &LinkMatrix) -> Result<(), EnvironmentError> {
        Err(EnvironmentError::Unsupported { what: "setting links", reason: NO_LINKS.to_owned() })
    }

    fn probe(&mut self, _: u32, _: Duration) -> Result<Vec<LinkSeen>, EnvironmentError> {
        Err(EnvironmentError::Unsupported { what: "probing links", reason: NO_LINKS.to_owned() })
    }

    fn counters(&self, _: Endpoint, _: Endpoint) -> LinkCounters {
        LinkCounters::default()
    }
}

/// No port is free on the loopback interface.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot allocate a port on 127.0.0.1 for {node}: {error}; stop programs that hold many ports"
)]
pub struct PortError {
    pub node: NodeId,
    pub error: std::io::Error,
}

/// A free port of the loopback interface, bound but not listening: the kernel gives it to nobody
/// else, while a node, which sets SO_REUSEADDR as every server does, may listen on it.
fn reserve_port(node: NodeId) -> Result<(Socket, SocketAddr), PortError> {
    let reserve = || {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket();
        Ok((socket, address.ok_or_else(|| std::io::Error::other("it has no address"))?))
    };
    reserve().map_err(|error| PortError { node, error })
}
