//! The pods of each role of a system's file.

use super::cluster_file::ClusterFile;
use super::set_up_failure;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use targets_clients::roles::Topology;
use targets_core::links::NodeId;
use targets_kubernetes::{PodSelector, SelectedPod, SelectionOptions};
use targets_linux::cluster::NODE_PORT;
use targets_system_file::SystemConfig;

const PODS_MAX: usize = checkers_core::CLUSTER_NODES_MAX as usize;

/// The system in which each role without a `count` has that of its pods.
pub(super) fn with_counts(
    file: &ClusterFile,
    system: SystemUnderTest,
) -> Result<SystemUnderTest, Failure> {
    let lacks_count =
        |config: &&SystemConfig| config.description.roles.values().any(|it| it.count.is_none());
    let Some(config) = system.configuration.filter(lacks_count) else { return Ok(system) };
    let mut counted = config.clone();
    for (role, pods) in by_role(file, config)? {
        counted.set_role_count(&role, pods.len() as u8);
    }
    SystemUnderTest::described(system.argument, counted)
}

/// The pod of each node, in the order of the system's topology.
pub(super) fn select(
    file: &ClusterFile,
    config: &SystemConfig,
) -> Result<Vec<SelectedPod>, Failure> {
    Ok(by_role(file, config)?.into_iter().flat_map(|(_, pods)| pods).collect())
}

fn by_role(
    file: &ClusterFile,
    config: &SystemConfig,
) -> Result<Vec<(String, Vec<SelectedPod>)>, Failure> {
    let topology = config.description.topology(1);
    let (mut roles, mut names) = (Vec::<(String, _)>::new(), Vec::new());
    for (at, node) in topology.nodes().iter().enumerate() {
        let role = &node.label.role;
        if roles.iter().any(|(known, _)| known == role) {
            continue;
        }
        let runs = config.description.service_of(&node.role).map(|service| service.process);
        let Some(Ok(selector)) = runs.as_deref().and_then(PodSelector::parse) else {
            return Err(Failure::Usage(format!(
                "{}: --on k8s tests existing pods: set runs = \"statefulset:NAME\" or \
                 \"selector:LABELS\"",
                config.description.system.name
            )));
        };
        let pods = selector.select_with(&file.kubectl, &options(file, config, &topology, at));
        let pods = pods.map_err(set_up_failure)?;
        if let Some(count) = node.role.count.filter(|count| usize::from(*count) != pods.len()) {
            return Err(Failure::Usage(format!(
                "[roles.{role}] has {} pods, but count = {count}: correct or remove `count`",
                pods.len()
            )));
        }
        if let Some(twice) = pods.iter().find(|pod| names.contains(&pod.name)) {
            return Err(Failure::Usage(format!("the pod {} belongs to two roles", twice.name)));
        }
        names.extend(pods.iter().map(|pod| pod.name.clone()));
        roles.push((role.clone(), pods));
    }
    match names.len() {
        count if count > PODS_MAX => {
            Err(Failure::Usage(format!("`runs` selects {count} pods, but the limit is {PODS_MAX}")))
        }
        _ => Ok(roles),
    }
}

/// For the role of the node at this position.
fn options(
    file: &ClusterFile,
    config: &SystemConfig,
    topology: &Topology,
    at: usize,
) -> SelectionOptions {
    let (node, mut options) = (&topology.nodes()[at], SelectionOptions::default());
    if node.is_proxy || topology.servers().contains(&NodeId(at as u8)) {
        let fixed_port = config.client_port().filter(|port| *port != NODE_PORT);
        let port = fixed_port.or(node.label.port).unwrap_or(NODE_PORT);
        let role = node.is_proxy.then(|| node.label.role.clone());
        options.service = role.or(config.description.load_balancer()).map(|host| (host, port));
        options.ports.push(port);
    }
    options.ports.extend(node.label.port.into_iter().chain([config.ready_ports(topology)[at]]));
    options.ports.retain(|port| *port != 0);
    options.is_service_a_role = node.is_proxy;
    // Only a limit that the user has set may be partly used up before the run.
    options.unready_max = file.max_down.map_or(0, |limit| limit.saturating_sub(1).into());
    options
}
