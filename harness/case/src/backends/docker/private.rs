//! Rewrites the resolved configuration of a Compose project, so that nothing in it is global to the
//! engine. Pure.
//!
//! ```text
//!   container_name, the name of a network   aliases
//!   networks, volumes, built images         named after the project, and labelled
//!   replicas                                services of their own, so that each has its own files
//!   external networks, volumes, containers  refused, unless the user shares them
//! ```
//!
//! Subnets are in [`super::subnets`], and published ports in [`super::ports`].

use super::compose_config::{
    NAMESPACE_KEYS, ProjectError, networks_of, replica_count, writable_source,
};
use super::tree::{entries, entries_mut, items, push, remove, rewrite_strings};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use targets_docker::compose::REPLICA_LABELS;
use targets_docker::project::{IMAGE_LABEL, LABEL};

/// Sets an entry of `labels` or `environment`, which may be a table or a list.
pub(super) fn set_variable(table: &mut Value, name: &str, value: &str) {
    match table {
        Value::Array(pairs) => pairs.push(format!("{name}={value}").into()),
        _ => table[name] = value.into(),
    }
}

fn is_external(definition: &Value) -> bool {
    !matches!(definition["external"], Value::Null | Value::Bool(false))
}

/// Whether `shared` lists a network or a volume, by its key or by its name in the engine.
pub(super) fn is_listed(shared: &[String], key: &str, definition: &Value) -> bool {
    shared.iter().any(|name| name == key || definition["name"] == *name)
}

/// Refuses what would let the services change something outside of their project. Says whether they
/// use any such thing that the user has shared.
pub(super) fn check_outside(config: &Value, shared: &[String]) -> Result<bool, ProjectError> {
    let services = || entries(&config["services"]).map(|(_, service)| service);
    let mut outside: Vec<(&str, &str, &Value)> = Vec::new();
    let network_keys = Vec::from_iter(services().flat_map(networks_of));
    for key in &network_keys {
        let network = &config["networks"][key];
        if is_external(network) || network["driver"].as_str().is_some_and(|it| it != "bridge") {
            outside.push(("network", key, network));
        }
    }
    for service in services() {
        let volumes = items(&service["volumes"]).filter_map(writable_source);
        let external = volumes.filter(|key| is_external(&config["volumes"][key]));
        outside.extend(external.map(|key| ("volume", key, &config["volumes"][key])));
        let mode = service["network_mode"].as_str();
        let network = mode.filter(|it| !["none", "bridge"].contains(it) && !it.contains(':'));
        outside.extend(network.map(|name| ("network", name, &Value::Null)));
        let references =
            NAMESPACE_KEYS.iter().map(|key| &service[key]).chain(items(&service["volumes_from"]));
        let containers = references.filter_map(|it| it.as_str()?.strip_prefix("container:"));
        let containers =
            containers.chain(items(&service["external_links"]).filter_map(Value::as_str));
        let names = containers.filter_map(|it| it.split(':').next());
        let foreign = names.filter(|name| services().all(|it| it["container_name"] != *name));
        outside.extend(foreign.map(|name| ("container", name, &Value::Null)));
    }
    match outside.iter().find(|(_, key, definition)| !is_listed(shared, key, definition)) {
        Some(&(kind, name, _)) => Err(ProjectError::Outside { kind, name: name.to_owned() }),
        None => Ok(!outside.is_empty()),
    }
}

/// Makes the names private. Returns the new name of each image that the project builds, by its old
/// name.
pub(super) fn rename(config: &mut Value, project: &str) -> BTreeMap<String, String> {
    remove(config, "name");
    replace_container_names(config);
    let used = Vec::from_iter(entries(&config["services"]).flat_map(|(_, it)| networks_of(it)));
    if used.iter().any(|key| key == "default") && config["networks"]["default"].is_null() {
        config["networks"]["default"] = json!({});
    }
    for kind in ["networks", "volumes"] {
        let Some(definitions) = config.get_mut(kind).and_then(Value::as_object_mut) else {
            continue;
        };
        // An unused network would still claim its subnet, or have to exist.
        definitions.retain(|key, _| kind != "networks" || used.contains(key));
        for (key, definition) in definitions.iter_mut().filter(|(_, it)| !is_external(it)) {
            definition["name"] = format!("{project}_{key}").into();
            set_variable(&mut definition["labels"], LABEL, project);
            if let Some(options) = definition.get_mut("driver_opts") {
                remove(options, "com.docker.network.bridge.name");
            }
        }
    }
    let images = rename_images(config, project);
    for (_, service) in entries_mut(&mut config["services"]) {
        set_variable(&mut service["labels"], LABEL, project);
    }
    separate_replicas(config);
    images
}

fn replace_container_names(config: &mut Value) {
    let networks = config["networks"].clone();
    let mut owners = BTreeMap::new();
    for (key, service) in entries_mut(&mut config["services"]) {
        let container =
            remove(service, "container_name").and_then(|it| it.as_str().map(String::from));
        for network in networks_of(service) {
            // The engine also resolves NAME.NETWORK.
            let qualified = networks[&network]["name"].as_str().into_iter().flat_map(|domain| {
                container.iter().chain([key]).map(move |name| format!("{name}.{domain}"))
            });
            for alias in container.iter().cloned().chain(qualified) {
                push(&mut service["networks"][&network]["aliases"], alias.into());
            }
        }
        owners.extend(container.map(|name| (name, key.clone())));
    }
    for (_, service) in entries_mut(&mut config["services"]) {
        rewrite_references(service, "container:", &|name| owners.get(name).cloned());
        let links = remove(service, "external_links").unwrap_or_default();
        for link in items(&links).filter_map(Value::as_str) {
            let (name, alias) = link.split_once(':').unwrap_or((link, link));
            match owners.get(name) {
                Some(owner) => push(&mut service["links"], format!("{owner}:{alias}").into()),
                None => push(&mut service["external_links"], link.into()),
            }
        }
    }
}

/// Points the namespaces and `volumes_from` that have this prefix to the service that `find` gives.
fn rewrite_references(service: &mut Value, prefix: &str, find: &dyn Fn(&str) -> Option<String>) {
    let rewritten = |text: &str| {
        let reference = text.strip_prefix(prefix)?;
        let name = reference.split(':').next()?;
        Some(format!("{}{}", find(name)?, &reference[name.len()..]))
    };
    for key in NAMESPACE_KEYS {
        if let Some(name) = service[key].as_str().and_then(rewritten) {
            service[key] = format!("service:{name}").into();
        }
    }
    if let Some(providers) = service.get_mut("volumes_from") {
        rewrite_strings(providers, &mut |text| rewritten(text).unwrap_or_else(|| text.to_owned()));
    }
}

/// An image's name with its tag.
pub(super) fn tagged(image: &str) -> String {
    let has_tag = image.rsplit('/').next().is_some_and(|name| name.contains([':', '@']));
    if has_tag { image.to_owned() } else { format!("{image}:latest") }
}

fn rename_images(config: &mut Value, project: &str) -> BTreeMap<String, String> {
    let mut images = BTreeMap::new();
    let built = entries_mut(&mut config["services"]).filter(|(_, it)| it["build"].is_object());
    for (position, (_, service)) in built.enumerate() {
        let private = format!("{project}-image-{position}");
        let more_tags = remove(&mut service["build"], "tags").unwrap_or_default();
        for old in items(&more_tags).chain([&service["image"]]).filter_map(Value::as_str) {
            images.insert(tagged(old), private.clone());
        }
        remove(&mut service["build"], "cache_to");
        set_variable(&mut service["build"]["labels"], IMAGE_LABEL, project);
        service["image"] = private.into();
    }
    for (_, service) in entries_mut(&mut config["services"]) {
        if let Some(private) = service["image"].as_str().and_then(|it| images.get(&tagged(it))) {
            service["image"] = private.as_str().into();
        }
        if service["image"].as_str().is_some_and(|it| it.starts_with(project)) {
            remove(service, "pull_policy");
        }
    }
    images
}

/// Compose gives all replicas of a service the same variables and mounts.
fn separate_replicas(config: &mut Value) {
    let counts = entries(&config["services"]).map(|(key, it)| (key.clone(), replica_count(it)));
    let replicas =
        BTreeMap::from_iter(counts.filter(|(_, count)| *count > 1).map(|(key, count)| {
            let names = Vec::from_iter((1..=count).map(|number| format!("{key}-replica-{number}")));
            (key, names)
        }));
    let first = |name: &str| Some(replicas.get(name)?[0].clone());
    let mut services = Map::new();
    for (key, service) in entries_mut(&mut config["services"]) {
        rewrite_references(service, "service:", &first);
        if let Some(providers) = service.get_mut("volumes_from") {
            let mut provider = json!({ "volumes_from": providers });
            rewrite_references(&mut provider, "", &first);
            *providers = provider["volumes_from"].take();
        }
        if let Some(links) = service.get_mut("links") {
            rewrite_strings(links, &mut |link| {
                let (name, alias) = link.split_once(':').unwrap_or((link, link));
                first(name).map_or_else(|| link.to_owned(), |first| format!("{first}:{alias}"))
            });
        }
        for (name, names) in &replicas {
            let Some(needs) = service.get_mut("depends_on") else { break };
            if let Some(condition) = remove(needs, name) {
                names.iter().for_each(|replica| needs[replica] = condition.clone());
            }
        }
        let Some(names) = replicas.get(key) else {
            services.insert(key.clone(), service.take());
            continue;
        };
        remove(service, "scale");
        service.get_mut("deploy").and_then(|deploy| remove(deploy, "replicas"));
        for network in networks_of(service) {
            push(&mut service["networks"][&network]["aliases"], key.as_str().into());
        }
        set_variable(&mut service["labels"], REPLICA_LABELS[0], key);
        for (number, name) in (1..).zip(names) {
            let mut replica = service.clone();
            set_variable(&mut replica["labels"], REPLICA_LABELS[1], &u32::to_string(&number));
            services.insert(name.clone(), replica);
            // The others use the image of the first.
            remove(service, "build");
        }
    }
    config["services"] = services.into();
}

#[cfg(test)]
mod tests {
    use super::{check_outside, json, rename};
    use crate::yaml::to_json;

    #[test]
    fn no_global_name_remains_and_old_names_are_aliases() {
        let mut config = to_json(
            "
services:
  db: { container_name: shop-db, image: shop, build: { context: /p, tags: [shop:1] } }
  job: { image: 'shop:latest', pull_policy: always, network_mode: 'container:shop-db' }
  web: { image: nginx, scale: 2 }
  proxy: { image: nginx, depends_on: { web: { condition: service_started } } }
networks: { default: { name: shop }, unused: { external: true } }
volumes: { data: { name: shop-data } }",
        )
        .unwrap();
        assert_eq!(check_outside(&config, &[]), Ok(false));
        rename(&mut config, "run");
        let services = &config["services"];
        let aliases = json!(["shop-db", "shop-db.shop", "db.shop"]);
        assert_eq!(services["db"]["networks"]["default"]["aliases"], aliases);
        assert_eq!([&services["db"]["image"], &services["job"]["image"]], ["run-image-0"; 2]);
        assert_eq!(services["job"]["network_mode"], "service:db");
        assert!(services["proxy"]["depends_on"]["web-replica-2"].is_object());
        assert_eq!(services["web-replica-2"]["labels"]["tribunal.replica"], "2");
        assert_eq!(config["networks"]["default"]["name"], "run_default");
        assert_eq!(config["volumes"]["data"]["name"], "run_data");
        for global in ["container_name", "shop:1", "pull_policy", "unused", "shop-data"] {
            assert!(!config.to_string().contains(global), "{global}");
        }
    }

    #[test]
    fn whatever_lies_outside_of_the_project_has_to_be_shared() {
        for (service, name) in [
            ("networks: { front: null }", "front"),
            ("networks: { lan: null }", "lan"),
            ("network_mode: host", "host"),
            ("network_mode: 'container:vpn'", "vpn"),
            ("volumes_from: ['container:files:rw']", "files"),
            ("volumes: ['real:/a:rw']", "real"),
            ("volumes: [{ source: real }]", "real"),
        ] {
            let config = to_json(&format!(
                "services: {{ db: {{ {service} }}, reader: {{ volumes: ['real:/a:ro'] }} }}\n\
                 networks: {{ front: {{ external: true }}, lan: {{ driver: macvlan }} }}\n\
                 volumes: {{ real: {{ external: true }} }}"
            ));
            let check = |shared: &str| check_outside(config.as_ref().unwrap(), &[shared.into()]);
            assert!(check("other").unwrap_err().to_string().contains(name), "{service}");
            assert_eq!(check(name), Ok(true));
        }
    }
}
