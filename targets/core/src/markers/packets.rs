//! Finds markers in packets, also where one spans several. Pure.

use crate::connections::TcpSegment;
use checkers_core::value_path::marker::{DIGITS, Marker, leading_digits, trailing_digits};
use checkers_core::value_path::trace::{Action, Trace, TraceEvent};
use rustc_hash::FxHashMap;
use std::net::SocketAddr;

/// Beyond so many, the edges that wait for their neighbors are forgotten.
const EDGES_MAX: usize = 1 << 16;

/// Where on its link a packet is seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Passage {
    Entry,
    Exit,
}

/// A position in one direction of a connection. Simulated segments are in order, and have none.
type Seam = (Passage, SocketAddr, SocketAddr, Option<u32>);

#[derive(Debug, Default)]
pub struct PacketMarkers {
    pub trace: Trace,
    /// The digits before a position, and those after it.
    tails: FxHashMap<Seam, Vec<u8>>,
    heads: FxHashMap<Seam, Vec<u8>>,
}

impl PacketMarkers {
    pub fn observe_segment(
        &mut self,
        passage: Passage,
        link: (usize, usize),
        time_ns: u64,
        segment: &TcpSegment<'_>,
    ) {
        if !segment.payload.is_empty() {
            let markers = self.find_in_stream(passage, segment);
            self.record(passage, link, time_ns, markers);
        }
        let action = match segment {
            _ if passage == Passage::Exit => return,
            TcpSegment { opens: true, to, .. } => Action::Connected { to: link.1, port: to.port() },
            _ if segment.resets || segment.finishes => {
                Action::Closed { peer: link.1, is_reset: segment.resets }
            }
            _ => return,
        };
        self.trace.push(TraceEvent { time_ns, node: link.0, action, markers: Vec::new() });
    }

    pub fn observe_datagram(
        &mut self,
        passage: Passage,
        link: (usize, usize),
        time_ns: u64,
        payload: &[u8],
    ) {
        self.record(passage, link, time_ns, Marker::find_in(payload));
    }

    fn record(
        &mut self,
        passage: Passage,
        (from, to): (usize, usize),
        time_ns: u64,
        markers: Vec<Marker>,
    ) {
        let (node, action) = match passage {
            _ if markers.is_empty() => return,
            Passage::Entry => (from, Action::Sent { to }),
            Passage::Exit => (to, Action::Delivered { from }),
        };
        self.trace.push(TraceEvent { time_ns, node, action, markers });
    }

    /// A marker belongs to the segment that completes it, whichever of its parts comes last.
    fn find_in_stream(&mut self, passage: Passage, segment: &TcpSegment<'_>) -> Vec<Marker> {
        let TcpSegment { from, to, sequence, payload, .. } = *segment;
        let seam = |offset: isize| {
            (passage, from, to, sequence.map(|it| it.wrapping_add_signed(offset as i32)))
        };
        let before = self.tails.remove(&seam(0)).unwrap_or_default();
        let after = self.heads.remove(&seam(payload.len().cast_signed())).unwrap_or_default();
        let joined = [&before, payload, &after].concat();
        if self.tails.len() + self.heads.len() > EDGES_MAX {
            (self.tails, self.heads) = Default::default();
        }
        // An edge that is shorter than it could be may be the whole of a short neighbor.
        let (head, tail) = (leading_digits(&joined), trailing_digits(&joined));
        if !head.is_empty() && sequence.is_some() && before.len() < DIGITS - 1 {
            self.heads.insert(seam(-before.len().cast_signed()), head.to_vec());
        }
        if !tail.is_empty() && after.len() < DIGITS - 1 {
            self.tails.insert(seam((payload.len() + after.len()).cast_signed()), tail.to_vec());
        }
        Marker::find_in(&joined)
    }
}

#[cfg(test)]
mod tests {
    use super::{Marker, PacketMarkers, Passage, TcpSegment};
    use crate::seed::Seed;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn each_marker_is_found_once_however_a_stream_is_cut_and_reordered(
            seed: u64, first in prop::option::of(u32::MAX - 300..), gap in "[a0]{0,2}",
        ) {
            let markers = Vec::from_iter((0..20).filter_map(|it| Marker::new(3, it)));
            let text = String::from_iter(markers.iter().map(|it| format!("{}{gap}", it.number())));
            let (mut stream, mut ranges, mut start) = (Seed(seed).stream("cuts"), Vec::new(), 0);
            while start < text.len() {
                let end = text.len().min(start + stream.spread(1, 60) as usize);
                ranges.push(std::mem::replace(&mut start, end)..end);
            }
            if first.is_some() {
                stream.shuffle(&mut ranges);
            }
            let (mut packets, to) = (PacketMarkers::default(), "10.0.0.1:1".parse().unwrap());
            for range in ranges {
                let sequence = first.map(|it| it.wrapping_add(range.start as u32));
                let segment = TcpSegment {
                    from: to,
                    to,
                    opens: false,
                    finishes: false,
                    resets: false,
                    sequence,
                    acknowledgment: None,
                    payload: &text.as_bytes()[range],
                };
                packets.observe_segment(Passage::Exit, (0, 1), 0, &segment);
            }
            let events = packets.trace.events.into_iter();
            let mut found = Vec::from_iter(events.flat_map(|it| it.markers));
            found.sort();
            prop_assert_eq!(found, markers);
        }
    }
}
