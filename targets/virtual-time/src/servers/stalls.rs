//! The active faults that stall threads, and what each has hit.

use super::ServerWorld;
use crate::virtual_time::Action;
use targets_core::connections::Hits;
use targets_core::links::NodeId;

const RECORDED_MAX: usize = 1000;

#[derive(Debug)]
pub(super) struct StallFault {
    nodes: Vec<NodeId>,
    count: u64,
    recorded: Vec<(u64, String)>,
}

impl ServerWorld {
    pub(super) fn begin_stalls(&mut self, id: u32, nodes: &[NodeId], seed: u64) {
        self.stalls.insert(id, StallFault { nodes: nodes.into(), count: 0, recorded: Vec::new() });
        for node in nodes {
            self.act(node.0.into(), Action::Stall(Some(seed ^ u64::from(node.0))));
        }
    }

    pub(super) fn record_stall(&mut self, node: NodeId, text: &str) {
        self.trace_node(node, format_args!("{text}"));
        for fault in self.stalls.values_mut().filter(|it| it.nodes.contains(&node)) {
            fault.count += 1;
            if fault.recorded.len() < RECORDED_MAX {
                fault.recorded.push((self.now_ns, format!("on {node}, {text}")));
            }
        }
    }

    /// Nothing if the fault is of another kind.
    pub(super) fn end_stalls(&mut self, id: u32) -> Option<Hits> {
        let StallFault { nodes, count, recorded } = self.stalls.remove(&id)?;
        for node in nodes {
            if self.stalls.values().all(|it| !it.nodes.contains(&node)) {
                self.act(node.0.into(), Action::Stall(None));
            }
        }
        let hit = |(time_ns, text): (u64, String)| ((self.now_ns - time_ns) / 1000, text);
        Some(Hits::new(count, recorded.into_iter().map(hit)))
    }
}
