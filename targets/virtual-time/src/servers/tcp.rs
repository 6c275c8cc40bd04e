//! Reliable, ordered delivery of segments over links that lose and reorder them. Pure.
//!
//! A lost segment is sent again after a timeout, and holds up those behind it. Acknowledgements are
//! not simulated, so data still flows over a link whose opposite direction is cut. Datagrams pass
//! as the link lets them, and so do lines, except that they are never duplicated.

use crate::virtual_time::{Content, Segment};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddrV4;
use targets_core::sim::network::{Arrival, Network, Transport};
use targets_core::sim::queue::{Queue, Ticket, What};

/// The timeout doubles, as in Linux. It stops sooner, so that the time a cluster needs to recover
/// is its own.
const RETRY_NS_MIN: u64 = 200_000_000;
const RETRY_NS_MAX: u64 = 1_600_000_000;

const HEADER_BYTES: usize = 66;

/// One direction of a connection: from where, and to where.
pub(super) type Direction = (SocketAddrV4, SocketAddrV4);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Lost,
    /// With the number of the transmission.
    UnderWay(u64),
    Arrived,
}

/// The segments of one direction that were not delivered yet.
#[derive(Debug)]
struct Flow {
    link: (usize, usize),
    segments: VecDeque<(Stage, Segment)>,
    retry: Option<Ticket>,
    retry_ns: u64,
}

/// What a trace may show of a transmission.
#[derive(Debug)]
pub(super) enum Transmission<'a> {
    Sent { id: u64, link: (usize, usize), segment: &'a Segment },
    Arrived { id: u64 },
    Lost { id: u64, why: &'static str },
}

/// The time, the plans, and who watches.
pub(super) struct Moment<'a> {
    pub(super) now_ns: u64,
    pub(super) queue: &'a mut Queue,
    pub(super) observe: &'a mut dyn FnMut(Transmission<'_>),
}

#[derive(Debug)]
pub(super) struct Tcp {
    /// It carries datagrams and lines. The segments of connections stay in their flows.
    pub(super) network: Network<Option<Segment>>,
    flows: BTreeMap<Direction, Flow>,
    under_way: BTreeMap<u64, Direction>,
    retries: BTreeMap<Ticket, Direction>,
    /// The hosts that neither send nor receive.
    without_power: BTreeSet<usize>,
}

impl Tcp {
    pub(super) fn new(network: Network<Option<Segment>>) -> Self {
        let (flows, under_way, retries, without_power) = Default::default();
        Self { network, flows, under_way, retries, without_power }
    }

    /// Makes a host silent. What it has not delivered yet is lost, and its peers keep sending.
    pub(super) fn power_off(&mut self, host: usize) {
        self.without_power.insert(host);
        self.flows.retain(|_, flow| flow.link.0 != host);
    }

    pub(super) fn power_on(&mut self, host: usize) {
        self.without_power.remove(&host);
    }

    /// `link` holds the positions of both hosts.
    pub(super) fn send(&mut self, moment: &mut Moment<'_>, link: (usize, usize), segment: Segment) {
        if self.without_power.contains(&link.0) {
            return;
        }
        if let Content::Datagram(_) | Content::Line(_) = segment.content {
            let (id, bytes) =
                (self.network.next_id(), HEADER_BYTES + segment.content.payload().len());
            (moment.observe)(Transmission::Sent { id, link, segment: &segment });
            let is_line = matches!(segment.content, Content::Line(_));
            let transport = if is_line { Transport::Stream } else { Transport::Datagram };
            let cargo = (id, transport, Some(segment));
            if let Err(loss) =
                self.network.send_bytes(moment.queue, moment.now_ns, link, cargo, bytes)
            {
                (moment.observe)(Transmission::Lost { id, why: loss.why() });
            }
            return;
        }
        let direction = (segment.from, segment.to);
        let new = || Flow { link, segments: VecDeque::new(), retry: None, retry_ns: RETRY_NS_MIN };
        let flow = self.flows.entry(direction).or_insert_with(new);
        // An attempt to connect that was given up leaves no trace.
        if let (Some((Stage::Lost, first)), Content::Reset) =
            (flow.segments.front(), &segment.content)
            && first.content == Content::Open
        {
            self.flows.remove(&direction);
            return;
        }
        flow.segments.push_back((Stage::Lost, segment));
        // Behind a loss, a sender waits for the timeout.
        if flow.retry.is_none() {
            let last = flow.segments.len() - 1;
            self.transmit(moment, direction, last);
        }
    }

    /// Sends a line that no link fault touches.
    pub(super) fn send_unharmed(
        &mut self,
        moment: &mut Moment<'_>,
        link: (usize, usize),
        segment: Segment,
    ) {
        let id = self.network.next_id();
        (moment.observe)(Transmission::Sent { id, link, segment: &segment });
        self.network.send_beside(moment.queue, moment.now_ns, link, (id, Some(segment)));
    }

    /// Sends the lost segments from this position on, until one is lost again.
    fn transmit(&mut self, moment: &mut Moment<'_>, direction: Direction, from: usize) {
        let Some(flow) = self.flows.get_mut(&direction) else { return };
        for (stage, segment) in flow.segments.range_mut(from..).filter(|it| it.0 == Stage::Lost) {
            let (id, link) = (self.network.next_id(), flow.link);
            let length = segment.content.payload().len();
            (moment.observe)(Transmission::Sent { id, link, segment });
            let (cargo, bytes) = ((id, Transport::Stream, None), HEADER_BYTES + length);
            if let Err(loss) =
                self.network.send_bytes(moment.queue, moment.now_ns, link, cargo, bytes)
            {
                (moment.observe)(Transmission::Lost { id, why: loss.why() });
                return self.plan_retry(moment, direction);
            }
            *stage = Stage::UnderWay(id);
            self.under_way.insert(id, direction);
        }
    }

    fn plan_retry(&mut self, moment: &mut Moment<'_>, direction: Direction) {
        let Some(flow) = self.flows.get_mut(&direction).filter(|it| it.retry.is_none()) else {
            return;
        };
        let ticket = moment.queue.plan(moment.now_ns + flow.retry_ns, What::Retransmission);
        (flow.retry, flow.retry_ns) = (Some(ticket), (2 * flow.retry_ns).min(RETRY_NS_MAX));
        self.retries.insert(ticket, direction);
    }

    pub(super) fn retransmit(&mut self, moment: &mut Moment<'_>, ticket: Ticket) {
        let Some(direction) = self.retries.remove(&ticket) else { return };
        if self
            .flows
            .get_mut(&direction)
            .and_then(|it| it.retry.take_if(|it| *it == ticket))
            .is_some()
        {
            self.transmit(moment, direction, 0);
        }
    }

    /// Gives the link of a transmission that has come out of it, and what can be delivered now.
    pub(super) fn arrive(
        &mut self,
        moment: &mut Moment<'_>,
        flight: u32,
        ticket: Ticket,
    ) -> Option<((usize, usize), Vec<Segment>)> {
        let (id, stage) = match self.network.arrive(flight, ticket) {
            Arrival::Nothing => return None,
            Arrival::Lost { id, loss } => {
                (moment.observe)(Transmission::Lost { id, why: loss.why() });
                (id, Stage::Lost)
            }
            Arrival::Here { id, to, .. } if self.without_power.contains(&to) => {
                (moment.observe)(Transmission::Lost { id, why: "its receiver has no power" });
                (id, Stage::Lost)
            }
            Arrival::Here { id, from, to, cargo } => {
                (moment.observe)(Transmission::Arrived { id });
                if let Some(datagram) = cargo {
                    return Some(((from, to), vec![datagram]));
                }
                (id, Stage::Arrived)
            }
        };
        let direction = self.under_way.remove(&id)?;
        let flow = self.flows.get_mut(&direction)?;
        flow.segments.iter_mut().find(|it| it.0 == Stage::UnderWay(id))?.0 = stage;
        if stage == Stage::Lost {
            self.plan_retry(moment, direction);
            return None;
        }
        let in_order =
            std::iter::from_fn(|| flow.segments.pop_front_if(|it| it.0 == Stage::Arrived));
        let delivered = (flow.link, in_order.map(|(_, segment)| segment).collect());
        flow.retry_ns = RETRY_NS_MIN;
        if flow.segments.is_empty() {
            self.flows.remove(&direction);
        }
        Some(delivered)
    }
}

#[cfg(test)]
mod tests {
    use super::{Content, Moment, Network, Queue, Segment, Tcp, What};
    use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
    use targets_core::seed::Seed;

    /// What arrives of the numbers 0 to 30, sent a millisecond apart.
    fn transfer(seed: u64) -> Vec<Content> {
        let (mut tcp, mut queue) =
            (Tcp::new(Network::new(2, (100, 400), Seed(seed))), Queue::default());
        let (from, to) = ("10.0.0.1:1".parse().unwrap(), "10.0.0.2:2".parse().unwrap());
        let (ppm, mut delivered) = (200_000, Vec::new());
        let bad = Link {
            loss_ppm: ppm,
            duplicate_ppm: ppm,
            reorder_ppm: ppm,
            corrupt_ppm: ppm,
            delay_us: 5000,
            ..Link::default()
        };
        for number in 0..=30_u8 {
            let (now_ns, mut matrix) = (u64::from(number) * 1_000_000, LinkMatrix::clear(2));
            let [one, other] = [0, 1].map(|node| Endpoint::Node(NodeId(node)));
            *matrix.link_mut(one, other) = Link { drop: (10..15).contains(&number), ..bad };
            tcp.network.set(&mut queue, &matrix, now_ns);
            let segment = Segment { from, to, content: Content::Data(vec![number]) };
            tcp.send(
                &mut Moment { now_ns, queue: &mut queue, observe: &mut |_| {} },
                (0, 1),
                segment,
            );
            while let Some(due) =
                queue.next(if number == 30 { u64::MAX } else { now_ns + 1_000_000 })
            {
                let moment =
                    &mut Moment { now_ns: due.at_ns, queue: &mut queue, observe: &mut |_| {} };
                match due.what {
                    What::Arrival { flight } => delivered.extend(
                        tcp.arrive(moment, flight, due.ticket).into_iter().flat_map(|it| it.1),
                    ),
                    _ => tcp.retransmit(moment, due.ticket),
                }
            }
        }
        assert!(tcp.flows.is_empty() && tcp.under_way.is_empty());
        delivered.into_iter().map(|segment| segment.content).collect()
    }

    proptest::proptest! {
        #[test]
        fn a_stream_arrives_once_and_in_order_over_a_bad_link_that_is_cut_for_a_while(seed: u64) {
            let sent = (0..=30).map(|number| Content::Data(vec![number]));
            assert_eq!(transfer(seed), Vec::from_iter(sent));
        }
    }
}
