//! The controller's end of an agent in a Kubernetes pod. It is the agent of an SSH host, but split
//! in two: one for the pod's network survives the container, and one for its processes does not.

use super::line::Line;
use super::words::{Answer, Order, Part, PodPart};
use crate::{Grants, LEASE, Ready, greeting};
use std::net::Ipv4Addr;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use targets_core::child_exits::ChildExit;
use targets_core::environment::Death;
use targets_core::environment::{Clock, ProcessSeen};
use targets_core::links::NodeId;
use targets_core::seed::Seed;
use targets_linux::clock::Which;
use targets_linux::cluster::shell::PortCheck;

/// The UDP port of probes between pods.
const PROBE_PORT: u16 = 7077;

#[derive(Clone, Debug)]
pub struct PodAgent {
    pub(super) line: Arc<Line>,
    pub ready: Ready,
}

impl PodAgent {
    /// Waits for the agent at the other end to say that it is ready.
    pub fn greet(name: &str, wire: UnixStream) -> Result<Self, String> {
        let ready = greeting(&wire).map_err(|error| error.to_string())?;
        // No order starts anything in a pod, so none takes long.
        let line = wire
            .set_write_timeout(Some(LEASE))
            .and_then(|()| Line::open_with(name.to_owned(), wire, LEASE))
            .map_err(|error| error.to_string())?;
        Ok(Self { line, ready })
    }

    /// Puts it in charge of the links of this node, one of so many.
    pub fn guard_links(&self, node: NodeId, nodes: usize, seed: Seed) -> Result<(), String> {
        self.begin(PodPart::Network, Grants { links: true, ..Grants::NONE }, node, nodes, seed)
    }

    /// Puts it in charge of the processes of the container with this id.
    pub fn guard_container(&self, id: &str, grants: Grants) -> Result<(), String> {
        self.begin(PodPart::Container(id.to_owned()), grants, NodeId(0), 1, Seed(0))
    }

    fn begin(
        &self,
        pod: PodPart,
        grants: Grants,
        node: NodeId,
        nodes: usize,
        seed: Seed,
    ) -> Result<(), String> {
        let part = Part {
            may_lose_power: false,
            has_rebooted: false,
            node,
            tag: String::new(),
            node_file: String::new(),
            follows_clocks: false,
            seed,
            grants,
            // Addresses come with the links, because they change.
            nodes: vec![(Ipv4Addr::UNSPECIFIED.into(), PROBE_PORT - 1); nodes],
            clients: None,
            ssh_port: 0,
            never: Vec::new(),
            running: None,
            ports: Vec::new(),
            pod: Some(pod),
        };
        self.line.ask(Order::Begin(Box::new(part))).map(drop)
    }

    pub fn take_child_exits(&self) -> Vec<ChildExit> {
        self.line.take_child_exits()
    }

    pub fn is_lost(&self) -> bool {
        self.line.lost().is_some()
    }

    /// Undoes its faults, and ends it.
    pub fn close(&self) {
        let _ = self.line.ask(Order::End);
        self.line.close();
    }

    /// An agent that dies with the container has succeeded.
    pub fn kill(&self) -> Result<ProcessSeen, String> {
        if let Some(why) = self.line.lost() {
            return Err(why);
        }
        match self.process(Order::Kill) {
            Err(_) if self.is_lost() => Ok(ProcessSeen::Gone(Death::killed())),
            result => result,
        }
    }

    pub fn terminate(&self) -> Result<(), String> {
        match self.line.ask(Order::Terminate) {
            Err(why) if !self.is_lost() => Err(why),
            _ => Ok(()),
        }
    }

    pub fn pause(&self) -> Result<ProcessSeen, String> {
        self.process(Order::Pause)
    }

    pub fn resume(&self) -> Result<ProcessSeen, String> {
        self.process(Order::Resume)
    }

    pub fn set_clock(&self, which: Which, clock: Clock) -> Result<(), String> {
        self.line.ask(Order::SetClock { is_wall: which == Which::Wall, clock }).map(drop)
    }

    pub fn clock_ahead_ns(&self) -> Option<i64> {
        match self.line.ask(Order::ClockAhead { is_wall: true }) {
            Ok(Answer::Ahead(ahead_ns)) => ahead_ns,
            _ => None,
        }
    }

    pub fn confirms(&self, port: u16, check: PortCheck) -> bool {
        matches!(self.line.ask(Order::CheckPort(port, check)), Ok(Answer::Confirmed(true)))
    }

    fn process(&self, order: Order) -> Result<ProcessSeen, String> {
        match self.line.ask(order)? {
            Answer::Process(seen) => Ok(seen),
            other => Err(format!("unexpected response from the agent: {other:?}")),
        }
    }
}
