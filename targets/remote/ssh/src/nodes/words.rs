//! What a controller and a host say to each other: a line of JSON each.

use super::crossings::{Owner, Passage, Port};
use crate::{Grants, Host, Hosts, Running};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use targets_core::child_exits::ChildExit;
use targets_core::environment::{Clock, LinkCounters, NodeEvent, ProcessSeen};
use targets_core::links::{Link, NodeId};
use targets_core::seed::Seed;
use targets_linux::cluster::CommandError;
use targets_linux::cluster::shell::PortCheck;
use targets_linux::ip_packet::Flow;

/// Signs of life of each side in the time of a lease.
pub(super) const BEATS: u32 = 20;

/// How long either side may hear nothing. What is left of the lease is for undoing everything.
pub(super) const PATIENCE: Duration = crate::LEASE.saturating_sub(Duration::from_secs(4));

/// Writes a line that the other side reads as a whole.
pub(super) fn write_line(mut out: impl Write, said: &impl Serialize) -> io::Result<()> {
    let mut text = serde_json::to_vec(said).expect("what is said is data");
    text.push(b'\n');
    out.write_all(&text)?;
    out.flush()
}

/// Says a line to whoever has started this process. One who is gone is noticed when nothing more
/// comes from there.
pub(super) fn say(said: &impl Serialize) {
    let _ = write_line(io::stdout().lock(), said);
}

/// What a host is told.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Told {
    pub(super) id: u64,
    pub(super) order: Order,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Order {
    /// This is your part of the run.
    Begin(Box<Part>),
    /// Looks at a service without touching it.
    Survey(Box<Service>),
    /// Undoes what an earlier agent has recorded and could not undo.
    Recover(Box<Service>),
    ListLeftovers,
    RemoveFilesOfRuns,
    /// The run is about to cut the power of another host, or has restored it.
    RecordPeerPower {
        peer: String,
        is_off: bool,
    },
    Start,
    Kill,
    Terminate,
    ChangeSetting {
        name: String,
        value: String,
    },
    /// Runs a command, and answers when it has ended.
    Run {
        words: Vec<String>,
        environment: Vec<(String, String)>,
        timeout: Duration,
    },
    /// The command that undoes this fault if the agent ends first; none once it is undone.
    Promise {
        fault: String,
        undo: Vec<String>,
    },
    Wipe,
    /// Replaces the copy of `{shared}` with this archive.
    ImportShared(String),
    ExportShared,
    /// Makes the files of a node that the run has started durable.
    Sync,
    /// Makes a write that the next power failure should lose.
    OverwriteMarker,
    /// Confirms after a reboot that it was lost, and prepares for another.
    ResetMarker,
    Pause,
    Resume,
    SetClock {
        is_wall: bool,
        clock: Clock,
    },
    ClockAhead {
        is_wall: bool,
    },
    ClockRemark,
    /// Sets all links to and from this host at this moment of its own clock.
    SetLinks {
        at_ns: u64,
        links: Links,
    },
    CountLinks,
    ListAddresses,
    /// What has passed the cuts of links to this host.
    TakePassedFlows,
    /// The calls between this host and outsiders during a cut.
    TakeCalls,
    FindOwners(Vec<Port>),
    /// Sends so many probes to everybody.
    Probe {
        round: u64,
        count: u32,
    },
    /// Which probes have come.
    Heard {
        round: u64,
    },
    CheckPort(u16, PortCheck),
    Log,
    /// The run is over: a node of the run's own ends, and a service goes on.
    End,
    /// What time is it? Also a sign of life.
    Now,
}

impl Order {
    /// What it sets, if a new agent has to be told again after a reboot.
    pub(super) fn lasting_subject(&self) -> Option<String> {
        Some(match self {
            Self::SetLinks { .. } => "links".to_owned(),
            Self::SetClock { is_wall, .. } => format!("clock {is_wall}"),
            Self::Promise { fault, .. } => format!("undo {fault}"),
            Self::RecordPeerPower { peer, .. } => format!("power of {peer}"),
            Self::ChangeSetting { name, .. } => format!("setting {name}"),
            _ => return None,
        })
    }
}

/// A host's part of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(super) node: NodeId,
    pub(super) tag: String,
    pub(super) node_file: String,
    pub(super) follows_clocks: bool,
    pub(super) seed: Seed,
    pub(super) grants: Grants,
    /// Where every node is.
    pub(super) nodes: Vec<(IpAddr, u16)>,
    /// Where the clients are, if they come straight to the host.
    pub(super) clients: Option<IpAddr>,
    /// The port of the SSH server, whose packets always pass.
    pub(super) ssh_port: u16,
    pub(super) never: Vec<IpAddr>,
    /// The service that is the node, if it was there before.
    pub(super) running: Option<Service>,
    /// By node, the ports of its service as they were before the run.
    pub(super) ports: Vec<Vec<u16>>,
    /// What the agent is in charge of, if the node is an existing Kubernetes pod.
    #[serde(default)]
    pub(super) pod: Option<PodPart>,
    #[serde(default)]
    pub(super) may_lose_power: bool,
    /// Whether it continues after a power failure, with the files that have survived.
    #[serde(default)]
    pub(super) has_rebooted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum PodPart {
    Network,
    /// The processes of the container with this id.
    Container(String),
}

/// A service that runs already, and what may be done to it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Service {
    pub(super) running: Running,
    /// Where it accepts connections when it is ready. With port 0, its processes are enough.
    pub(super) address: SocketAddr,
    /// Empty for those on which it listens.
    pub(super) ports: Vec<u16>,
    pub(super) logs: Option<String>,
    pub(super) may_corrupt: bool,
    pub(super) may_run_commands: bool,
    /// Whether the run has cut the power of its host, and so has to start it unless the boot does.
    #[serde(default)]
    pub(super) has_rebooted: bool,
}

impl Host {
    pub(super) fn service(&self, running: &Running) -> Service {
        let settings = &self.settings;
        Service {
            running: settings.service.clone().unwrap_or_else(|| running.clone()),
            address: (self.address, self.port).into(),
            ports: settings.ports.clone(),
            logs: settings.logs.clone(),
            may_corrupt: settings.may_corrupt,
            may_run_commands: settings.may_run_commands,
            has_rebooted: false,
        }
    }
}

/// Where a host hears probes: beside its node.
pub(super) fn ear_of(address: IpAddr, port: u16) -> Option<SocketAddr> {
    Some((address, port.checked_add(1)?).into())
}

impl Part {
    /// Where every host hears probes.
    pub(super) fn ears(&self) -> impl Iterator<Item = Option<SocketAddr>> + '_ {
        self.nodes.iter().map(|(address, port)| ear_of(*address, *port))
    }
}

impl Hosts {
    /// The part of one host, given what stands in its node's file.
    pub(crate) fn part(&self, node: NodeId, node_file: String, seed: Seed) -> Part {
        let host = &self.hosts[usize::from(node.0)];
        Part {
            node,
            tag: self.tag.clone(),
            node_file,
            follows_clocks: false,
            seed,
            grants: host.grants,
            nodes: self.hosts.iter().map(|host| (host.address, host.port)).collect(),
            clients: host.clients(),
            ssh_port: host.ssh_port(),
            never: host.never.clone(),
            running: self.running.as_ref().map(|running| host.service(running)),
            ports: self
                .hosts
                .iter()
                .map(|it| it.ports.get().unwrap_or(&it.settings.ports).clone())
                .collect(),
            pod: None,
            may_lose_power: false,
            has_rebooted: false,
        }
    }
}

/// What links of one host do: from everybody to it, by position, and from it to the clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Links {
    pub(super) from: Vec<Link>,
    pub(super) to_clients: Link,
    /// Of a pod: its links to every node.
    #[serde(default)]
    pub(super) to: Vec<Link>,
    /// The addresses of each node, beginning with that of its probes.
    #[serde(default)]
    pub(super) addresses: Vec<Vec<IpAddr>>,
    /// While a link from this host is cut, all addresses that it has reported.
    #[serde(default)]
    pub(super) reported_addresses: Option<Vec<IpAddr>>,
    /// Whether any link between two nodes is cut.
    pub(super) separates_nodes: bool,
}

/// What a host says.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Said {
    Answer {
        id: u64,
        answer: Result<Answer, String>,
    },
    News(NodeEvent),
    ChildExit(ChildExit),
    /// A sign of life.
    Here,
    /// What the node gets from the host's environment, and the controller has to mask in its log.
    Secrets(Vec<String>),
    /// The end of a node's log, before it is said that the node has died.
    Log(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Answer {
    Done,
    Confirmed(bool),
    Process(ProcessSeen),
    Ahead(Option<i64>),
    Remark(Option<String>),
    /// From everybody, by position, and to the clients.
    Counters(Vec<Counted>),
    Addresses(Vec<IpAddr>),
    Flows(Vec<(Passage, Flow)>),
    Calls(Vec<targets_linux::relays::Call>),
    Owners(Vec<Owner>),
    /// The node's data directory.
    Begun(String),
    Survey(Survey),
    Leftovers(Leftovers),
    /// Why a command failed, if it did, and what it printed.
    Ran(Result<(), CommandError>, String),
    /// To [`Order::Start`], with what the operator's command said.
    RestartCommandFailed(String),
    /// To whom probes were sent, by position.
    Sent(Vec<u32>),
    Heard(Vec<Arrival>),
    Log(String),
    Now(u64),
    Archive(String),
}

/// A service as its host sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Survey {
    /// Its processes, for people.
    pub processes: Vec<String>,
    /// Whether one of them is stopped.
    pub is_paused: bool,
    /// Whether it accepts connections on the port of its node.
    pub accepts: bool,
    /// The ports that link faults would touch.
    pub ports: Vec<u16>,
    /// The connections to those ports and to that of its node, as the local port and the other end.
    pub connections: Vec<(u16, SocketAddr)>,

    /// The command that would start it after a kill.
    pub restart: String,
    /// The systemd units that a kill would stop too, until the service is back.
    #[serde(default)]
    pub dependents: BTreeSet<String>,
    /// Where its log would come from.
    pub logs: Option<String>,
}

/// What earlier runs have recorded on a host and have not undone.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Leftovers {
    /// The directory of the records on the host.
    pub directory: String,
    /// The service with faults.
    pub service: Option<Running>,
    /// Where it accepts connections.
    pub address: Option<SocketAddr>,
    pub faults: Vec<String>,
    pub powered_off_peers: BTreeSet<String>,
}

/// What one link has handled.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Counted {
    pub(super) all: LinkCounters,
    /// The packets that were not probes, since the link was last changed.
    pub(super) of_service: u64,
}

impl Counted {
    /// Both ends of a link between pods may count its packets.
    pub(super) fn add(&mut self, other: Self) {
        let (all, more) = (&mut self.all, other.all);
        for (sum, more) in [
            (&mut all.passed, more.passed),
            (&mut all.dropped, more.dropped),
            (&mut all.delayed, more.delayed),
            (&mut all.mangled, more.mangled),
            (&mut self.of_service, other.of_service),
        ] {
            *sum = sum.saturating_add(more);
        }
    }
}

/// A probe that has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Arrival {
    pub(super) from: u8,
    pub(super) number: u32,
    /// When it came, on the receiver's clock, less when it was sent, on the sender's.
    pub(super) took_ns: i64,
}
