//! Finds events in the packets between nodes: new connections and large transfers.

use super::packet::opened_port;
use crate::events::{Event, EventHub};
use crate::links::NodeId;
use std::sync::Arc;

/// A transfer is large if one link carries so much within this time.
const LARGE_BYTES: usize = 32 << 10;
const WINDOW_NS: u64 = 10_000_000;

#[derive(Debug)]
pub(crate) struct TrafficWatch {
    hub: Arc<EventHub>,
    nodes: usize,
    /// For each directed link, when its window began and the bytes since.
    windows: Vec<(u64, usize)>,
}

impl TrafficWatch {
    pub(crate) fn new(hub: Arc<EventHub>, nodes: usize) -> Self {
        Self { hub, nodes, windows: vec![(0, 0); nodes * nodes] }
    }

    /// `from` and `to` are positions of the switch, of which the last is the clients'.
    pub(super) fn inspect(&mut self, from: usize, to: usize, now_ns: u64, packet: &[u8]) {
        self.observe((from, to), now_ns, opened_port(packet), packet.len());
    }

    /// The same for a packet that is known by the port that it opens, if any, and its length.
    pub(crate) fn observe(
        &mut self,
        (from, to): (usize, usize),
        now_ns: u64,
        opened_port: Option<u16>,
        length: usize,
    ) {
        if from.max(to) >= self.nodes {
            return;
        }
        if let Some(port) = opened_port {
            self.hub.observe(NodeId(from as u8), &Event::Connection { port });
        }
        let (began_ns, bytes) = &mut self.windows[from * self.nodes + to];
        if now_ns > *began_ns + WINDOW_NS {
            (*began_ns, *bytes) = (now_ns, 0);
        }
        if *bytes < LARGE_BYTES && *bytes + length >= LARGE_BYTES {
            self.hub.observe(NodeId(to as u8), &Event::Transfer);
        }
        *bytes += length;
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, EventHub, NodeId, TrafficWatch, WINDOW_NS};

    #[test]
    fn a_burst_between_nodes_is_a_transfer_and_a_steady_stream_is_not() {
        let hub = Arc::new(EventHub::default());
        hub.node_is_ready(NodeId(1));
        let mut watch = TrafficWatch::new(Arc::clone(&hub), 2);
        for step in 0..100 {
            watch.inspect(0, 1, step * WINDOW_NS / 4, &[0; 1500]);
            watch.inspect(2, 1, 0, &[0; 1500]);
        }
        assert_eq!(hub.counts(), []);
        (0..100).for_each(|_| watch.inspect(0, 1, 100 * WINDOW_NS, &[0; 1500]));
        assert_eq!(hub.counts().iter().map(|count| count.times).collect::<Vec<_>>(), [1]);
    }
}
