//! The links of a real cluster, and the implementation that the packet switch gives them.

use super::{ClusterError, ClusterSpec, NODE_PORT};
use crate::probe::Prober;
use crate::switch::{Cables, Switch};
use crate::{namespace, tcp_sockets};
use std::net::SocketAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use targets_core::environment::{Crossing, EnvironmentError, LinkCounters, LinkSeen};
use targets_core::events::EventHub;
use targets_core::links::{Endpoint, LinkMatrix, NodeId};

/// The links between the nodes of a cluster and its clients.
pub trait Network: std::fmt::Debug + Send {
    /// Makes every link do what the matrix says.
    fn set(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError>;

    /// Sends `count` real packets over every link and reports what arrived.
    fn probe(&mut self, count: u32, wait: Duration) -> Result<Vec<LinkSeen>, EnvironmentError>;

    /// The packet switch, which faults of connections need.
    fn switch(&self) -> Result<&Switch, EnvironmentError> {
        Err(targets_core::environment::unsupported("intercepting connections"))
    }

    /// What has passed one link.
    fn counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters;

    /// See [`targets_core::environment::Environment::service_packets`].
    fn service_packets(&self, _from: Endpoint, _to: Endpoint) -> Option<u64> {
        None
    }

    /// See [`Environment::link_traffic`](targets_core::environment::Environment::link_traffic).
    fn link_traffic(&self, _from: Endpoint, _to: Endpoint) -> Option<u64> {
        None
    }

    /// See [`Environment::take_crossings`](targets_core::environment::Environment::take_crossings).
    fn take_crossings(&mut self) -> Vec<Crossing> {
        Vec::new()
    }

    /// Makes a node that has lost power forget its connections. Its links are cut meanwhile.
    fn reset_stack(&mut self, _node: NodeId) -> std::io::Result<()> {
        Ok(())
    }

    /// Reports connections and large transfers between nodes, if every packet is seen.
    fn watch_events(&self, _hub: &Arc<EventHub>) {}

    /// The network namespace that clients must enter so that their links can be cut.
    fn clients_namespace(&self) -> Option<Arc<OwnedFd>> {
        None
    }

    /// Packets that were lost because the machine was too busy.
    fn overflows(&self) -> u64 {
        0
    }

    /// For networks in which a node may move when it starts: its new address. `serves` is then
    /// called once the node accepts connections.
    fn locate(
        &mut self,
        _node: NodeId,
        _serves: Box<dyn FnOnce() + Send>,
    ) -> Result<Option<SocketAddr>, String> {
        Ok(None)
    }

    /// Called often, for networks whose nodes may gain addresses during a fault.
    fn follow_addresses(&mut self) {}

    /// A node is down, and its address may be given to someone else.
    fn lose(&mut self, _node: NodeId) {}

    /// The nodes that someone else may have started or stopped since the last call.
    fn changed_by_others(&mut self) -> Vec<NodeId> {
        Vec::new()
    }
}

/// Links that pass through the packet switch. The switch comes first, to be dropped first.
#[derive(Debug)]
pub struct SwitchedNetwork {
    pub switch: Switch,
    pub prober: Prober,
    pub clients: Arc<OwnedFd>,
    /// Gives the position of each endpoint.
    pub matrix: LinkMatrix,
    pub stacks: NodeStacks,
}

/// Whose the network namespaces of the nodes are.
#[derive(Debug)]
pub enum NodeStacks {
    /// The run has created them, and can replace them.
    Own { namespaces: Vec<Arc<OwnedFd>>, hub: OwnedFd },
    /// They belong to containers that outlive the nodes.
    Sandboxes(Vec<Arc<OwnedFd>>),
    /// Each start of a node has a new one.
    OfEachStart,
}

/// Network namespaces that are cabled to the switch.
pub struct Cabled {
    pub network: SwitchedNetwork,
    pub addresses: Vec<SocketAddr>,
    /// The namespace of each node.
    pub namespaces: Vec<Arc<OwnedFd>>,
}

impl Cabled {
    /// The nodes' namespaces are created, unless `existing` names their files.
    pub fn build(spec: &ClusterSpec, existing: Option<Vec<PathBuf>>) -> Result<Self, ClusterError> {
        let nodes = spec.nodes;
        let are_own = existing.is_none();
        let mut world = namespace::build(nodes, existing).map_err(ClusterError::environment)?;
        let at = |id| SocketAddr::from((namespace::address(Endpoint::Node(id)), NODE_PORT));
        let hub = world.hub.try_clone().map_err(ClusterError::Thread)?;
        let wire = Box::new(Cables { sockets: world.sockets, hub: world.hub });
        let switch = Switch::start(wire, nodes, spec.seed).map_err(ClusterError::Thread)?;
        let prober = Prober::new(world.probes.into_iter().map(Some).collect(), nodes);
        let clients = world.endpoints.remove(usize::from(nodes));
        let stacks = match are_own {
            true => NodeStacks::Own { namespaces: world.endpoints.clone(), hub },
            false => NodeStacks::Sandboxes(world.endpoints.clone()),
        };
        let matrix = LinkMatrix::clear(nodes);
        Ok(Self {
            network: SwitchedNetwork { switch, prober, clients, matrix, stacks },
            addresses: spec.node_ids().map(at).collect(),
            namespaces: world.endpoints,
        })
    }
}

impl Network for SwitchedNetwork {
    fn switch(&self) -> Result<&Switch, EnvironmentError> {
        Ok(&self.switch)
    }

    fn set(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        assert_eq!(matrix.nodes(), self.matrix.nodes(), "the matrix is of this cluster");
        self.switch.set(matrix).map_err(|error| EnvironmentError::Failed {
            what: "setting links".to_owned(),
            reason: error.to_string(),
        })
    }

    fn probe(&mut self, count: u32, wait: Duration) -> Result<Vec<LinkSeen>, EnvironmentError> {
        self.prober.round(count, wait)
    }

    fn counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        self.switch.counters(self.matrix.position(from), self.matrix.position(to))
    }

    fn link_traffic(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        Some(self.switch.traffic(self.matrix.position(from), self.matrix.position(to)))
    }

    fn take_crossings(&mut self) -> Vec<Crossing> {
        // A switch that has died says so when links are set.
        self.switch.take_crossings().unwrap_or_default()
    }

    fn reset_stack(&mut self, node: NodeId) -> std::io::Result<()> {
        let position = usize::from(node.0);
        match &self.stacks {
            NodeStacks::Own { namespaces, hub } => {
                let probe =
                    namespace::replace(node, self.matrix.nodes(), &namespaces[position], hub)?;
                self.prober.set(position, Some(probe));
                Ok(())
            }
            NodeStacks::Sandboxes(namespaces) => {
                namespace::run_in(namespaces[position].as_fd(), tcp_sockets::destroy_all)
            }
            NodeStacks::OfEachStart => Ok(()),
        }
    }

    fn watch_events(&self, hub: &Arc<EventHub>) {
        self.switch.watch_events(Arc::clone(hub));
    }

    fn clients_namespace(&self) -> Option<Arc<OwnedFd>> {
        Some(Arc::clone(&self.clients))
    }

    fn overflows(&self) -> u64 {
        self.switch.overflows()
    }
}
