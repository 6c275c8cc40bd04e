//! A world whose protocol is known only when the program runs.

use super::events::EventWatch;
use super::{Advanced, Simulation, World};
use crate::links::NodeId;
use crate::protocol::Protocol;
use crate::seed::Seed;
use checkers_core::history::Op;
use checkers_core::history::trace::Trace;

impl<P: Protocol + Send> Simulation for World<P> {
    fn now_ns(&self) -> u64 {
        self.now_ns()
    }

    fn advance(&mut self, until_ns: u64) -> Advanced {
        self.advance(until_ns)
    }

    fn invoke(&mut self, client: u32, node: NodeId, op: &Op) {
        self.invoke(client, node, op);
    }

    fn watch_events(&mut self) {
        self.watch = Some(Box::new(EventWatch::new(self.nodes.len())));
    }

    fn reseed(&mut self, seed: Seed) {
        self.spec.seed = seed;
        self.network.reseed(seed);
        self.disks.reseed(seed);
        for (node, boots) in self.nodes.iter_mut().zip(&mut self.boots) {
            [node.entropy, *boots] =
                ["node", "boots"].map(|it| seed.stream(&format!("{it} {}", node.id)));
        }
    }

    fn places(&self) -> Vec<(String, u64)> {
        self.places()
    }

    fn keep_trace(&mut self, window_ns: (u64, u64)) {
        self.keep_trace(window_ns);
    }

    fn take_trace(&mut self) -> Option<Trace> {
        self.take_trace()
    }
}
