//! What the threads of a run on existing pods share: each node's state, and the links between them.

use super::agents::{AgentSetup, Attached};
use super::deletion::Deletion;
use super::kubectl::{Kubectl, KubernetesError};
use super::lease::Lease;
use super::pod::{Instance, Pod, PodWatch};
use super::relay::{Relay, Route};
use super::selector::SelectedPod;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use targets_core::environment::{
    Clock, Crossing, EnvironmentError, LinkCounters, LinkSeen, NodeEvent,
};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_core::seed::Seed;
use targets_linux::cluster::network::Network;
use targets_linux::relays::Outsider;
use targets_ssh::{AgentNetwork, Grants, PodAgent};

/// What the run has done to a container that is about to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    /// The nemesis knows already that it is gone.
    Kill,
    /// The nemesis waits for its end.
    Stop,
    /// The same, unless the API server refuses it.
    Deletion,
}

/// What the follower's thread shares with the nemesis and the relay.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The container that is running, as far as the pod's status says.
    pub(super) instance: Option<Instance>,
    pub(super) is_serving: bool,
    pub(super) expected: Option<Expected>,
    pub(super) processes: Option<Arc<Attached>>,
    pub(super) route: Option<Arc<Route>>,
    /// What is requested of all clocks, and of the wall clock alone.
    pub(super) clocks: [Clock; 2],
    /// In one queue, so that a restart is never reported before the death.
    pub(super) events: VecDeque<NodeEvent>,
    /// Why it is out of the run's control.
    pub(super) lost: Option<String>,
    /// Why the last deletion will not happen, until the nemesis has heard it.
    pub(super) delete_refusal: Option<String>,
    /// A webhook has denied its deletion, and may have scheduled a restart instead.
    pub(super) webhook_denial: Option<String>,
}

#[derive(Debug)]
pub(super) struct PodNode {
    pub(super) id: NodeId,
    pub(super) selected: SelectedPod,
    pub(super) ready_port: u16,
    pub(super) watch: Arc<PodWatch>,
    pub(super) relay: Relay,
    pub(super) state: Arc<Mutex<State>>,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

impl PodNode {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }
}

/// What all nodes of a run share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) kubectl: Kubectl,
    pub(super) lease: Lease,
    pub(super) deletion: Deletion,
    pub(super) nodes: Vec<Arc<PodNode>>,
    pub(super) agents: Option<AgentSetup>,
    pub(super) lacks_commands: Option<String>,
    /// By node, the addresses of its pod.
    pub(super) addresses: Mutex<Vec<Vec<IpAddr>>>,
    /// By node, those of the Services that lead to it alone.
    pub(super) service_addresses: Vec<Vec<IpAddr>>,
    /// The Services of other pods, which may be relays.
    pub(super) outsiders: Vec<Outsider>,
    /// Agents whose follower has ended.
    pub(super) retired: Mutex<Vec<Attached>>,
    pub(super) grants: Grants,
    pub(super) seed: Seed,
    /// The name of each node's current pod.
    pub(super) names: Mutex<Vec<String>>,
    /// Pods of the same selectors that were there at the start and are no nodes.
    pub(super) strangers: Vec<String>,
    pub(super) links: Mutex<(AgentNetwork, LinkMatrix)>,
    /// Why a kind of fault turned out to be impossible when the first agents started.
    pub(super) lacks_links: OnceLock<String>,
    pub(super) lacks_processes: OnceLock<String>,
    pub(super) lacks_clocks: OnceLock<String>,
    pub(super) has_started: AtomicBool,
    pub(super) is_closed: AtomicBool,
    pub(super) notes: Mutex<Vec<String>>,
}

impl Shared {
    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    pub(super) fn add_note(&self, note: String) {
        lock(&self.notes).push(note);
    }

    /// A node's pod. That of a Deployment or DaemonSet comes back under another name.
    pub(super) fn pod_of(&self, node: &PodNode) -> Option<Arc<Pod>> {
        let (mut names, at) = (lock(&self.names), usize::from(node.id.0));
        if let Some(pod) = node.watch.get(&names[at]) {
            return Some(pod);
        }
        let replicas = node.selected.replicas.as_ref().filter(|it| it.may_rename())?;
        let is_free = |pod: &Arc<Pod>| {
            replicas.includes(pod)
                && !pod.has_ended()
                && !names.iter().chain(&self.strangers).any(|name| name == pod.name())
                && !pod.is_terminating()
                && pod.refusal().is_none()
        };
        let pod = node.watch.all().into_iter().find(is_free)?;
        pod.name().clone_into(&mut names[at]);
        self.add_note(format!("the pod of {} is now {}", node.id, pod.name()));
        Some(pod)
    }

    pub(super) fn is_ready(&self, node: &PodNode) -> bool {
        self.pod_of(node).is_some_and(|pod| pod.is_ready())
    }

    /// The pods that the nodes' controllers want beside the nodes, and that are not Ready.
    pub(super) fn other_replicas_down(&self) -> usize {
        let names = lock(&self.names).clone();
        let down = self.nodes.iter().filter_map(|node| {
            let replicas = node.selected.replicas.as_ref()?;
            let peers =
                self.nodes.iter().filter(|it| it.selected.replicas == node.selected.replicas);
            // Each controller is counted once, at its first node.
            peers.clone().next().filter(|first| first.id == node.id)?;
            let pods = node.watch.all();
            let others = pods.iter().filter(|pod| !names.iter().any(|name| name == pod.name()));
            Some(replicas.down(others.map(Arc::as_ref)).saturating_sub(peers.count()))
        });
        down.sum()
    }

    /// All pods that are wanted and not Ready.
    pub(super) fn replicas_down(&self) -> usize {
        self.nodes.iter().filter(|node| !self.is_ready(node)).count() + self.other_replicas_down()
    }

    pub(super) fn set_addresses(&self, node: NodeId, addresses: &[IpAddr]) {
        let before =
            std::mem::replace(&mut lock(&self.addresses)[usize::from(node.0)], addresses.to_vec());
        if before != addresses {
            // An agent that fails here is lost, which its follower reports.
            let _ = self.apply(None);
        }
    }

    pub(super) fn set_network_agent(&self, node: NodeId, agent: Option<&PodAgent>) {
        lock(&self.links).0.set_agent(node, agent);
    }

    pub(super) fn adopt_network_agent(
        &self,
        node: NodeId,
        agent: &PodAgent,
    ) -> Result<(), KubernetesError> {
        if let Some(why) = &agent.ready.lacks_links {
            let why = why
                .replace("link faults need root or `sudo -n`", "the agent cannot filter packets");
            return self.lack(&self.lacks_links, format!("{node}: {why}"));
        }
        let nodes = lock(&self.names).len();
        agent.guard_links(node, nodes, self.seed).map_err(KubernetesError::Other)?;
        self.set_network_agent(node, Some(agent));
        self.apply(None).map_err(KubernetesError::Other)
    }

    pub(super) fn adopt_process_agent(
        &self,
        agent: &PodAgent,
        id: &str,
    ) -> Result<(), KubernetesError> {
        if let Some(why) = &agent.ready.lacks_clocks {
            self.lack(&self.lacks_clocks, why.clone())?;
        }
        agent.guard_container(id, self.grants).or_else(|why| self.lack(&self.lacks_processes, why))
    }

    /// Before the run this takes a kind of fault away. Later it is an error, unless that was known.
    fn lack(&self, kind: &OnceLock<String>, why: String) -> Result<(), KubernetesError> {
        if self.has_started.load(Ordering::Relaxed) && kind.get().is_none() {
            return Err(KubernetesError::Other(why));
        }
        kind.get_or_init(|| why);
        Ok(())
    }

    pub(super) fn has_link_fault(&self, node: NodeId) -> bool {
        let node = Endpoint::Node(node);
        lock(&self.links).1.touched().any(|(from, to, _)| from == node || to == node)
    }

    /// Gives every agent the current addresses, and new links or else the last ones.
    fn apply(&self, matrix: Option<&LinkMatrix>) -> Result<(), String> {
        let (network, last) = &mut *lock(&self.links);
        matrix.into_iter().for_each(|matrix| last.clone_from(matrix));
        let mut addresses = lock(&self.addresses).clone();
        for (of_node, of_services) in addresses.iter_mut().zip(&self.service_addresses) {
            // Probes go to the first address, which must not be that of a Service.
            of_node.extend(of_node.is_empty().then_some(IpAddr::from(Ipv4Addr::UNSPECIFIED)));
            of_node.extend(of_services);
        }
        network.set_addresses(addresses);
        network.set(last)
    }
}

#[derive(Debug)]
pub(super) struct PodNetwork(pub(super) Arc<Shared>);

impl Network for PodNetwork {
    fn set(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        let failed = |reason| EnvironmentError::Failed { what: "setting links".into(), reason };
        self.0.apply(Some(matrix)).map_err(failed)
    }

    fn probe(&mut self, count: u32, wait: Duration) -> Result<Vec<LinkSeen>, EnvironmentError> {
        Network::probe(&mut lock(&self.0.links).0, count, wait)
    }

    fn counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        lock(&self.0.links).0.counters(from, to)
    }

    fn take_crossings(&mut self) -> Vec<Crossing> {
        let (network, matrix) = &*lock(&self.0.links);
        network.take_relayed_crossings(matrix, &self.0.outsiders)
    }

    fn service_packets(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        Some(lock(&self.0.links).0.service_packets(from, to))
    }
}
