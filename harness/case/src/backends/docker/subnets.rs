//! Gives the networks of a project that have fixed subnets other ones.
//!
//! Their addresses are replaced in the configuration and in mounted files. A subnet stays if
//! something names it that cannot be changed, such as the sources of an image.

use super::mentions;
use super::private::is_listed;
use super::shared::SharedMounts;
use super::tree::{entries, entries_mut, items, rewrite_strings};
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use ipnet::{IpNet, Ipv4Net};
use serde_json::{Value, json};
use targets_docker::addresses::{Translation, candidates};
use targets_docker::engine::{Engine, EngineError};
use targets_docker::project;

/// How often other subnets are drawn after the engine has refused some.
const ATTEMPTS_MAX: usize = 40;

fn subnets_of(network: &Value) -> Vec<IpNet> {
    let pools = items(&network["ipam"]["config"]).filter(|_| network["external"] != true);
    pools.filter_map(|pool| Some(pool["subnet"].as_str()?.parse::<IpNet>().ok()?.trunc())).collect()
}

/// Creates the networks that have fixed subnets. The engine decides which subnets are free, so two
/// runs cannot get the same. One that stays is its own replacement.
pub(super) fn reserve(
    engine: &Engine,
    project: &str,
    config: &Value,
    shared: &SharedMounts,
) -> Result<Translation, Failure> {
    let all = entries(&config["networks"]).flat_map(|(_, network)| subnets_of(network));
    let (taken, mut translation) =
        (Vec::from_iter(all.chain(routes_of_host())), Translation::default());
    for (key, network) in entries(&config["networks"]) {
        let subnets = subnets_of(network);
        if subnets.is_empty() {
            continue;
        }
        let unchanged = Translation(subnets.iter().map(|it| (*it, *it)).collect());
        let reason = match is_listed(&shared.names, key, network) {
            true => Some("`shared` under [mounts] lists it".to_owned()),
            false => fixed_mention(config, &unchanged, shared),
        };
        let is_free = |new: &IpNet| taken.iter().all(|it| !it.contains(new) && !new.contains(it));
        let mut draws = Vec::from_iter(subnets.iter().map(|it| candidates(*it).filter(is_free)));
        let moved = std::iter::from_fn(|| {
            let pairs = subnets.iter().zip(&mut draws).map(|(old, new)| Some((*old, new.next()?)));
            pairs.collect::<Option<_>>().map(Translation)
        });
        let attempts =
            moved.take(if reason.is_some() { 0 } else { ATTEMPTS_MAX }).chain([unchanged]);
        let mut result = Ok(Translation::default());
        for attempt in attempts {
            result = project::create_network(engine, project, described(network, &attempt))
                .map(|()| attempt);
            if !matches!(result, Err(EngineError::Refused { .. })) {
                break;
            }
        }
        let reason =
            reason.map_or_default(|why| format!("; it has to keep its subnet, because {why}"));
        let failed = |error| {
            Failure::SetUp(harmless_sentence(&format!("the network {key}: {error}{reason}")))
        };
        translation.0.extend(result.map_err(failed)?.0);
    }
    Ok(translation)
}

/// Replaces the addresses in the configuration, and lets it use the networks of [`reserve`].
pub(super) fn apply(config: &mut Value, translation: &Translation) {
    for (_, network) in
        entries_mut(&mut config["networks"]).filter(|(_, it)| !subnets_of(it).is_empty())
    {
        *network = json!({ "name": network["name"], "external": true });
    }
    rewrite_strings(config, &mut |text| translation.apply(text).into_owned());
}

/// A network of Compose as the engine's API describes it.
fn described(network: &Value, translation: &Translation) -> Value {
    let pools = items(&network["ipam"]["config"]).map(|pool| {
        json!({
            "Subnet": pool["subnet"], "IPRange": pool["ip_range"], "Gateway": pool["gateway"],
            "AuxiliaryAddresses": pool["aux_addresses"],
        })
    });
    let as_text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), String::from);
    let options = entries(&network["driver_opts"]).map(|(name, it)| (name.clone(), as_text(it)));
    let mut described = json!({
        "Name": network["name"], "Driver": network["driver"], "Options": Value::from_iter(options),
        "Internal": network["internal"], "EnableIPv6": network["enable_ipv6"],
        "IPAM": { "Driver": network["ipam"]["driver"].as_str().unwrap_or("default"), "Config": Value::from_iter(pools) },
    });
    rewrite_strings(&mut described, &mut |text| translation.apply(text).into_owned());
    described
}

/// Says what names an address of these subnets and cannot be changed, if anything does.
fn fixed_mention(config: &Value, subnets: &Translation, shared: &SharedMounts) -> Option<String> {
    if subnets.applies_to(&shared.system_file) {
        return Some("the system file names its addresses".to_owned());
    }
    let paths = mentions::unchangeable_inputs(config).chain(shared.paths.clone());
    let file = mentions::first_input(paths, &|text| subnets.applies_to(text))?;
    Some(format!("{} names its addresses", file.display()))
}

/// A network over one of these would cut this machine off from it.
fn routes_of_host() -> Vec<IpNet> {
    let routes = procfs::net::route().unwrap_or_default().into_iter();
    let networks = routes.filter_map(|it| Ipv4Net::with_netmask(it.destination, it.mask).ok());
    // A default route, or the two halves with which a VPN replaces it, covers everything.
    networks.filter(|it| it.prefix_len() > 1).map(IpNet::from).collect()
}
