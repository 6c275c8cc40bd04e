//! Keeps a project that a run starts away from the ports of the host. Clients reach its containers
//! directly, so a port is published only if a service calls it, and then under a free number.

use super::tree::{entries, entries_mut, items, remove, rewrite_strings};
use ipnet::IpNet;
use regex::{Captures, Regex};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};

/// What `extra_hosts` has in place of the host's address, and the host's name under Docker Desktop.
const NAMES_OF_HOST: [&str; 2] = ["host-gateway", "host.docker.internal"];

/// `own_subnets` belong to the run, and so do the ports of their gateways. Says whether a port
/// stays because `shared` lists it.
pub(super) fn make_private(
    config: &mut Value,
    own_subnets: &[IpNet],
    shared: &[String],
) -> io::Result<bool> {
    let is_own = |address: &str| {
        address
            .parse::<IpAddr>()
            .is_ok_and(|it| own_subnets.iter().any(|subnet| subnet.contains(&it)))
    };
    let is_shared = |port: &Value| shared.contains(&published(port));
    let stays = |port: &Value| is_shared(port) || is_own(&host_address(port));
    let all = Vec::from_iter(entries(&config["services"]).flat_map(|(_, it)| items(&it["ports"])));
    let has_shared_port = all.iter().any(|port| is_shared(port));
    let global = BTreeSet::from_iter(all.iter().filter(|it| !stays(it)).map(|it| published(it)));
    let gateways =
        own_subnets.iter().filter_map(|it| it.hosts().find(|host| *host != it.network()));
    let gateways = Vec::from_iter(gateways.map(|it| it.to_string()));
    let is_host = |name: &str| {
        NAMES_OF_HOST.contains(&name) || gateways.iter().any(|it| it == name) || is_local(name)
    };

    let reference = Regex::new(r"([\w.-]+):([0-9]+)\b").expect("the pattern is valid");
    // The listeners keep the numbers apart.
    let mut free: BTreeMap<String, io::Result<TcpListener>> = BTreeMap::new();
    let mut replacement = |port: &str| {
        let listener = free
            .entry(port.to_owned())
            .or_insert_with(|| TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)));
        listener
            .as_ref()
            .ok()
            .and_then(|it| it.local_addr().ok())
            .map_or(0, |it| it.port())
            .to_string()
    };
    for (_, service) in entries_mut(&mut config["services"]) {
        let (ports, extra_hosts) = (remove(service, "ports"), extra_hosts(service));
        let means_host = |name: &str| is_host(extra_hosts.get(name).map_or(name, String::as_str));
        rewrite_strings(service, &mut |text| {
            let redirect =
                |found: &Captures<'_>| match global.contains(&found[2]) && means_host(&found[1]) {
                    true => format!("{}:{}", &found[1], replacement(&found[2])),
                    false => found[0].to_owned(),
                };
            reference.replace_all(text, redirect).into_owned()
        });
        // As in DB_HOST=host.docker.internal with DB_PORT=5432.
        let hosts =
            entries(&service["environment"]).filter(|(_, it)| it.as_str().is_some_and(means_host));
        for name in Vec::from_iter(hosts.map(|(name, _)| name.replace("HOST", "PORT"))) {
            let port = text_of(&service["environment"][&name]);
            if !port.is_empty() && global.contains(&port) {
                service["environment"][&name] = replacement(&port).into();
            }
        }
        service["ports"] = ports.unwrap_or(json!([]));
    }
    let free = free.into_iter().map(|(old, listener)| Ok((old, listener?.local_addr()?.port())));
    let free = free.collect::<io::Result<BTreeMap<String, u16>>>()?;
    for (_, service) in entries_mut(&mut config["services"]) {
        let private = |port: &Value| match free.get(&published(port)) {
            _ if stays(port) => Some(port.clone()),
            number => Some(with_published(port, *number?)),
        };
        service["ports"] = items(&service["ports"]).filter_map(private).collect();
    }
    Ok(has_shared_port)
}

/// Whether it is an address at which a container reaches this machine.
fn is_local(name: &str) -> bool {
    let address =
        name.parse::<IpAddr>().ok().filter(|it| !it.is_loopback() && !it.is_unspecified());
    address.is_some_and(|it| UdpSocket::bind((it, 0)).is_ok())
}

fn extra_hosts(service: &Value) -> BTreeMap<String, String> {
    let listed =
        items(&service["extra_hosts"]).filter_map(|it| it.as_str()?.split_once(['=', ':']));
    let named = entries(&service["extra_hosts"])
        .filter_map(|(name, it)| Some((name.as_str(), it.as_str()?)));
    listed.chain(named).map(|(name, address)| (name.to_owned(), address.to_owned())).collect()
}

fn text_of(value: &Value) -> String {
    match value {
        Value::Number(number) => number.to_string(),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

/// Compose 1 prints some ports as `ADDRESS:PUBLISHED:TARGET`, and the others as tables.
fn part(port: &Value, key: &str, position_from_end: usize) -> String {
    match port.as_str() {
        Some(short) => short.rsplitn(3, ':').nth(position_from_end).unwrap_or_default().to_owned(),
        None => text_of(&port[key]),
    }
}

fn published(port: &Value) -> String {
    part(port, "published", 1)
}

fn host_address(port: &Value) -> String {
    part(port, "host_ip", 2)
}

fn with_published(port: &Value, number: u16) -> Value {
    let mut port = port.clone();
    match port.as_str() {
        Some(short) => {
            short.replacen(&format!("{}:", published(&port)), &format!("{number}:"), 1).into()
        }
        None => {
            port["published"] = number.into();
            port
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{json, make_private};

    #[test]
    fn a_port_is_published_only_if_it_is_called_private_or_shared() {
        let mut config = crate::yaml::to_json(
            "
services:
  db:
    ports: [{ published: 5432, target: 5432 }, '127.0.0.1:80:80', '10.9.9.1:81:81', '82:82']
  api:
    extra_hosts: ['outer=host-gateway']
    environment: { URL: 'db://outer:5432', DB_HOST: outer, DB_PORT: '5432', DIRECT: 'db:5432' }",
        )
        .unwrap();
        let subnets = ["10.9.9.0/24".parse().unwrap()];
        assert!(make_private(&mut config, &subnets, &["82".to_owned()]).unwrap());
        let ports = &config["services"]["db"]["ports"];
        let free = ports[0]["published"].to_string();
        assert_ne!(free, "5432");
        assert_eq!(ports.as_array().unwrap()[1..], ["10.9.9.1:81:81", "82:82"]);
        let expected = json!({
            "URL": format!("db://outer:{free}"), "DB_HOST": "outer", "DB_PORT": free, "DIRECT": "db:5432",
        });
        assert_eq!(config["services"]["api"]["environment"], expected);
    }
}
