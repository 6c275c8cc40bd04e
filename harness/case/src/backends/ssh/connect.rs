//! From an inventory and a system to hosts that are known to be the right ones.

use super::guard::HostGuard;
use super::inventory::Inventory;
use super::running_service;
use crate::backends::guard::require_healthy;
use crate::backends::{Launch, Site};
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::screen::{harmless, harmless_sentence};
use std::net::{IpAddr, SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;
use targets_core::threads;
use targets_linux::cluster::NODE_PORT;
use targets_ssh::{Grants, Host, Hosts, Running, Survey};

const CONNECTS_WITHIN: Duration = Duration::from_secs(5);

/// Reaches all hosts of a run, and refuses it unless they are fit for one.
pub(super) fn connect(launch: &Launch<'_>) -> Result<Site, Failure> {
    let inventory = assigned(launch.argument.unwrap_or_default(), launch.system)?;
    inventory.is_open_now()?;
    require_healthy(inventory.health.as_ref())?;
    let (guard, notes) = attach(inventory, launch.system, launch.tag)?;
    let (hosts, warning) = (guard.hosts, Some(notes.join("\n")).filter(|it| !it.is_empty()));
    let site =
        Site::real(format!("ssh ({} hosts)", hosts.hosts.len()), Arc::new(hosts), launch.tag);
    Ok(Site { warning, guard: Some(Arc::new(guard)), ..site })
}

/// Starts the agents, and verifies that clients would reach these hosts and no others. It does not
/// change the service. Also gives what the user should know about the routes.
pub(super) fn attach(
    inventory: Inventory,
    system: SystemUnderTest,
    tag: &str,
) -> Result<(HostGuard, Vec<String>), Failure> {
    let (running, load_balancer) = (running_service(system), load_balancer(system)?);
    let mut found = reach_all(&inventory)?;
    let mut notes = Vec::new();
    if let Some(running) = &running {
        let surveys = threads::at_once(found.iter_mut().collect(), |host| {
            examine(host, running, load_balancer.is_some())
        });
        let surveys = surveys.into_iter().collect::<Result<Vec<_>, _>>();
        surveys.map_err(|why| Failure::SetUp(harmless_sentence(&why)))?;
    }
    let through: Vec<&str> =
        found.iter().filter(|host| host.tunnel.is_some()).map(|host| &*host.name).collect();
    if let Some(address) = load_balancer {
        notes.push(format!(
            "clients connect to {address}, so the history does not record which node responded"
        ));
    } else if !through.is_empty() {
        found.iter().try_for_each(|host| check_tunnel(host, system))?;
        notes.push(format!(
            "clients reach {} through an SSH tunnel because there is no direct route",
            through.join(", ")
        ));
    }
    let hosts = Hosts { hosts: found, tag: tag.to_owned(), running };
    let hosts: &'static Hosts = Box::leak(Box::new(hosts));
    let Inventory { health, max_down, has_grants, .. } = inventory;
    Ok((HostGuard { hosts, health, max_down, has_grants, load_balancer }, notes))
}

/// The inventory with its hosts in the order of the system's nodes, each with its service and port.
pub(super) fn assigned(argument: &str, system: SystemUnderTest) -> Result<Inventory, Failure> {
    let mut inventory = Inventory::find(argument)?;
    let Some(config) = system.configuration else { return Ok(inventory) };
    let (file, count) = (&config.description, inventory.hosts.len());
    let topology = file.topology(count as u8);
    if topology.nodes().len() != count {
        let nodes = topology.nodes().len();
        return Err(Failure::Usage(format!(
            "the roles define {nodes} nodes, but there are {count} hosts"
        )));
    }
    // A node that the run starts can be anywhere, and a service is where it is.
    let is_any = file.roles.len() < 2 || !file.runs_already();
    let mut order: Vec<usize> = Vec::new();
    for node in topology.nodes() {
        let role = &node.label.role;
        let free = || (0..count).filter(|at| !order.contains(at));
        let named = free().find(|at| inventory.roles[*at].as_ref() == Some(role));
        let host = named.or_else(|| free().find(|at| is_any && inventory.roles[*at].is_none()));
        let hint = || {
            format!(
                "no host is left for {}: set role = {role:?} in a [host.NAME] of the inventory",
                node.label.name
            )
        };
        order.push(host.ok_or_else(|| Failure::Usage(hint()))?);
    }
    inventory.reorder(&order);
    let nodes = topology.nodes().iter().zip(config.ready_ports(&topology));
    for ((node, port), host) in nodes.zip(&mut inventory.hosts) {
        let settings = &mut host.settings;
        settings.service = file.service_of(&node.role);
        if settings.service.is_none() {
            continue;
        }
        // `{port}` stands for the port of the inventory, and a load balancer may have one of its
        // own.
        let is_foreign = file.load_balancer().is_some() && !settings.ports.contains(&port);
        let listed = settings.ports.first().copied().filter(|_| is_foreign || port == 0);
        host.port = listed
            .or(Some(port).filter(|port| ![0, NODE_PORT].contains(port)))
            .unwrap_or(host.port);
        if !inventory.has_grants {
            host.grants = Grants::NONE;
        }
    }
    Ok(inventory)
}

/// Reaches hosts, all at the same time.
pub(super) fn reach(inventory: &Inventory) -> Vec<(&str, Result<Host, String>)> {
    threads::at_once(inventory.hosts.iter().collect(), |wanted| {
        (&*wanted.name, targets_ssh::connect(wanted).map_err(|error| error.to_string()))
    })
}

fn reach_all(inventory: &Inventory) -> Result<Vec<Host>, Failure> {
    let (mut found, mut refused) = (Vec::new(), Vec::new());
    for (name, host) in reach(inventory) {
        match host {
            Ok(host) => found.push(host),
            Err(why) => refused.push(format!("{name}: {}", harmless_sentence(&why))),
        }
    }
    match refused.is_empty() {
        true => Ok(found),
        false => Err(Failure::SetUp(format!(
            "{}\nto check all hosts: tribunal inventory",
            refused.join("\n")
        ))),
    }
}

fn load_balancer(system: SystemUnderTest) -> Result<Option<SocketAddr>, Failure> {
    let Some((config, name)) =
        system.configuration.and_then(|it| Some((it, it.description.load_balancer()?)))
    else {
        return Ok(None);
    };
    let refuse = |why: &str| Failure::SetUp(format!("the client host {} {why}", harmless(&name)));
    let addresses = (name.as_str(), config.client_port().unwrap_or(NODE_PORT)).to_socket_addrs();
    match addresses.ok().and_then(|all| all.min_by_key(SocketAddr::is_ipv6)) {
        None => Err(refuse("has no address")),
        Some(address) if address.ip().is_loopback() || address.ip().is_unspecified() => {
            Err(refuse(
                "is this machine, not the service under test: use {ip}, or the address of the \
                 service's load balancer",
            ))
        }
        address => Ok(address),
    }
}

/// Names the units that stop with the service, if the run may kill it.
pub(super) fn dependents_notice(host: &Host, survey: &Survey) -> Option<String> {
    let units = harmless_sentence(&Vec::from_iter(survey.dependents.iter().cloned()).join(", "));
    (host.grants.kill && !units.is_empty())
        .then(|| format!("a kill also stops these units, until the run starts them again: {units}"))
}

/// Makes sure that the service serves, and that a connection from here arrives at this very host.
fn examine(host: &mut Host, running: &Running, is_balanced: bool) -> Result<Survey, String> {
    let mut survey = host.survey(running)?;
    if let (true, false, Some(port)) = (is_balanced, survey.accepts, survey.ports.first()) {
        host.port = *port;
        survey = host.survey(running)?;
    }
    let (name, address) = (&host.name, SocketAddr::from((host.address, host.port)));
    if let Some(notice) = dependents_notice(host, &survey) {
        harness_config::terminal::output::tell(&format!("tribunal: {name}: {notice}"));
    }
    if survey.is_paused {
        return Err(format!(
            "{name}: the service is paused; if an earlier run left it paused: tribunal heal"
        ));
    }
    if !survey.accepts {
        return Err(format!(
            "{name}: the service does not accept connections at {address}: set `address` in the \
             inventory, or `ready`"
        ));
    }
    if host.grants.links && host.ready.lacks_links.is_none() && survey.ports.is_empty() {
        return Err(format!(
            "{name}: the service is not listening on any port of the host: set `ports` in the \
             inventory"
        ));
    }
    if is_balanced || host.tunnel.is_some() {
        return Ok(survey);
    }
    let hint = "set `address` in the inventory, or use a jump host";
    let stream = TcpStream::connect_timeout(&address, CONNECTS_WITHIN);
    let stream = stream.map_err(|error| {
        format!("{name}: clients cannot reach it at {address}: {error}; {hint}")
    })?;
    let own_port = stream.local_addr().map_err(|error| error.to_string())?.port();
    // Address translation may change the port, and gives it the address that the login has.
    let login: Option<IpAddr> =
        host.ready.connection.as_ref().and_then(|it| it.split(' ').next()?.parse().ok());
    let is_ours = |it: &(u16, SocketAddr)| {
        !survey.connections.contains(it)
            && (it.1.port() == own_port || login.is_none_or(|ip| ip == it.1.ip()))
    };
    match host.survey(running)?.connections.iter().any(is_ours) {
        true => Ok(survey),
        false => {
            Err(format!("{name}: from this machine, {address} reaches a different host; {hint}"))
        }
    }
}

/// Refuses a tunnel that the clients of a user's system might miss: on another port of its address
/// they would reach a server of this machine.
fn check_tunnel(host: &Host, system: SystemUnderTest) -> Result<(), Failure> {
    let (Some(tunnel), Some(config)) = (host.tunnel, system.configuration) else { return Ok(()) };
    let wanted = config.client_port().unwrap_or(NODE_PORT);
    let Host { name, port, .. } = host;
    let why = if wanted != NODE_PORT && wanted != *port {
        format!(
            "the tunnel leads to port {port} and the clients use port {wanted}: set `port` in the \
             inventory and `ready` to the clients' port"
        )
    } else if tunnel.port() != *port {
        format!(
            "the tunnel needs port {port} on a local loopback address, and that port is reserved \
             or used by a server that listens on all addresses: bind that server to 127.0.0.1"
        )
    } else {
        return Ok(());
    };
    Err(Failure::SetUp(format!("clients reach {name} through an SSH tunnel, but {why}")))
}
