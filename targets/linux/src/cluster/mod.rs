//! A cluster of real nodes, wherever they run. Each environment supplies the nodes and the network
//! through a [`Deployment`]; this module turns them into the primitives that faults use.
//!
//! ```text
//!   spec      what a cluster is built from
//!   process   the trait of one node, and a node that is a child process
//!   network   the trait of the links, and links through the packet switch
//!   output    status lines that nodes print
//!   log       their logs, masked and bounded      log_watch   their lines as they are written
//!   members   requests that change who votes      names   host names of nodes
//!   shell     commands on a node                  pace      nodes that a throttle slows down
//!   power     what a power failure does to links, and shared_memory what it takes from memory
//!   clients_network   where clients and the commands of the controller run
//!   unix_crossings    traffic between nodes that no fault of links reaches
//! ```
//!
//! Tear-down is `Drop`: nodes are killed, the switch stops, and the namespaces go with the last
//! descriptor. After `kill -9` of the controller the kernel does the same.

mod clients_network;
mod code;
pub mod log;
mod log_watch;
mod members;
pub mod names;
pub mod network;
pub mod output;
mod pace;
pub mod port_probe;
mod power;
pub mod process;
mod shared_memory;
pub mod shell;
mod spec;
mod throttle;
mod unix_crossings;

pub use crate::disk::recording_time_ns;
pub use clients_network::ClientsNetwork;
pub use log::{LOG_GAP, stamped_log, without_stamp};
pub use log_watch::LogWatch;
pub use shell::{CommandError, NodeCommand, NodeShell};
pub use spec::{ClusterError, ClusterSpec, NODES_MAX, NodeFile, NodeLocation, NodeSpec};

use crate::child_watch::ChildWatch;
use crate::clock::Which;
use crate::nursery::{self, Nursery};
use checkers_core::sorting::SharedSort;
use members::Asker;
use names::NameFile;
use network::Network;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use output::NewsDesk;
use process::{NO_DISKS, Place};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use targets_core::address_book::AddressBook;
use targets_core::connections::{ConnectionFault, Hits, InterceptionState};
use targets_core::environment::Death;
use targets_core::environment::{
    Capabilities, Clock, Crossing, Disk, Environment, EnvironmentError, LinkCounters, LinkSeen,
    MemberChange, NodeEvent, NodeNews, ProcessSeen, Slowdown,
};
use targets_core::events::{Event, EventHub, FileDamage};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_core::persistence::{DiskReply, DiskRequest, Survivors};
use targets_core::protocol::Note;
use targets_core::seed::Seed;
use targets_core::system::System;
use targets_core::threads::at_once;
use targets_core::vec_map::VecMap;

/// The port on which every node of a namespaced cluster serves.
pub const NODE_PORT: u16 = 7000;

/// One way to place nodes and join them: namespaces, containers, hosts.
pub trait Deployment: std::fmt::Debug + Send + Sync {
    /// The primitives that this deployment supports on this machine, and the reason for each one
    /// that it does not.
    fn capabilities(&self) -> Capabilities;

    /// Builds a cluster whose nodes have not been started yet.
    ///
    /// # Errors
    /// What is missing and what to do. Only directories are left behind.
    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError>;

    /// The images of the nodes with their ids, for reports. `named` are those of the system file.
    fn describe_images(&self, named: Vec<String>) -> Vec<String> {
        named
    }

    /// Where each node runs; empty if all are on the controller's machine.
    fn locate_nodes(&self) -> Vec<NodeLocation> {
        Vec::new()
    }

    /// Whether waits until an absolute time follow a node's clock faults.
    fn translates_deadlines(&self) -> bool {
        true
    }

    /// Whether the nodes ran before this run, and so may hold data of earlier runs.
    fn outlives_run(&self) -> bool {
        false
    }

    /// Whether the nodes have storage that this run did not create, so that it may not be empty.
    fn may_hold_earlier_data(&self) -> bool {
        self.outlives_run()
    }

    /// Whether another run at the same time would write to the same storage.
    fn shares_storage(&self) -> bool {
        self.outlives_run()
    }

    /// Whether commands can run on nodes, and nodes can be stopped gracefully.
    fn runs_commands(&self) -> bool {
        false
    }

    /// Whether a node can be started with another command or image.
    fn upgrades_nodes(&self) -> bool {
        false
    }

    /// Why nodes cannot be deleted, for their controller to replace them; nothing if they can.
    fn lacks_deletion(&self) -> Option<String> {
        Some(process::NO_DELETION.to_owned())
    }

    /// What the user should know before a run that deletes nodes.
    fn deletion_warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// How long something else than the run may take to start a node again.
    fn restart_delay(&self) -> Duration {
        Duration::ZERO
    }

    /// Services that run beside the nodes, and that partitions do not cut off.
    fn unlisted_services(&self) -> Vec<String> {
        Vec::new()
    }

    /// Whether a run can wait for a node to announce that it leads.
    fn announces_leader(&self) -> bool {
        true
    }
}

/// What a deployment assembles a cluster from.
pub struct Parts {
    pub nodes: Vec<Box<dyn Place>>,
    pub desk: Arc<NewsDesk>,
    /// Where clients reach each node.
    pub addresses: Vec<SocketAddr>,
    pub network: Box<dyn Network>,
    /// The network namespace of each node; empty if nodes have none of ours.
    pub namespaces: Vec<Arc<OwnedFd>>,
    /// Present if the nodes are children of this process.
    pub children: Option<Children>,
    pub capabilities: Capabilities,
}

/// How nodes that are children of this process are kept.
#[derive(Debug)]
pub struct Children {
    pub(crate) nursery: Arc<Nursery>,
    /// Whether this process is PID 1, and so inherits the processes that nodes leave behind.
    pub(crate) inherits_orphans: bool,
}

/// A cluster of real nodes.
#[derive(Debug)]
pub struct RealCluster {
    nodes: Vec<Box<dyn Place>>,
    desk: Arc<NewsDesk>,
    addresses: Vec<SocketAddr>,
    book: AddressBook,
    network: Box<dyn Network>,
    /// What faults ask of the links.
    links: LinkMatrix,
    socket_watch: unix_crossings::SocketWatch,
    /// The nodes that have no power.
    unplugged: BTreeSet<NodeId>,
    paces: BTreeMap<NodeId, pace::Pace>,
    capabilities: Capabilities,
    children: Option<Children>,
    has_disks: bool,
    has_link_faults: Arc<AtomicBool>,
    networks: Arc<[Option<Arc<OwnedFd>>]>,
    members: Option<Asker>,
    names: Option<NameFile>,
    /// The nodes that were asked to stop, with how each has ended once it has.
    stopping: VecMap<NodeId, Option<Death>>,
    events: Option<(Arc<EventHub>, Vec<LogWatch>)>,
    code: code::CodeTracing,
    child_watch: Option<ChildWatch>,
}

/// Reports what was found out about nodes as if they had said it.
#[derive(Clone, Debug)]
pub struct Announcer {
    desk: Arc<NewsDesk>,
    has_link_faults: Arc<AtomicBool>,
}

impl Announcer {
    pub fn announce(&self, node: NodeId, note: Note) {
        self.desk.tell(node, NodeEvent::Note(note));
    }

    pub fn has_link_faults(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.has_link_faults)
    }
}

/// So much of a log line is searched for events.
const EVENT_LINE_BYTES_MAX: usize = 4096;

impl RealCluster {
    pub fn assemble(parts: Parts) -> Self {
        let Parts { nodes, desk, addresses, network, namespaces, children, capabilities } = parts;
        Self {
            networks: (0..nodes.len()).map(|node| namespaces.get(node).cloned()).collect(),
            links: LinkMatrix::clear(nodes.len() as u8),
            socket_watch: unix_crossings::SocketWatch::default(),
            unplugged: BTreeSet::new(),
            paces: BTreeMap::new(),
            nodes,
            desk,
            book: AddressBook::from(&addresses[..]),
            addresses,
            network,
            capabilities,
            children,
            has_disks: false,
            has_link_faults: Arc::default(),
            members: None,
            names: None,
            stopping: VecMap::new(),
            events: None,
            code: code::CodeTracing::default(),
            child_watch: None,
        }
    }

    /// Lets clients resolve the names of nodes through this file.
    pub fn with_names(mut self, names: Option<NameFile>) -> Self {
        self.names = names;
        self
    }

    pub fn shells(&self) -> Vec<Option<Arc<dyn NodeShell>>> {
        self.nodes.iter().map(|node| node.shell()).collect()
    }

    /// To be called before the first start.
    pub fn observe_starts(&self, observer: Box<dyn output::StartObserver>) {
        self.desk.observe_starts(observer);
    }

    /// Where the leader of a user's system is reported.
    pub fn announcer(&self) -> Announcer {
        Announcer {
            desk: Arc::clone(&self.desk),
            has_link_faults: Arc::clone(&self.has_link_faults),
        }
    }

    /// Gives every node a disk that can fail. To be called before the first start; a node that
    /// never needs it is quicker without.
    ///
    /// # Errors
    /// What the system does not grant.
    pub fn add_disks(&mut self) -> Result<(), EnvironmentError> {
        // Containers have mounts of their own.
        if let Some(children) = &self.children {
            let entered = children.nursery.run(nursery::enter_own_propagating_mounts).flatten();
            entered.map_err(|error| EnvironmentError::Failed {
                what: "creating private mounts for nodes".to_owned(),
                reason: error.to_string(),
            })?;
        }
        let added = at_once(self.nodes.iter_mut().collect(), |node| node.add_disk());
        added.into_iter().collect::<Result<(), _>>()?;
        self.has_disks = true;
        Ok(())
    }

    /// Watches the events of the nodes, whose logs are in the directories below `nodes`. To be
    /// called after [`Self::add_disks`] and before the first start.
    pub fn watch_events(&mut self, nodes: &Path) {
        // Such runs are short, and mount a disk again after each power failure.
        targets_core::sys::zero_large_blocks_lazily();
        let hub = Arc::new(EventHub::default());
        self.network.watch_events(&hub);
        let mut logs = Vec::new();
        for (node, place) in (0..).map(NodeId).zip(&mut self.nodes) {
            place.node_disks().into_iter().for_each(|disk| disk.watch_events(&hub, node));
            let (hub, log) = (Arc::clone(&hub), nodes.join(node.to_string()).join("stderr.log"));
            logs.push(LogWatch::new(&log, move |line| {
                let line = &line[..line.len().min(EVENT_LINE_BYTES_MAX)];
                hub.observe(node, &Event::Log { text: String::from_utf8_lossy(line).into() });
            }));
        }
        self.events = Some((hub, logs));
    }

    /// Lets the kernel forward the links without a fault, whose counters then miss most packets.
    /// To be called after [`Self::watch_events`]. After an error, all links work as before.
    pub fn offload_clear_links(&mut self) -> Result<(), EnvironmentError> {
        self.network.switch()?.offload_clear_links().map_err(|error| EnvironmentError::Failed {
            what: "forwarding in the kernel".to_owned(),
            reason: error.to_string(),
        })
    }

    /// Observes how the child processes of nodes end. To be called before the first start.
    pub fn watch_children(&mut self) -> std::io::Result<ChildWatch> {
        let watch = self.child_watch.take().map_or_else(ChildWatch::start, Ok)?;
        Ok(self.child_watch.insert(watch).clone())
    }

    fn forget_children(&self, node: NodeId) {
        self.child_watch.iter().for_each(|watch| watch.forget(node));
    }

    fn hub(&self) -> Option<&EventHub> {
        self.events.as_ref().map(|(hub, _)| &**hub)
    }

    /// To be called right before a node is killed, since that may end its process.
    fn abandon_held_operation(&mut self, node: NodeId) {
        self.set_running(node, false);
        self.end_socket_watches();
        self.forget_children(node);
        // The thread waits for the disk, so its id is still its own.
        let end = |thread| _ = kill(Pid::from_raw(thread), Signal::SIGKILL);
        self.hub().into_iter().for_each(|hub| hub.abandon(node, end));
    }

    /// Lets every program of every node have the node's clocks from its first instruction on, and
    /// notices who asks the kernel for the time by himself. To be called before the first start;
    /// otherwise a node has its clocks a moment after it was started, and its children may not.
    pub fn follow_clocks(&mut self) {
        at_once(self.nodes.iter_mut().collect(), |node| node.follow_clocks());
    }

    /// Lets the members of the cluster be changed, as this system wants to be asked.
    pub fn ask_for_members(&mut self, system: &'static dyn System) {
        self.members = system.changes_members().then(|| Asker {
            system,
            addresses: self.addresses.as_slice().into(),
            networks: Arc::clone(&self.networks),
            desk: Arc::clone(&self.desk),
            under_way: Arc::default(),
        });
    }

    /// Where every node serves its peers and its clients.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The same for whoever has to know it later, too: services of a compose file may move.
    pub fn address_book(&self) -> AddressBook {
        self.book.clone()
    }

    /// Prepares a node that does not start with the others.
    pub fn set_up_spare(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.node(node)?.set_up()
    }

    /// The network in which clients have to be, so that their links can be cut too.
    pub fn clients_network(&self) -> ClientsNetwork {
        ClientsNetwork(self.network.clients_namespace(), self.names.clone())
    }

    /// Packets that the switch lost although no fault asked for it, because the machine was too
    /// busy.
    pub fn switch_overflows(&self) -> u64 {
        self.network.overflows()
    }

    /// News that were thrown away because [`Environment::news`] was not called for too long.
    pub fn news_lost(&self) -> u64 {
        self.desk.lost()
    }

    fn node(&mut self, node: NodeId) -> Result<&mut Box<dyn Place>, EnvironmentError> {
        let count = self.nodes.len();
        self.nodes.get_mut(usize::from(node.0)).ok_or_else(|| EnvironmentError::Failed {
            what: format!("finding {node}"),
            reason: format!("the cluster has {count} nodes"),
        })
    }

    /// Finds out where a node that has been started is, if nodes can move.
    fn locate(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.set_running(node, true);
        let position = usize::from(node.0);
        if let (Some(watch), Some(pid)) = (&self.child_watch, self.nodes[position].local_process())
        {
            watch.follow(node, &[pid]);
        }
        let (desk, generation) = (Arc::clone(&self.desk), self.nodes[position].generation());
        let serves = Box::new(move || desk.add(node, generation, NodeEvent::Serving));
        let failed = |reason| EnvironmentError::Failed { what: format!("find {node}"), reason };
        if let Some(address) = self.network.locate(node, serves).map_err(failed)? {
            self.addresses[position] = address;
            self.book.set(node, address);
        }
        Ok(())
    }

    /// Looks after nodes that others can start and end, too.
    fn notice_others(&mut self) {
        self.network.follow_addresses();
        for node in self.network.changed_by_others() {
            if self.nodes[usize::from(node.0)].look_after(&self.desk) {
                // One that cannot be found has ended again, which is the next thing to be heard.
                let _ = self.locate(node);
            }
        }
    }

    /// Reports deaths that nobody ordered.
    fn notice_deaths(&mut self) {
        let mut lost = Vec::new();
        for (number, node) in self.nodes.iter_mut().enumerate() {
            let id = NodeId(number as u8);
            if let (exits, Some(watch)) = (node.take_child_exits(), &self.child_watch) {
                exits.into_iter().for_each(|exit| watch.add_exit(id, exit));
            }
            if let Some(mut death) = node.death() {
                lost.push(id);
                if let Some(ended @ None) = self.stopping.get_mut(&id) {
                    *ended = Some(death.clone());
                    if !death.exit.is_program_error() {
                        continue;
                    }
                }
                death.is_tracer_suspected = self.code.is_suspected_of(id, death.exit);
                self.desk.add(id, node.generation(), NodeEvent::Died(death));
            }
        }
        for node in lost {
            self.set_running(node, false);
            self.network.lose(node);
        }
        if self.children.as_ref().is_some_and(|children| children.inherits_orphans) {
            process::bury_orphans(&self.nodes);
        }
    }
}

pub const NO_MEMBERS: &str = "this system does not support membership changes";

impl Environment for RealCluster {
    fn nodes(&self) -> u8 {
        self.nodes.len() as u8
    }

    fn capabilities(&self) -> Capabilities {
        let disk = match self.has_disks {
            true => Ok(()),
            false => self.capabilities.disk.clone().and_then(|()| Err(NO_DISKS.to_owned())),
        };
        let members = self.members.as_ref().map(drop).ok_or_else(|| NO_MEMBERS.to_owned());
        Capabilities { disk, members, ..self.capabilities.clone() }
    }

    fn start(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        // A node that has died by itself may be started again: its death is noticed first.
        self.notice_deaths();
        self.node(node)?;
        self.plug_in(&[node])?;
        self.hub().into_iter().for_each(|hub| hub.node_starts(node));
        let seen = self.nodes[usize::from(node.0)].start(&self.desk)?;
        self.locate(node)?;
        self.trace_new_process(node)?;
        Ok(seen)
    }

    fn start_together(&mut self, nodes: &[NodeId]) -> Vec<Result<ProcessSeen, EnvironmentError>> {
        self.notice_deaths();
        if self.plug_in(nodes).is_err() {
            // Each reports the error by itself.
            return nodes.iter().map(|node| self.start(*node)).collect();
        }
        if let Some(hub) = self.hub() {
            nodes.iter().for_each(|node| hub.node_starts(*node));
        }
        let desk = &self.desk;
        let mut started =
            at_once(chosen(&mut self.nodes, nodes), |(node, place)| (node, place.start(desk)));
        started.shared_sort_by_key(|(node, _)| nodes.iter().position(|one| one == node));
        let located = started.into_iter().map(|(node, seen)| {
            let seen = seen?;
            self.locate(node)?;
            self.trace_new_process(node)?;
            Ok(seen)
        });
        located.collect()
    }

    fn about_to_kill(&mut self, nodes: &[NodeId]) {
        self.notice_deaths();
        nodes.iter().for_each(|node| self.abandon_held_operation(*node));
        // Whoever kills them learns what could not be done.
        at_once(chosen(&mut self.nodes, nodes), |(_, place)| drop(place.kill()));
    }

    fn about_to_power_off(&mut self, nodes: &[NodeId]) {
        if self.has_disks {
            // None of them may notice the end of another. Their power failures report an error.
            let _ = self.unplug(nodes);
        } else {
            self.notice_deaths();
            at_once(chosen(&mut self.nodes, nodes), |(_, place)| place.about_to_power_off());
        }
    }

    fn is_booting(&self, node: NodeId) -> bool {
        self.nodes.get(usize::from(node.0)).is_some_and(|place| place.is_booting())
    }

    fn kill(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        self.notice_deaths();
        self.abandon_held_operation(node);
        let seen = self.node(node)?.kill()?;
        self.stopping.remove(&node);
        self.network.lose(node);
        Ok(seen)
    }

    fn begin_stop(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.end_socket_watches();
        self.node(node)?.terminate()?;
        self.stopping.insert(node, None);
        Ok(())
    }

    fn begin_delete(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.node(node)?.delete()?;
        self.stopping.insert(node, None);
        Ok(())
    }

    fn take_delete_refusal(&mut self, node: NodeId) -> Option<String> {
        let why = self.node(node).ok()?.take_delete_refusal()?;
        self.stopping.remove(&node);
        Some(why)
    }

    fn is_unready(&self, node: NodeId) -> bool {
        self.nodes.get(usize::from(node.0)).is_some_and(|place| place.is_unready())
    }

    fn other_replicas_down(&self) -> usize {
        self.nodes.first().map_or(0, |place| place.other_replicas_down())
    }

    fn container_name(&self, node: NodeId) -> Option<String> {
        self.nodes.get(usize::from(node.0))?.container_name()
    }

    fn has_stopped(&mut self, node: NodeId) -> Option<Death> {
        self.notice_deaths();
        self.stopping.get(&node)?.as_ref()?;
        self.stopping.remove(&node)?
    }

    fn release_files(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.node(node)?.release_files()
    }

    fn change_setting(
        &mut self,
        node: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EnvironmentError> {
        self.node(node)?.change_setting(name, value)
    }

    fn wipe(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.node(node)?.wipe()
    }

    fn damage_file(
        &mut self,
        node: NodeId,
        damage: FileDamage,
        pattern: &str,
        seed: u64,
    ) -> Result<(String, u64), EnvironmentError> {
        let failed = |reason| EnvironmentError::Failed { what: format!("damaging {node}"), reason };
        let (mut disks, mut stream) = (self.node(node)?.node_disks(), Seed(seed).stream("damage"));
        stream.shuffle(&mut disks);
        let damaged = disks
            .into_iter()
            .find_map(|disk| disk.damage(damage, pattern, &mut stream).transpose());
        damaged
            .ok_or_else(|| failed("it has no such file".into()))?
            .map_err(|e| failed(e.to_string()))
    }

    fn restore_file(&mut self, node: NodeId) {
        for disk in self.node(node).into_iter().flat_map(|place| place.node_disks()) {
            // A file that stays damaged shows in a node that does not return.
            let _ = disk.restore();
        }
    }

    fn events(&self) -> Option<Arc<EventHub>> {
        self.events.as_ref().map(|(hub, _)| Arc::clone(hub))
    }

    fn pause(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        self.notice_deaths();
        // A thread that waits for the disk cannot be stopped.
        self.hub().into_iter().for_each(|hub| hub.release(node));
        self.set_probes_paused(node, true);
        self.set_running(node, false);
        self.node(node)?.pause()
    }

    fn resume(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        self.notice_deaths();
        let seen = self.without_throttle(node, |it| it.node(node)?.resume())?;
        self.set_probes_paused(node, false);
        self.set_running(node, true);
        Ok(seen)
    }

    fn set_links(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        self.has_link_faults.store(matrix.touched().next().is_some(), Ordering::Relaxed);
        self.end_socket_watches();
        self.links.clone_from(matrix);
        self.forget_healed_socket_uses();
        self.apply_links().inspect(|()| self.watch_socket_files())
    }

    fn take_crossings(&mut self) -> Vec<Crossing> {
        let mut crossings = self.network.take_crossings();
        crossings.retain(|it| self.links.link(it.from, it.to).drop);
        crossings.extend(self.take_unix_crossings());
        crossings
    }

    fn begin_connection_fault(
        &mut self,
        id: u32,
        fault: &ConnectionFault,
    ) -> Result<(), EnvironmentError> {
        Ok(self.network.switch()?.intercept(id, fault)?)
    }

    fn end_interception(&mut self, id: u32) -> Result<Hits, EnvironmentError> {
        self.end_slowdown(id).map_or_else(|| Ok(self.network.switch()?.release(id)?), Ok)
    }

    fn slow_function(
        &mut self,
        id: u32,
        nodes: &[NodeId],
        slowdown: &Slowdown,
    ) -> Result<(), EnvironmentError> {
        self.begin_slowdown(id, nodes, slowdown)
    }

    fn watch_calls(&mut self, nodes: &[NodeId]) -> Result<(), EnvironmentError> {
        self.trace_awaited_calls(nodes)
    }

    fn interception_state(&self, id: u32) -> InterceptionState {
        self.network.switch().ok().and_then(|it| it.interception_state(id)).unwrap_or_default()
    }

    fn set_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.code.detach(node);
        self.without_throttle(node, |it| it.node(node)?.set_clock(Which::All, clock))
    }

    fn set_wall_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.code.detach(node);
        self.without_throttle(node, |it| it.node(node)?.set_clock(Which::Wall, clock))
    }

    fn set_pace(&mut self, node: NodeId, step_us: u32) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.slow_down(node, Duration::from_micros(step_us.into()))
    }

    fn cpu_share(&self, node: NodeId) -> Option<f64> {
        self.paces.get(&node)?.throttle.as_ref()?.cpu_share()
    }

    fn set_disk(&mut self, node: NodeId, disk: &Disk) -> Result<(), EnvironmentError> {
        self.notice_deaths();
        self.node(node)?.set_disk(disk)
    }

    fn power_off(
        &mut self,
        node: NodeId,
        torn: Option<u64>,
    ) -> Result<ProcessSeen, EnvironmentError> {
        self.power_off_keeping(node, &Survivors::of_seed(torn))
    }

    fn power_off_keeping(
        &mut self,
        node: NodeId,
        survivors: &Survivors,
    ) -> Result<ProcessSeen, EnvironmentError> {
        self.notice_deaths();
        self.cut_power(node, survivors)
    }

    fn trace_packets(&mut self) {
        // This starts the clock of the trace before that of the run.
        recording_time_ns(std::time::Instant::now());
        // Without a switch, a path has only files.
        let _ = self.network.switch().map(crate::switch::Switch::trace_markers);
    }

    fn packet_trace(&self) -> Option<checkers_core::value_path::trace::Trace> {
        self.network.switch().ok()?.marker_trace()
    }

    fn ask_disks(
        &mut self,
        node: NodeId,
        request: DiskRequest,
    ) -> Result<Vec<DiskReply>, EnvironmentError> {
        if matches!(request, DiskRequest::Sync) {
            self.node(node)?.sync_real_disk()?;
        }
        let replies =
            self.node(node)?.node_disks().into_iter().enumerate().map(|(position, disk)| {
                let mut request = request.clone();
                let path = match &mut request {
                    DiskRequest::Configure(options) => options.image_prefix.as_mut(),
                    DiskRequest::ExportIfSmall(path, _) => Some(path),
                    _ => None,
                };
                if let (Some(path), 1..) = (path, position) {
                    path.push(format!("-volume{}", position + 1));
                }
                disk.answer(request)
            });
        replies.collect::<std::io::Result<_>>().map_err(|error| EnvironmentError::Failed {
            what: format!("accessing the disk of {node}"),
            reason: error.to_string(),
        })
    }

    fn clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        self.nodes.get(usize::from(node.0))?.clock_ahead_ns(Which::All)
    }

    fn wall_clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        self.nodes.get(usize::from(node.0))?.clock_ahead_ns(Which::Wall)
    }

    fn clock_remark(&self, node: NodeId) -> Option<String> {
        self.nodes.get(usize::from(node.0))?.clock_remark()
    }

    fn change_members(
        &mut self,
        via: NodeId,
        change: MemberChange,
    ) -> Result<(), EnvironmentError> {
        let what = "changing the members";
        let reason = NO_MEMBERS.to_owned();
        let asker = self.members.as_ref();
        let asker = asker.ok_or(EnvironmentError::Unsupported { what, reason })?;
        asker.ask(via, change).map_err(|error| EnvironmentError::Failed {
            what: change.to_string(),
            reason: error.to_string(),
        })
    }

    fn probe_links(
        &mut self,
        count: u32,
        wait: Duration,
    ) -> Result<Vec<LinkSeen>, EnvironmentError> {
        self.network.probe(count, wait)
    }

    fn counts_packets(&self) -> bool {
        true
    }

    fn service_packets(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        self.network.service_packets(from, to)
    }

    fn link_traffic(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        self.network.link_traffic(from, to)
    }

    fn link_counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        self.network.counters(from, to)
    }

    fn news(&mut self) -> Vec<NodeNews> {
        self.notice_deaths();
        self.notice_others();
        let news = self.desk.take();
        for ready in news.iter().filter(|news| news.what == NodeEvent::Serving) {
            self.hub().into_iter().for_each(|hub| hub.node_is_ready(ready.node));
            self.code.node_serves(ready.node);
            self.note_own_socket_files(ready.node);
            self.child_watch.iter().for_each(|watch| watch.node_serves(ready.node));
        }
        self.watch_socket_files();
        self.update_tracers();
        news
    }
}

impl Drop for RealCluster {
    fn drop(&mut self) {
        self.paces.clear();
        self.end_socket_watches();
        at_once(self.nodes.iter_mut().collect(), |node| node.let_go());
    }
}

/// The places of these nodes, in the order of all.
fn chosen<'a>(
    places: &'a mut [Box<dyn Place>],
    nodes: &[NodeId],
) -> Vec<(NodeId, &'a mut Box<dyn Place>)> {
    let all = (0..).map(NodeId).zip(places.iter_mut());
    all.filter(|(node, _)| nodes.contains(node)).collect()
}
