//! Finds events in the packets between nodes: new connections and large transfers.
//! Also records the sequences of message sizes, which stand in for the types of the messages.

use crate::events::{Event, EventHub};
use crate::links::NodeId;
use std::sync::Arc;

/// A transfer is large if one link carries so much within this time.
const LARGE_BYTES: usize = 32 << 10;
const WINDOW_NS: u64 = 10_000_000;

/// Sequences of message sizes are hashed to so many bits, which bounds their number.
const SEQUENCE_BITS: u32 = 12;

/// The size of a larger message says more about its values than about its type.
const CONTROL_BYTES_MAX: usize = 256;

#[derive(Debug)]
pub struct TrafficWatch {
    hub: Arc<EventHub>,
    nodes: usize,
    /// For each directed link, when its window began and the bytes since.
    windows: Vec<(u64, usize)>,
    /// For each node and peer, the direction and size class of the last messages, a byte each.
    recent_messages: Vec<u32>,
    seen_sequences: Vec<bool>,
}

impl TrafficWatch {
    pub fn new(hub: Arc<EventHub>, nodes: usize) -> Self {
        Self {
            hub,
            nodes,
            windows: vec![(0, 0); nodes * nodes],
            recent_messages: vec![0; nodes * nodes],
            seen_sequences: vec![false; 1 << SEQUENCE_BITS],
        }
    }

    /// Records a packet by the port that it opens, if any, and the length of its data. `from` and
    /// `to` are positions of the switch, of which the last is the clients'.
    pub fn observe(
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
        if length > 0 {
            // Two classes for each doubling, since numbers in a message change its size a little.
            let size_class = length.min(CONTROL_BYTES_MAX).pow(2).ilog2() + 1;
            self.extend_sequence(from * self.nodes + to, 2 * size_class);
            self.extend_sequence(to * self.nodes + from, 2 * size_class + 1);
        }
    }

    fn extend_sequence(&mut self, link: usize, symbol: u32) {
        let recent = &mut self.recent_messages[link];
        // The number of like messages in a row depends on the load.
        if *recent & 0xff == symbol {
            return;
        }
        *recent = (*recent << 8 | symbol) & 0xff_ffff;
        let hash = recent.wrapping_mul(0x9e37_79b1) >> (u32::BITS - SEQUENCE_BITS);
        if !std::mem::replace(&mut self.seen_sequences[hash as usize], true) {
            self.hub.add_message_sequence(hash as u16);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, EventHub, NodeId, TrafficWatch, WINDOW_NS};

    #[test]
    fn message_sequences_depend_on_sizes_and_not_on_nodes() {
        let exchange = |from, to, reply_bytes| {
            let hub = Arc::new(EventHub::default());
            let mut watch = TrafficWatch::new(Arc::clone(&hub), 3);
            watch.observe((from, to), 0, None, 100);
            watch.observe((to, from), 0, None, reply_bytes);
            hub.message_sequences()
        };
        assert_eq!(exchange(0, 1, 20), exchange(2, 0, 21));
        assert_ne!(exchange(0, 1, 20), exchange(0, 1, 60));
    }

    #[test]
    fn a_burst_between_nodes_is_a_transfer_and_a_steady_stream_is_not() {
        let hub = Arc::new(EventHub::default());
        hub.node_is_ready(NodeId(1));
        let mut watch = TrafficWatch::new(Arc::clone(&hub), 2);
        for step in 0..100 {
            watch.observe((0, 1), step * WINDOW_NS / 4, None, 1500);
            watch.observe((2, 1), 0, None, 1500);
        }
        assert_eq!(hub.counts(), []);
        (0..100).for_each(|_| watch.observe((0, 1), 100 * WINDOW_NS, None, 1500));
        assert_eq!(hub.counts().iter().map(|count| count.times).collect::<Vec<_>>(), [1]);
    }
}
