//! Keeps a project that a run starts away from the ports of the host. Clients reach its containers
//! directly, so a port is published only if a service may call it through the host.
//!
//! A call that the configuration spells out gets a free number. Any other could reach the owner's
//! copy of the project, so the ports then keep their numbers, and have to be free.

use super::mentions;
use super::tree::{entries, entries_mut, items, remove, rewrite_strings};
use ipnet::IpNet;
use regex::{Captures, Regex};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::path::Path;
use targets_docker::addresses::Translation;

/// What `extra_hosts` has in place of the host's address, and the host's name under Docker Desktop.
const NAMES_OF_HOST: [&str; 2] = ["host-gateway", "host.docker.internal"];

#[derive(Debug, thiserror::Error)]
pub(super) enum PortError {
    #[error(
        "{place} names this machine, so the services may call their published port {port}, which \
         something else has\nstop that, or write the address as HOST:PORT in the Compose file only"
    )]
    Taken { place: String, port: u16 },
    #[error("no port is free: {0}")]
    NoneFree(#[from] io::Error),
}

/// The names and addresses at which the services of a project reach this machine.
struct Host {
    names: BTreeSet<String>,
    /// One of the names or any IPv4 address, and the port after it.
    mention: Regex,
}

impl Host {
    fn of(config: &Value, subnets: &Translation) -> Self {
        let subnets = subnets.0.iter().flat_map(|(old, new)| [old, new]);
        let gateways = subnets.filter_map(|it| it.hosts().find(|host| *host != it.network()));
        let mut names = BTreeSet::from(NAMES_OF_HOST.map(String::from));
        names.extend(gateways.map(|it| it.to_string()));
        for (name, address) in entries(&config["services"]).flat_map(|(_, it)| extra_hosts(it)) {
            if names.contains(&address) || is_local(&address) {
                names.insert(name);
            }
        }
        let any_name = Vec::from_iter(names.iter().rev().map(|it| regex::escape(it))).join("|");
        let pattern = format!(r"(?-u)\b({any_name}|[0-9]+(?:\.[0-9]+){{3}})\b(?::([0-9]+))?");
        Self { names, mention: Regex::new(&pattern).expect("the names are escaped") }
    }

    fn is_named(&self, name: &str) -> bool {
        self.names.contains(name) || is_local(name)
    }

    /// Whether a text names the host with one of these ports, or without saying which.
    fn may_be_called(&self, text: &str, ports: &BTreeSet<String>) -> bool {
        self.mention.captures_iter(text).any(|found| {
            self.is_named(&found[1]) && found.get(2).is_none_or(|it| ports.contains(it.as_str()))
        })
    }

    /// The variables with the port of a variable that names the host, such as `DB_PORT`.
    fn port_variables(&self, variables: &Value) -> BTreeMap<String, String> {
        let hosts =
            entries(variables).filter(|(_, it)| it.as_str().is_some_and(|it| self.is_named(it)));
        let pairs = hosts.map(|(name, _)| (name.clone(), name.replace("HOST", "PORT")));
        pairs.filter(|(_, port)| text_of(&variables[port]).parse::<u16>().is_ok()).collect()
    }

    /// Where a service learns of the host in a way whose port cannot be replaced. Of the mounts,
    /// only files and what lies in `checkout` are searched.
    fn fixed_mention(
        &self,
        config: &Value,
        checkout: &Path,
        ports: &BTreeSet<String>,
    ) -> Option<String> {
        for (name, service) in entries(&config["services"]) {
            let mut service = service.clone();
            for variable in self.port_variables(&service["environment"]).keys() {
                remove(&mut service["environment"], variable);
            }
            let settings = ["environment", "command", "entrypoint"].map(|key| &service[key]);
            if self.may_be_called(&json!(settings).to_string(), &BTreeSet::new()) {
                return Some(format!("the service {name}"));
            }
        }
        let mounts =
            mentions::mounted_paths(config).filter(|it| it.starts_with(checkout) || it.is_file());
        let paths = mentions::unchangeable_inputs(config).chain(mounts);
        let file = mentions::first_input(paths, &|text| self.may_be_called(text, ports))?;
        Some(file.display().to_string())
    }
}

/// The new `subnets` belong to the run, and so do the ports of their gateways. Says whether a port
/// of the host keeps its number.
pub(super) fn make_private(
    config: &mut Value,
    checkout: &Path,
    subnets: &Translation,
    shared: &[String],
) -> Result<bool, PortError> {
    let is_own = |address: &str| {
        let is_in = |subnet: &IpNet| address.parse::<IpAddr>().is_ok_and(|it| subnet.contains(&it));
        subnets.0.iter().any(|(_, new)| is_in(new))
    };
    let is_shared = |port: &Value| shared.contains(&published(port));
    let stays = |port: &Value| is_shared(port) || is_own(&host_address(port));
    let all = Vec::from_iter(entries(&config["services"]).flat_map(|(_, it)| items(&it["ports"])));
    let has_shared_port = all.iter().any(|port| is_shared(port));
    let global = all.iter().filter(|it| !stays(it)).map(|it| published(it));
    let global = BTreeSet::from_iter(global.filter(|it| !it.is_empty()));
    let host = Host::of(config, subnets);

    let fixed =
        (!global.is_empty()).then(|| host.fixed_mention(config, checkout, &global)).flatten();
    let numbers = match &fixed {
        Some(place) => {
            let is_taken = |port: &u16| {
                let bound = TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port));
                bound.is_err_and(|it| it.kind() == io::ErrorKind::AddrInUse)
            };
            if let Some(port) = global.iter().filter_map(|it| it.parse().ok()).find(is_taken) {
                return Err(PortError::Taken { place: place.clone(), port });
            }
            BTreeMap::new()
        }
        None => redirect_calls(config, &host, &global)?,
    };
    for (_, service) in entries_mut(&mut config["services"]) {
        let private = |port: &Value| match numbers.get(&published(port)) {
            _ if stays(port) || fixed.is_some() => Some(port.clone()),
            number => Some(with_published(port, *number?)),
        };
        service["ports"] = items(&service["ports"]).filter_map(private).collect();
    }
    Ok(has_shared_port || fixed.is_some())
}

/// Gives the calls of these ports through the host free numbers, and returns them by the old ones.
fn redirect_calls(
    config: &mut Value,
    host: &Host,
    ports: &BTreeSet<String>,
) -> io::Result<BTreeMap<String, u16>> {
    // The listeners keep the numbers apart.
    let listeners = ports.iter().map(|_| TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)));
    let listeners = listeners.collect::<io::Result<Vec<_>>>()?;
    let free =
        ports.iter().zip(&listeners).map(|(old, it)| Ok((old.as_str(), it.local_addr()?.port())));
    let free = free.collect::<io::Result<BTreeMap<_, _>>>()?;
    let mut called = BTreeMap::new();
    let mut replacement = |old: &str| {
        let new = *free.get(old)?;
        called.insert(old.to_owned(), new);
        Some(new)
    };
    for (_, service) in entries_mut(&mut config["services"]) {
        let published = remove(service, "ports");
        rewrite_strings(service, &mut |text| {
            let redirect = |found: &Captures<'_>| {
                let port = found.get(2).filter(|_| host.is_named(&found[1]));
                let new = port.and_then(|it| replacement(it.as_str()));
                new.map_or_else(|| found[0].to_owned(), |new| format!("{}:{new}", &found[1]))
            };
            host.mention.replace_all(text, redirect).into_owned()
        });
        for name in host.port_variables(&service["environment"]).values() {
            if let Some(new) = replacement(&text_of(&service["environment"][name])) {
                service["environment"][name] = new.to_string().into();
            }
        }
        service["ports"] = published.unwrap_or(json!([]));
    }
    Ok(called)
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
    use super::{PortError, TcpListener, Translation, json, make_private};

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
        let subnets =
            Translation(vec![["10.1.1.0/24", "10.9.9.0/24"].map(|it| it.parse().unwrap()).into()]);
        assert!(
            make_private(&mut config, "/absent".as_ref(), &subnets, &["82".to_owned()]).unwrap()
        );
        let ports = &config["services"]["db"]["ports"];
        let free = ports[0]["published"].to_string();
        assert_ne!(free, "5432");
        assert_eq!(ports.as_array().unwrap()[1..], ["10.9.9.1:81:81", "82:82"]);
        let expected = json!({
            "URL": format!("db://outer:{free}"), "DB_HOST": "outer", "DB_PORT": free, "DIRECT": "db:5432",
        });
        assert_eq!(config["services"]["api"]["environment"], expected);
    }

    #[test]
    fn a_call_that_cannot_be_redirected_never_reaches_another_copy() {
        let checkout = tempfile::tempdir().unwrap();
        let settings = checkout.path().join("app.json");
        let owner = TcpListener::bind("0.0.0.0:0").unwrap();
        let port = owner.local_addr().unwrap().port();
        for (variable, file, is_refused) in [
            ("host.docker.internal", String::new(), true),
            ("db", r#"{"host": "host.docker.internal"}"#.to_owned(), true),
            ("db", format!("host.docker.internal:{port}"), true),
            ("db", "debugger = host.docker.internal:9003".to_owned(), false),
        ] {
            std::fs::write(&settings, &file).unwrap();
            let mut config = json!({ "services": {
                "db": { "ports": [format!("{port}:6379")] },
                "api": { "environment": { "DB": variable }, "volumes": [{ "source": settings }] },
            }});
            let result = make_private(&mut config, checkout.path(), &Translation::default(), &[]);
            assert_eq!(
                matches!(result, Err(PortError::Taken { .. })),
                is_refused,
                "{variable} {file}"
            );
        }
    }
}
