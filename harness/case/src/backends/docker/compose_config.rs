//! What the output of `compose config` says about the nodes of a project, without any container.

use super::tree::{entries, items, remove};
use harness_config::exit::Failure;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use targets_core::user_input::unknown_name;

/// The keys that can name a namespace of another container, as `service:NAME` or `container:NAME`.
pub(super) const NAMESPACE_KEYS: [&str; 3] = ["network_mode", "pid", "ipc"];

/// Why a project cannot be started with these nodes.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProjectError {
    #[error("{}", unknown_name("service", .name, .known))]
    UnknownService { name: String, known: Vec<String> },
    #[error(
        "{node} does not name one container: the replica count of {service} is {count}, and replicas are named {service}-1 and so on"
    )]
    Replica { node: String, service: String, count: i64 },
    #[error("the service {0} is listed twice; each node needs its own container")]
    Twice(String),
    #[error("{0} do not share an IPv4 bridge network; attach them to one")]
    NoSharedNetwork(String),
    #[error(
        "the project uses the {kind} {name}, which exists outside of this run\n\
         to let runs use and change it, list {name:?} in `shared` under [mounts] in the system file"
    )]
    Outside { kind: &'static str, name: String },
    #[error(
        "the project writes to the volume {0}, whose `driver_opts` name storage that cannot be \
         copied\nremove them; to let runs change that storage, list the volume in `shared` under \
         [mounts] in the system file"
    )]
    BackedVolume(String),
}

impl ProjectError {
    pub(super) fn in_file(&self, file: &Path) -> Failure {
        let text = format!("{}: {self}", file.display());
        match self {
            Self::UnknownService { .. } => Failure::Usage(text),
            _ => Failure::SetUp(text),
        }
    }
}

/// The service of a node, which may name one of its replicas: `db-2`.
pub(super) fn service_of<'a>(
    node: &str,
    services: &'a [String],
) -> Result<&'a String, ProjectError> {
    let find = |name: &str| services.iter().find(|it| *it == name);
    let replica = node.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok());
    find(node).or_else(|| find(replica?.0)).ok_or_else(|| ProjectError::UnknownService {
        name: node.to_owned(),
        known: services.to_vec(),
    })
}

pub(super) fn replica_count(service: &Value) -> i64 {
    service["deploy"]["replicas"].as_i64().or(service["scale"].as_i64()).unwrap_or(1)
}

/// Refuses nodes that are not distinct containers on one network.
pub(super) fn check_nodes(config: &Value, nodes: &[String]) -> Result<(), ProjectError> {
    let (services, mut containers) = (keys(&config["services"]), BTreeSet::new());
    let definition = |service: &str| &config["services"][service];
    for node in nodes {
        let service = service_of(node, &services)?;
        let count = replica_count(definition(service));
        let number = node.get(service.len() + 1..).and_then(|it| it.parse::<i64>().ok());
        if number.map_or(count != 1, |number| !(1..=count).contains(&number)) {
            return Err(ProjectError::Replica {
                node: node.clone(),
                service: service.clone(),
                count,
            });
        }
        if !containers.insert((service, number.unwrap_or(1))) {
            return Err(ProjectError::Twice(node.clone()));
        }
    }
    let networks =
        containers.iter().map(|(service, _)| bridge_networks(config, definition(service)));
    match networks.reduce(|one, other| &one & &other).is_some_and(|shared| shared.is_empty()) {
        true => Err(ProjectError::NoSharedNetwork(nodes.join(", "))),
        false => Ok(()),
    }
}

/// Leaves the services that a run starts: those of the active profiles, the nodes, and all that
/// they depend on.
pub(super) fn retain_started(config: &mut Value, nodes: &[String], active_profiles: &str) {
    let all = keys(&config["services"]);
    let enabled = all.iter().filter(|service| is_enabled(config, service, active_profiles));
    let of_nodes = nodes.iter().filter_map(|node| service_of(node, &all).ok());
    let (mut pending, mut started) =
        (Vec::from_iter(enabled.chain(of_nodes).cloned()), BTreeSet::new());
    while let Some(service) = pending.pop() {
        if started.insert(service.clone()) {
            pending.extend(dependencies(&config["services"][&service]));
        }
    }
    if let Some(services) = config["services"].as_object_mut() {
        services.retain(|name, service| {
            remove(service, "profiles");
            started.contains(name)
        });
    }
}

/// Whether Compose starts a service unasked, given the active profiles with commas between them.
pub(super) fn is_enabled(config: &Value, service: &str, active: &str) -> bool {
    let is_active = |profile: &Value| active.split(',').any(|it| it == "*" || *profile == it);
    let profiles = config["services"][service]["profiles"].as_array();
    profiles.is_none_or(|profiles| profiles.is_empty() || profiles.iter().any(is_active))
}

pub(super) fn keys(table: &Value) -> Vec<String> {
    entries(table).map(|(key, _)| key.clone()).collect()
}

/// The keys of the networks that a service joins.
pub(super) fn networks_of(service: &Value) -> Vec<String> {
    let named = Vec::from_iter(entries(&service["networks"]).map(|(key, _)| key.clone()));
    match named.is_empty() && service["network_mode"].is_null() {
        true => vec!["default".to_owned()],
        false => named,
    }
}

/// The services that one needs in order to start.
pub(super) fn dependencies(service: &Value) -> Vec<String> {
    let texts = |key: &'static str| items(&service[key]).filter_map(Value::as_str);
    let namespaces =
        NAMESPACE_KEYS.iter().filter_map(|key| service[key].as_str()?.strip_prefix("service:"));
    let providers = texts("volumes_from").filter(|it| !it.starts_with("container:"));
    let providers = providers.map(|it| it.trim_start_matches("service:"));
    let referenced = texts("links").chain(providers).filter_map(|it| it.split(':').next());
    let declared = entries(&service["depends_on"]).map(|(name, _)| name.as_str());
    declared.chain(namespaces).chain(referenced).map(str::to_owned).collect()
}

pub(super) fn bridge_networks(config: &Value, service: &Value) -> BTreeSet<String> {
    let names = match service["network_mode"].as_str() {
        Some(mode) if ["host", "none"].contains(&mode) || mode.contains(':') => Vec::new(),
        Some(network) => vec![network.to_owned()],
        None => networks_of(service),
    };
    let engine_name = |name: &String| {
        let network = &config["networks"][name];
        let is_bridge = network["driver"].as_str().is_none_or(|driver| driver == "bridge");
        is_bridge.then(|| network["name"].as_str().unwrap_or(name).to_owned())
    };
    names.iter().filter_map(engine_name).collect()
}

/// Whether any service can write to a volume.
pub(super) fn writes_to(config: &Value, volume: &str) -> bool {
    let mounts = entries(&config["services"]).flat_map(|(_, service)| items(&service["volumes"]));
    mounts.filter_map(writable_source).any(|source| source == volume)
}

/// Compose 1 prints a mount as `SOURCE:TARGET:OPTIONS`, later versions as a table.
pub(super) fn writable_source(mount: &Value) -> Option<&str> {
    match mount.as_str().and_then(|short| short.split_once(':')) {
        Some((source, rest)) => rest.split([':', ',']).all(|it| it != "ro").then_some(source),
        None => mount["source"].as_str().filter(|_| mount["read_only"] != true),
    }
}

#[cfg(test)]
mod tests {
    use super::{check_nodes, keys, retain_started};

    const CONFIG: &str = "
services:
  db: { deploy: { replicas: 2 } }
  api: {}
  host: { network_mode: host, profiles: [x] }
  apart: { networks: { back: null }, profiles: [y], depends_on: { helper: {} } }
  helper: { profiles: [z] }
";

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(String::from).collect()
    }

    #[test]
    fn nodes_are_distinct_containers_on_one_network() {
        let config = crate::yaml::to_json(CONFIG).unwrap();
        assert_eq!(check_nodes(&config, &words("db-1 db-2 api")), Ok(()));
        for (nodes, reason) in [
            ("bd-1", "unknown service"),
            ("api-x", "unknown service"),
            ("db", "replica count of db is 2"),
            ("api-2", "replica count of api is 1"),
            ("api api-1", "listed twice"),
            ("host", "do not share"),
            ("api apart", "do not share"),
        ] {
            let error = check_nodes(&config, &words(nodes)).unwrap_err().to_string();
            assert!(error.contains(reason), "{nodes}: {error}");
        }
    }

    #[test]
    fn a_node_of_an_inactive_profile_starts_with_its_dependencies() {
        let mut config = crate::yaml::to_json(CONFIG).unwrap();
        retain_started(&mut config, &words("apart"), "");
        assert_eq!(keys(&config["services"]), words("apart api db helper"));
    }
}
