//! Clusters of containers: those that the run creates, and the services of a Compose project.

use super::Prepared;
use super::bridge::{Bridge, Joined, uncontrollable_path};
use super::compose::{self, Services};
use super::container::{Container, PROJECT_OUTLIVES_RUN};
use super::copies::{EARLIER_DATA_LABEL, SHARED_STORAGE_LABEL};
use super::engine::{Engine, EngineError};
use super::project::{self, Volume};
use super::recipe::Recipe;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use targets_core::environment::{Capabilities, Crossing, EnvironmentError, LinkCounters, LinkSeen};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_core::node_settings::NodeSettings;
use targets_core::threads::at_once;
use targets_linux::cluster::names::NameFile;
use targets_linux::cluster::network::{Cabled, Network, NodeStacks, SwitchedNetwork};
use targets_linux::cluster::process::Place;
use targets_linux::cluster::{
    ClusterError, ClusterSpec, Deployment, NODE_PORT, NodeLocation, Parts, RealCluster,
};
use targets_linux::probe::Prober;
use targets_linux::switch::Switch;
use targets_linux::{clock, disk};

/// The controller's own host name is only that of its container.
fn engine_host() -> String {
    let info = || Engine::find().ok()?.call("describe the engine", "GET", "/info", &().into()).ok();
    let name = info().and_then(|info| Some(format!("{} (Docker)", info["Name"].as_str()?)));
    name.unwrap_or_else(|| "Docker".to_owned())
}

/// Every node is a container in the network namespace of its sandbox.
impl Deployment for &'static Prepared {
    fn locate_nodes(&self) -> Vec<NodeLocation> {
        let bundled = self.own.is_none().then(|| self.image.clone());
        let image = self.describe_images(Vec::from_iter(bundled)).pop();
        vec![NodeLocation { host: engine_host(), image, service: None }; self.sandboxes.len()]
    }

    fn describe_images(&self, named: Vec<String>) -> Vec<String> {
        let with_id = |name: &String| {
            let path = format!("/images/{name}/json");
            let image =
                Engine::find().ok()?.call("inspect an image", "GET", &path, &().into()).ok()?;
            Some(format!("{name} ({:.19})", image["Id"].as_str()?))
        };
        named.into_iter().map(|name| with_id(&name).unwrap_or(name)).collect()
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            clock: clock::missing().map_or(Ok(()), Err),
            disk: disk::missing().map_or(Ok(()), Err),
            ..Capabilities::ALL
        }
    }

    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError> {
        let desk = spec.begin()?;
        let sandboxes = (0..usize::from(spec.nodes)).map(|node| self.namespace(node));
        let Cabled { network, addresses, namespaces } =
            Cabled::build(&spec, Some(sandboxes.collect()))?;
        spec.write_node_files(&addresses)?;
        let words = spec.args.iter().map(|word| word.to_string_lossy().into_owned());
        let words: Vec<String> = words.collect();
        let hosts = spec.write_hosts(&addresses)?;
        let recipe = |node: NodeId| Recipe {
            node,
            directory: spec.node_dir(node),
            prepared: self,
            arguments: words.clone(),
            images: spec.node_specs.get(usize::from(node.0)).cloned().unwrap_or_default(),
            hosts: hosts.clone(),
            has_disk: false,
            has_clock_faults: false,
            settings: NodeSettings::new(),
        };
        let containers = at_once(spec.node_ids().map(recipe).collect(), |recipe| {
            let container = Container::new(recipe.node, recipe.directory.clone(), recipe);
            Ok(Box::new(container.map_err(ClusterError::environment)?) as Box<dyn Place>)
        });
        Ok(RealCluster::assemble(Parts {
            nodes: containers.into_iter().collect::<Result<_, ClusterError>>()?,
            desk,
            addresses,
            network: Box::new(network),
            namespaces,
            children: None,
            capabilities: self.capabilities(),
        })
        .with_names(hosts))
    }

    fn runs_commands(&self) -> bool {
        true
    }

    fn upgrades_nodes(&self) -> bool {
        true
    }
}

fn image_of(container_id: &str) -> Option<String> {
    let container = Engine::find().ok()?.inspect(container_id).ok()?;
    let (name, id) = (container["Config"]["Image"].as_str()?, container["Image"].as_str()?);
    Some(format!("{name} ({id:.19})"))
}

/// The nodes are services that a bridge of the machine joins already.
impl Deployment for &'static Services {
    fn locate_nodes(&self) -> Vec<NodeLocation> {
        let host = engine_host();
        let locate =
            |id: &String| NodeLocation { host: host.clone(), image: image_of(id), service: None };
        self.nodes.iter().map(locate).collect()
    }

    fn describe_images(&self, _: Vec<String>) -> Vec<String> {
        self.nodes.iter().filter_map(|id| image_of(id)).collect()
    }

    fn capabilities(&self) -> Capabilities {
        let (clock, disk) = match volumes(self) {
            Ok(Some(volumes)) if volumes.iter().all(Vec::is_empty) => {
                let reason = "no node has a dedicated volume; keep its data on a named volume";
                (clock::missing(), Some(reason.to_owned()))
            }
            Ok(Some(_)) => (clock::missing(), disk::missing()),
            Ok(None) => {
                (Some(PROJECT_OUTLIVES_RUN.to_owned()), Some(PROJECT_OUTLIVES_RUN.to_owned()))
            }
            Err(error) => (clock::missing(), Some(error.to_string())),
        };
        let (clock, disk) = (clock.map_or(Ok(()), Err), disk.map_or(Ok(()), Err));
        let uncontrollable =
            uncontrollable_path(self).unwrap_or_else(|error| Some(error.to_string()));
        let pace = if self.is_temporary() { Ok(()) } else { Err(PROJECT_OUTLIVES_RUN.to_owned()) };
        Capabilities {
            links: uncontrollable.map_or(Ok(()), Err),
            clock,
            disk,
            pace,
            ..Capabilities::ALL
        }
    }

    fn runs_commands(&self) -> bool {
        true
    }

    fn unlisted_services(&self) -> Vec<String> {
        let others = Engine::find().and_then(|engine| compose::others(&engine, self, false));
        let mut names: Vec<String> =
            others.unwrap_or_default().into_iter().map(|it| it.0).collect();
        names.sort();
        names
    }

    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError> {
        let desk = spec.begin()?;
        let nodes = self.nodes.len() as u8;
        super::logs::keep_other_services(self, &spec.run_dir.join("services"));
        let Joined { bridge, taps, clients, probe } =
            Bridge::join(self, spec.node_specs.iter().map(|it| it.ready_port).collect())?;
        let switch =
            Switch::start(Box::new(taps), nodes, spec.seed).map_err(ClusterError::Thread)?;
        let mut prober = Prober::new((0..=nodes).map(|_| None).collect(), nodes);
        prober.set(usize::from(nodes), Some(probe));
        let (clients, matrix) = (Arc::new(clients), LinkMatrix::clear(nodes));
        let switched =
            SwitchedNetwork { switch, prober, clients, matrix, stacks: NodeStacks::OfEachStart };
        let volumes = volumes(self).map_err(ClusterError::environment)?;
        let resolver = NameFile::docker_resolver(&spec.run_dir);
        let resolver = resolver
            .map_err(|error| ClusterError::Directory { path: spec.run_dir.clone(), error })?;
        let borrow = |id: NodeId| {
            let engine = Engine::find().map_err(ClusterError::environment)?;
            let container = &self.nodes[usize::from(id.0)];
            let volumes = volumes.as_ref().map(|volumes| volumes[usize::from(id.0)].clone());
            Ok(Box::new(Container::borrowed(id, engine, container, spec.node_dir(id), volumes))
                as _)
        };
        Ok(RealCluster::assemble(Parts {
            nodes: spec.node_ids().map(borrow).collect::<Result<_, ClusterError>>()?,
            desk,
            // Known when the nodes are started.
            addresses: vec![(Ipv4Addr::UNSPECIFIED, NODE_PORT).into(); usize::from(nodes)],
            network: Box::new(BridgedNetwork { switched, bridge }),
            namespaces: Vec::new(),
            children: None,
            capabilities: self.capabilities(),
        })
        .with_names(Some(resolver)))
    }

    fn outlives_run(&self) -> bool {
        !self.is_temporary()
    }

    fn may_hold_earlier_data(&self) -> bool {
        self.outlives_run() || may_have_label(self, EARLIER_DATA_LABEL)
    }

    fn shares_storage(&self) -> bool {
        self.outlives_run() || may_have_label(self, SHARED_STORAGE_LABEL)
    }

    fn announces_leader(&self) -> bool {
        // They elected one long ago.
        false
    }
}

/// The engine is asked once, so that all parts of the controller's run get the same answer.
fn may_have_label(services: &Services, label: &str) -> bool {
    static NODE: OnceLock<Option<serde_json::Value>> = OnceLock::new();
    let node = NODE.get_or_init(|| Engine::find().ok()?.inspect(services.nodes.first()?).ok());
    node.as_ref().is_none_or(|node| node["Config"]["Labels"][label].is_string())
}

/// The volumes of each node, if the project was started for the run.
fn volumes(services: &Services) -> Result<Option<Vec<Vec<Volume>>>, EngineError> {
    if !services.is_temporary() {
        return Ok(None);
    }
    let engine = Engine::find()?;
    let containers = project::containers(&engine, &services.project)?;
    Ok(Some(
        services.nodes.iter().map(|id| project::own_volumes(&engine, &containers, id)).collect(),
    ))
}

/// The switch takes links from the bridges, and has to learn where a node is after each start.
#[derive(Debug)]
struct BridgedNetwork {
    switched: SwitchedNetwork,
    bridge: Bridge,
}

impl Network for BridgedNetwork {
    fn switch(&self) -> Result<&Switch, EnvironmentError> {
        self.switched.switch()
    }

    fn set(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        self.switched.set(matrix)?;
        self.bridge.watch_relays(matrix).map_err(|error| EnvironmentError::Failed {
            what: "watching for relays".into(),
            reason: error.to_string(),
        })
    }

    fn probe(&mut self, count: u32, wait: Duration) -> Result<Vec<LinkSeen>, EnvironmentError> {
        self.switched.probe(count, wait)
    }

    fn counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        self.switched.counters(from, to)
    }

    fn link_traffic(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        self.switched.link_traffic(from, to)
    }

    fn take_crossings(&mut self) -> Vec<Crossing> {
        [self.switched.take_crossings(), self.bridge.take_relayed_crossings()].concat()
    }

    fn clients_namespace(&self) -> Option<Arc<OwnedFd>> {
        self.switched.clients_namespace()
    }

    fn overflows(&self) -> u64 {
        self.switched.overflows()
    }

    fn locate(
        &mut self,
        node: NodeId,
        serves: Box<dyn FnOnce() + Send>,
    ) -> Result<Option<SocketAddr>, String> {
        let (socket, port) = self.bridge.find(node, serves)?;
        let address = SocketAddr::new(socket.address.ip(), port);
        self.switched.prober.set(usize::from(node.0), Some(socket));
        self.switched.switch.learn(self.bridge.directory()).map_err(|error| error.to_string())?;
        Ok(Some(address))
    }

    fn lose(&mut self, node: NodeId) {
        self.bridge.lose(node);
        self.switched.prober.set(usize::from(node.0), None);
        // A switch that does not obey says so when links are set.

        let _ = self.switched.switch.learn(self.bridge.directory());
    }

    fn changed_by_others(&mut self) -> Vec<NodeId> {
        let (stirred, joined) = self.bridge.stirred();
        if joined {
            let _ = self.switched.switch.learn(self.bridge.directory());
        }
        stirred
    }
}
