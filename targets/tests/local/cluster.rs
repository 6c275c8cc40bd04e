//! A cluster of echo servers, and a client in the clients' network.

use crate::missing::{exit_as_missing, exit_if_missing};
use std::net::UdpSocket;
use std::path::Path;
use std::time::{Duration, Instant};
use targets_core::environment::{Environment, LinkSeen, NodeEvent, NodeNews};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
use targets_core::seed::Seed;
use targets_linux::cluster::{ClusterError, ClusterSpec, Deployment, NodeFile, RealCluster};
use targets_linux::enclosure::Enclosed;
use targets_linux::local::Namespaces;
use targets_linux::namespace::NamespaceError;
use targets_linux::refusal::Refused;
use test_support::prerequisite::Prerequisite;

/// Longer than anything takes that happens at all.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) const N1: Endpoint = Endpoint::Node(NodeId(0));
pub(crate) const N2: Endpoint = Endpoint::Node(NodeId(1));

pub(crate) fn spec(nodes: u8, folder: &Path) -> ClusterSpec {
    let program = std::env::current_exe().unwrap();
    let node_file: NodeFile =
        Box::new(|node, addresses| addresses[usize::from(node.0)].to_string().into_bytes());
    ClusterSpec {
        args: vec!["--node".into()],
        parse_status: |line| (line == "serving").then_some(NodeEvent::Serving),
        ..ClusterSpec::new(nodes, folder.to_owned(), program, node_file, Seed(7))
    }
}

/// Nodes that run a shell's program, which finds the path of its file in `$0`.
pub(crate) fn shell(nodes: u8, folder: &Path, program: &str) -> ClusterSpec {
    ClusterSpec {
        program: "/bin/sh".into(),
        args: vec!["-c".into(), program.into()],
        ..spec(nodes, folder)
    }
}

/// A cluster with disks that can fail.
pub(crate) fn with_disks(enclosed: Enclosed, spec: ClusterSpec) -> RealCluster {
    let namespaces = Namespaces::new(enclosed);
    exit_if_missing(Prerequisite::Fuse, namespaces.capabilities().disk.err());
    let mut local = namespaces.build(spec).unwrap();
    local.add_disks().unwrap();
    local
}

/// What the machine has refused, if that is the error.
pub(crate) fn refusal_in(error: &ClusterError) -> Option<&Refused> {
    let ClusterError::Environment(error) = error else { return None };
    let NamespaceError::Refused(refused) = error.downcast_ref()? else { return None };
    Some(refused)
}

/// A cluster whose nodes do not run.
pub(crate) fn build(nodes: u8, enclosed: Enclosed, folder: &Path) -> RealCluster {
    let built = Namespaces::new(enclosed).build(spec(nodes, folder));
    if let Some(refused) = built.as_ref().err().and_then(refusal_in) {
        exit_as_missing(Prerequisite::Namespaces, refused);
    }
    let mut local = built.unwrap();
    if is_offloaded() {
        offload(&mut local);
    }
    local
}

/// Whether this process repeats its case with forwarding in the kernel.
pub(crate) fn is_offloaded() -> bool {
    std::env::args().any(|it| it.starts_with(crate::OFFLOADED))
}

/// Only `nft` can excuse a failure, or a mistake in our rules would look like an old kernel.
pub(crate) fn offload(local: &mut RealCluster) {
    let Err(error) = local.offload_clear_links() else { return };
    let rules = "table netdev t { flags owner; chain c { \
        type filter hook ingress device lo priority 0; fwd to lo; }; }";
    let peer = std::process::Command::new("unshare").args(["--net", "nft", rules]).output();
    assert!(!peer.is_ok_and(|it| it.status.success()), "{error}");
    exit_as_missing(Prerequisite::KernelForwarding, &error);
}

/// A cluster that serves.
pub(crate) fn running(nodes: u8, enclosed: Enclosed, folder: &Path) -> RealCluster {
    let mut local = build(nodes, enclosed, folder);
    start_all(&mut local);
    local
}

pub(crate) fn start_all(local: &mut RealCluster) {
    for node in 0..local.nodes() {
        local.start(NodeId(node)).unwrap();
    }
    let nodes = usize::from(local.nodes());
    let mut serving = 0;
    await_true("all nodes serve", || {
        let news = local.news();
        serving += news.iter().filter(|news| news.what == NodeEvent::Serving).count();
        serving == nodes
    });
}

/// Waits for the first news of a node.
pub(crate) fn await_news(local: &mut RealCluster, node: NodeId) -> NodeNews {
    let mut found = None;
    await_true("there is news", || {
        found = local.news().into_iter().find(|news| news.node == node);
        found.is_some()
    });
    found.unwrap()
}

pub(crate) fn await_true(what: &str, mut is_true: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_true() {
        assert!(Instant::now() < deadline, "in vain: {what}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Sets one link, and all others clear.
pub(crate) fn set_one(local: &mut RealCluster, from: Endpoint, to: Endpoint, link: Link) {
    let mut matrix = LinkMatrix::clear(local.nodes());
    *matrix.link_mut(from, to) = link;
    local.set_links(&matrix).unwrap();
}

pub(crate) fn heal(local: &mut RealCluster) {
    local.set_links(&LinkMatrix::clear(local.nodes())).unwrap();
}

pub(crate) fn seen_of(seen: &[LinkSeen], from: Endpoint, to: Endpoint) -> LinkSeen {
    *seen.iter().find(|link| link.from == from && link.to == to).unwrap()
}

/// A client of n1, in the clients' network.
pub(crate) struct Echo(UdpSocket);

impl Echo {
    pub(crate) fn open(local: &RealCluster) -> Self {
        let (network, server) = (local.clients_network(), local.addresses()[0]);
        let socket = std::thread::spawn(move || {
            network.enter().unwrap();
            let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
            socket.connect(server).unwrap();
            socket
        });
        Self(socket.join().unwrap())
    }

    /// Sends datagrams, never more at a time than the sockets on their way can hold: it waits until
    /// the switch has counted them.
    pub(crate) fn send(&self, local: &RealCluster, datagrams: &[Vec<u8>]) {
        let handled = || {
            let seen = local.link_counters(Endpoint::Clients, N1);
            (seen.passed + seen.dropped).max(seen.delayed)
        };
        let before = handled();
        for (number, datagram) in datagrams.iter().enumerate() {
            self.0.send(datagram).unwrap();
            if number % 16 == 15 || number + 1 == datagrams.len() {
                await_true("the switch has the datagrams", || handled() > before + number as u64);
            }
        }
    }

    /// Sends without looking at the switch.
    pub(crate) fn send_blindly(&self, datagram: &[u8]) {
        self.0.send(datagram).unwrap();
    }

    /// What comes back until `count` datagrams are there.
    pub(crate) fn receive(&self, count: usize) -> Vec<Vec<u8>> {
        self.0.set_read_timeout(Some(PATIENCE)).unwrap();
        (0..count)
            .map(|number| self.next().unwrap_or_else(|| panic!("only {number} came")))
            .collect()
    }

    /// What comes back while nothing is awaited.
    pub(crate) fn receive_for(&self, time: Duration) -> Vec<Vec<u8>> {
        self.0.set_read_timeout(Some(time)).unwrap();
        std::iter::from_fn(|| self.next()).collect()
    }

    fn next(&self) -> Option<Vec<u8>> {
        let mut buffer = [0; 2048];
        let length = self.0.recv(&mut buffer).ok()?;
        Some(buffer[..length].to_vec())
    }
}

/// Datagrams that hold their number, padded to `bytes`.
pub(crate) fn numbered(count: u32, bytes: usize) -> Vec<Vec<u8>> {
    let datagram = |number: u32| {
        let mut datagram = number.to_be_bytes().to_vec();
        datagram.resize(bytes.max(4), 0);
        datagram
    };
    (0..count).map(datagram).collect()
}
