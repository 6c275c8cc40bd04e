//! Nodes in somebody else's network: a bridge of the machine, whose containers come and go.
//!
//! ```text
//!   taps    hear and carry the packets of links that a fault has taken
//!   table   keeps the kernel from carrying them
//!   Bridge  who has which address now, learned from the engine
//! ```
//!
//! A container that is started again may come back under another address, and another container may
//! have the old one. So a node that is away has no address, its links wait, and the other nodes do
//! not hear strangers until it is back: see [`taps`].

mod other_networks;

pub(crate) use other_networks::OtherNetworks;

use crate::compose::Services;
use crate::engine::{Engine, EngineError};
use serde_json::Value;
use targets_core::links::NodeId;
use targets_core::threads;
use targets_linux::cluster::{ClusterError, NODE_PORT};
use targets_linux::namespace::enter;
use targets_linux::probe::Socket;
use targets_linux::switch::{Directory, table, taps};

use std::fs::File;
use std::io::{self, BufRead};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use table::Table;
use taps::Taps;

/// How long a node may take until its port takes connections.
const SERVING_WITHIN: Duration = Duration::from_secs(60);
const ASK_EVERY: Duration = Duration::from_millis(20);

/// Links of somebody else's network cannot be taken.
#[derive(Debug, thiserror::Error)]
#[error("the bridge {bridge}: {why}; see `tribunal doctor --on docker`")]
pub struct BridgeError {
    pub bridge: String,
    pub why: String,
}

/// The bridge, and who is where on it.
#[derive(Debug)]
pub(crate) struct Bridge {
    engine: Engine,
    services: &'static Services,
    /// By node, where they differ from the port of `services`.
    ready_ports: Vec<u16>,
    directory: Directory,
    /// Containers to which something has happened, and the network if somebody has joined it.
    events: Receiver<String>,
}

/// What a network of others is joined to the run with.
#[derive(Debug)]
pub(crate) struct Joined {
    pub(crate) bridge: Bridge,
    pub(crate) taps: Taps,
    /// The clients' network namespace.
    pub(crate) clients: OwnedFd,
    /// The clients' end for probes.
    pub(crate) probe: Socket,
}

impl Bridge {
    /// Joins the network of these services. Where they are is learned when they are started.
    pub(crate) fn join(
        services: &'static Services,
        ready_ports: Vec<u16>,
    ) -> Result<Joined, ClusterError> {
        let engine = Engine::find().map_err(ClusterError::environment)?.bounded();
        let refused =
            |why| ClusterError::environment(BridgeError { bridge: services.bridge.clone(), why });
        let endpoints = services.nodes.len() + 1;
        let events = listen(&engine, services).map_err(ClusterError::environment)?;
        let taps = Taps::open(&services.bridge, services.subnet, endpoints).map_err(refused)?;
        let directory = Directory { endpoints: vec![None; endpoints], others: Vec::new() };
        let mut bridge = Self { engine, services, ready_ports, directory, events };
        let (address, pid) =
            bridge.whereabouts(&services.clients).map_err(ClusterError::environment)?;
        *bridge.directory.endpoints.last_mut().expect("the clients are one") = Some(address);
        let file = namespace_of(pid);
        let failed = |error: io::Error| refused(format!("the clients' namespace: {error}"));
        let clients = File::open(&file).map_err(failed)?.into();
        let probe = within(file, move || probe_socket(address)).flatten().map_err(failed)?;
        Ok(Joined { bridge, taps, clients, probe })
    }

    /// Finds a node that has just been started, and says on which port it serves. `serves` is
    /// called, once, when that takes connections.
    pub(crate) fn find(
        &mut self,
        node: NodeId,
        serves: impl FnOnce() + Send + 'static,
    ) -> Result<(Socket, u16), String> {
        let position = usize::from(node.0);
        let port =
            self.ready_ports.get(position).copied().or(self.services.port).unwrap_or(NODE_PORT);
        let container = &self.services.nodes[position];
        let (address, pid) = self.whereabouts(container).map_err(|error| error.to_string())?;
        self.directory.endpoints[position] = Some(address);
        self.learn_others().map_err(|error| error.to_string())?;
        let file = namespace_of(pid);
        let probe = within(file.clone(), move || probe_socket(address)).flatten();
        // From within the node's own network, where no fault is in the way.
        let waits = move || {
            if port == 0 {
                return serves();
            }
            let deadline = Instant::now() + SERVING_WITHIN;
            while Instant::now() < deadline {
                if TcpStream::connect_timeout(&(address, port).into(), ASK_EVERY).is_ok() {
                    return serves();
                }
                std::thread::sleep(ASK_EVERY);
            }
        };
        threads::spawn("readiness", move || within(file, waits));
        let probe = probe.map_err(|error| format!("its network namespace: {error}"))?;
        Ok((probe, port))
    }

    /// Where a node is in its other networks.
    pub(crate) fn other_addresses(
        &self,
        node: NodeId,
    ) -> Result<other_networks::Member, EngineError> {
        let known = self.engine.inspect(&self.services.nodes[usize::from(node.0)])?;
        let networks = known["NetworkSettings"]["Networks"].as_object().into_iter().flatten();
        let address = |(_, network): (&String, &Value)| {
            let id = network["NetworkID"].as_str().filter(|id| *id != self.services.network)?;
            Some((id.to_owned(), network["IPAddress"].as_str()?.parse().ok()?))
        };
        let pid = known["State"]["Pid"].as_i64().unwrap_or_default();
        Ok(other_networks::Member { pid, addresses: networks.filter_map(address).collect() })
    }

    /// A node is away: its address is nobody's, or soon somebody else's.
    pub(crate) fn lose(&mut self, node: NodeId) {
        self.directory.endpoints[usize::from(node.0)] = None;
    }

    /// Who is where.
    pub(crate) fn directory(&self) -> Directory {
        self.directory.clone()
    }

    /// The nodes to which something has happened since this was last asked, each once; and whether
    /// others have joined the network.
    pub(crate) fn stirred(&mut self) -> (Vec<NodeId>, bool) {
        let (mut nodes, mut joined) = (Vec::new(), false);
        while let Ok(id) = self.events.try_recv() {
            match self.services.nodes.iter().position(|node| *node == id) {
                Some(node) if !nodes.contains(&NodeId(node as u8)) => {
                    nodes.push(NodeId(node as u8));
                }
                Some(_) => {}
                None => joined = true,
            }
        }
        let joined = joined && self.learn_others().is_ok();
        (nodes, joined)
    }

    /// The address and the first process of a container.
    fn whereabouts(&self, container: &str) -> Result<(Ipv4Addr, i64), EngineError> {
        let known = self.engine.inspect(container)?;
        let networks = known["NetworkSettings"]["Networks"].as_object();
        let ours = |one: &&Value| one["NetworkID"] == self.services.network.as_str();
        let network = networks.and_then(|networks| networks.values().find(ours));
        let address = network.and_then(|network| network["IPAddress"].as_str()?.parse().ok());
        let pid = known["State"]["Pid"].as_i64().filter(|pid| *pid > 0);
        address.zip(pid).ok_or_else(|| EngineError::Refused {
            what: "locate a container".to_owned(),
            complaint: "it is not running, or has left its network".to_owned(),
        })
    }

    /// Learns who else is in the network. Nodes hear them although another node is away.
    fn learn_others(&mut self) -> Result<(), EngineError> {
        let network = self.engine.network(&self.services.network)?;
        let containers = network["Containers"].as_object().into_iter().flatten();
        let others = containers.filter(|(id, _)| !self.services.nodes.contains(id));
        let address = |text: &str| text.split('/').next()?.parse().ok();
        let others = others.filter_map(|(_, one)| address(one["IPv4Address"].as_str()?));
        let gateways = network["IPAM"]["Config"].as_array().into_iter().flatten();
        let gateways = gateways.filter_map(|one| address(one["Gateway"].as_str()?));
        let broadcast = self.services.subnet.1;
        let mut all: Vec<Ipv4Addr> = others.chain(gateways).chain([broadcast]).collect();
        all.retain(|one| !self.directory.endpoints.contains(&Some(*one)));
        self.directory.others = all;
        Ok(())
    }
}

/// Tries whether links could be taken from a bridge of this machine.
///
/// # Errors
/// What is missing.
pub(crate) fn try_out() -> Result<(), String> {
    let nowhere = Ipv4Addr::new(192, 0, 2, 0);
    let made = Table::create((nowhere, nowhere));
    made.map(drop)
        .map_err(|error| format!("{error}: requires Linux 5.12 with nftables bridge support"))
}

/// Hears from the engine which containers start, end or are resumed, and who joins the
/// network. It ends with the engine; what happens then is not learned any more.
fn listen(engine: &Engine, services: &Services) -> Result<Receiver<String>, EngineError> {
    // A pause needs no reaction, and inspecting a container that was just paused can block.
    let filters = serde_json::json!({
        "event": ["start", "die", "unpause", "connect"],
        "type": ["container", "network"],
    });
    let answer = engine.watch(&filters)?;
    let (sender, events) = channel();
    let (nodes, network) = (services.nodes.clone(), services.network.clone());
    threads::spawn("events", move || {
        for line in answer.body.lines().map_while(Result::ok) {
            let event: Value = serde_json::from_str(&line).unwrap_or(Value::Null);
            let id = event["Actor"]["ID"].as_str().unwrap_or_default();
            let is_ours = id == network || nodes.iter().any(|node| node == id);
            if is_ours && sender.send(id.to_owned()).is_err() {
                return;
            }
        }
    });
    Ok(events)
}

fn namespace_of(pid: i64) -> PathBuf {
    format!("/proc/{pid}/ns/net").into()
}

fn probe_socket(address: Ipv4Addr) -> io::Result<Socket> {
    // Any port: those that the service uses are its own.
    let socket = UdpSocket::bind((address, 0))?;
    socket.set_nonblocking(true)?;
    let address: SocketAddr = socket.local_addr()?;
    Ok(Socket { socket, address })
}

/// Does something in a network namespace, on a thread of its own.
fn within<T: Send + 'static>(
    namespace: PathBuf,
    act: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let thread = std::thread::Builder::new().spawn(move || {
        enter(&namespace).map_err(io::Error::from)?;
        Ok(act())
    })?;
    thread.join().unwrap_or_else(|_| Err(io::Error::other("its thread has died")))
}
