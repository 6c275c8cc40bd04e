//! Sorts the packets of one network namespace into requests and answers. Pure.

use super::periods::Periods;
use crate::ip_packet::{Flow, IpPacket, TCP};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// Further calls are told apart without the caller's port.
const CALLS_MAX: usize = 1 << 14;
/// Beyond so many, neighbouring periods are joined. That can invent a relay, but not hide one.
const PERIODS_MAX: usize = 1 << 18;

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
    /// When the caller has sent data.
    pub(super) requests: Periods,
    /// From each request until the next data or the end from the callee.
    pub(super) waits: Periods,
}

impl Call {
    /// Translates its times to a clock that is so far ahead.
    pub fn shift(&mut self, by_ns: i64) {
        self.requests.shift(by_ns);
        self.waits.shift(by_ns);
    }
}

#[derive(Debug)]
struct OpenCall {
    call: Call,
    waiting_since: Option<u64>,
}

#[derive(Debug)]
pub(super) struct CallLog {
    /// Where TCP connections are accepted.
    listening_ports: BTreeSet<u16>,
    /// What the kernel gives to the UDP sockets of clients.
    ephemeral_ports: RangeInclusive<u16>,
    /// The peers whose packets obey the links.
    ignored_peers: BTreeSet<IpAddr>,
    calls: BTreeMap<Flow, OpenCall>,
    /// At least the number of periods in `calls`.
    periods: usize,
}

impl CallLog {
    pub(super) fn new(
        listening_ports: BTreeSet<u16>,
        ephemeral_ports: RangeInclusive<u16>,
        ignored_peers: BTreeSet<IpAddr>,
    ) -> Self {
        Self { listening_ports, ephemeral_ports, ignored_peers, calls: BTreeMap::new(), periods: 0 }
    }

    pub(super) fn record(&mut self, packet: &IpPacket<'_>, is_incoming: bool, at_ns: u64) {
        let Some(flow) = packet.flow() else { return };
        let (own, peer) = if is_incoming { (flow.to, flow.from) } else { (flow.from, flow.to) };
        if self.ignored_peers.contains(&peer.ip()) {
            return;
        }
        let is_tcp = flow.protocol == TCP;
        let flags = packet.transport.get(13).filter(|_| is_tcp).copied().unwrap_or(0);
        if !is_incoming && flags & (SYN | ACK) == SYN | ACK {
            self.listening_ports.insert(own.port());
        }
        let has_data = packet.payload().is_some_and(|it| !it.is_empty());
        if has_data || flags & (FIN | RST) != 0 {
            self.record_answer(Flow { from: flow.to, to: flow.from, ..flow }, at_ns);
        }
        let is_request = match is_tcp {
            true => is_incoming == self.listening_ports.contains(&own.port()),
            // A server's UDP port is also the one from which it gossips.
            false => !is_incoming || !self.ephemeral_ports.contains(&own.port()),
        };
        if has_data && is_request {
            self.record_request(flow, is_incoming, at_ns);
        }
    }

    fn record_request(&mut self, flow: Flow, is_incoming: bool, at_ns: u64) {
        let flow = self.key_of(flow);
        let open = self.calls.entry(flow).or_insert_with(|| {
            let (requests, waits) = Default::default();
            OpenCall { call: Call { flow, is_incoming, requests, waits }, waiting_since: None }
        });
        open.call.requests.push(at_ns, at_ns);
        open.waiting_since.get_or_insert(at_ns);
        // One for the request, and one for the wait that it may have begun.
        self.periods += 2;
        if self.periods > PERIODS_MAX {
            self.coarsen();
        }
    }

    fn record_answer(&mut self, flow: Flow, at_ns: u64) {
        let flow = self.key_of(flow);
        if let Some(open) = self.calls.get_mut(&flow) {
            open.end_wait(at_ns);
        }
    }

    fn key_of(&self, mut flow: Flow) -> Flow {
        if self.calls.len() >= CALLS_MAX && !self.calls.contains_key(&flow) {
            flow.from.set_port(0);
        }
        flow
    }

    fn coarsen(&mut self) {
        self.periods = 0;
        for OpenCall { call, .. } in self.calls.values_mut() {
            call.requests.coarsen();
            call.waits.coarsen();
            self.periods += call.requests.len() + call.waits.len();
        }
        // A flood from many addresses must not make every packet walk through all calls.
        self.periods = self.periods.min(PERIODS_MAX * 3 / 4);
    }

    /// The calls since this was last asked.
    pub(super) fn take(&mut self, now_ns: u64) -> Vec<Call> {
        self.periods = 0;
        let end = |mut open: OpenCall| {
            open.end_wait(now_ns);
            open.call
        };
        std::mem::take(&mut self.calls).into_values().map(end).collect()
    }
}

impl OpenCall {
    fn end_wait(&mut self, at_ns: u64) {
        if let Some(since) = self.waiting_since.take() {
            self.call.waits.push(since, at_ns);
        }
    }
}
