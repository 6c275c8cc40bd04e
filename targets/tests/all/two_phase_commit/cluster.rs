//! A small cluster without time: whoever tests it says what happens next.
//!
//! ```text
//!   step: node --effects--> messages under way, disk, replies
//!                    |  stops anywhere, if the node is to die in this step
//! ```
//!
//! A node may die between any two effects of a step. So a promise that leaves before its record is
//! on disk shows.

use std::collections::BTreeSet;
use targets_bundled::bundled::two_phase_commit::{Config, Message, Node, Record, Tick};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::seed::Stream;

pub(crate) const MS: u64 = 1_000_000;

#[derive(Default)]
struct Host {
    node: Option<Node>,
    disk: Vec<Record>,
    /// Records that are not durable; a later durable write takes them along.
    memory: Vec<Record>,
    ticks: bool,
}

pub(crate) struct Cluster {
    pub(crate) now_ns: u64,
    /// Messages that were sent and not delivered, oldest first.
    pub(crate) under_way: Vec<(NodeId, NodeId, Message)>,
    pub(crate) replies: Vec<(RequestId, Reply)>,
    config: Config,
    hosts: Vec<Host>,
    requests: u64,
}

impl Cluster {
    /// All nodes started.
    pub(crate) fn new(config: Config) -> Self {
        let hosts = (0..config.nodes).map(|_| Host::default()).collect();
        let mut cluster = Self {
            now_ns: MS,
            under_way: Vec::new(),
            replies: Vec::new(),
            config,
            hosts,
            requests: 0,
        };
        cluster.start_all();
        cluster
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.config.nodes).map(NodeId)
    }

    pub(crate) fn node(&self, node: NodeId) -> Option<&Node> {
        self.hosts[usize::from(node.0)].node.as_ref()
    }

    fn host(&mut self, node: NodeId) -> &mut Host {
        &mut self.hosts[usize::from(node.0)]
    }

    pub(crate) fn start(&mut self, node: NodeId) {
        let config = self.config.clone();
        let host = self.host(node);
        if host.node.is_none() {
            host.node = Some(Node::recover(node, config, host.disk.clone()));
            self.step(node, Input::Start, usize::MAX);
        }
    }

    pub(crate) fn start_all(&mut self) {
        self.all().for_each(|node| self.start(node));
    }

    pub(crate) fn kill(&mut self, node: NodeId) {
        let host = self.host(node);
        (host.node, host.ticks) = (None, false);
        host.memory.clear();
    }

    /// Lets a node do something, and then die if it has more than so many effects.
    fn step(&mut self, at: NodeId, input: Input<Node>, effects_max: usize) {
        let context = Context { now_ns: self.now_ns, entropy: 0 };
        let host = &mut self.hosts[usize::from(at.0)];
        let Some(node) = &mut host.node else { return };
        let mut effects = Vec::new();
        node.step(context, input, &mut effects);
        let dies = effects.len() > effects_max;
        for effect in effects.into_iter().take(effects_max) {
            match effect {
                Effect::Send { to, message } => self.under_way.push((at, to, message)),
                Effect::Reply { id, response } => self.replies.push((id, response)),
                Effect::Persist { records, durable } => {
                    host.memory.extend(records);
                    if durable {
                        host.disk.append(&mut host.memory);
                    }
                }
                Effect::Checkpoint(records) => {
                    host.memory.clear();
                    host.disk = records;
                }
                Effect::SetTimer { .. } => host.ticks = true,
                Effect::CancelTimer(_) => host.ticks = false,
                Effect::Note(_) => {}
            }
        }
        if dies {
            self.kill(at);
        }
    }

    /// Asks a node for something.
    pub(crate) fn ask(&mut self, node: NodeId, request: Request) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.step(node, Input::Request { id, request }, usize::MAX);
        id
    }

    /// What a request was answered.
    pub(crate) fn reply(&self, id: RequestId) -> Option<&Reply> {
        self.replies.iter().find(|(known, _)| *known == id).map(|(_, reply)| reply)
    }

    /// Delivers one of the messages under way. The receiver dies if it has more than so many
    /// effects.
    pub(crate) fn deliver(&mut self, at: usize, effects_max: usize) {
        let (from, to, message) = self.under_way.remove(at);
        self.step(to, Input::Message { from, message }, effects_max);
    }

    /// Delivers everything, also what is sent meanwhile, but for what these nodes are sent.
    pub(crate) fn deliver_all_but_to(&mut self, lost: &[NodeId]) {
        while !self.under_way.is_empty() {
            if lost.contains(&self.under_way[0].1) {
                self.under_way.remove(0);
            } else {
                self.deliver(0, usize::MAX);
            }
        }
    }

    /// Lets time pass, and every timer go off that was set.
    pub(crate) fn pass(&mut self, ms: u64) {
        self.now_ns += ms * MS;
        for node in self.all() {
            if std::mem::take(&mut self.host(node).ticks) {
                self.step(node, Input::Timer(Tick), usize::MAX);
            }
        }
    }

    /// Everybody lives, every message comes, and time passes until nothing is left to say.
    pub(crate) fn settle(&mut self) {
        self.start_all();
        for _ in 0..30 {
            self.deliver_all_but_to(&[]);
            self.pass(100);
        }
    }

    /// One thing of all that may happen next.
    pub(crate) fn happen(&mut self, stream: &mut Stream) {
        let node = NodeId(stream.below(self.config.nodes.into()) as u8);
        match stream.below(100) {
            0 => self.kill(node),
            1..=3 => self.start(node),
            4..=7 => self.pass(stream.between(1, 120)),
            _ if self.under_way.is_empty() => {}
            chance => {
                let at = stream.below(self.under_way.len() as u64) as usize;
                match chance {
                    8..=11 => _ = self.under_way.remove(at),
                    12..=15 => self.under_way.push(self.under_way[at].clone()),
                    16..=17 => self.deliver(at, stream.below(4) as usize),
                    _ => self.deliver(at, usize::MAX),
                }
            }
        }
    }

    /// How often each name was decided which way, by the nodes that know it.
    pub(crate) fn decisions(&self, name: i64) -> BTreeSet<bool> {
        let nodes = self.all().filter_map(|node| self.node(node));
        nodes.filter_map(|node| node.state().names.get(name).decided).collect()
    }

    /// All money.
    pub(crate) fn total(&self) -> i64 {
        let nodes: Vec<&Node> = self.all().filter_map(|node| self.node(node)).collect();
        let balance = |account: u64| {
            nodes.iter().find_map(|node| node.state().accounts.balance(account as i64))
        };
        (0..self.config.accounts).filter_map(balance).sum()
    }

    /// Transactions of which some node does not know the end.
    pub(crate) fn in_doubt(&self) -> usize {
        self.all().filter_map(|node| self.node(node)).map(|node| node.state().held.len()).sum()
    }
}
