//! A bundled target's cluster: built, started, and serving.

use crate::cluster_steps::ClusterSteps;
use crate::runner::nemesis_thread::EXIT_POLL;
use crate::setup_cache::SetupCache;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use harness_store::log_excerpts::log_end;
use nemesis::fault::Need;
use nemesis::sweep;
use nix::sys::statvfs::statvfs;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_bundled::catalogue::Interface;
use targets_clients::roles::TopologyNode;
use targets_clients::seat::CONFIG_DIRECTORY;
use targets_code::protocol::AWAITS_TRACER;
use targets_core::client::AnyClient;
use targets_core::environment::Death;
use targets_core::environment::Exit;
use targets_core::environment::{Environment, NodeEvent, NodeNews};
use targets_core::fresh_keys::FreshKeys;
use targets_core::links::NodeId;
use targets_core::node::NodeConfig;
use targets_core::protocol::Note;
use targets_core::threads;
use targets_linux::child_watch::ChildWatch;
use targets_linux::cluster::shell::SHARED_DIRECTORY;
use targets_linux::cluster::{
    ClientsNetwork, ClusterSpec, Deployment, NodeFile, NodeSpec, RealCluster,
};

/// How long the nodes may take until all of them serve and, where they elect, one leads: a fraction
/// of a second, and much longer on a busy machine.
const SERVING_WITHIN: Duration = Duration::from_secs(60);

/// A cluster that serves and has a leader.
#[derive(Debug)]
pub struct Cluster {
    /// Where its nodes live.
    pub environment: RealCluster,
    /// Where its nodes serve.
    pub addresses: Arc<[SocketAddr]>,
    /// Where its clients live.
    pub network: ClientsNetwork,
    /// What nodes said before the run began.
    pub news: Vec<NodeNews>,
}

/// Builds the cluster, starts every node, waits until all serve and one leads, and sets a user's
/// system up, unless the run is `interrupted`. Nodes get disks that can fail and clocks that can
/// skew only if a fault `needs` them.
pub fn start(
    case: &TestCase,
    run: &RunDir,
    deployment: &dyn Deployment,
    tag: &str,
    needs: &dyn Fn(Need) -> bool,
    interrupted: &dyn Fn() -> bool,
) -> Result<(Cluster, Option<ClusterSteps>), Failure> {
    check_support(case, deployment)?;
    targets_linux::descriptor_limit::raise();
    let program = std::env::current_exe().map_err(|error| {
        Failure::SetUp(format!("cannot determine the path of this executable: {error}"))
    })?;
    let (nodes, file) = (case.spec.nodes, node_file(case));
    let mut spec = ClusterSpec::new(nodes, folder(run)?, program, file, case.seed);
    spec.args = vec!["node".into()];
    spec.node_specs = node_specs(case);
    spec.environment = vec![(sweep::RUN_TAG.into(), tag.into())];
    spec.environment.extend(case.spec.coverage.then(|| (AWAITS_TRACER.into(), "1".into())));
    create_shared_directory(case, run)?;
    let mut environment =
        deployment.build(spec).map_err(|error| Failure::SetUp(error.to_string()))?;
    let capabilities = deployment.capabilities();
    if needs(Need::Clock) && capabilities.clock.is_ok() {
        environment.follow_clocks();
    }
    if needs(Need::Disk) && capabilities.disk.is_ok() {
        environment.add_disks().map_err(|error| Failure::SetUp(error.to_string()))?;
    }
    super::runner::disks::configure(case, Some(run), &mut environment)?;
    if case.spec.coverage {
        environment.record_coverage(super::code_coverage::prepare(run)?);
    }
    // The traffic of an existing service passes through the switch only during a fault.
    if case.spec.mark_values && !deployment.outlives_run() {
        environment.trace_packets();
    }
    if case.watches_events() {
        environment.watch_events(&run.file("nodes"));
    }
    if !deployment.outlives_run() && case.roster().counts_calls {
        case.roster().observe_calls(&mut environment);
    }
    if std::env::var_os("TRIBUNAL_KERNEL_FORWARDING").is_none_or(|it| it != "0") {
        // A kernel that lacks it only makes the run more expensive.
        let _ = environment.offload_clear_links();
    }
    watch_children(case, &mut environment)?;
    environment.ask_for_members(case.target.system);
    if let Some(beside) = case.target.system.beside(environment.address_book()) {
        let network = environment.clients_network();
        threads::spawn("beside", move || network.enter().map(|()| beside()));
    }
    let steps = ClusterSteps::new(case, run, &environment);
    let all: Vec<NodeId> = (0..case.spec.nodes).map(NodeId).collect();
    let spares = case.spare_members();
    // Crash states cover the initialization too.
    let prepares =
        case.environment.backend.uses_local_programs() && case.spec.crash_states.is_none();
    let file = case.system.configuration.map(|it| &it.description);
    let late = file.map_or_default(|it| it.nodes_after_setup(&it.topology(nodes)));
    let directory = folder(run)?.join("nodes");
    let data_of = |node: &NodeId| directory.join(node.to_string()).join("data");
    let members = all.iter().copied().filter(|it| !spares.contains(it));
    let early = members.clone().filter(|it| !late.contains(it)).collect();
    let cache = SetupCache::new(case, early, data_of).filter(|_| prepares);
    let restored = cache.as_ref().map(SetupCache::restore).transpose()?.unwrap_or_default();
    if let Some(steps) = steps.as_ref().filter(|_| prepares) {
        for node in members.filter(|it| !restored.contains(it)) {
            steps.prepare(node, &data_of(&node), interrupted)?;
        }
    }
    let elects = case.target.elects && deployment.announces_leader();
    let order = case.description().map(|it| it.description.topology(nodes).start_order());
    let mut news = Vec::new();
    for spare in &spares {
        environment.set_up_spare(*spare).map_err(|error| Failure::SetUp(error.to_string()))?;
    }
    let order = order.filter(|groups| groups.len() > 1).unwrap_or(vec![all]);
    let mut start_nodes = |environment: &mut RealCluster, is_late: bool| {
        for mut group in order.clone() {
            group.retain(|it| !spares.contains(it) && late.contains(it) == is_late);
            if group.is_empty() {
                continue;
            }
            for started in environment.start_together(&group) {
                started.map_err(|error| Failure::SetUp(error.to_string()))?;
            }
            let ready = await_cluster(environment, (&group, elects), case, run, interrupted);
            news.extend(ready.map_err(|failure| {
                steps.iter().fold(failure, |it, steps| steps.explain_unready_node(it))
            })?);
        }
        Ok(())
    };
    steps.iter().filter(|_| restored.is_empty()).for_each(ClusterSteps::begin_early_setup);
    start_nodes(&mut environment, false)?;
    if let Some(steps) = &steps {
        steps.set_up(case, run, interrupted, !restored.is_empty(), || {
            if let Some(cache) = cache.as_ref().filter(|_| restored.is_empty() && !interrupted()) {
                cache.store(&mut environment).map_err(|error| Failure::SetUp(error.to_string()))?;
            }
            late.iter().try_for_each(|node| steps.pass_saved_values(*node, &mut environment))?;
            start_nodes(&mut environment, true)
        })?;
    }
    for (step, function) in case.scenarios().iter().flat_map(nemesis::scenario::Scenario::functions)
    {
        let refuse = |error| Failure::SetUp(harmless_sentence(&format!("`{step}`: {error}")));
        environment.check_code(Some(function)).map_err(refuse)?;
    }
    let addresses = environment.addresses().into();
    let network = environment.clients_network();
    Ok((Cluster { environment, addresses, network, news }, steps))
}

/// Only if a command uses it. Servers may write their backups there as other users.
fn create_shared_directory(case: &TestCase, run: &RunDir) -> Result<(), Failure> {
    let mut faults = case.system.configuration.iter().flat_map(|it| it.description.faults.values());
    if !faults.any(targets_system_file::FaultCommand::uses_shared_directory) {
        return Ok(());
    }
    let path = run.file("nodes").join(SHARED_DIRECTORY);
    fs::create_dir_all(&path)
        .and_then(|()| fs::set_permissions(&path, PermissionsExt::from_mode(0o1777)))
        .map_err(|error| Failure::SetUp(format!("cannot create {}: {error}", path.display())))
}

/// The observer of the nodes' child processes. Bundled systems start none.
pub(crate) fn watch_children(
    case: &TestCase,
    cluster: &mut RealCluster,
) -> Result<Option<ChildWatch>, Failure> {
    let watch = case.target.system.is_a_program().then(|| cluster.watch_children()).transpose();
    watch.map_err(|error| Failure::SetUp(format!("cannot observe child processes: {error}")))
}

/// Refuses steps that the environment cannot take, before anything starts.
fn check_support(case: &TestCase, deployment: &dyn Deployment) -> Result<(), Failure> {
    let (scenarios, capabilities) = (case.scenarios(), deployment.capabilities());
    let has_commands = case.description().is_some_and(|it| it.description.has_commands());
    let refusal = if has_commands && !deployment.runs_commands() {
        "this environment does not support commands on nodes".to_owned()
    } else if let Some((step, why)) =
        scenarios.iter().find_map(|it| it.unsupported_step(&capabilities))
    {
        case.refuse_step(step, &why)
    } else {
        return case
            .check_steps(|fault| harness_case::backends::missing_feature(deployment, fault))
            .map_err(Failure::SetUp);
    };
    Err(Failure::SetUp(refusal))
}

fn node_specs(case: &TestCase) -> Vec<NodeSpec> {
    let Some(config) = case.description() else { return Vec::new() };
    let (file, topology) = (&config.description, config.description.topology(case.spec.nodes));
    let spec = |(at, (node, ready_port)): (usize, (&TopologyNode, u16))| {
        let mut spec = NodeSpec::default();
        spec.image = file.image_of(&node.role, false);
        spec.upgraded_image = file.image_of(&node.role, true);
        spec.images_by_setting = config.images_by_setting(case.spec.nodes, at);
        spec.ready_port = ready_port;
        spec
    };
    topology.nodes().iter().zip(config.ready_ports(&topology)).enumerate().map(spec).collect()
}

/// Clients who find nothing that a former run has left. Only storage that was there before the run
/// can hold such a thing.
pub fn on_fresh_keys(
    clients: Vec<AnyClient>,
    interface: Interface,
    has_earlier_data: bool,
) -> Vec<AnyClient> {
    if !has_earlier_data {
        return clients;
    }
    let first = *crate::test_data::FIRST_KEY;
    let fresh = |client| Box::new(FreshKeys::new(client, interface, first)) as AnyClient;
    clients.into_iter().map(fresh).collect()
}

/// Removes what the nodes wrote to their disks, unless it shall be kept.
pub fn remove_data(case: &TestCase, run: &RunDir) {
    remove_configuration(case, run);
    for directory in data_directories(case, run).iter().filter(|_| !case.spec.keep_data) {
        // A folder that stays is a nuisance, and no reason to lose the verdict.
        let _ = fs::remove_dir_all(directory);
    }
}

/// The same for their configuration files and `{shared}` alone, which may hold secrets.
pub(crate) fn remove_configuration(case: &TestCase, run: &RunDir) {
    if !case.spec.keep_data {
        let _ = fs::remove_dir_all(run.file("nodes").join(SHARED_DIRECTORY));
    }
    for node in (0..case.spec.nodes).map(NodeId).filter(|_| !case.spec.keep_data) {
        let _ = fs::remove_dir_all(run.file("nodes").join(node.to_string()).join(CONFIG_DIRECTORY));
    }
}

/// Those in the run's directory. A service has one for each volume that was copied there.
pub(crate) fn data_directories(case: &TestCase, run: &RunDir) -> Vec<PathBuf> {
    let nodes = (0..case.spec.nodes).map(|node| run.file("nodes").join(NodeId(node).to_string()));
    let entries = nodes.flat_map(fs::read_dir).flatten().flatten();
    let is_data = |name: &str| name == "data" || name.starts_with("data-volume");
    entries.filter(|it| it.file_name().to_str().is_some_and(is_data)).map(|it| it.path()).collect()
}

/// The run's folder for nodes, which are started in folders of their own.
fn folder(run: &RunDir) -> Result<PathBuf, Failure> {
    std::path::absolute(run.path())
        .map_err(|error| Failure::SetUp(format!("{}: {error}", run.path().display())))
}

/// Says what stands in a node's file.
fn node_file(case: &TestCase) -> NodeFile {
    let options = case.config.clone();
    let seed = case.seed;
    let protocol = match case.target.system.is_a_program() {
        true => targets_system_file::PROTOCOL.to_owned(),
        false => case.target.name.to_owned(),
    };
    Box::new(move |me, addresses| {
        let config = NodeConfig {
            me,
            nodes: addresses.to_vec(),
            // A node is started in its own folder. JSON could not hold every path to there.
            data_dir: "data".into(),
            seed,
            protocol: protocol.clone(),
            options: options.clone(),
        };
        serde_json::to_vec_pretty(&config).expect("a configuration holds nothing but data")
    })
}

/// Waits until these nodes serve and, where they elect somebody, one of them leads, so that a run
/// begins with a cluster that works.
fn await_cluster(
    environment: &mut RealCluster,
    (nodes, elects): (&[NodeId], bool),
    case: &TestCase,
    run: &RunDir,
    interrupted: &dyn Fn() -> bool,
) -> Result<Vec<NodeNews>, Failure> {
    let deadline = Instant::now() + SERVING_WITHIN;
    let mut serving =
        Vec::from_iter((0..environment.nodes()).map(|it| !nodes.contains(&NodeId(it))));
    let mut heard = Vec::new();
    let mut leading = !elects;
    while !(leading && serving.iter().all(|serves| *serves) || interrupted()) {
        for news in environment.news() {
            match &news.what {
                NodeEvent::Serving => serving[usize::from(news.node.0)] = true,
                NodeEvent::Note(Note::Leading { .. }) => leading = true,
                NodeEvent::Note(_) | NodeEvent::Members { .. } => {}
                NodeEvent::Died(death) => return Err(did_not_start(run, news.node, death)),
                NodeEvent::RestartedBySupervisor => {}
            }
            heard.push(news);
        }
        if Instant::now() > deadline {
            let silent = serving.iter().position(|serves| !serves);
            let what = if silent.is_some() { "it is not ready" } else { "there is no leader" };
            let mut how = format!("{what} after {SERVING_WITHIN:?}");
            if let Some((node, spec)) =
                silent.and_then(|at| Some((at, node_specs(case).into_iter().nth(at)?)))
            {
                let address = SocketAddr::new(environment.addresses()[node].ip(), spec.ready_port);
                how += &format!(
                    "\nthe readiness check used {address}: set `ready` to use another port; a role \
                     with clients = false needs no port; a step of `setup` that the node needs in \
                     order to get ready takes before-ready = true"
                );
            }
            let node = NodeId(silent.unwrap_or_default() as u8);
            return Err(did_not_start(run, node, &Death::without_status(how)));
        }
        if !(leading && serving.iter().all(|serves| *serves)) {
            std::thread::park_timeout(EXIT_POLL);
        }
    }
    Ok(heard)
}

fn did_not_start(run: &RunDir, node: NodeId, death: &Death) -> Failure {
    // A log that cannot be written says nothing.
    let is_full = statvfs(run.path()).is_ok_and(|disk| disk.blocks_available() == 0);
    let why = match is_full {
        true => Some(format!(
            "no space left at {}: free some space, or choose another directory with --store DIR",
            run.path().display()
        )),
        false => log_end(&log_of(run, node)),
    };
    let hint = match death.exit == Exit::Code(0) {
        true => ", which suggests that it daemonized: a node must stay in the foreground",
        false => "",
    };
    let why = why.map_or_default(|why| format!("\n{why}"));
    Failure::SetUp(format!("node {node} did not start: {death}{hint}{why}"))
}

/// Where a node's complaints go.
pub fn log_of(run: &RunDir, node: NodeId) -> PathBuf {
    run.file("nodes").join(node.to_string()).join("stderr.log")
}
