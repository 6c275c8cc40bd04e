//! Notices that something outside of the cluster, such as a proxy, carries the data of a node
//! across a cut. Pure.
//!
//! Both sides of a cut may use the same database, so contact with an outsider shows nothing. A
//! relay shows in a flow that brings a node nothing but data which only the other side has sent.

use crate::ip_packet::{Flow, IpPacket};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Shorter data, and fewer different pieces, may be equal by chance.
const DATA_BYTES_MIN: usize = 4;
const PIECES_MIN: usize = 3;

/// How much is remembered during one cut.
const PIECES_MAX: usize = 1 << 18;
const FLOWS_MAX: usize = 1 << 14;
const PIECES_OF_FLOW_MAX: usize = 64;

/// Nodes, with a bit for each position.
pub(super) type NodeSet = u64;

/// What nodes have exchanged with outsiders. A tap may hear an arrival before another one has heard
/// its cause, so nothing is decided until the end.
#[derive(Debug, Default)]
pub(super) struct Relays {
    /// By the hash of a piece of data, who has sent it and who has received it.
    pieces: HashMap<u64, (NodeSet, NodeSet)>,
    /// By receiver and flow, its first pieces, and the nodes whose links to the receiver were cut.
    arrivals: BTreeMap<(usize, Flow), (Vec<u64>, NodeSet)>,
}

impl Relays {
    pub(super) fn note_sent(&mut self, from: usize, packet: &IpPacket<'_>) {
        if let Some((_, (senders, _))) = self.piece_of(packet) {
            *senders |= 1 << from;
        }
    }

    pub(super) fn note_arrival(&mut self, to: usize, cut_off: NodeSet, packet: &IpPacket<'_>) {
        let Some((piece, (_, receivers))) = self.piece_of(packet) else { return };
        *receivers |= 1 << to;
        if let Some(flow) =
            packet.flow().filter(|_| cut_off != 0 && self.arrivals.len() < FLOWS_MAX)
        {
            let (pieces, _) = self.arrivals.entry((to, flow)).or_insert((Vec::new(), cut_off));
            pieces.extend((pieces.len() < PIECES_OF_FLOW_MAX).then_some(piece));
        }
    }

    fn piece_of(&mut self, packet: &IpPacket<'_>) -> Option<(u64, &mut (NodeSet, NodeSet))> {
        let data = packet.payload().filter(|it| it.len() >= DATA_BYTES_MIN)?;
        let mut hasher = DefaultHasher::new();
        data.hash(&mut hasher);
        let piece = hasher.finish();
        (self.pieces.len() < PIECES_MAX).then(|| (piece, self.pieces.entry(piece).or_default()))
    }

    /// The links whose data was relayed, each with a flow that has brought it.
    pub(super) fn crossings(&self) -> BTreeMap<(usize, usize), Flow> {
        let mut relayed = BTreeMap::<_, (BTreeSet<u64>, Flow)>::new();
        for (&(to, flow), (pieces, cut_off)) in &self.arrivals {
            for from in (0..NodeSet::BITS as usize).filter(|from| cut_off & 1 << from != 0) {
                let forwarded = pieces.iter().take_while(|it| self.pieces[*it].0 & 1 << from != 0);
                // Otherwise the outsider may be answering the receiver, or be the origin itself.
                let is_only_from_sender = |piece: &&u64| {
                    let (senders, receivers) = self.pieces[*piece];
                    senders & 1 << to == 0 && receivers & 1 << from == 0
                };
                for piece in forwarded.filter(is_only_from_sender) {
                    relayed.entry((from, to)).or_insert((BTreeSet::new(), flow)).0.insert(*piece);
                }
            }
        }
        relayed.retain(|_, (pieces, _)| pieces.len() >= PIECES_MIN);
        relayed.into_iter().map(|(link, (_, flow))| (link, flow)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{IpPacket, Relays};
    use crate::ip_packet::UDP;

    /// Each step is a node, whether it sends or receives, and the data. All links are cut.
    fn relayed_links(steps: impl Fn(u8) -> Vec<(usize, bool, String)>) -> Vec<(usize, usize)> {
        let mut relays = Relays::default();
        for (node, sends, data) in (0..5).flat_map(steps) {
            let (address, transport) = ([10, 0, 0, 9].into(), [&[0; 8], data.as_bytes()].concat());
            let packet = IpPacket {
                source: address,
                destination: address,
                protocol: UDP,
                transport: &transport,
            };
            match sends {
                true => relays.note_sent(node, &packet),
                false => relays.note_arrival(node, 0b11 & !(1 << node), &packet),
            }
        }
        relays.crossings().into_keys().collect()
    }

    #[test]
    fn a_proxy_is_a_relay_and_a_shared_service_is_not() {
        let beat = |round: u8| format!("beat {round}");
        assert_eq!(relayed_links(|it| vec![(1, false, beat(it)), (0, true, beat(it))]), [(0, 1)]);
        let database =
            |it| vec![(0, true, beat(it)), (1, false, format!("row {it}")), (1, false, beat(it))];
        assert_eq!(relayed_links(database), []);
        let echo = |it| vec![(0, true, beat(it)), (1, true, beat(it)), (1, false, beat(it))];
        assert_eq!(relayed_links(echo), []);
        let broadcast = |it| vec![(0, false, beat(it)), (0, true, beat(it)), (1, false, beat(it))];
        assert_eq!(relayed_links(broadcast), []);
    }
}
