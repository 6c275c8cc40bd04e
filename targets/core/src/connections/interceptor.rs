//! Follows the calls of all connections, counts them, and decides what faults do to their
//! segments. Pure; the packet switch and the simulator carry out its decisions.

use super::call_table::{CALLS_MAX, CallTable};
use super::connection::{Connection, Decision, Exchange, TcpSegment};
use super::protocols::UNNAMED;
use super::responses::ErrorResponse;
use super::selection::Selection;
use super::{
    CallActivity, ConnectionEffect, ConnectionFault, Hit, Hits, InterceptionState, OBSERVER_ID,
    Replies,
};
use crate::links::Endpoint;
use crate::vec_map::VecMap;
use std::collections::BTreeMap;
use std::net::SocketAddr;

const CONNECTIONS_MAX: usize = 4096;
const HITS_MAX: usize = 100;
/// Linux gives callers their ports from here on.
const EPHEMERAL_PORT_MIN: u16 = 32_768;
/// How long the rest of a pipeline may follow a lost reply. The server sends that reply again after
/// 200 ms, and this segment brings about the reset.
const PIPELINE_WAIT_NS: u64 = 150_000_000;

#[derive(Debug)]
struct ActiveFault {
    fault: ConnectionFault,
    selection: Selection,
    first_caller: Option<Endpoint>,
    count: u64,
    hits: Vec<(u64, String)>,
    activity: BTreeMap<String, CallActivity>,
}

#[derive(Debug, Default)]
pub struct Interceptor {
    faults: VecMap<u32, ActiveFault>,
    /// By the addresses of the caller and the server.
    connections: BTreeMap<(SocketAddr, SocketAddr), Connection>,
    calls: CallTable,
}

impl Interceptor {
    pub fn begin(&mut self, id: u32, fault: ConnectionFault) {
        if id == OBSERVER_ID {
            self.calls.restart();
            self.connections.values_mut().for_each(Connection::begin_observation);
        }
        let (first_caller, count, hits, activity) = Default::default();
        let selection = Selection::new(fault.replies);
        self.faults
            .insert(id, ActiveFault { fault, selection, first_caller, count, hits, activity });
    }

    pub fn end(&mut self, id: u32, now_ns: u64) -> Hits {
        let Some(ended) = self.faults.remove(&id) else { return Hits::default() };
        if self.faults.is_empty() {
            self.connections.clear();
        }
        for connection in self.connections.values_mut() {
            match connection.decision {
                Decision::Hold(holder) if holder == id => connection.decision = Decision::Pass,
                // Its response may have been lost, and the caller must not wait for ever.
                Decision::Respond { .. } if ended.fault.effect.is_error_response() => {
                    connection.decision = Decision::Reset;
                }
                _ => {}
            }
        }
        let hit = |(time_ns, text): (u64, String)| Hit {
            age_us: now_ns.saturating_sub(time_ns) / 1000,
            text: crate::secrets::mask_quoted(&text),
        };
        let calls = if id == OBSERVER_ID { self.calls.take(now_ns) } else { Vec::new() };
        let first = ended.hits.into_iter().map(hit).collect();
        let activity = ended.activity;
        Hits { count: ended.count, first, calls, activity, ..Hits::default() }
    }

    pub fn state(&self, id: u32) -> InterceptionState {
        let waits = |it: &Connection| {
            (it.decision == Decision::Hold(id) || it.reset_due_ns.is_some())
                && !it.is_closed_by_caller
        };
        InterceptionState {
            first_caller: self.faults.get(&id).and_then(|it| it.first_caller),
            first_hit_ns: self.faults.get(&id).and_then(|it| Some(it.hits.first()?.0)),
            is_holding: self.connections.values().any(waits),
        }
    }

    pub fn is_idle(&self) -> bool {
        self.faults.is_empty()
    }

    /// The directed links whose packets it has to see.
    pub fn links(&self) -> impl Iterator<Item = (Endpoint, Endpoint)> {
        let links = self.faults.values().flat_map(|it| &it.fault.links);
        links.flat_map(|(from, to)| [(*from, *to), (*to, *from)])
    }

    pub fn inspect(
        &mut self,
        link: (Endpoint, Endpoint),
        segment: TcpSegment<'_>,
        now_ns: u64,
    ) -> Decision {
        if self.links().all(|it| it != link) {
            return Decision::Pass;
        }
        if segment.resets || segment.finishes && segment.payload.is_empty() {
            self.connections
                .entry((segment.from, segment.to))
                .and_modify(|it| it.is_closed_by_caller = true);
        }
        if segment.resets {
            self.connections
                .entry((segment.to, segment.from))
                .and_modify(|it| it.reset_due_ns = None);
            return Decision::Pass;
        }
        let Some(ends) = self.track(segment) else { return Decision::Pass };
        let (connection, is_from_server) =
            (self.connections.entry(ends).or_default(), ends.1 == segment.from);
        let has_data = !segment.payload.is_empty();
        let is_reply = is_from_server && (has_data || segment.finishes);
        connection.reset_due_ns.take_if(|due| *due <= now_ns);
        if connection.reset_due_ns.is_some() {
            return if is_reply { Decision::Drop } else { Decision::Pass };
        }
        match connection.decision {
            // The first reset may have been lost or out of sequence.
            Decision::Reset => return Decision::Reset,
            // A reset could overtake the response, so it waits until the caller is done.
            Decision::Respond { .. } if segment.finishes && !is_from_server => {
                return Decision::Reset;
            }
            Decision::Respond { .. } | Decision::Drop => return Decision::Drop,
            Decision::Pass | Decision::Hold(_) => connection.last_seen_ns = now_ns,
        }
        let call_link = if is_from_server { (link.1, link.0) } else { link };
        let is_observed = self.faults.contains_key(&OBSERVER_ID);
        let exchanges = connection.read(segment, is_from_server, now_ns);
        // A reset needs only data, and no whole message.
        for exchange in exchanges.iter().map(Some).chain(has_data.then_some(None)) {
            let mut faults =
                self.faults.iter_mut().filter(|_| connection.decision == Decision::Pass);
            let hit = faults.find_map(|(id, it)| {
                Some((it.decide(*id, call_link, exchange, ends.1.port(), now_ns)?, &it.fault))
            });
            connection.decision = hit.map_or(connection.decision, |it| it.0);
            // The observer keeps the connection in view after the fault has ended.
            let can_wait = is_observed && segment.sequence.is_some();
            if can_wait && hit.is_some_and(|it| it.1.awaits_pipeline) {
                connection.reset_due_ns = Some(now_ns + PIPELINE_WAIT_NS);
            }
            if let Some(exchange) = exchange.filter(|_| is_observed) {
                self.calls.count(call_link, exchange, hit.map(|it| it.1.effect), now_ns);
            }
        }
        match connection.decision {
            Decision::Hold(_) if !is_reply => Decision::Pass,
            Decision::Reset if connection.reset_due_ns.is_some() => Decision::Drop,
            Decision::Respond { response, .. } => Decision::Respond { response, is_from_server },
            decision => decision,
        }
    }

    /// The caller and the server of a segment's connection, once they can be told apart.
    fn track(&mut self, segment: TcpSegment<'_>) -> Option<(SocketAddr, SocketAddr)> {
        let TcpSegment { from, to, opens, payload, .. } = segment;
        let known =
            [(from, to), (to, from)].into_iter().find(|it| self.connections.contains_key(it));
        if !opens && (known.is_some() || payload.is_empty()) {
            return known;
        }
        if self.connections.len() >= CONNECTIONS_MAX {
            // The half that is closed or was idle longest goes, except for held replies.
            let rank = |it: &Connection| (!it.is_closed_by_caller, it.last_seen_ns);
            let mut ranks = Vec::from_iter(self.connections.values().map(rank));
            let median = *ranks.select_nth_unstable(CONNECTIONS_MAX / 2).1;
            self.connections
                .retain(|_, it| matches!(it.decision, Decision::Hold(_)) || rank(it) > median);
        }
        // Of an older connection, the ports tell; if they do not, the caller speaks first.
        let is_reply =
            !opens && from.port() < EPHEMERAL_PORT_MIN && to.port() >= EPHEMERAL_PORT_MIN;
        let ends = if is_reply { (to, from) } else { (from, to) };
        (self.connections.len() < CONNECTIONS_MAX).then(|| {
            let mut connection = Connection::default();
            connection.begins_with_reply = is_reply;
            self.connections.insert(ends, connection);
            ends
        })
    }
}

impl ActiveFault {
    /// `link` goes from the caller to the server.
    fn decide(
        &mut self,
        id: u32,
        link: (Endpoint, Endpoint),
        exchange: Option<&Exchange>,
        port: u16,
        now_ns: u64,
    ) -> Option<Decision> {
        let (decision, text) = match self.fault.effect {
            ConnectionEffect::Observe => {
                let name = &*exchange?.request.name;
                if exchange?.reply.is_none() && self.fault.links.contains(&(link.1, link.0)) {
                    let has_room =
                        self.activity.len() < CALLS_MAX || self.activity.contains_key(name);
                    let name = if has_room { name } else { "" };
                    let new = CallActivity { count: 0, first_ns: now_ns, last_ns: now_ns };
                    let seen = self.activity.entry(name.to_owned()).or_insert(new);
                    (seen.count, seen.last_ns) = (seen.count + 1, now_ns);
                }
                return None;
            }
            ConnectionEffect::Reset => {
                let (from, to) = link;
                self.fault.links.iter().find(|it| [link, (to, from)].contains(it))?;
                (Decision::Reset, format!("a connection between {from} and {to} is reset"))
            }
            _ => self.decide_exchange(id, link, exchange?, port, now_ns)?,
        };
        self.count += 1;
        self.hits.extend((self.hits.len() < HITS_MAX).then_some((now_ns, text)));
        Some(decision)
    }

    fn decide_exchange(
        &mut self,
        id: u32,
        (caller, server): (Endpoint, Endpoint),
        exchange: &Exchange,
        port: u16,
        now_ns: u64,
    ) -> Option<(Decision, String)> {
        let (request, is_delivered) = (&exchange.request, exchange.reply.is_some());
        let ConnectionFault { effect, replies, status, .. } = self.fault;
        let is_due = is_delivered != effect.hits_requests();
        (is_due && self.fault.links.contains(&(server, caller))).then_some(())?;
        let response = effect
            .is_error_response()
            .then(|| Some(ErrorResponse::new(status, request.http_stream?)));
        let (decision, fate) = match (response, is_delivered) {
            (Some(Some(response)), is_from_server) => {
                let when = if is_delivered { "after" } else { "before" };
                let fate = format!("replaced by status {status}, {when} the request arrived");
                (Decision::Respond { response, is_from_server }, fate)
            }
            // A random fault has to have an effect whatever the protocol.
            (Some(None), _) if matches!(replies, Replies::EachKind(_)) => {
                (Decision::Reset, "lost, because the call is not unencrypted HTTP".to_owned())
            }
            (Some(None), _) => return None,
            _ if matches!(effect, ConnectionEffect::HoldReply | ConnectionEffect::KillCaller) => {
                (Decision::Hold(id), "held".to_owned())
            }
            _ => (Decision::Reset, "lost".to_owned()),
        };
        self.selection.selects(&self.fault, exchange, port, now_ns).then(|| {
            // The request may be older than the first fault.
            let name = if request.name.is_empty() { UNNAMED } else { &request.name };
            self.first_caller.get_or_insert(caller);
            let text = match effect {
                ConnectionEffect::DropRequest => {
                    format!("{name} from {caller} to {server} is lost")
                }
                _ => format!("the reply of {server} to {name} from {caller} is {fate}"),
            };
            (decision, text)
        })
    }
}
