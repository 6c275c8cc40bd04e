//! Hosts of somebody's own, reached by SSH: who they are, what may be done to them, and the lines
//! that lead to the agent on each.
//!
//! ```text
//!   alias --client (ssh -G)--> address, user, keys, jump host
//!         --transport--------> host key checked, logged in: by libssh2, or by a command
//!         --bootstrap--------> a socket here whose other end is `tribunal host` there
//! ```
//!
//! The nodes themselves are the matter of `nodes`, which speaks with the agent.

#![allow(missing_docs, reason = "for items that are not public API")]

#[cfg(feature = "ssh")]
mod bootstrap;
pub mod client;
#[cfg(feature = "ssh")]
mod command_transport;
#[cfg(feature = "ssh")]
mod control_socket;
pub mod deployment;
mod nodes;
#[cfg(feature = "ssh")]
mod program;
#[cfg(feature = "ssh")]
mod progress;
#[cfg(feature = "ssh")]
mod pump;
#[cfg(feature = "ssh")]
mod session;
mod settings;
#[cfg(feature = "ssh")]
mod transport;

pub use deployment::{granted, supported};
pub use nodes::agent::serve as serve_host;
pub use nodes::agent::serve_with_policy;
pub use nodes::agent::{is_agent_running, serve_container};
pub use nodes::command::run as run_command;
pub use nodes::keeper::serve as keep_service;
pub use nodes::links::serve as serve_packets;
pub use nodes::policy::Policy;
pub use nodes::port_owner::print_listeners;
pub use nodes::power::{NO_POWER, PowerError, PowerSwitch};
pub use nodes::selector::check as check_service;
pub use nodes::words::Leftovers;
pub use nodes::words::Survey;
pub use nodes::{Network as AgentNetwork, pod::PodAgent};
pub use settings::{DEFAULT_POLICY, HostSettings, POLICY_FLAG};

use serde::{Deserialize, Serialize};
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

/// How long a controller may be silent before a host undoes everything.
pub const LEASE: Duration = Duration::from_secs(10);

/// How the message of [`ReachError::InUse`] describes the refusal.
pub const HOST_IN_USE: &str = "another run holds this host";

/// Why a host has no agent for this run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReachError {
    /// The agent of another run holds the host, and may end soon.
    #[error("{0}")]
    InUse(String),
    /// Anything else.
    #[error("{0}")]
    Failed(String),
}

impl From<String> for ReachError {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

/// What an agent sends instead of [`Ready`], before it exits with a message for the user.
#[derive(Serialize, Deserialize)]
#[serde(tag = "refused", rename_all = "kebab-case")]
enum Refusal {
    InUse,
}

/// The longest first line that is read; what a login prints before it is passed over.
const GREETING_BYTES_MAX: usize = 1 << 20;

/// What may be done to a host. Its other processes and its files are never touched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grants {
    /// Kill and restart the node.
    pub kill: bool,
    /// Pause the node.
    pub pause: bool,
    /// Let the node's clocks go wrong. The host's own clock is never set.
    pub clock: bool,
    /// Cut, delay and lose packets between the host and the other hosts of the run.
    pub links: bool,
}

impl Grants {
    /// What touches nothing but the run's own processes.
    pub const PROCESSES: Self = Self { kill: true, pause: true, clock: true, links: false };

    /// Nothing.
    pub const NONE: Self = Self { kill: false, pause: false, clock: false, links: false };

    /// What both grant.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            kill: self.kill && other.kill,
            pause: self.pause && other.pause,
            clock: self.clock && other.clock,
            links: self.links && other.links,
        }
    }
}

/// A host as the user names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostSpec {
    /// Its name, as `ssh NAME` takes it.
    pub name: String,
    /// Where the other hosts reach it; nothing for the address at which its SSH server is reached.
    pub address: Option<IpAddr>,
    /// The port of its node. The next one serves probes.
    pub port: u16,
    /// What may be done to it.
    pub grants: Grants,
    /// Addresses whose packets no fault may touch.
    pub never: Vec<IpAddr>,
    /// How it is reached, and what a run does there.
    pub settings: HostSettings,
}

/// A service that runs on the hosts already.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    /// The name of its processes.
    pub process: String,
    /// The command that starts it again after it was killed.
    pub restart: String,
}

/// What an agent says first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ready {
    /// Its version: that of the program.
    pub ready: String,
    /// What `$SSH_CONNECTION` says: the client's address and port, and the server's.
    pub connection: Option<String>,
    /// Why links cannot be touched there; nothing if they can, or if that is not granted.
    pub lacks_links: Option<String>,
    /// Why clocks cannot go wrong there; nothing if they can.
    pub lacks_clocks: Option<String>,
    /// What else there is to be said of the host.
    pub facts: Facts,
}

/// A host in a few words.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts {
    /// Who has logged in.
    pub user: String,
    /// The version of its kernel.
    pub kernel: String,
    /// What is free where nodes write.
    pub free_bytes: u64,
    /// Its wall clock as it sent this, in milliseconds since 1970.
    pub wall_ms: i64,
    /// What that was ahead of ours as we read it.
    #[serde(skip)]
    pub clock_ahead_ms: i64,
}

impl Ready {
    /// The two ends of the SSH connection, as the host sees them.
    fn ends(&self) -> Option<[SocketAddr; 2]> {
        let words: Vec<&str> = self.connection.as_ref()?.split_whitespace().collect();
        let [client, client_port, server, server_port] = words[..] else { return None };
        let end =
            |ip: &str, port: &str| Some(SocketAddr::new(ip.parse().ok()?, port.parse().ok()?));
        Some([end(client, client_port)?, end(server, server_port)?])
    }
}

/// The agent that continues a run after a reboot.
#[cfg_attr(not(feature = "ssh"), allow(dead_code))]
struct RestartedAgent {
    wire: UnixStream,
    boot_id: String,
}

/// A host whose agent answers.
#[derive(Debug)]
pub struct Host {
    /// What the user calls it.
    pub name: String,
    /// Where the other hosts reach it.
    pub address: IpAddr,
    /// The port of its node.
    pub port: u16,
    /// Where clients reach its node; nothing if they go straight there.
    pub tunnel: Option<SocketAddr>,
    /// What may be done to it.
    pub grants: Grants,
    /// Addresses whose packets no fault may touch.
    pub never: Vec<IpAddr>,
    /// What its agent said first.
    pub ready: Ready,
    settings: HostSettings,
    boot_id: String,
    line: Arc<nodes::Line>,
    /// The ports of its service, once it has been surveyed.
    ports: OnceLock<Vec<u16>>,
}

impl Host {
    /// A host at the other end of this socket, where an agent is about to say that it is ready.
    /// Clients go straight to it, unless there is a tunnel.
    ///
    /// # Errors
    /// What the agent said instead.
    pub fn new(
        wanted: &HostSpec,
        wire: UnixStream,
        tunnel: Option<SocketAddr>,
    ) -> Result<Self, String> {
        let ready = greeting(&wire).map_err(|error| error.to_string())?;
        Self::greeted(wanted, wire, tunnel, ready)
    }

    fn greeted(
        wanted: &HostSpec,
        wire: UnixStream,
        tunnel: Option<SocketAddr>,
        ready: Ready,
    ) -> Result<Self, String> {
        let seen = ready.ends().map(|[_, server]| server.ip());
        let address =
            wanted.address.or(seen).ok_or("its address is unknown; set it in an inventory")?;
        Ok(Self {
            name: wanted.name.clone(),
            address,
            port: wanted.port,
            tunnel,
            grants: wanted.grants,
            never: wanted.never.clone(),
            ready,
            settings: wanted.settings.clone(),
            boot_id: String::new(),
            line: nodes::Line::open(wanted.name.clone(), wire)
                .map_err(|error| error.to_string())?,
            ports: OnceLock::new(),
        })
    }

    /// How it was reached.
    pub fn settings(&self) -> &HostSettings {
        &self.settings
    }

    /// Whether its agent has stopped answering.
    pub fn is_lost(&self) -> bool {
        self.line.lost().is_some()
    }

    /// Ends its agent, which undoes whatever is left, and its tunnel.
    pub fn disconnect(&self) {
        self.line.close();
    }

    /// The address that its clients have there: the controller's, unless they come by a tunnel.
    pub(crate) fn clients(&self) -> Option<IpAddr> {
        let [client, _] = self.ready.ends().filter(|_| self.tunnel.is_none())?;
        // A login over the other IP version says nothing about the clients.
        Some(client.ip()).filter(|it| it.is_ipv4() == self.address.is_ipv4())
    }

    /// The port of its SSH server.
    pub(crate) fn ssh_port(&self) -> u16 {
        self.ready.ends().map_or(22, |[_, server]| server.port())
    }
}

/// The hosts of a run.
#[derive(Debug)]
pub struct Hosts {
    /// Each of them is a node.
    pub hosts: Vec<Host>,
    /// What marks the run there.
    pub tag: String,
    /// The service that is on trial, if it was there before the run.
    pub running: Option<Running>,
}

impl Hosts {
    /// What may be done to all of them.
    pub fn grants(&self) -> Grants {
        let all = Grants { kill: true, pause: true, clock: true, links: true };
        self.hosts.iter().fold(all, |all, host| all.and(host.grants))
    }

    /// Where clients find the node of each.
    pub fn for_clients(&self) -> Vec<SocketAddr> {
        let straight = |host: &Host| host.tunnel.unwrap_or((host.address, host.port).into());
        self.hosts.iter().map(straight).collect()
    }

    /// Why links between them cannot be touched; nothing if they can.
    pub fn lacks_links(&self) -> Option<String> {
        if !self.grants().links {
            return Some("the inventory does not grant \"links\" on every host".to_owned());
        }
        self.first_that_lacks(|ready| &ready.lacks_links)
    }

    /// Why clocks of nodes cannot go wrong there; nothing if they can.
    pub fn lacks_clocks(&self) -> Option<String> {
        if !self.grants().clock {
            return Some("the inventory does not grant \"clock\" on every host".to_owned());
        }
        self.first_that_lacks(|ready| &ready.lacks_clocks)
    }

    fn first_that_lacks(&self, what: impl Fn(&Ready) -> &Option<String>) -> Option<String> {
        let lacking = |host: &Host| Some(format!("{}: {}", host.name, what(&host.ready).as_ref()?));
        self.hosts.iter().find_map(lacking)
    }
}

/// Reads lines until one says that the agent is ready. Whatever a login prints comes before.
fn greeting(mut wire: &UnixStream) -> Result<Ready, ReachError> {
    let failed = |error: io::Error| format!("no response from its agent: {error}");
    wire.set_read_timeout(Some(Duration::from_secs(20))).map_err(failed)?;
    let (mut line, mut said, mut byte) = (Vec::new(), String::new(), [0]);
    let mut is_in_use = false;
    for _ in 0..GREETING_BYTES_MAX {
        if wire.read(&mut byte).map_err(failed)? == 0 {
            let said = said.trim();
            let what = if said.is_empty() { "nothing" } else { said };
            let why = format!("its agent exited with: {what}");
            return Err(if is_in_use { ReachError::InUse(why) } else { ReachError::Failed(why) });
        }
        if byte[0] != b'\n' {
            line.push(byte[0]);
            continue;
        }
        let text = String::from_utf8_lossy(&line).into_owned();
        if let Ok(mut ready) = serde_json::from_slice::<Ready>(text.as_bytes()) {
            ready.facts.clock_ahead_ms = ready.facts.wall_ms - wall_ms();
            wire.set_read_timeout(None).map_err(failed)?;
            return Ok(ready);
        }
        match serde_json::from_slice(text.as_bytes()) {
            Ok(Refusal::InUse) => is_in_use = true,
            Err(_) => said = text,
        }
        line.clear();
    }
    Err("its agent did not report that it is ready".to_owned().into())
}

/// This machine's wall clock, in milliseconds since 1970.
pub(crate) fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// The user who would log in on a host by SSH.
pub fn login_of(name: &str, settings: &HostSettings) -> Option<String> {
    let configuration = client::Known::with_options(name, &settings.ssh_options).ok();
    Some(configuration.filter(|_| settings.transport.is_none())?.known.user)
}

/// What a run would do on a host, before anybody is asked.
pub fn steps(wanted: &HostSpec) -> Vec<String> {
    let HostSpec { name, port, grants, never, .. } = wanted;
    let mut steps = vec![
        format!("ssh -G {name}: resolve its address, user, keys and jump hosts"),
        "copy this binary to ~/.cache/tribunal once; nothing else is left behind".to_owned(),
        format!("start it as the agent, and start a node that listens on TCP port {port}"),
        format!("listen for probes on UDP port {}", u32::from(*port) + 1),
    ];
    let granted = [
        (grants.kill, "kill -KILL the node, and restart it"),
        (grants.pause, "kill -STOP the node, and kill -CONT"),
        (grants.clock, "set the clocks of the node's processes, never the host's own"),
        (grants.links, "sudo -n: create a dedicated nftables table and a packet queue:"),
        (grants.links, "  to or from the SSH port: accept"),
        (grants.links, "  from the run's hosts and clients to the node's ports: delay or drop"),
    ];
    steps.extend(granted.into_iter().filter(|(is, _)| *is).map(|(_, text)| text.to_owned()));
    steps.extend(never.iter().map(|address| format!("never touch packets of {address}")));
    steps.push(format!(
        "undo everything after {} s without contact with the controller",
        LEASE.as_secs()
    ));
    steps
}

/// Connects with a host, copies this program there if it is not there yet, and starts the agent.
///
/// # Errors
/// What was refused, and what to do.
#[cfg(feature = "ssh")]
pub fn connect(wanted: &HostSpec) -> Result<Host, ReachError> {
    bootstrap::reach(wanted)
}

#[cfg(feature = "ssh")]
use bootstrap::restart_agent;

#[cfg(not(feature = "ssh"))]
fn restart_agent(_: &Host) -> Result<RestartedAgent, String> {
    Err("this binary was built without SSH support".to_owned())
}

/// Nobody is reached by a program that was built without SSH.
///
/// # Errors
/// Always.
#[cfg(not(feature = "ssh"))]
pub fn connect(_: &HostSpec) -> Result<Host, ReachError> {
    Err("this binary was built without SSH support; rebuild it with the default features"
        .to_owned()
        .into())
}

#[cfg(test)]
mod tests {
    use super::{Grants, HOST_IN_USE, Host, HostSpec, ReachError, Refusal, greeting};
    use std::io::Write;
    use std::os::unix::net::UnixStream;

    fn wanted() -> HostSpec {
        let (name, address, port) = ("db1".to_owned(), None, 7000);
        HostSpec {
            name,
            address,
            port,
            grants: Grants::PROCESSES,
            never: Vec::new(),
            settings: Default::default(),
        }
    }

    fn host(says: &str) -> Result<Host, String> {
        let (near, mut far) = UnixStream::pair().unwrap();
        far.write_all(says.as_bytes()).unwrap();
        drop(far);
        Host::new(&wanted(), near, None)
    }

    #[test]
    fn what_a_login_prints_is_passed_over_and_the_addresses_are_those_of_the_connection() {
        let says = "Welcome to db1!\n\n{\"ready\":\"0.1.0\",\"connection\":\"10.0.0.9 4711 10.0.0.1 2222\",\
                    \"lacks_links\":null,\"lacks_clocks\":null,\"facts\":{\"user\":\"ann\",\"kernel\":\"6\",\
                    \"free_bytes\":1,\"wall_ms\":0}}\n{\"more\":1}\n";
        let host = host(says).unwrap();
        assert_eq!(host.address.to_string(), "10.0.0.1");
        assert_eq!(
            (host.clients().unwrap().to_string(), host.ssh_port()),
            ("10.0.0.9".into(), 2222)
        );
    }

    #[test]
    fn a_host_is_in_use_by_its_refusal_and_not_by_its_message() {
        let refusal = serde_json::to_string(&Refusal::InUse).unwrap();
        for (first, message, is_in_use) in [(&*refusal, "busy", true), ("", HOST_IN_USE, false)] {
            let (near, mut far) = UnixStream::pair().unwrap();
            writeln!(far, "{first}\n{message}").unwrap();
            drop(far);
            let error = greeting(&near).unwrap_err();
            assert_eq!(matches!(error, ReachError::InUse(_)), is_in_use);
            assert!(error.to_string().ends_with(message), "{error}");
        }
    }

    #[test]
    fn an_agent_that_cannot_start_is_quoted() {
        let error = host("bash: no room left\n").unwrap_err();
        assert_eq!(error, "its agent exited with: bash: no room left");
    }
}
