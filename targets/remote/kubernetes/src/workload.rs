//! Pods that exist already as the nodes of a run: what is possible with them, and their links.

use super::access::{Access, Right};
use super::agents::{self, AgentKind, AgentSetup};
use super::deletion::Deletion;
use super::follower::{Follower, RETURNS_WITHIN};
use super::kubectl::{Kubectl, KubernetesError};
use super::lease::Lease;
use super::logs::{self, PodLog};
use super::node::PodPlace;
use super::pod::{Pod, PodWatch, items, text};
use super::relay::Relay;
use super::replicas::Replicas;
use super::selector::SelectedPod;
use super::shared::{PodNetwork, PodNode, Shared, State, lock};
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use targets_core::environment::Capabilities;
use targets_core::links::{LinkMatrix, NodeId};
use targets_core::seed::Seed;
use targets_core::threads;
use targets_linux::cluster::process::Place;
use targets_linux::cluster::{
    ClusterError, ClusterSpec, Deployment, NODE_PORT, NodeLocation, Parts, RealCluster,
};
use targets_linux::relays::Outsider;
use targets_ssh::{AgentNetwork, Grants};

/// What a run wants of existing pods.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WorkloadSpec {
    /// The nodes, each with the port that shows that it is ready, or 0.
    pub pods: Vec<(SelectedPod, u16)>,
    /// The ports that clients use.
    pub ports: Vec<u16>,
    /// The Service to which clients connect in place of the pods, and its port.
    pub service: Option<(String, u16)>,
    /// The image of the agent. Without one, pods can only be deleted.
    pub image: Option<String>,
    /// The faults that the user allows.
    pub grants: Grants,
    /// Whether the user allows pod deletion.
    pub may_delete: bool,
    /// Whether the user allows commands in the pods.
    pub may_run_commands: bool,
    /// Who holds the namespace meanwhile.
    pub holder: String,
    /// The run's seed.
    pub seed: Seed,
}

impl WorkloadSpec {
    /// No pods, and nothing allowed.
    pub fn new(holder: String, seed: Seed) -> Self {
        let (pods, ports, service, image, may_delete, may_run_commands) = Default::default();
        let grants = Grants::NONE;
        Self { pods, ports, service, image, grants, may_delete, may_run_commands, holder, seed }
    }
}

/// Existing pods with their agents attached. Dropping it releases the namespace.
#[derive(Debug)]
pub struct Workload {
    shared: Arc<Shared>,
    followers: Mutex<Vec<Follower>>,
    balancer: Option<(Relay, u16)>,
    access: Access,
    lacks_deletion: Option<String>,
    warnings: Vec<String>,
}

impl Workload {
    /// Takes the namespace, attaches the agents, and finds out which faults are possible.
    ///
    /// # Errors
    /// What is in the way of any run.
    pub fn attach(kubectl: &Kubectl, spec: &WorkloadSpec) -> Result<Self, KubernetesError> {
        let access = Access::review(kubectl)?;
        access.require(&[Right::Run])?;
        kubectl.require_opt_in()?;
        let selected = Vec::from_iter(spec.pods.iter().map(|(pod, _)| pod.name.as_str()));
        let annotations = super::leftovers::ready_pods_annotation(kubectl, &selected)?;
        let lease = Lease::acquire_with(kubectl, &spec.holder, &annotations, None)?;
        let mut watches = BTreeMap::new();
        for (pod, _) in &spec.pods {
            if !watches.contains_key(&pod.labels) {
                watches.insert(&pod.labels, PodWatch::start(kubectl, &pod.labels)?);
            }
        }
        let current = |(pod, _): &(SelectedPod, u16)| {
            let gone = || KubernetesError::NotFound(format!("the pod {} is gone", pod.name));
            watches[&pod.labels].get(&pod.name).ok_or_else(gone)
        };
        let pods: Vec<Arc<Pod>> = spec.pods.iter().map(current).collect::<Result<_, _>>()?;
        let names: Vec<String> = pods.iter().map(|pod| pod.name().to_owned()).collect();
        let everyone = watches.values().flat_map(|watch| watch.all());
        let strangers = everyone.map(|pod| pod.name().to_owned()).filter(|it| !names.contains(it));
        let services = match access.lacks(&[Right::Discover]) {
            Some(_) if spec.service.is_none() => Vec::new(),
            _ => kubectl.list(&["services"])?,
        };
        let mut other_pods = Vec::from_iter(kubectl.list(&["pods"])?.into_iter().map(Pod));
        other_pods.retain(|pod| !names.iter().any(|name| name == pod.name()));
        let (lacks_links, lacks_processes) = (OnceLock::new(), OnceLock::new());
        let agents =
            plan_agents(kubectl, spec, &access, &pods[0], [&lacks_links, &lacks_processes])?;
        if agents.is_none() && !kubectl.is_in_cluster() {
            access.require(&[Right::PortForward])?;
        }
        let network = AgentNetwork::of_pods(pods.len());
        let network = network.map_err(|error| KubernetesError::Other(error.to_string()))?;
        let nodes = (0..).map(NodeId).zip(&spec.pods).map(|(id, (selected, ready_port))| {
            pod_node(id, selected, *ready_port, &spec.ports, &watches[&selected.labels])
        });
        let nodes: Vec<Arc<PodNode>> = nodes.collect::<Result<_, _>>()?;
        let shared = Arc::new(Shared {
            kubectl: kubectl.clone(),
            lease,
            deletion: Deletion::choose(kubectl, &access)?,
            nodes: nodes.clone(),
            agents,
            lacks_commands: match spec.may_run_commands {
                true => access.lacks(&[Right::Exec]),
                false => Some(not_allowed("commands")),
            },
            addresses: Mutex::new(vec![Vec::new(); pods.len()]),
            service_addresses: pods
                .iter()
                .map(|pod| service_addresses(pod, &pods, &services))
                .collect(),
            outsiders: services.iter().filter_map(|it| outsider(it, &other_pods)).collect(),
            retired: Mutex::default(),
            grants: spec.grants,
            seed: spec.seed,
            strangers: strangers.collect(),
            names: Mutex::new(names),
            links: Mutex::new((network, LinkMatrix::clear(pods.len() as u8))),
            lacks_links,
            lacks_processes,
            lacks_clocks: OnceLock::new(),
            has_started: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            notes: Mutex::default(),
        });
        let balancer =
            spec.service.as_ref().map(|it| balancer(it, &services, &pods, &nodes, &shared));
        let balancer = balancer.transpose()?;
        let followers =
            threads::at_once(nodes.iter().collect(), |it| Follower::attach_first(&shared, it));
        let followers = Mutex::new(followers.into_iter().collect::<Result<_, _>>()?);
        shared.has_started.store(true, Ordering::Relaxed);
        let lacks_deletion = why_no_deletion(spec, &access, &shared.deletion);
        let warnings = warnings(spec, &access);
        Ok(Self { shared, followers, balancer, access, lacks_deletion, warnings })
    }

    /// What the run will lack, beside faults.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// What has happened to pods that the reader should know.
    pub fn notes(&self) -> Vec<String> {
        lock(&self.shared.notes).clone()
    }

    /// Where clients reach the Service, if they use one.
    pub fn balanced_address(&self) -> Option<SocketAddr> {
        self.balancer.as_ref().map(|(relay, port)| (relay.address, *port).into())
    }

    /// Where clients reach each node.
    pub fn client_addresses(&self) -> Vec<SocketAddr> {
        self.shared.nodes.iter().map(|node| (node.relay.address, NODE_PORT).into()).collect()
    }

    /// What is wrong with each node that is not serving.
    pub fn problems(&self) -> Vec<String> {
        let problems = self.shared.nodes.iter().filter_map(|node| {
            let state = node.state();
            let down = || (!state.is_serving).then(|| "it is not serving".to_owned());
            Some(format!("{}: {}", node.id, state.lost.clone().or_else(down)?))
        });
        problems.collect()
    }

    /// Makes [`Self::release`] leave the Lease, which tells `heal` what has to become Ready.
    pub fn leave_lease(&self) {
        self.shared.lease.let_expire();
    }

    /// Ends the agents, and lets another run have the namespace.
    ///
    /// # Errors
    /// The Lease may remain, until it expires.
    pub fn release(&self) -> Result<(), KubernetesError> {
        self.shared.close();
        lock(&self.followers).clear();
        let processes = self.shared.nodes.iter().filter_map(|node| node.state().processes.take());
        processes.for_each(|it| it.agent.close());
        lock(&self.shared.retired).drain(..).for_each(|it| it.agent.close());
        self.shared.lease.release()
    }
}

fn not_allowed(fault: &str) -> String {
    format!("`faults` in the cluster file does not allow \"{fault}\"")
}

/// The primitives that these grants leave.
pub fn granted(grants: Grants) -> Capabilities {
    let can =
        |is_granted: bool, name: &str| is_granted.then_some(()).ok_or_else(|| not_allowed(name));
    Capabilities {
        process: can(grants.kill, "kill"),
        pause: can(grants.pause, "pause"),
        clock: can(grants.clock, "clock"),
        links: can(grants.links, "links"),
        ..super::supported()
    }
}

/// Chooses the agents and their capabilities, and notes why faults are impossible without one.
fn plan_agents(
    kubectl: &Kubectl,
    spec: &WorkloadSpec,
    access: &Access,
    pod: &Pod,
    [lacks_links, lacks_processes]: [&OnceLock<String>; 2],
) -> Result<Option<AgentSetup>, KubernetesError> {
    let without_agents = |why: String| {
        let _ = (lacks_links.set(why.clone()), lacks_processes.set(why));
        Ok(None)
    };
    let Grants { kill, pause, clock, links } = spec.grants;
    let image = match (&spec.image, access.lacks(&[Right::Exec, Right::Ephemeral])) {
        (None, _) => return without_agents("no `agent-image` is set in a cluster file".to_owned()),
        (_, Some(why)) => return without_agents(why),
        (Some(image), None) => image,
    };
    let admits = |kind, has_capability| {
        let container =
            agents::container(kind, pod, &spec.pods[0].0.container, image, has_capability);
        match agents::add(kubectl, pod, &[container], true) {
            // The Role allows it, so a refusal is that of some admission plugin.
            Err(error @ (KubernetesError::Admission(_) | KubernetesError::Forbidden(_))) => {
                Ok(Err(error.reason()))
            }
            other => other.map(|_| Ok(())),
        }
    };
    let network = if links { admits(AgentKind::Network, true)? } else { Err(not_allowed("links")) };
    let mut kinds = vec![(AgentKind::Network, network.is_ok())];
    if let Err(why) = network {
        let _ = lacks_links.set(why);
        if let Err(why) = admits(AgentKind::Network, false)? {
            return without_agents(why);
        }
    }
    if kill || pause || clock {
        match admits(AgentKind::Processes, true)? {
            Ok(()) => kinds.push((AgentKind::Processes, true)),
            Err(why) => match admits(AgentKind::Processes, false)? {
                Ok(()) => kinds.push((AgentKind::Processes, false)),
                Err(_) => drop(lacks_processes.set(why)),
            },
        }
    }
    Ok(Some(AgentSetup { kubectl: kubectl.clone(), image: image.clone(), kinds }))
}

fn why_no_deletion(spec: &WorkloadSpec, access: &Access, deletion: &Deletion) -> Option<String> {
    let orphan = spec.pods.iter().find(|(pod, _)| !pod.has_owner);
    let orphan = orphan.map(|(pod, _)| format!("no controller would replace the pod {}", pod.name));
    (!spec.may_delete)
        .then(|| not_allowed("delete"))
        .or(access.lacks(&[deletion.right()]))
        .or(orphan)
}

fn warnings(spec: &WorkloadSpec, access: &Access) -> Vec<String> {
    let has_probes = spec.pods.iter().any(|(pod, _)| pod.has_liveness_probe);
    let mut replicas = spec.pods.iter().filter_map(|(pod, _)| pod.replicas.as_ref());
    let has_other_controllers = replicas.any(Replicas::may_rename);
    let lacks = |right, effect: &str| access.lacks(&[right]).map(|why| format!("{why}: {effect}"));
    let warnings = [
        lacks(Right::Logs, "the report has no logs"),
        lacks(Right::Discover, "a replaced pod may be reached through its Service during a cut"),
        lacks(Right::Replicas, "a pod that was missing before the run is not counted as down")
            .filter(|_| has_other_controllers),
        lacks(Right::Events, "a restart by a liveness probe counts as a crash")
            .filter(|_| has_probes),
    ];
    warnings.into_iter().flatten().collect()
}

/// The addresses of the Services that lead to this pod and to no other node.
fn service_addresses(pod: &Pod, pods: &[Arc<Pod>], services: &[Value]) -> Vec<IpAddr> {
    // A selector such as `role=primary` moves to another pod, so only one by name counts.
    let is_own = |service: &&Value| {
        let selector = &service["spec"]["selector"];
        pod.has_labels(selector)
            && pods.iter().filter(|it| it.has_labels(selector)).count() == 1
            && selector.as_object().is_some_and(|it| it.values().any(|value| value == pod.name()))
    };
    services.iter().filter(is_own).flat_map(cluster_addresses).collect()
}

fn cluster_addresses(service: &Value) -> impl Iterator<Item = IpAddr> {
    let addresses =
        items(&service["spec"]["clusterIPs"]).iter().chain([&service["spec"]["clusterIP"]]);
    addresses.filter_map(|it| text(it).parse().ok())
}

/// A Service of other pods. It is called at its own address, and calls from those of its pods.
fn outsider(service: &Value, other_pods: &[Pod]) -> Option<Outsider> {
    let mut pods =
        other_pods.iter().filter(|it| it.has_labels(&service["spec"]["selector"])).peekable();
    pods.peek()?;
    Some(Outsider {
        name: text(&service["metadata"]["name"]).to_owned(),
        addresses: pods.flat_map(Pod::addresses).chain(cluster_addresses(service)).collect(),
        calls: None,
    })
}

fn pod_node(
    id: NodeId,
    selected: &SelectedPod,
    ready_port: u16,
    ports: &[u16],
    watch: &Arc<PodWatch>,
) -> Result<Arc<PodNode>, KubernetesError> {
    let state: Arc<Mutex<State>> = Arc::default();
    let mut ports = [ports, &[ready_port]].concat();
    ports.retain(|port| *port != 0);
    ports.sort_unstable();
    ports.dedup();
    let (shared, pod) = (Arc::clone(&state), selected.clone());
    let route = move |port| {
        let state = lock(&shared);
        Some((state.route.clone().filter(|_| state.instance.is_some())?, pod.own_port(port)))
    };
    let (relay, selected, watch) =
        (Relay::start(&ports, Arc::new(route))?, selected.clone(), Arc::clone(watch));
    Ok(Arc::new(PodNode { id, selected, ready_port, watch, relay, state }))
}

/// Does what kube-proxy does for a Service: each connection goes to the next ready pod.
fn balancer(
    (name, port): &(String, u16),
    services: &[Value],
    pods: &[Arc<Pod>],
    nodes: &[Arc<PodNode>],
    shared: &Arc<Shared>,
) -> Result<(Relay, u16), KubernetesError> {
    let refuse = |why: &str| {
        KubernetesError::Other(format!(
            "the clients' host {name} {why}\nuse {{ip}}, or the name of a Service of these pods"
        ))
    };
    let service =
        services.iter().find(|it| name.split('.').next() == it["metadata"]["name"].as_str());
    let spec = service.ok_or_else(|| refuse("is not a Service of the namespace"))?["spec"].clone();
    let entry = items(&spec["ports"]).iter().find(|entry| entry["port"] == *port);
    let target = entry.ok_or_else(|| refuse(&format!("has no port {port}")))?["targetPort"].clone();
    if !pods.iter().any(|pod| pod.has_labels(&spec["selector"])) {
        return Err(refuse("selects none of the nodes"));
    }
    let (nodes, shared, turn) = (nodes.to_vec(), Arc::clone(shared), AtomicUsize::new(0));
    let endpoint = move |node: &Arc<PodNode>| {
        let pod = shared.pod_of(node).filter(|pod| pod.has_labels(&spec["selector"]))?;
        let (is_ready, port) = (pod.is_ready(), pod.port(&target)?);
        let route = node.state().route.clone();
        Some((route.filter(|_| is_ready || spec["publishNotReadyAddresses"] == true)?, port))
    };
    let route = move |_| {
        let endpoints: Vec<_> = nodes.iter().filter_map(&endpoint).collect();
        endpoints.get(turn.fetch_add(1, Ordering::Relaxed) % endpoints.len().max(1)).cloned()
    };
    Ok((Relay::start(&[*port], Arc::new(route))?, *port))
}

impl Deployment for Workload {
    fn capabilities(&self) -> Capabilities {
        let Shared { grants, lacks_links, lacks_processes, lacks_clocks, .. } = &*self.shared;
        let hint = if self.lacks_deletion.is_none() { "; --faults delete is possible" } else { "" };
        let can = |granted: Result<(), String>, reasons: &[&OnceLock<String>]| {
            let reason = granted.err().or_else(|| reasons.iter().find_map(|it| it.get().cloned()));
            reason.map_or(Ok(()), |reason| Err(format!("{reason}{hint}")))
        };
        let granted = granted(*grants);
        Capabilities {
            process: can(granted.process, &[lacks_processes]),
            pause: can(granted.pause, &[lacks_processes]),
            clock: can(granted.clock, &[lacks_processes, lacks_clocks]),
            links: can(granted.links, &[lacks_links]),
            ..granted
        }
    }

    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError> {
        let (desk, shared) = (spec.begin()?, &self.shared);
        let followers = std::mem::take(&mut *lock(&self.followers));
        let place = |(node, follower): (&Arc<PodNode>, Follower)| {
            let path = spec.node_dir(node.id).join("stderr.log");
            let log = match self.access.lacks(&[Right::Logs]) {
                None => PodLog::new(&shared.kubectl, &node.selected.container, path).into(),
                Some(_) => {
                    logs::mark_gap(&path);
                    None
                }
            };
            Box::new(PodPlace::new(shared, node, &desk, (follower, log))) as Box<dyn Place>
        };
        Ok(RealCluster::assemble(Parts {
            nodes: self.shared.nodes.iter().zip(followers).map(place).collect(),
            network: Box::new(PodNetwork(Arc::clone(shared))),
            desk,
            addresses: self.client_addresses(),
            namespaces: Vec::new(),
            children: None,
            capabilities: self.capabilities(),
        }))
    }

    fn locate_nodes(&self) -> Vec<NodeLocation> {
        let locate = |node: &Arc<PodNode>| {
            let SelectedPod { name, container, .. } = &node.selected;
            let gone = || NodeLocation { host: format!("pod {name}"), ..NodeLocation::default() };
            node.watch.get(name).map_or_else(gone, |pod| pod.location(container))
        };
        self.shared.nodes.iter().map(locate).collect()
    }

    fn outlives_run(&self) -> bool {
        true
    }

    fn runs_commands(&self) -> bool {
        true
    }

    fn translates_deadlines(&self) -> bool {
        false
    }

    fn lacks_deletion(&self) -> Option<String> {
        self.lacks_deletion.clone()
    }

    fn deletion_warnings(&self) -> Vec<String> {
        self.shared.deletion.warnings(self.shared.nodes.iter().map(|node| &node.selected))
    }

    /// Longer than a follower waits, so that a pod that never returns is not taken for a crash.
    fn restart_delay(&self) -> Duration {
        RETURNS_WITHIN + agents::STARTS_WITHIN / 6
    }
}
