//! Whether one node of a user's system answers at its own address, past any load balancer.

use super::greeting::look;
use super::{ExternalSystem, SystemConfig};
use checkers_core::client_error::ErrorCode;
use checkers_core::history::{Op, Outcome};
use checkers_core::still_answering::Probe;
use std::io::{self, Read};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::address_book::AddressBook;
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::system::{ClientSeat, System};
use targets_linux::cluster::port_probe::{ANSWER_WITHIN, reacts_to_close};
use targets_linux::cluster::shell::{NodeShell, PortCheck};
use targets_linux::cluster::{ClientsNetwork, NODE_PORT, RealCluster};

/// How long a tunnel may take to open its port again after a kill, or to pass on a refusal.
const TUNNEL_DELAY: Duration = Duration::from_millis(200);

/// Contacts single nodes of a cluster. It changes no data.
#[derive(Debug)]
pub struct NodeProbe {
    system: ExternalSystem,
    interface: Interface,
    book: AddressBook,
    network: ClientsNetwork,
    shells: Vec<Option<Arc<dyn NodeShell>>>,
    log: PathBuf,
}

impl NodeProbe {
    /// `log` is that of the clients.
    pub fn new(
        config: &SystemConfig,
        interface: Interface,
        cluster: &RealCluster,
        log: PathBuf,
    ) -> Self {
        let (book, network) = (cluster.address_book(), cluster.clients_network());
        let (system, shells) = (ExternalSystem::new(config.clone()), cluster.shells());
        Self { system, interface, book, network, shells, log }
    }

    /// The port at which a node is contacted, if it has one.
    pub fn port(&self, node: NodeId) -> Option<u16> {
        let config = self.system.config();
        let topology = config.description.topology(self.book.nodes() as u8);
        let port = match self.book.find(node)?.port() {
            // An inventory gives a host's own port, which may not be that of a load balancer.
            own if own != NODE_PORT && self.read_for(node).is_some() => own,
            _ => *config.ready_ports(&topology).get(usize::from(node.0))?,
        };
        (port != 0).then_some(port)
    }

    /// Whether the node's agent confirms that faults hit the server on that port.
    pub fn owns_port(&self, node: NodeId) -> bool {
        self.agent_confirms(node, PortCheck::Owned)
    }

    fn agent_confirms(&self, node: NodeId, check: PortCheck) -> bool {
        let shell = self.shells.get(usize::from(node.0)).and_then(Option::as_ref);
        shell.zip(self.port(node)).is_some_and(|(shell, port)| shell.confirms(port, check))
    }

    /// The read that tests a node, if a built-in client can send one.
    fn read_for(&self, node: NodeId) -> Option<Op> {
        let description = &self.system.config().description;
        // A client program may know the other nodes by itself.
        let is_built_in = description.driver().is_ok_and(|it| !it.starts_processes());
        let has_clients = node.0 < description.topology(self.book.nodes() as u8).client_nodes();
        look(self.interface).filter(|_| is_built_in && has_clients)
    }

    /// Contacts a node that should be paused or dead since `installed`. A remote node may be behind
    /// a proxy. The calling thread stays in the clients' network.
    pub fn contact(
        &self,
        node: NodeId,
        is_paused: bool,
        is_remote: bool,
        installed: Instant,
    ) -> Probe {
        let (Some(own), Ok(())) = (self.book.find(node), self.network.enter()) else {
            return Probe::Inconclusive;
        };
        let is_tunneled = is_remote && own.ip().is_loopback();
        if is_remote && !is_paused {
            std::thread::sleep(TUNNEL_DELAY);
        }
        if let Some(op) = self.read_for(node) {
            return match self.read(node, own, &op) {
                // A pod may be running again long before Kubernetes says so.
                Some(true) if is_tunneled && !is_paused => Probe::SeemedAlive(installed.elapsed()),
                Some(true) => Probe::Answered(installed.elapsed()),
                // A paused server does not refuse.
                Some(false) if !is_paused || installed.elapsed() >= ANSWER_WITHIN => Probe::Silent,
                _ => Probe::Inconclusive,
            };
        }
        let Some(port) = self.port(node) else { return Probe::Inconclusive };
        let address = SocketAddr::new(own.ip(), port);
        let is_alive = match is_paused {
            // A tunnel reacts to a close by itself.
            true if is_tunneled && self.agent_confirms(node, PortCheck::Unresponsive) => {
                Some(false)
            }
            true if is_tunneled => greets(address).ok().filter(|has_greeted| *has_greeted),
            true => Some(reacts_to_close(address).is_ok()),
            false => Some(holds_connection(address)),
        };
        // Nodes may share an address, and that of a dead container may be given to another.
        let is_own = self.book.all().iter().filter(|other| other.ip() == own.ip()).count() == 1;
        match is_alive {
            Some(false) => Probe::Silent,
            Some(true) if is_own && is_remote => Probe::SeemedAlive(installed.elapsed()),
            Some(true) if is_own => Probe::Answered(installed.elapsed()),
            _ => Probe::Inconclusive,
        }
    }

    /// Reads with a new client that knows no other address.
    fn read(&self, node: NodeId, address: SocketAddr, op: &Op) -> Option<bool> {
        let addresses = &vec![address; self.book.nodes()].into();
        let options = ClientOptions { op_timeout: ANSWER_WITHIN, ..ClientOptions::default() };
        let seat =
            ClientSeat { interface: self.interface, addresses, options, log: &self.log, tap: None };
        let mut client = self.system.clients(&seat, 1).ok()?.pop()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        Some(match runtime.block_on(async move { client.invoke(node, op).await }) {
            Outcome::Ok(_) => true,
            Outcome::Fail(why) => ErrorCode::of(&why) == ErrorCode::MissingKey,
            Outcome::Info(_) => false,
        })
    }
}

/// A tunnel, or a server that is still exiting, accepts a connection and then closes it.
fn holds_connection(address: SocketAddr) -> bool {
    greets(address).unwrap_or_else(|error| error.kind() == io::ErrorKind::WouldBlock)
}

/// Whether the server speaks first or closes the connection; `WouldBlock` if it does neither.
fn greets(address: SocketAddr) -> io::Result<bool> {
    let mut stream = TcpStream::connect_timeout(&address, ANSWER_WITHIN)?;
    stream.set_read_timeout(Some(TUNNEL_DELAY))?;
    Ok(stream.read(&mut [0])? > 0)
}
