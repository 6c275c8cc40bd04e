//! Nodes in somebody else's networks: bridges of the machine, whose containers come and go.
//!
//! A container that is started again comes back through new ports, perhaps under another address.
//! This module learns from the engine who is where, for the [taps](targets_linux::switch::taps).

use crate::compose::{self, Services};
use crate::engine::{Engine, EngineError};
use crate::relay_watch::{RelayWatch, Role};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead};
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use targets_core::environment::Crossing;
use targets_core::links::{LinkMatrix, NodeId};
use targets_core::threads;
use targets_linux::cluster::{ClusterError, NODE_PORT};
use targets_linux::interfaces::own_addresses;
use targets_linux::ip_packet::{TCP, UDP};
use targets_linux::namespace::run_in;
use targets_linux::probe::Socket;
use targets_linux::switch::Directory;
use targets_linux::switch::attachment::{Attachment, bridge_ports};
use targets_linux::switch::table::Table;
use targets_linux::switch::taps::Taps;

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
    /// The ids of the networks that nodes have been in.
    networks: BTreeSet<String>,
    /// The containers to which something has happened, and the networks that somebody has joined.
    events: Receiver<Event>,
    relays: RelayWatch,
}

#[derive(Debug)]
struct Event {
    container: String,
    /// The network that it has joined, if that is what happened.
    network: Option<String>,
}

/// A running container.
struct Located {
    /// In the network that it shares with the clients.
    address: IpAddr,
    namespace: OwnedFd,
    attachment: Attachment,
    probe: Socket,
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
        let events = listen(&engine).map_err(ClusterError::environment)?;
        let taps = Taps::open(services.nodes.len() as u8).map_err(refused)?;
        let mut bridge = Self {
            engine,
            services,
            ready_ports,
            directory: Directory::default(),
            networks: BTreeSet::new(),
            events,
            relays: RelayWatch::default(),
        };
        let clients = bridge
            .locate(&services.clients)
            .map_err(|error| refused(format!("the clients: {error}")))?;
        bridge.directory.endpoints = vec![None; services.nodes.len()];
        bridge.directory.endpoints.push(Some(Arc::new(clients.attachment)));
        Ok(Joined { bridge, taps, clients: clients.namespace, probe: clients.probe })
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
        let Located { address, namespace, attachment, probe } =
            self.locate(&self.services.nodes[position]).map_err(|error| error.to_string())?;
        self.directory.endpoints[position] = Some(Arc::new(attachment));
        let id = &self.services.nodes[position];
        let added =
            namespace.try_clone().and_then(|it| self.relays.add(id, Role::Node(position), it));
        added.and_then(|()| self.learn_others()).map_err(|error| error.to_string())?;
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
        threads::spawn("readiness", move || {
            run_in(namespace.as_fd(), || {
                waits();
                Ok(())
            })
        });
        Ok((probe, port))
    }

    /// A node is away: its addresses are nobody's, or soon somebody else's.
    pub(crate) fn lose(&mut self, node: NodeId) {
        self.relays.remove(&self.services.nodes[usize::from(node.0)]);
        if let Some(attachment) = &mut self.directory.endpoints[usize::from(node.0)] {
            *attachment = Arc::new(attachment.without_cables());
        }
    }

    /// Watches for relays while these links separate nodes.
    pub(crate) fn watch_relays(&mut self, matrix: &LinkMatrix) -> io::Result<()> {
        self.relays.set_links(matrix);
        self.relays.start_watches(&self.directory)
    }

    pub(crate) fn take_relayed_crossings(&mut self) -> Vec<Crossing> {
        self.relays.take_crossings(&self.directory)
    }

    /// Who is where.
    pub(crate) fn directory(&self) -> Directory {
        self.directory.clone()
    }

    /// The nodes to which something has happened since this was last asked, each once; and whether
    /// others have joined the network.
    pub(crate) fn stirred(&mut self) -> (Vec<NodeId>, bool) {
        let (mut nodes, mut joined) = (Vec::new(), false);
        while let Ok(Event { container, network }) = self.events.try_recv() {
            match self.services.nodes.iter().position(|node| *node == container) {
                // A node that joins a network is starting, which is an event of its own.
                Some(node) if network.is_none() && !nodes.contains(&NodeId(node as u8)) => {
                    nodes.push(NodeId(node as u8));
                }
                Some(_) => {}
                None => joined |= network.is_some_and(|it| self.networks.contains(&it)),
            }
        }
        let joined = joined && self.learn_others().is_ok();
        (nodes, joined)
    }

    fn locate(&mut self, container: &str) -> io::Result<Located> {
        let known = self.engine.inspect(container).map_err(io::Error::other)?;
        let networks = known["NetworkSettings"]["Networks"].as_object();
        let networks = Vec::from_iter(networks.into_iter().flat_map(|it| it.values()));
        self.networks
            .extend(networks.iter().filter_map(|it| it["NetworkID"].as_str().map(String::from)));
        let shared = networks.iter().find(|it| it["NetworkID"] == self.services.network.as_str());
        let parse = |key: &str| shared?[key].as_str()?.parse::<IpAddr>().ok();
        let address = parse("IPAddress").or_else(|| parse("GlobalIPv6Address"));
        let address = address
            .ok_or_else(|| io::Error::other("it is not running, or has left its network"))?;
        let namespace = namespace_of(&known)?;
        let attachment =
            Attachment::of(namespace.as_fd(), published_ports(&known, &own_addresses()?))?;
        let probe = run_in(namespace.as_fd(), || probe_socket(address))?;
        Ok(Located { address, namespace, attachment, probe })
    }

    /// Learns who else is in the networks. Nodes hear them although another node is away.
    fn learn_others(&mut self) -> io::Result<()> {
        let mut others = BTreeSet::new();
        for id in &self.networks {
            let network = self.engine.network(id).map_err(io::Error::other)?;
            others.extend(
                network["Containers"].as_object().into_iter().flat_map(|it| it.keys().cloned()),
            );
        }
        others.retain(|id| !self.services.nodes.contains(id) && *id != self.services.clients);
        self.directory.other_ports.clear();
        // One that cannot be inspected has ended.
        for id in &others {
            let Ok(container) = self.engine.inspect(id) else { continue };
            let Ok(namespace) = namespace_of(&container) else { continue };
            self.directory.other_ports.extend(bridge_ports(namespace.as_fd()).unwrap_or_default());
            if let Some(service) = compose::service_in(&self.services.project, &container["Config"])
            {
                self.relays.add(id, Role::Outsider(service.to_owned()), namespace)?;
            }
        }
        self.relays.start_watches(&self.directory)
    }
}

/// The addresses of this machine that lead to a container, each with its IP protocol.
fn published_ports(container: &Value, of_machine: &[IpAddr]) -> Vec<(u8, SocketAddr)> {
    let mut published = Vec::new();
    for (name, bindings) in container["NetworkSettings"]["Ports"].as_object().into_iter().flatten()
    {
        let protocol = if name.ends_with("/udp") { UDP } else { TCP };
        for binding in bindings.as_array().into_iter().flatten() {
            let Some(port) = binding["HostPort"].as_str().and_then(|it| it.parse().ok()) else {
                continue;
            };
            let bound = binding["HostIp"].as_str().and_then(|it| it.parse::<IpAddr>().ok());
            let is_bound = |address: &&IpAddr| {
                bound.is_none_or(|it| {
                    it == **address || it.is_unspecified() && it.is_ipv4() == address.is_ipv4()
                })
            };
            published.extend(
                of_machine.iter().filter(is_bound).map(|it| (protocol, SocketAddr::new(*it, port))),
            );
        }
    }
    published
}

/// Why the links between these services cannot be controlled, if some path passes no bridge.
pub(crate) fn uncontrollable_path(services: &Services) -> Result<Option<String>, EngineError> {
    let (engine, mut paths) = (Engine::find()?, Vec::new());
    for node in &services.nodes {
        let known = engine.inspect(node)?;
        for (name, attached) in
            known["NetworkSettings"]["Networks"].as_object().into_iter().flatten()
        {
            let network = engine.network(attached["NetworkID"].as_str().unwrap_or(name))?;
            if let Some(driver) = network["Driver"].as_str().filter(|it| *it != "bridge") {
                paths.push(format!(
                    "nodes can reach each other through the {driver} network {name}, where no \
                     link can be cut; use only bridge networks"
                ));
                break;
            }
        }
    }
    Ok(paths.into_iter().nth(1))
}

/// Tries whether links could be taken from a bridge of this machine.
///
/// # Errors
/// What is missing.
pub(crate) fn try_out() -> Result<(), String> {
    Table::create()
        .map(drop)
        .map_err(|error| format!("{error}: requires Linux 5.12 with nftables bridge support"))
}

/// Hears from the engine which containers start, end or are resumed, and who joins a
/// network. It ends with the engine; what happens then is not learned any more.
fn listen(engine: &Engine) -> Result<Receiver<Event>, EngineError> {
    // A pause needs no reaction, and inspecting a container that was just paused can block.
    let filters = serde_json::json!({
        "event": ["start", "die", "unpause", "connect"],
        "type": ["container", "network"],
    });
    let answer = engine.watch(&filters)?;
    let (sender, events) = channel();

    threads::spawn("events", move || {
        for line in answer.body.lines().map_while(Result::ok) {
            let event: Value = serde_json::from_str(&line).unwrap_or(Value::Null);
            let id = event["Actor"]["ID"].as_str().unwrap_or_default();
            let event = match event["Actor"]["Attributes"]["container"].as_str() {
                Some(container) if event["Type"] == "network" => {
                    Event { container: container.to_owned(), network: Some(id.to_owned()) }
                }
                _ => Event { container: id.to_owned(), network: None },
            };
            if sender.send(event).is_err() {
                return;
            }
        }
    });
    Ok(events)
}

fn namespace_of(container: &Value) -> io::Result<OwnedFd> {
    Ok(File::open(format!("/proc/{}/ns/net", container["State"]["Pid"]))?.into())
}

fn probe_socket(address: IpAddr) -> io::Result<Socket> {
    // Any port: those that the service uses are its own.
    let socket = UdpSocket::bind((address, 0))?;
    socket.set_nonblocking(true)?;
    let address: SocketAddr = socket.local_addr()?;
    Ok(Socket { socket, address })
}
