//! The node whose crash states are checked, real or simulated, with one client.

use crate::run::runner::driver::RunClock;
use crate::verdict::node_logs;
use checkers::history::{Op, Outcome};
use std::path::PathBuf;
use std::time::Duration;
use targets::client::{AnyClient, Client};
use targets::environment::{Environment, NodeEvent};
use targets::links::NodeId;
use targets::sim::{Advanced, Simulation};

pub(super) const NODE: NodeId = NodeId(0);

/// As for the first start of a run.
const READY_WITHIN_NS: u64 = 60_000_000_000;

pub(crate) trait NodeDriver {
    fn environment(&mut self) -> &mut dyn Environment;

    /// The time of the history.
    fn now_ns(&self) -> u64;

    /// The time that recordings give to the history's time 0.
    fn origin_ns(&self) -> u64;

    fn sleep(&mut self, length: Duration);

    fn invoke(&mut self, op: &Op) -> Outcome;

    /// The lines of the node's log that may say why it died.
    fn last_log_lines(&mut self) -> Vec<String>;

    /// The node's death, or else its readiness, since the last call.
    fn news(&mut self) -> Option<NodeEvent> {
        let news = Vec::from_iter(self.environment().news().into_iter().map(|news| news.what));
        let death = news.iter().find(|it| matches!(it, NodeEvent::Died { .. }));
        death.or(news.iter().find(|it| **it == NodeEvent::Serving)).cloned()
    }

    /// Waits for [`Self::news`] of a node that was just started.
    fn await_ready(&mut self, stop: &dyn Fn() -> bool) -> Option<NodeEvent> {
        let began_ns = self.now_ns();
        while let waited_ns @ ..READY_WITHIN_NS = self.now_ns() - began_ns {
            self.sleep(Duration::from_nanos((waited_ns / 8).clamp(1_000_000, 50_000_000)));
            let news = self.news();
            if news.is_some() || stop() {
                return news;
            }
        }
        None
    }
}

/// It has to be used on a thread in the clients' network.
pub(crate) struct RealNode<'a> {
    pub(crate) environment: &'a mut dyn Environment,
    pub(crate) client: AnyClient,
    pub(crate) runtime: &'a tokio::runtime::Runtime,
    pub(crate) clock: RunClock,
    /// The directory of the nodes' logs.
    pub(crate) logs: PathBuf,
}

impl NodeDriver for RealNode<'_> {
    fn environment(&mut self) -> &mut dyn Environment {
        self.environment
    }

    fn now_ns(&self) -> u64 {
        self.clock.now_ns()
    }

    fn origin_ns(&self) -> u64 {
        targets::environments::cluster::recording_time_ns(self.clock.origin())
    }

    fn sleep(&mut self, length: Duration) {
        // Meanwhile the client notices that its connection is closed.
        self.runtime.block_on(async { tokio::time::sleep(length).await });
    }

    fn invoke(&mut self, op: &Op) -> Outcome {
        self.runtime.block_on(self.client.invoke(NODE, op))
    }

    fn last_log_lines(&mut self) -> Vec<String> {
        node_logs::last_lines(&self.logs, NODE)
    }
}

pub(crate) struct SimulatedNode<'a> {
    pub(crate) world: &'a mut Box<dyn Simulation>,
    /// The world's time when the run began.
    pub(crate) start_ns: u64,
}

impl NodeDriver for SimulatedNode<'_> {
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

    fn invoke(&mut self, op: &Op) -> Outcome {
        self.world.invoke(0, NODE, op);
        loop {
            if let Advanced::Completed(completion) = self.world.advance(u64::MAX) {
                return completion.outcome;
            }
        }
    }

    fn last_log_lines(&mut self) -> Vec<String> {
        self.world.servers().map(|it| node_logs::last_lines_of(it.log(NODE))).unwrap_or_default()
    }
}
