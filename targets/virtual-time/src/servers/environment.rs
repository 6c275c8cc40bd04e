//! A world of servers as faults see it.

use super::ServerWorld;
use super::host::Host;
use super::messages::Order;
use crate::virtual_time::Action;
use std::sync::Arc;
use std::time::Duration;
use targets_core::connections::{ConnectionFault, Hits, InterceptionState};
use targets_core::environment::Death;
use targets_core::environment::{
    Capabilities, Clock, Disk, Environment, EnvironmentError, LinkCounters, LinkSeen, NodeNews,
    ProcessSeen,
};
use targets_core::events::{EventHub, FileDamage};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_core::persistence::{DiskReply, DiskRequest, Survivors};
use targets_core::sim::failed;
use targets_core::sim::network::PROBES_MAX;

type Seen = Result<ProcessSeen, EnvironmentError>;

/// What can be done to simulated programs.
pub fn capabilities() -> Capabilities {
    Capabilities {
        pace: Err("simulated programs have no CPU limit; use --on docker".to_owned()),
        members: Err(targets_linux::cluster::NO_MEMBERS.to_owned()),
        ..Capabilities::ALL
    }
}

impl ServerWorld {
    /// The position of a node that runs, or does not, as the action requires.
    fn find(
        &mut self,
        action: &str,
        node: NodeId,
        must_run: Option<bool>,
    ) -> Result<usize, EnvironmentError> {
        let at = usize::from(node.0);
        if at >= self.clients_at() {
            return Err(failed(action, node, "there is no such node"));
        }
        // It may have ended a moment ahead of the world.
        self.publish_until(at, u64::MAX);
        match (must_run, self.hosts[at].is_running()) {
            (Some(true), false) => Err(failed(action, node, "it is not running")),
            (Some(false), true) => Err(failed(action, node, "it is running")),
            _ => Ok(at),
        }
    }

    fn node(&self, node: NodeId) -> Option<&Host> {
        self.hosts[..self.clients_at()].get(usize::from(node.0))
    }

    fn end(&mut self, node: NodeId, action: Action) -> Seen {
        let at = self.find("kill", node, None)?;
        self.act(at, action);
        if self.hosts[at].is_running() {
            self.hosts[at].crash_delay_ns = 0;
            self.note_end(at, Death::killed());
        }
        Ok(ProcessSeen::Gone(self.hosts[at].end.clone().unwrap_or_else(Death::killed)))
    }

    fn change_clock(
        &mut self,
        node: NodeId,
        which: usize,
        clock: &Clock,
    ) -> Result<(), EnvironmentError> {
        let at = self.find("set the clock of", node, None)?;
        let host = &mut self.hosts[at];
        host.clocks.asked[which] = *clock;
        host.clocks.apply(false, self.now_ns);
        self.trace_node(node, format_args!("clock {clock:?}"));
        // Its deadlines come at other times of the world now.
        self.wake_now(at);
        Ok(())
    }
}

impl Environment for ServerWorld {
    fn nodes(&self) -> u8 {
        self.clients_at() as u8
    }

    fn capabilities(&self) -> Capabilities {
        capabilities()
    }

    fn start(&mut self, node: NodeId) -> Seen {
        let at = self.find("start", node, Some(false))?;
        self.tcp.power_on(at);
        self.launch(at, self.launches.nodes[at].clone());
        self.launches.nodes[at].replaced_files.clear();
        self.greet(node);
        self.hub().into_iter().for_each(|hub| hub.node_starts(node));
        self.trace_node(node, format_args!("started"));
        let pid = self.hosts[at].starts;
        self.order(&Order::AwaitReady { node, start: Some(pid) });
        Ok(ProcessSeen::Started { pid })
    }

    fn kill(&mut self, node: NodeId) -> Seen {
        self.end(node, Action::Kill)
    }

    fn power_off(&mut self, node: NodeId, torn: Option<u64>) -> Seen {
        self.power_off_keeping(node, &Survivors::of_seed(torn))
    }

    fn power_off_keeping(&mut self, node: NodeId, survivors: &Survivors) -> Seen {
        self.trace_node(node, format_args!("power failure"));
        let at = self.find("power off", node, None)?;
        self.tcp.power_off(at);
        self.end(node, Action::PowerOff(survivors.clone()))
    }

    fn trace_packets(&mut self) {
        self.connections.markers.get_or_insert_default();
    }

    fn packet_trace(&self) -> Option<checkers_core::value_path::trace::Trace> {
        self.connections.markers.as_ref().map(|it| it.trace.clone())
    }

    fn ask_disks(
        &mut self,
        node: NodeId,
        request: DiskRequest,
    ) -> Result<Vec<DiskReply>, EnvironmentError> {
        let what = "access the disk of";
        let at = self.find(what, node, None)?;
        // A step before the first start would change the run of a seed.
        if self.hosts[at].starts == 0 {
            self.hosts[at].actions.push(Action::AskDisk(request));
            return Ok(vec![DiskReply::Done]);
        }
        self.hosts[at].disk_reply = None;
        self.act(at, Action::AskDisk(request));
        let reply = self.hosts[at].disk_reply.take();
        Ok(vec![reply.ok_or_else(|| {
            failed(what, node, self.output.failure.as_deref().unwrap_or_default())
        })?])
    }

    fn begin_stop(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let at = self.find("stop", node, Some(true))?;
        self.hosts[at].is_stopping = true;
        self.trace_node(node, format_args!("SIGTERM"));
        self.act(at, Action::Terminate);
        if self.hosts[at].launch.is_some() {
            self.note_end(at, Death::by_signal(15));
        }
        Ok(())
    }

    fn has_stopped(&mut self, node: NodeId) -> Option<Death> {
        self.node(node).filter(|host| host.is_stopping)?.end.clone()
    }

    fn change_setting(
        &mut self,
        node: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EnvironmentError> {
        let at = self.find("reconfigure", node, Some(false))?;
        self.hosts[at].settings.insert(name.to_owned(), value.to_owned());
        let launch = self.launches.launcher.launch(at, &self.hosts[at].settings);
        let mut launch = launch.map_err(|error| failed("reconfigure", node, &error.to_string()))?;
        let previous = &mut self.launches.nodes[at];
        let changed = launch.files.iter().filter(|it| !previous.files.contains(it));
        launch.replaced_files = changed.map(|it| it.0.clone()).collect();
        launch.replaced_files.append(&mut previous.replaced_files);
        *previous = launch;
        Ok(())
    }

    fn wipe(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let at = self.find("wipe the disk of", node, Some(false))?;
        self.trace_node(node, format_args!("its disk was emptied"));
        self.act(at, Action::Wipe);
        Ok(())
    }

    fn damage_file(
        &mut self,
        node: NodeId,
        damage: FileDamage,
        pattern: &str,
        seed: u64,
    ) -> Result<(String, u64), EnvironmentError> {
        let at = self.find("damage", node, Some(false))?;
        let damaged = self.act(at, Action::Damage { damage, pattern: pattern.to_owned(), seed });
        damaged.ok_or_else(|| failed("damage", node, "it has no such file"))
    }

    fn restore_file(&mut self, node: NodeId) {
        if let Ok(at) = self.find("repair", node, None) {
            self.act(at, Action::Restore);
        }
    }

    fn events(&self) -> Option<Arc<EventHub>> {
        self.hub().cloned()
    }

    fn pause(&mut self, node: NodeId) -> Seen {
        let at = self.find("pause", node, Some(true))?;
        self.hosts[at].is_paused = true;
        self.hub().into_iter().for_each(|hub| hub.release(node));
        self.trace_node(node, format_args!("paused"));
        Ok(ProcessSeen::Stopped { pid: self.hosts[at].starts })
    }

    fn resume(&mut self, node: NodeId) -> Seen {
        let at = self.find("resume", node, Some(true))?;
        self.hosts[at].is_paused = false;
        self.trace_node(node, format_args!("resumed"));
        self.wake_now(at);
        Ok(ProcessSeen::Started { pid: self.hosts[at].starts })
    }

    fn begin_connection_fault(
        &mut self,
        id: u32,
        fault: &ConnectionFault,
    ) -> Result<(), EnvironmentError> {
        self.connections.interceptor.begin(id, fault.clone());
        Ok(())
    }

    fn end_interception(&mut self, id: u32) -> Result<Hits, EnvironmentError> {
        Ok(self.end_stalls(id).unwrap_or_else(|| self.release_connections(id)))
    }

    fn interception_state(&self, id: u32) -> InterceptionState {
        self.connections.interceptor.state(id)
    }

    fn stall_threads(
        &mut self,
        id: u32,
        nodes: &[NodeId],
        seed: u64,
    ) -> Result<(), EnvironmentError> {
        self.begin_stalls(id, nodes, seed);
        Ok(())
    }

    fn set_links(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        self.tcp.network.set(&mut self.queue, matrix, self.now_ns);
        Ok(())
    }

    fn set_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        self.change_clock(node, 0, clock)
    }

    fn set_wall_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        self.change_clock(node, 1, clock)
    }

    fn clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        Some(self.node(node)?.clocks.own.ahead_ns(self.now_ns))
    }

    fn wall_clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        Some(self.node(node)?.clocks.wall.ahead_ns(self.now_ns))
    }

    fn set_disk(&mut self, node: NodeId, disk: &Disk) -> Result<(), EnvironmentError> {
        let at = self.find("change the disk of", node, None)?;
        self.trace_node(node, format_args!("{disk:?}"));
        self.act(at, Action::set_disk(disk));
        Ok(())
    }

    fn probe_links(
        &mut self,
        count: u32,
        wait: Duration,
    ) -> Result<Vec<LinkSeen>, EnvironmentError> {
        let wait_ns = u64::try_from(wait.as_nanos()).unwrap_or(u64::MAX);
        Ok(self.tcp.network.probe(count, wait_ns, self.now_ns))
    }

    fn probes_max(&self) -> u32 {
        PROBES_MAX
    }

    fn counts_packets(&self) -> bool {
        true
    }

    fn is_in_real_time(&self) -> bool {
        false
    }

    fn link_traffic(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        let clients = self.clients_at();
        Some(self.tcp.network.traffic(from.position(clients), to.position(clients)))
    }

    fn link_counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        self.tcp.network.counters(from.position(self.clients_at()), to.position(self.clients_at()))
    }

    fn news(&mut self) -> Vec<NodeNews> {
        self.has_news = false;
        std::mem::take(&mut self.news)
    }
}
