//! Nodes that exchange lines on their standard streams, as Maelstrom's do. The world carries their
//! messages and acts as their clients, so no clients' machine runs.

use super::ServerWorld;
use crate::virtual_time::{Content, Segment};
use checkers_core::history::{Op, Outcome};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use targets_core::links::NodeId;
use targets_core::sim::queue::{Ticket, What};

/// The longest line that a node may write.
pub const LINE_BYTES_MAX: usize = 1 << 20;

/// How soon a client notices that its node is down. A response may still arrive meanwhile.
const NOTICE_NS: u64 = 5_000_000;

/// What the lines mean. Pure.
pub trait LineProtocol: std::fmt::Debug + Send {
    /// The first line for a node that starts.
    fn greeting(&mut self, node: NodeId) -> String;

    /// Where a line of a node goes. `log` gets remarks for its log, and an error ends the node.
    fn route(
        &mut self,
        node: NodeId,
        line: &str,
        log: &mut dyn FnMut(String),
    ) -> Result<Destination, String>;

    /// The line of a client's next operation, or why there is none.
    fn request(&mut self, client: u32, node: NodeId, op: &Op) -> Result<String, &'static str>;

    /// The client and the outcome, if the line answers an open request.
    fn response(&mut self, line: &str) -> Option<(u32, Outcome)>;

    /// Closes a client's open request, which has got no response.
    fn give_up(&mut self, client: u32, why: &'static str) -> Option<Outcome>;
}

#[derive(Debug)]
pub enum Destination {
    Nowhere,
    /// The node gets this line at once.
    Back(String),
    /// The node gets this response after a round trip.
    Service(String),
    /// The line says that the node is ready.
    Ready,
    Peer(NodeId),
    Clients,
}

#[derive(Debug)]
pub struct Lines {
    protocol: Box<dyn LineProtocol>,
    op_timeout_ns: u64,
    /// When each busy client gives up, under which plan, and why.
    deadlines: BTreeMap<u32, (u64, Ticket, &'static str)>,
}

impl Lines {
    pub fn new(protocol: Box<dyn LineProtocol>, op_timeout: Duration) -> Self {
        let op_timeout_ns = op_timeout.as_nanos().try_into().unwrap_or(u64::MAX);
        Self { protocol, op_timeout_ns, deadlines: BTreeMap::new() }
    }
}

fn segment_of(line: String) -> Segment {
    let nowhere = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
    Segment { from: nowhere, to: nowhere, content: Content::Line(line) }
}

impl ServerWorld {
    fn lines(&mut self) -> &mut Lines {
        let super::Transport::Lines(lines) = &mut self.launches.transport else {
            unreachable!("only a world of lines routes them")
        };
        lines
    }

    /// Gives a node that starts its first line.
    pub(super) fn greet(&mut self, node: NodeId) {
        let super::Transport::Lines(lines) = &mut self.launches.transport else { return };
        let (line, host) = (lines.protocol.greeting(node), &mut self.hosts[usize::from(node.0)]);
        host.stdin.clear();
        host.stdout.clear();
        self.deliver_line(node.0.into(), &line);
    }

    /// A line has reached a node or the clients.
    pub(super) fn deliver_line(&mut self, at: usize, line: &str) {
        if at == self.clients_at() {
            if let Some((client, outcome)) = self.lines().protocol.response(line) {
                self.lines().deadlines.remove(&client);
                self.complete(client, outcome);
            }
        } else if self.hosts[at].is_running() {
            self.hosts[at].stdin.extend(line.bytes().chain(*b"\n"));
            self.wake_now(at);
        }
    }

    pub(super) fn send_request(&mut self, client: u32, node: NodeId, op: &Op) {
        let (at, clients_at) = (usize::from(node.0), self.clients_at());
        let line = match self.hosts[at].is_running() && self.hosts[at].is_ready {
            true => self.lines().protocol.request(client, node, op),
            false => Err("no connection"),
        };
        let timeout_ns = self.lines().op_timeout_ns;
        match line {
            Ok(line) => {
                self.send_line((clients_at, at), line);
                self.plan_to_give_up(client, timeout_ns, "timeout");
            }
            Err(why) => self.plan_to_give_up(client, NOTICE_NS, why),
        }
    }

    /// The clients of a node that has ended stop waiting for it.
    pub(super) fn break_requests(&mut self, node: NodeId) {
        if self.exchanges_lines() {
            for client in self.clients.waiting_for(node) {
                self.plan_to_give_up(client, NOTICE_NS, "connection broken");
            }
        }
    }

    fn plan_to_give_up(&mut self, client: u32, after_ns: u64, why: &'static str) {
        let due_ns = self.now_ns.saturating_add(after_ns);
        if self.lines().deadlines.get(&client).is_none_or(|(planned_ns, ..)| due_ns < *planned_ns) {
            let ticket = self.queue.plan(due_ns, What::Patience { caller: client });
            self.lines().deadlines.insert(client, (due_ns, ticket, why));
        }
    }

    pub(super) fn give_up(&mut self, client: u32, ticket: Ticket) {
        let lines = self.lines();
        let Some(&(_, _, why)) = lines.deadlines.get(&client).filter(|it| it.1 == ticket) else {
            return;
        };
        lines.deadlines.remove(&client);
        // Without an open request, nothing was sent.
        let outcome = lines.protocol.give_up(client, why).unwrap_or(Outcome::Fail(why.into()));
        self.complete(client, outcome);
    }

    /// Passes on what a node has written. An error says why the node has to end.
    pub(super) fn route_output(&mut self, at: usize, stdout: &[u8]) -> Result<(), String> {
        if stdout.is_empty() || !self.exchanges_lines() || !self.hosts[at].is_running() {
            return Ok(());
        }
        let whole = self.hosts[at].whole_lines(stdout);
        String::from_utf8_lossy(&whole).lines().try_for_each(|line| self.route_line(at, line))?;
        match self.hosts[at].stdout.len() > LINE_BYTES_MAX {
            true => Err("its program wrote a line of more than 1 MiB".to_owned()),
            false => Ok(()),
        }
    }

    fn route_line(&mut self, at: usize, line: &str) -> Result<(), String> {
        let (node, clients_at, mut remarks) = (NodeId(at as u8), self.clients_at(), Vec::new());
        let destination = self.lines().protocol.route(node, line, &mut |it| remarks.push(it));
        for remark in remarks {
            self.output.log(at, self.now_ns, format!("tribunal: {remark}\n").as_bytes());
        }
        match destination? {
            Destination::Nowhere => {}
            Destination::Back(line) => self.deliver_line(at, &line),
            Destination::Service(line) => self.with_tcp(|tcp, moment| {
                tcp.send_unharmed(moment, (clients_at, at), segment_of(line));
            }),
            Destination::Ready => self.note_ready(node),
            Destination::Peer(peer) => self.send_line((at, peer.0.into()), line.to_owned()),
            Destination::Clients => self.send_line((at, clients_at), line.to_owned()),
        }
        Ok(())
    }

    fn send_line(&mut self, link: (usize, usize), line: String) {
        self.transmit(link, segment_of(line));
    }
}
