//! The primitives that faults are built from, and how they say what they saw.
//!
//! An environment is where nodes live. Its primitives are plain, synchronous and quick (a system
//! call or a few); whoever calls them decides about threads. A primitive that an environment lacks
//! says so through [`Capabilities`], with the reason, before a run begins.

use crate::connections::{ConnectionFault, Hits, InterceptionState};
use crate::events::{EventHub, FileDamage};
use crate::links::{Endpoint, LinkMatrix, NodeId};
use crate::persistence::{DiskReply, DiskRequest, Survivors};
use crate::protocol::Note;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

// What the nemesis records of a fault.
pub use checkers_core::history::fault_action::{FaultAction, FaultKind, SettingChange};
pub use checkers_core::history::fault_facts::{FaultFacts, SystemPackets};
pub use checkers_core::history::model::ClockJump;
pub use checkers_core::history::model::{Death, Exit};
pub use checkers_core::history::notes::NodeStatus;
pub use checkers_core::reason::Reason;

/// How a child process has ended.
pub fn death_of(status: std::process::ExitStatus) -> Death {
    use std::os::unix::process::ExitStatusExt;
    match (status.code(), status.signal()) {
        (Some(code), _) => Death::with_code(code),
        (None, Some(signal)) => Death::by_signal(signal),
        (None, None) => Death::without_status(status.to_string()),
    }
}

/// What an environment can do; `Err` holds the reason why not and what would help.
#[derive(Clone, Debug)]
pub struct Capabilities {
    /// Start, kill and restart nodes.
    pub process: Result<(), String>,
    /// Pause and resume nodes.
    pub pause: Result<(), String>,
    /// Set the link matrix.
    pub links: Result<(), String>,
    /// Set nodes' clocks.
    pub clock: Result<(), String>,
    /// Make nodes' disks fail.
    pub disk: Result<(), String>,
    /// Whether machines can lose power although their disks cannot fail otherwise.
    pub has_plain_power_failures: bool,
    /// Slow nodes down.
    pub pace: Result<(), String>,
    /// Ask the cluster for another set of members.
    pub members: Result<(), String>,
}

impl Capabilities {
    /// What is available to a fault that is a power failure, or is not.
    pub fn for_fault(&self, is_power_failure: bool) -> std::borrow::Cow<'_, Self> {
        match &self.disk {
            Err(_) if is_power_failure && self.has_plain_power_failures => {
                std::borrow::Cow::Owned(Self { disk: Ok(()), ..self.clone() })
            }
            _ => std::borrow::Cow::Borrowed(self),
        }
    }

    /// Nothing at all, for this reason.
    pub fn none(reason: &str) -> Self {
        let no = || Err(reason.to_owned());
        Self {
            process: no(),
            pause: no(),
            links: no(),
            clock: no(),
            disk: no(),
            has_plain_power_failures: false,
            pace: no(),
            members: no(),
        }
    }

    /// Everything.
    pub const ALL: Self = Self {
        process: Ok(()),
        pause: Ok(()),
        links: Ok(()),
        clock: Ok(()),
        disk: Ok(()),
        has_plain_power_failures: false,
        pace: Ok(()),
        members: Ok(()),
    };
}

/// How a node's own clock goes. The default goes at the world's rate; what an earlier rate has made
/// of the clock stays.
///
/// Protocols see a monotonic clock: one that is set back stands still until it has caught up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock {
    /// How far it is ahead of the world's, beside what its rate has made of it.
    pub offset_ms: i64,
    /// How much faster it runs, in millionths; slower if negative. Above -1 000 000.
    pub rate_ppm: i32,
    /// It jumps to and fro.
    pub strobe: Option<Strobe>,
}

impl Clock {
    /// Both at once: what is added adds up, and one strobe hides the other.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        Self {
            offset_ms: self.offset_ms.saturating_add(other.offset_ms),
            rate_ppm: self.rate_ppm.saturating_add(other.rate_ppm).max(-999_999),
            strobe: self.strobe.or(other.strobe),
        }
    }
}

/// A clock that jumps ahead for half of every period, and back for the other half.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Strobe {
    /// How long a period lasts in world time.
    pub period_ms: u32,
    /// How far it jumps.
    pub ahead_ms: u32,
}

/// What a node's disk does. The default works, and loses in a crash only what was not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// Added to every sync.
    pub sync_delay_us: u32,
    /// Writes that fail, in parts per million; the node ends itself, as it must.
    pub write_error_ppm: u32,
    /// There is no room left: what needs some fails; the node ends itself, as it must.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_full: bool,
    /// Records, or blocks of files, that cannot be read when a node recovers, in parts per million,
    /// as long as this lasts. The node refuses to start.
    pub corrupt_ppm: u32,
    /// Syncs say that they are done, and are not: a crash loses everything since the disk began to
    /// lie. No protocol survives that on a majority.
    pub lies: bool,
    /// Whether the same record may become unreadable, or be lost to a lie, on a majority of the
    /// nodes. Nobody can keep a promise then.
    pub spares_no_majority: bool,
}

/// A change of who votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberChange {
    /// Let this node vote.
    Add(NodeId),
    /// Let this node not vote any more.
    Remove(NodeId),
}

impl std::fmt::Display for MemberChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Add(node) => write!(f, "add {node}"),
            Self::Remove(node) => write!(f, "remove {node}"),
        }
    }
}

/// Why a primitive did not do its work.
#[derive(Debug, thiserror::Error)]
pub enum EnvironmentError {
    /// The environment cannot do this at all.
    #[error("{what} cannot be done here: {reason}")]
    Unsupported {
        /// What was asked.
        what: &'static str,
        /// Why, and what would help.
        reason: String,
    },
    /// It could be done, but this time it failed.
    #[error("{what} failed: {reason}")]
    Failed {
        /// What was asked, with the node or link.
        what: String,
        /// What the system said.
        reason: String,
    },
    /// The operator's command for starting a service has failed. It may be mistyped.
    #[error("start {node} failed: the restart command has failed: {reason}")]
    RestartCommand {
        /// The node that was to start.
        node: NodeId,
        /// What the command said.
        reason: String,
    },
}

/// What was seen of a node's process after a primitive acted on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "seen", rename_all = "kebab-case")]
pub enum ProcessSeen {
    /// It runs under this process id and has said that it serves.
    Serving {
        /// The process id, as the controller sees it; in the simulated world, how often the node
        /// was started.
        pid: i32,
    },
    /// It was started but has not said yet that it serves.
    Started {
        /// The process id.
        pid: i32,
    },
    /// The kernel reports it stopped.
    Stopped {
        /// The process id.
        pid: i32,
    },
    /// The kernel reports it dead, by a signal or with an exit code.
    Gone(Death),
}

/// What one probe round saw of a directed link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkSeen {
    /// Where the probes were sent from.
    pub from: Endpoint,
    /// Where they were sent to.
    pub to: Endpoint,
    /// Probe packets sent.
    pub sent: u32,
    /// Probe packets that arrived in time.
    pub arrived: u32,
    /// Median one-way delay of those that arrived.
    pub delay_us: Option<u32>,
}

/// Packets that a directed link has handled since the environment was built.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkCounters {
    /// Let through, delayed or not.
    pub passed: u64,
    /// Dropped by a cut or by loss.
    pub dropped: u64,
    /// Delayed, held or slowed by a rate before they passed.
    pub delayed: u64,
    /// Sent twice, reordered or corrupted.
    pub mangled: u64,
}

/// Evidence that the system has communicated across a link that was cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crossing {
    /// The sender.
    pub from: Endpoint,
    /// The receiver.
    pub to: Endpoint,
    /// The way that it took, for people.
    pub path: String,
    /// The outsider that delivered it, by its name or its address, if it was relayed.
    pub relay: Option<String>,
}

/// Something that a node did by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeNews {
    /// Which node.
    pub node: NodeId,
    /// What.
    pub what: NodeEvent,
}

/// What a node did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeEvent {
    /// It serves clients.
    Serving,
    /// The protocol has something to say.
    Note(Note),
    /// It died although nobody killed it.
    Died(Death),
    /// Something other than the run has started it.
    RestartedBySupervisor,
    /// A change of members that [`Environment::change_members`] asked for has been answered. It
    /// stands under the node that the change is about.
    Members {
        /// What was asked.
        change: MemberChange,
        /// Whether it has been made; otherwise why not, as far as anybody knows.
        result: Result<(), String>,
    },
}

/// Where nodes live.
#[auto_impl::auto_impl(Box)]
pub trait Environment: Send {
    /// The number of nodes.
    fn nodes(&self) -> u8;

    /// What can be done here.
    fn capabilities(&self) -> Capabilities;

    /// Starts a node that is not running. Returns as soon as its process exists.
    fn start(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError>;

    /// Starts several nodes, at the same time where each takes a while.
    fn start_together(&mut self, nodes: &[NodeId]) -> Vec<Result<ProcessSeen, EnvironmentError>> {
        nodes.iter().map(|node| self.start(*node)).collect()
    }

    /// These nodes will be killed next, each by its own [`Environment::kill`]. Where that takes a
    /// while, all of them are killed now.
    fn about_to_kill(&mut self, nodes: &[NodeId]) {
        let _ = nodes;
    }

    /// The same for [`Environment::power_off`].
    fn about_to_power_off(&mut self, nodes: &[NodeId]) {
        let _ = nodes;
    }

    /// Whether a node that was started still waits for its machine, which has its own time limit.
    fn is_booting(&self, node: NodeId) -> bool {
        let _ = node;
        false
    }

    /// Kills a node at once (SIGKILL) and waits until it is gone. A paused node dies too.
    fn kill(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError>;

    /// How many packets of the system itself have met a link since that was last changed. Nothing
    /// where nodes have no other network, so that probes say it all.
    fn service_packets(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        let _ = (from, to);
        None
    }

    /// How many packets other than probes a link has been given so far, if they are counted.
    fn link_traffic(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        let _ = (from, to);
        None
    }

    /// What has crossed the links that are cut now, since the last call.
    fn take_crossings(&mut self) -> Vec<Crossing> {
        Vec::new()
    }

    /// Asks a node to shut down (SIGTERM), without waiting. Its end is then not reported as a
    /// death.
    fn begin_stop(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let _ = node;
        Err(unsupported("stopping a node gracefully"))
    }

    /// As [`Environment::begin_stop`], by deleting the node so that its controller replaces it.
    fn begin_delete(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let _ = node;
        Err(unsupported("deleting a node"))
    }

    /// Why a deletion that was begun will not happen. The node keeps running. It is reported once.
    fn take_delete_refusal(&mut self, node: NodeId) -> Option<String> {
        let _ = node;
        None
    }

    /// Whether an orchestrator counts a running node as unavailable, for whatever reason.
    fn is_unready(&self, node: NodeId) -> bool {
        let _ = node;
        false
    }

    /// How many replicas of the nodes' workloads are unavailable without being nodes of the run.
    fn other_replicas_down(&self) -> usize {
        0
    }

    /// The container that process faults hit, where a node can have several.
    fn container_name(&self, node: NodeId) -> Option<String> {
        let _ = node;
        None
    }

    /// How a node has ended after [`Environment::begin_stop`]; nothing while it runs.
    fn has_stopped(&mut self, node: NodeId) -> Option<Death> {
        let _ = node;
        None
    }

    /// Makes a node that does not run start as `[membership]` says from now on.
    fn mark_rejoined(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.change_setting(node, crate::node_settings::REJOINED, "")
    }

    /// Makes a node that does not run start as its second version from now on.
    fn upgrade(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.change_setting(node, crate::node_settings::UPGRADED, "")
    }

    /// Makes a node that does not run start with this value of a setting from now on.
    fn change_setting(
        &mut self,
        node: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EnvironmentError> {
        let _ = (node, name, value);
        Err(unsupported("changing how a node starts"))
    }

    /// Makes the files of a stopped node durable, and lets commands change them until it starts.
    fn release_files(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let _ = node;
        Err(unsupported("commands on stopped nodes"))
    }

    /// Empties the disk of a node that does not run: it returns under its name and knows nothing.
    fn wipe(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let _ = node;
        Err(unsupported("emptying a disk"))
    }

    /// Damages a random file of a node that does not run, among those that match `pattern`. Gives
    /// its path and the offset of the damage.
    fn damage_file(
        &mut self,
        node: NodeId,
        damage: FileDamage,
        pattern: &str,
        seed: u64,
    ) -> Result<(String, u64), EnvironmentError> {
        let _ = (node, damage, pattern, seed);
        Err(unsupported("damaging a file"))
    }

    /// Repairs that file, unless the node has changed it since.
    fn restore_file(&mut self, node: NodeId) {
        let _ = node;
    }

    /// The events of the nodes, if they are watched.
    fn events(&self) -> Option<Arc<EventHub>> {
        None
    }

    /// Kills a node as [`Environment::kill`] does, and takes the power from its disk: what was not
    /// synced is gone, or with a seed parts of it are. Where a kill loses that already it is one.
    fn power_off(
        &mut self,
        node: NodeId,
        torn: Option<u64>,
    ) -> Result<ProcessSeen, EnvironmentError> {
        let _ = torn;
        self.kill(node)
    }

    /// As [`Environment::power_off`], for a node with files, of which this much survives.
    fn power_off_keeping(
        &mut self,
        node: NodeId,
        survivors: &Survivors,
    ) -> Result<ProcessSeen, EnvironmentError> {
        let _ = (node, survivors);
        Err(unsupported("choosing what survives a power failure"))
    }

    /// Records connections and the markers in packets from now on, where packets can be seen.
    fn trace_packets(&mut self) {}

    /// What that has recorded so far.
    fn packet_trace(&self) -> Option<checkers_core::value_path::trace::Trace> {
        None
    }

    /// Passes a request to each disk that holds files of a node.
    fn ask_disks(
        &mut self,
        node: NodeId,
        request: DiskRequest,
    ) -> Result<Vec<DiskReply>, EnvironmentError> {
        let _ = (node, request);
        Ok(Vec::new())
    }

    /// Stops all threads of a node and waits until the kernel says so.
    fn pause(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError>;

    /// The process of a node that would be left behind, running or stopped, if the controller died
    /// at this moment; whoever cleans up then needs it. Nothing if the node dies with the
    /// controller, as in a PID namespace.
    fn orphan_pid(&self, node: NodeId) -> Option<i32> {
        let _ = node;
        None
    }

    /// Lets a paused node go on.
    fn resume(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError>;

    /// Sets every link at once.
    fn set_links(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError>;

    /// Applies a fault to TCP connections, until [`Environment::end_interception`].
    fn begin_connection_fault(
        &mut self,
        id: u32,
        fault: &ConnectionFault,
    ) -> Result<(), EnvironmentError> {
        let _ = (id, fault);
        Err(unsupported("intercepting connections"))
    }

    /// Holds single threads back at random system calls, until [`Environment::end_interception`].
    fn stall_threads(
        &mut self,
        id: u32,
        nodes: &[NodeId],
        seed: u64,
    ) -> Result<(), EnvironmentError> {
        let _ = (id, nodes, seed);
        Err(unsupported("stalling threads"))
    }

    /// Ends a fault of connections or of threads, and releases what it has held.
    fn end_interception(&mut self, id: u32) -> Result<Hits, EnvironmentError> {
        let _ = id;
        Ok(Hits::default())
    }

    /// Delays each call of a function, until [`Environment::end_interception`].
    fn slow_function(
        &mut self,
        id: u32,
        nodes: &[NodeId],
        slowdown: &Slowdown,
    ) -> Result<(), EnvironmentError> {
        let _ = (id, nodes, slowdown);
        Err(unsupported("slowing a function"))
    }

    /// Begins at once to report the calls that triggers of these nodes wait for.
    fn watch_calls(&mut self, nodes: &[NodeId]) -> Result<(), EnvironmentError> {
        let _ = nodes;
        Err(unsupported("waiting for a call"))
    }

    /// What an active fault of connections has done so far.
    fn interception_state(&self, id: u32) -> InterceptionState {
        let _ = id;
        InterceptionState::default()
    }

    /// Sets a node's clock.
    fn set_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        let _ = (node, clock);
        Err(unsupported("setting a clock"))
    }

    /// What a node's clock is ahead of the world's now, in nanoseconds: the observation that proves
    /// a clock fault.
    fn clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        let _ = node;
        None
    }

    /// Sets a node's wall clock, beside what was set for all its clocks: its monotonic clock goes
    /// on as it did.
    fn set_wall_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        let _ = (node, clock);
        Err(unsupported("setting a wall clock"))
    }

    /// What a node's wall clock is ahead of the world's now, in nanoseconds.
    fn wall_clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        let _ = node;
        None
    }

    /// What there is to be said about how a node reads its clocks: that it asks the kernel by
    /// itself, or why nobody can see what it reads.
    fn clock_remark(&self, node: NodeId) -> Option<String> {
        let _ = node;
        None
    }

    /// Sets what a node's disk does.
    fn set_disk(&mut self, node: NodeId, disk: &Disk) -> Result<(), EnvironmentError> {
        let _ = (node, disk);
        Err(unsupported("making a disk fail"))
    }

    /// Lets a node take so long for every input; zero is as fast as it can.
    fn set_pace(&mut self, node: NodeId, step_us: u32) -> Result<(), EnvironmentError> {
        let _ = (node, step_us);
        Err(unsupported("slowing a node down"))
    }

    /// The part of the time in which a node that was slowed down has been seen to be runnable.
    fn cpu_share(&self, node: NodeId) -> Option<f64> {
        let _ = node;
        None
    }

    /// Begins to ask `via`, and whoever it names, for another set of members. The answer comes as
    /// [`NodeEvent::Members`].
    fn change_members(
        &mut self,
        via: NodeId,
        change: MemberChange,
    ) -> Result<(), EnvironmentError> {
        let _ = (via, change);
        Err(unsupported("changing the members"))
    }

    /// Sends `count` probe packets over every directed link and says what arrived within the wait.
    fn probe_links(
        &mut self,
        count: u32,
        wait: std::time::Duration,
    ) -> Result<Vec<LinkSeen>, EnvironmentError>;

    /// The most probe packets that a link may be sent at once.
    fn probes_max(&self) -> u32 {
        64
    }

    /// Whether links can be cut after so many packets: [`crate::links::Link::passes`].
    fn counts_packets(&self) -> bool {
        false
    }

    /// Whether time goes on by itself here, so that a busy machine may show late what there is to
    /// be seen. In virtual time what is not seen at once is not there.
    fn is_in_real_time(&self) -> bool {
        true
    }

    /// What a directed link has handled so far.
    fn link_counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters;

    /// What nodes did since the last call, oldest first. Also notices deaths.
    fn news(&mut self) -> Vec<NodeNews>;
}

/// A delay of each call of one function.
#[derive(Clone, Debug)]
pub struct Slowdown {
    /// Without one, the seed chooses among the frequent functions of the node.
    pub function: Option<String>,
    pub delay_ms: u64,
    pub seed: u64,
}

pub fn unsupported(what: &'static str) -> EnvironmentError {
    let reason = "this environment does not support it".into();
    EnvironmentError::Unsupported { what, reason }
}
