//! The world as faults see it.

use super::World;
use super::life::failed;
use super::node::Activity;
use super::queue::What;
use crate::environment::{
    Capabilities, Clock, Disk, Environment, EnvironmentError, LinkCounters, LinkSeen, MemberChange,
    NodeNews, ProcessSeen,
};
use crate::events::EventHub;
use crate::links::{Endpoint, LinkMatrix, NodeId};
use crate::protocol::Protocol;
use std::sync::Arc;
use std::time::Duration;

impl<P: Protocol> World<P> {
    fn place(&self, node: NodeId) -> Result<usize, EnvironmentError> {
        let (at, count) = (usize::from(node.0), self.nodes.len());
        let unknown = || failed("find", node, &format!("the world has {count} nodes"));
        (at < count).then_some(at).ok_or_else(unknown)
    }
}

impl<P: Protocol> World<P> {
    /// Lets the clocks of a node go as is asked of them.
    fn set_clocks(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        node.clocks.apply(P::reads_wall_clock(&self.spec.config), self.now_ns);
        // Deadlines are the own clock's, and come at another time of the world now.
        node.wake = None;
        if node.is_free() {
            self.look(at);
        }
    }
}

impl<P: Protocol + Send> Environment for World<P> {
    fn nodes(&self) -> u8 {
        self.spec.nodes
    }

    fn capabilities(&self) -> Capabilities {
        let change = MemberChange::Add(NodeId(0));
        let members = match (self.speech.member_request)(change) {
            Some(_) => Ok(()),
            None => Err("the members of this protocol do not change".to_owned()),
        };
        Capabilities { members, ..Capabilities::ALL }
    }

    fn start(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        let at = self.place(node)?;
        self.start_node(at)
    }

    fn kill(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        let at = self.place(node)?;
        self.kill_node(at)
    }

    fn wipe(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let at = self.place(node)?;
        if self.nodes[at].activity != Activity::Gone {
            return Err(failed("empty the disk of", node, "it runs"));
        }
        self.disks.wipe(node);
        self.traces(|tracer, now_ns| {
            tracer.node(now_ns, node, format_args!("its disk was emptied"));
        });
        Ok(())
    }

    fn pause(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        let at = self.place(node)?;
        self.pause_node(at)
    }

    fn resume(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        let at = self.place(node)?;
        self.resume_node(at)
    }

    fn set_links(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        assert_eq!(matrix.nodes(), self.spec.nodes, "the matrix is of this world");
        self.network.set(&mut self.queue, matrix, self.now_ns);
        Ok(())
    }

    fn set_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        let at = self.place(node)?;
        self.nodes[at].clocks.asked[0] = *clock;
        self.set_clocks(at);
        self.traces(|tracer, now_ns| tracer.node(now_ns, node, format_args!("clock {clock:?}")));
        Ok(())
    }

    fn set_wall_clock(&mut self, node: NodeId, clock: &Clock) -> Result<(), EnvironmentError> {
        let at = self.place(node)?;
        self.nodes[at].clocks.asked[1] = *clock;
        self.set_clocks(at);
        let what = format_args!("wall clock {clock:?}");
        self.traces(|tracer, now_ns| tracer.node(now_ns, node, what));
        Ok(())
    }

    fn wall_clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        let node = self.nodes.get(usize::from(node.0))?;
        Some(node.clocks.wall.ahead_ns(self.now_ns))
    }

    fn clock_ahead_ns(&self, node: NodeId) -> Option<i64> {
        let node = self.nodes.get(usize::from(node.0))?;
        Some(node.clocks.own.ahead_ns(self.now_ns))
    }

    fn set_disk(&mut self, node: NodeId, disk: &Disk) -> Result<(), EnvironmentError> {
        self.place(node)?;
        self.disks.set(node, disk);
        self.traces(|tracer, now_ns| tracer.node(now_ns, node, format_args!("{disk:?}")));
        Ok(())
    }

    fn set_pace(&mut self, node: NodeId, step_us: u32) -> Result<(), EnvironmentError> {
        let at = self.place(node)?;
        let slow = &mut self.nodes[at];
        slow.step_us = step_us;
        let is_busy = matches!(slow.activity, Activity::Thinking { .. }) && !slow.is_overdue;
        if step_us == 0 && is_busy {
            // It is not slow any more, and is done at once with what it is busy with.
            slow.done = self.queue.plan(self.now_ns, What::Done { node: node.0 });
        }
        self.traces(|tracer, now_ns| {
            tracer.node(now_ns, node, format_args!("takes {step_us} us for every input"));
        });
        Ok(())
    }

    fn change_members(
        &mut self,
        via: NodeId,
        change: MemberChange,
    ) -> Result<(), EnvironmentError> {
        self.place(via)?;
        let (MemberChange::Add(node) | MemberChange::Remove(node)) = change;
        self.place(node)?;
        self.begin_change(via, change)
    }

    fn probe_links(
        &mut self,
        count: u32,
        wait: Duration,
    ) -> Result<Vec<LinkSeen>, EnvironmentError> {
        let wait_ns = u64::try_from(wait.as_nanos()).unwrap_or(u64::MAX);
        Ok(self.network.probe(count, wait_ns, self.now_ns))
    }

    /// They take no time here.
    fn probes_max(&self) -> u32 {
        super::network::PROBES_MAX
    }

    fn events(&self) -> Option<Arc<EventHub>> {
        self.hub().cloned()
    }

    fn counts_packets(&self) -> bool {
        true
    }

    fn is_in_real_time(&self) -> bool {
        false
    }

    fn link_counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        let nodes = self.nodes.len();
        self.network.counters(from.position(nodes), to.position(nodes))
    }

    fn news(&mut self) -> Vec<NodeNews> {
        self.has_news = false;
        std::mem::take(&mut self.news)
    }
}
