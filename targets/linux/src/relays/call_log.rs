//! Sorts the packets of one network namespace into requests and answers. Pure.

use super::exchange::{Exchange, opening};
use crate::ip_packet::{Flow, IpPacket, TCP};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// Beyond so many requests, the oldest are forgotten.
const EXCHANGES_MAX: usize = 1 << 16;
/// The same for each call from a peer, so that replication does not crowd out everything else.
const EXCHANGES_OF_PEER_MAX: usize = 256;

const FIN: u8 = 0x01;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;

/// The requests on one connection, or between two UDP ports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// From the caller to the callee.
    pub flow: Flow,
    /// Whether the callee is in the namespace that was watched.
    pub is_incoming: bool,
    pub(super) exchanges: VecDeque<Exchange>,
}

impl Call {
    /// Translates its times to a clock that is so far ahead.
    pub fn shift(&mut self, by_ns: i64) {
        for exchange in &mut self.exchanges {
            exchange.sent_ns = exchange.sent_ns.saturating_add_signed(by_ns);
            exchange.ended_ns = exchange.ended_ns.map(|it| it.saturating_add_signed(by_ns));
        }
    }
}

/// Which calls of a namespace may belong to a relay.
#[derive(Debug, Default)]
pub struct Scope {
    /// The addresses whose packets obey the links.
    pub peers: BTreeSet<IpAddr>,
    /// Nothing if all of the namespace belongs to one party.
    pub shared_host: Option<SharedHost>,
}

/// A host on which other programs run beside the node. Only the cluster's ports obey the links.
#[derive(Debug)]
pub struct SharedHost {
    /// Those of this node. They count as listening although the kernel may only forward them.
    pub own_ports: BTreeSet<u16>,
    pub ports_of_all_nodes: BTreeSet<u16>,
}

impl Scope {
    fn includes(&self, Flow { from, to, .. }: Flow, is_incoming: bool) -> bool {
        let other_end = if is_incoming { from.ip() } else { to.ip() };
        let is_local = from.ip() == to.ip() || from.ip().is_loopback() || to.ip().is_loopback();
        let is_of_peer = self.peers.contains(&other_end);
        match &self.shared_host {
            None => !is_local && !is_of_peer,
            // The host of a peer may have a proxy too.
            Some(host) if is_incoming => host.own_ports.contains(&to.port()),
            Some(host) => {
                !(is_local || is_of_peer) || !host.ports_of_all_nodes.contains(&to.port())
            }
        }
    }
}

/// A flow from a caller, and whether it is incoming. A local call is seen at both of its ends.
type CallKey = (Flow, bool);

#[derive(Debug)]
pub(super) struct CallLog {
    /// Where TCP connections are accepted.
    listening_ports: BTreeSet<u16>,
    /// What the kernel gives to the UDP sockets of clients.
    ephemeral_ports: RangeInclusive<u16>,
    scope: Scope,
    calls: BTreeMap<CallKey, VecDeque<Exchange>>,
    /// The call of each exchange, oldest first.
    order: VecDeque<CallKey>,
}

impl CallLog {
    pub(super) fn new(
        mut listening_ports: BTreeSet<u16>,
        ephemeral_ports: RangeInclusive<u16>,
        scope: Scope,
    ) -> Self {
        listening_ports.extend(scope.shared_host.iter().flat_map(|it| &it.own_ports));
        let (calls, order) = Default::default();
        Self { listening_ports, ephemeral_ports, scope, calls, order }
    }

    pub(super) fn record(&mut self, packet: &IpPacket<'_>, is_incoming: bool, at_ns: u64) {
        let Some(flow) = packet.flow() else { return };
        let own_port = if is_incoming { flow.to.port() } else { flow.from.port() };
        let is_tcp = flow.protocol == TCP;
        let flags = packet.transport.get(13).filter(|_| is_tcp).copied().unwrap_or(0);
        if !is_incoming && flags & (SYN | ACK) == SYN | ACK {
            self.listening_ports.insert(own_port);
        }
        let data = packet.payload().filter(|it| !it.is_empty());
        if data.is_some() || flags & (FIN | RST) != 0 {
            let reverse = Flow { from: flow.to, to: flow.from, ..flow };
            self.end_waits((reverse, !is_incoming), data, at_ns);
        }
        let is_request = match is_tcp {
            true => is_incoming == self.listening_ports.contains(&own_port),
            // A server's UDP port is also the one from which it gossips.
            false => !is_incoming || !self.ephemeral_ports.contains(&own_port),
        };
        if let Some(data) = data.filter(|_| is_request && self.scope.includes(flow, is_incoming)) {
            self.add((flow, is_incoming), Exchange::new(at_ns, data));
        }
    }

    fn add(&mut self, key: CallKey, exchange: Exchange) {
        let (flow, is_incoming) = key;
        let exchanges = self.calls.entry(key).or_default();
        exchanges.push_back(exchange);
        if exchanges.len() > EXCHANGES_OF_PEER_MAX
            && is_incoming
            && self.scope.peers.contains(&flow.from.ip())
        {
            exchanges.pop_front();
            return;
        }
        self.order.push_back(key);
        if self.order.len() > EXCHANGES_MAX
            && let Some(oldest) = self.order.pop_front()
            && let Some(exchanges) = self.calls.get_mut(&oldest)
        {
            exchanges.pop_front();
            if exchanges.is_empty() {
                self.calls.remove(&oldest);
            }
        }
    }

    fn end_waits(&mut self, key: CallKey, data: Option<&[u8]>, at_ns: u64) {
        let Some(exchanges) = self.calls.get_mut(&key) else { return };
        let answer = data.map(opening);
        for waiting in exchanges.iter_mut().rev().take_while(|it| it.ended_ns.is_none()) {
            waiting.ended_ns = Some(at_ns);
            waiting.answer = answer;
        }
    }

    /// The calls since this was last asked.
    pub(super) fn take(&mut self) -> Vec<Call> {
        self.order.clear();
        let calls = std::mem::take(&mut self.calls).into_iter();
        calls
            .map(|((flow, is_incoming), exchanges)| Call { flow, is_incoming, exchanges })
            .collect()
    }
}
