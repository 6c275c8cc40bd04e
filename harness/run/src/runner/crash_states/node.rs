//! The nodes whose crash states are checked, real or simulated, with one client.

use crate::runner::driver::RunClock;
use crate::verdict::node_logs;
use checkers_core::history::{Op, Outcome};
use std::path::PathBuf;
use std::time::Duration;
use targets_core::client::{AnyClient, Client};
use targets_core::environment::{Environment, EnvironmentError, NodeEvent, NodeNews};
use targets_core::links::NodeId;
use targets_core::sim::{Advanced, Simulation};

/// As for the first start of a run.
const READY_WITHIN_NS: u64 = 60_000_000_000;

pub(crate) trait NodeDriver {
    fn environment(&mut self) -> &mut dyn Environment;

    /// The time of the history.
    fn now_ns(&self) -> u64;

    /// The time that recordings give to the history's time 0.
    fn origin_ns(&self) -> u64;

    fn sleep(&mut self, length: Duration);

    fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome;

    /// A client remembers what it has seen, and a server on a rewound disk may refuse its session.
    fn replace_client(&mut self);

    /// The lines of the node's log that may say why it died.
    fn last_log_lines(&mut self, node: NodeId) -> Vec<String>;

    fn nodes(&mut self) -> Vec<NodeId> {
        (0..self.environment().nodes()).map(NodeId).collect()
    }

    fn start_all(&mut self) -> Result<(), EnvironmentError> {
        let nodes = self.nodes();
        self.environment().start_together(&nodes).into_iter().try_for_each(|it| it.map(drop))
    }

    /// Waits until all nodes are ready or one is dead, and gives what they have reported.
    fn await_ready(&mut self, stop: &dyn Fn() -> bool) -> Vec<NodeNews> {
        let (began_ns, mut news) = (self.now_ns(), Vec::new());
        while let waited_ns @ ..READY_WITHIN_NS = self.now_ns() - began_ns {
            self.sleep(Duration::from_nanos((waited_ns / 8).clamp(1_000_000, 50_000_000)));
            news.extend(self.environment().news());
            let has_death = news.iter().any(|it| matches!(it.what, NodeEvent::Died(_)));
            if has_death || self.not_ready(&news).is_empty() || stop() {
                break;
            }
        }
        news
    }

    fn not_ready(&mut self, news: &[NodeNews]) -> Vec<NodeId> {
        let is_ready = |node| news.contains(&NodeNews { node, what: NodeEvent::Serving });
        self.nodes().into_iter().filter(|node| !is_ready(*node)).collect()
    }
}

/// It has to be used on a thread in the clients' network.
pub(crate) struct RealNodes<'a> {
    pub(crate) environment: &'a mut dyn Environment,
    pub(crate) client: Option<AnyClient>,
    pub(crate) new_client: &'a dyn Fn() -> Result<AnyClient, String>,
    pub(crate) runtime: &'a tokio::runtime::Runtime,
    pub(crate) clock: RunClock,
    /// The directory of the nodes' logs.
    pub(crate) logs: PathBuf,
}

impl NodeDriver for RealNodes<'_> {
    fn environment(&mut self) -> &mut dyn Environment {
        self.environment
    }

    fn now_ns(&self) -> u64 {
        self.clock.now_ns()
    }

    fn origin_ns(&self) -> u64 {
        targets_linux::cluster::recording_time_ns(self.clock.origin())
    }

    fn sleep(&mut self, length: Duration) {
        // Meanwhile the client notices that its connection is closed.
        self.runtime.block_on(async { tokio::time::sleep(length).await });
    }

    fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        match self.client.take().map_or_else(self.new_client, Ok) {
            Ok(client) => self.runtime.block_on(self.client.insert(client).invoke(node, op)),
            Err(why) => Outcome::Fail(why.into()),
        }
    }

    fn replace_client(&mut self) {
        self.client = None;
    }

    fn last_log_lines(&mut self, node: NodeId) -> Vec<String> {
        node_logs::last_lines(&self.logs, node)
    }
}

pub(crate) struct SimulatedNodes<'a> {
    pub(crate) world: &'a mut Box<dyn Simulation>,
    /// The world's time when the run began.
    pub(crate) start_ns: u64,
}

impl NodeDriver for SimulatedNodes<'_> {
    fn environment(&mut self) -> &mut dyn Environment {
        self.world
    }

    fn now_ns(&self) -> u64 {
        self.world.now_ns() - self.start_ns
    }

    fn origin_ns(&self) -> u64 {
        self.start_ns
    }

    fn sleep(&mut self, length: Duration) {
        let until_ns = self.world.now_ns() + length.as_nanos() as u64;
        while self.world.advance(until_ns) != Advanced::Time {}
    }

    fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        self.world.invoke(0, node, op);
        loop {
            if let Advanced::Completed(completion) = self.world.advance(u64::MAX) {
                return completion.outcome;
            }
        }
    }

    fn replace_client(&mut self) {
        self.world.servers().into_iter().for_each(|servers| servers.replace_clients(0));
    }

    fn last_log_lines(&mut self, node: NodeId) -> Vec<String> {
        self.world.servers().map_or_default(|it| node_logs::last_lines_of(it.log(node)))
    }
}
