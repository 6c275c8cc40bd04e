//! What the output of `compose config` says about the nodes of a project, without any container.

use harness_config::exit::Failure;
use std::collections::BTreeSet;
use std::path::Path;
use targets_core::user_input::unknown_name;
use yaml_rust2::Yaml;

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
        "the project writes to the volume {0}, which exists outside of this run\n\
         remove `name` and `external` from the volume, or start the project yourself"
    )]
    ForeignVolume(String),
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

/// Refuses what a run would refuse once it has created the containers.
pub(super) fn check(config: &Yaml, nodes: &[String]) -> Result<(), ProjectError> {
    let (services, mut containers) = (keys(&config["services"]), BTreeSet::new());
    let definition = |service: &str| &config["services"][service];
    for node in nodes {
        let service = service_of(node, &services)?;
        let replicas = [&definition(service)["deploy"]["replicas"], &definition(service)["scale"]];
        let count = replicas.into_iter().find_map(Yaml::as_i64).unwrap_or(1);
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
    if networks.reduce(|one, other| &one & &other).is_some_and(|shared| shared.is_empty()) {
        return Err(ProjectError::NoSharedNetwork(nodes.join(", ")));
    }
    let is_started = |service: &&String| {
        is_enabled(config, service, "") || containers.iter().any(|it| it.0 == *service)
    };
    let mounts =
        services.iter().filter(is_started).filter_map(|it| definition(it)["volumes"].as_vec());
    let is_external = |name: &&str| {
        !matches!(config["volumes"][*name]["external"], Yaml::BadValue | Yaml::Boolean(false))
    };
    match mounts.flatten().filter_map(writable_source).find(is_external) {
        Some(volume) => Err(ProjectError::ForeignVolume(volume.to_owned())),
        None => Ok(()),
    }
}

/// Whether Compose starts a service unasked, given the active profiles with commas between them.
pub(super) fn is_enabled(config: &Yaml, service: &str, active: &str) -> bool {
    let is_active = |profile: &Yaml| active.split(',').any(|it| profile.as_str() == Some(it));
    let profiles = config["services"][service]["profiles"].as_vec();
    profiles.is_none_or(|profiles| profiles.is_empty() || profiles.iter().any(is_active))
}

pub(super) fn keys(map: &Yaml) -> Vec<String> {
    let entries = map.as_hash().into_iter().flatten();
    entries.filter_map(|(key, _)| key.as_str().map(str::to_owned)).collect()
}

pub(super) fn bridge_networks(config: &Yaml, service: &Yaml) -> BTreeSet<String> {
    let names = match (service["network_mode"].as_str(), keys(&service["networks"])) {
        (Some(mode), _) if ["host", "none"].contains(&mode) || mode.contains(':') => Vec::new(),
        (Some(network), _) => vec![network.to_owned()],
        (None, names) if names.is_empty() => vec!["default".to_owned()],
        (None, names) => names,
    };
    let engine_name = |name: &String| {
        let network = &config["networks"][name.as_str()];
        let is_bridge = network["driver"].as_str().is_none_or(|driver| driver == "bridge");
        is_bridge.then(|| network["name"].as_str().unwrap_or(name).to_owned())
    };
    names.iter().filter_map(engine_name).collect()
}

/// Whether one of these services, or one that they depend on, can write to a volume.
pub(super) fn writes_to(config: &Yaml, services: &[String], volume: &str) -> bool {
    let (mut pending, mut seen) = (services.to_vec(), BTreeSet::new());
    while let Some(name) = pending.pop() {
        let service = &config["services"][name.as_str()];
        let mounts = service["volumes"].as_vec().into_iter().flatten();
        if mounts.filter_map(writable_source).any(|source| source == volume) {
            return true;
        }
        if seen.insert(name) {
            pending.extend(keys(&service["depends_on"]));
        }
    }
    false
}

/// Compose 1 prints a mount as `SOURCE:TARGET:OPTIONS`, later versions as a table.
fn writable_source(mount: &Yaml) -> Option<&str> {
    match mount.as_str().and_then(|short| short.split_once(':')) {
        Some((source, rest)) => rest.split([':', ',']).all(|it| it != "ro").then_some(source),
        None => mount["source"].as_str().filter(|_| mount["read_only"].as_bool() != Some(true)),
    }
}

#[cfg(test)]
mod tests {
    use super::check;
    use yaml_rust2::YamlLoader;

    const CONFIG: &str = "
services:
  db: { deploy: { replicas: 2 }, volumes: ['own:/a:rw', 'real:/b:ro'] }
  api: { volumes: [{ source: real, read_only: true }] }
  host: { network_mode: host }
  apart: { networks: { back: null } }
  short: { profiles: [x], volumes: ['real:/a:rw'] }
  long: { profiles: [x], volumes: [{ source: real }] }
volumes: { own: {}, real: { external: true } }
";

    #[test]
    fn nodes_are_distinct_containers_on_one_network_without_foreign_data() {
        let config = &YamlLoader::load_from_str(CONFIG).unwrap()[0];
        let check =
            |nodes: &str| check(config, &nodes.split(' ').map(String::from).collect::<Vec<_>>());
        assert_eq!(check("db-1 db-2 api"), Ok(()));
        for (nodes, reason) in [
            ("bd-1", "unknown service"),
            ("api-x", "unknown service"),
            ("db", "replica count of db is 2"),
            ("api-2", "replica count of api is 1"),
            ("api api-1", "listed twice"),
            ("host", "do not share"),
            ("api apart", "do not share"),
            ("short", "the volume real"),
            ("long", "the volume real"),
        ] {
            let error = check(nodes).unwrap_err().to_string();
            assert!(error.contains(reason), "{nodes}: {error}");
        }
    }
}
