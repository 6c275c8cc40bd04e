//! Follows requests and replies without knowing their protocol, and decides which ones a fault
//! hits. Pure; the packet switch and the simulator carry out its decisions.
//!
//! A reply is the first data of a server after data of its caller. The kind of an exchange is the
//! size of its request and of the request before, which TLS does not hide.

use super::binary_requests::BinaryRequest;
use super::fingerprints::Fingerprints;
use super::http2::RequestReader;
use super::requests::{self, REQUEST_BYTES_MAX, UNNAMED, contains, is_handshake, is_http2_control};
use super::responses::ErrorResponse;
use super::{
    Call, CallActivity, ConnectionEffect, ConnectionFault, Hit, Hits, InterceptionState,
    OBSERVER_ID, Replies, VARIANTS_MAX,
};
use crate::links::Endpoint;
use crate::seed::{Seed, Stream};
use crate::vec_map::VecMap;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

const CONNECTIONS_MAX: usize = 4096;
const HITS_MAX: usize = 100;
/// Further names of calls are counted together.
const CALLS_MAX: usize = 500;
/// Linux gives callers their ports from here on.
const EPHEMERAL_PORT_MIN: u16 = 32_768;
/// After a hit, the caller gets so long to reconnect and retry.
const PAUSE_NS: u64 = 120_000_000;
/// Without a new kind of exchange for so long, all kinds get another turn.
const ROUND_NS: u64 = 400_000_000;

/// What matters of a packet.
#[derive(Clone, Copy, Debug)]
pub struct TcpSegment<'a> {
    pub from: SocketAddrV4,
    pub to: SocketAddrV4,
    pub opens: bool,
    pub finishes: bool,
    pub resets: bool,
    /// Nothing if data is never sent twice.
    pub sequence: Option<u32>,
    pub payload: &'a [u8],
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decision {
    #[default]
    Pass,
    /// Drop it, and reset both ends.
    Reset,
    /// Keep it until this fault ends.
    Hold(u32),
    /// Drop it, reset the server, and send the caller this response and the end of the stream.
    Respond {
        response: ErrorResponse,
        is_from_server: bool,
    },
    Drop,
}

#[derive(Debug, Default)]
struct Connection {
    /// The beginning of the request that awaits its reply.
    request: Option<Vec<u8>>,
    /// When the latest call began, if that was seen.
    request_ns: Option<u64>,
    /// The decoded request lines of the latest HTTP/2 requests.
    request_lines: String,
    http2: Option<RequestReader>,
    /// The TCP sequence number that follows the caller's data.
    next_sequence: Option<u32>,
    /// Of the latest call.
    name: String,
    previous_size: usize,
    fingerprints: Fingerprints,
    is_closed_by_caller: bool,
    decision: Decision,
}

impl Connection {
    /// Takes data of the caller, and returns the names of the calls that begin with it.
    fn add_request(&mut self, segment: TcpSegment<'_>, is_control: bool) -> Vec<String> {
        let (payload, unseen) = (segment.payload, self.unseen_part(segment));
        self.http2 = self.http2.take().or_else(|| RequestReader::for_connection(unseen));
        let is_new = !is_control && self.request.is_none() && !unseen.is_empty();
        if is_new {
            self.request_lines.clear();
        }
        if !is_control {
            let request = self.request.get_or_insert_default();
            request.extend(payload.iter().take(REQUEST_BYTES_MAX - request.len()));
        }
        let names = match self.http2.as_mut().map(|it| it.read(unseen)) {
            Some(Ok(lines)) => {
                if self.request_lines.len() < REQUEST_BYTES_MAX {
                    self.request_lines.extend(lines.iter().map(String::as_str));
                }
                lines.iter().map(|line| requests::name(line.as_bytes())).collect()
            }
            _ => {
                self.http2 = None;
                Vec::from_iter(is_new.then(|| requests::name(payload)))
            }
        };
        if let Some(name) = names.last() {
            self.name.clone_from(name);
            // HPACK encodes a repeated request differently from the first one.
            self.fingerprints.begin_request(name, if self.http2.is_some() { &[] } else { payload });
        }
        names
    }

    /// Leaves out what TCP sends again. After a gap, the state of HPACK is unknown.
    fn unseen_part<'a>(
        &mut self,
        TcpSegment { sequence, payload, .. }: TcpSegment<'a>,
    ) -> &'a [u8] {
        let Some(sequence) = sequence else { return payload };
        let repeated = self.next_sequence.unwrap_or(sequence).wrapping_sub(sequence).cast_signed();
        if repeated < 0 {
            self.http2 = None;
        }
        let unseen = payload.get(usize::try_from(repeated).unwrap_or(0)..).unwrap_or_default();
        if !unseen.is_empty() {
            self.next_sequence = Some(sequence.wrapping_add(payload.len() as u32));
        }
        unseen
    }
}

/// The server's port, and the size classes of two requests in a row.
type Kind = (u16, usize, usize);

/// A request that is being sent, or whose reply begins.
#[derive(Clone, Copy)]
struct Exchange<'a> {
    request: &'a [u8],
    request_lines: &'a str,
    name: &'a str,
    kind: Kind,
    /// Of the request, or of both the request and the reply.
    fingerprint: u64,
    /// The part of the request that faults have been asked about already.
    earlier_part: &'a [u8],
    is_delivered: bool,
}

#[derive(Debug)]
struct ActiveFault {
    fault: ConnectionFault,
    stream: Stream,
    matches: u32,
    kinds_hit: BTreeSet<Kind>,
    fingerprints: BTreeSet<u64>,
    first_caller: Option<Endpoint>,
    last_hit_ns: Option<u64>,
    count: u64,
    hits: Vec<(u64, String)>,
    activity: BTreeMap<String, CallActivity>,
}

#[derive(Debug, Default)]
pub struct Interceptor {
    faults: VecMap<u32, ActiveFault>,
    /// By the addresses of the caller and the server.
    connections: BTreeMap<(SocketAddrV4, SocketAddrV4), Connection>,
    calls: CallTable,
}

/// The calls that an observer has seen, by caller, server and name.
#[derive(Debug, Default)]
struct CallTable(BTreeMap<(Endpoint, Endpoint, String), Call>);

impl CallTable {
    fn entry(&mut self, (caller, server): (Endpoint, Endpoint), name: &str) -> &mut Call {
        let mut key = (caller, server, name.to_owned());
        if name.is_empty() || self.0.len() >= CALLS_MAX && !self.0.contains_key(&key) {
            key.2 = "other requests".to_owned();
        }
        self.0.entry(key).or_insert_with_key(|(.., name)| Call {
            caller,
            server,
            name: name.clone(),
            count: 0,
            hits: BTreeMap::new(),
            requests: BTreeSet::new(),
            replies: BTreeSet::new(),
            unreadable_age_ms: None,
            unreadable_ns: None,
        })
    }
}

impl Interceptor {
    pub fn begin(&mut self, id: u32, fault: ConnectionFault) {
        if id == OBSERVER_ID {
            // Until now, the only clients were Tribunal's own probes.
            self.calls.0.retain(|(caller, ..), _| *caller != Endpoint::Clients);
            for call in self.calls.0.values_mut() {
                (call.count, call.requests, call.replies, call.unreadable_ns) = Default::default();
            }
        }
        let seed = if let Replies::EachKind(seed) = fault.replies { seed } else { 0 };
        let (matches, kinds_hit, fingerprints, first_caller, last_hit_ns, count, hits) =
            Default::default();
        let stream = Seed(seed).stream("replies");
        self.faults.insert(
            id,
            ActiveFault {
                fault,
                stream,
                matches,
                kinds_hit,
                fingerprints,
                first_caller,
                last_hit_ns,
                count,
                hits,
                activity: BTreeMap::new(),
            },
        );
    }

    pub fn end(&mut self, id: u32, now_ns: u64) -> Hits {
        let Some(ended) = self.faults.remove(&id) else { return Hits::default() };
        if self.faults.is_empty() {
            self.connections.clear();
        }
        for connection in self.connections.values_mut() {
            match connection.decision {
                Decision::Hold(holder) if holder == id => {
                    (connection.decision, connection.request) = (Decision::Pass, None);
                }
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
        let calls =
            if id == OBSERVER_ID { std::mem::take(&mut self.calls.0) } else { BTreeMap::new() };
        let first = ended.hits.into_iter().map(hit).collect();
        let calls = calls.into_values().map(|call| Call {
            unreadable_age_ms: call.unreadable_ns.map(|it| now_ns.saturating_sub(it) / 1_000_000),
            ..call
        });
        let activity = ended.activity;
        Hits { count: ended.count, first, calls: calls.collect(), activity, ..Hits::default() }
    }

    pub fn state(&self, id: u32) -> InterceptionState {
        let waits = |it: &Connection| it.decision == Decision::Hold(id) && !it.is_closed_by_caller;
        InterceptionState {
            first_caller: self.faults.get(&id).and_then(|it| it.first_caller),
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
            for ends in [(segment.from, segment.to), (segment.to, segment.from)] {
                self.connections.entry(ends).and_modify(|it| {
                    it.http2 = None;
                    it.is_closed_by_caller |= ends.0 == segment.from;
                });
            }
        }
        if segment.resets {
            return Decision::Pass;
        }
        let Some(ends) = self.track(segment) else { return Decision::Pass };
        let (connection, is_from_server) =
            (self.connections.entry(ends).or_default(), ends.1 == segment.from);
        let has_data = !segment.payload.is_empty();
        match connection.decision {
            // The first reset may have been lost or out of sequence.
            Decision::Reset => return Decision::Reset,
            // A reset could overtake the response, so it waits until the caller is done.
            Decision::Respond { .. } if segment.finishes && !is_from_server => {
                return Decision::Reset;
            }
            Decision::Respond { .. } => return Decision::Drop,
            held @ Decision::Hold(_) if is_from_server && (has_data || segment.finishes) => {
                return held;
            }
            Decision::Pass | Decision::Hold(_) if has_data => {}
            _ => return Decision::Pass,
        }
        let is_control = is_http2_control(segment.payload);
        let call_link = if is_from_server { (link.1, link.0) } else { link };
        let is_observed = self.faults.contains_key(&OBSERVER_ID);
        let request = connection.request.take_if(|_| match is_from_server {
            true => !is_control,
            // Kafka's clients do not wait for a reply before they send the next request.
            false => BinaryRequest::parse(segment.payload).is_some_and(|it| !it.is_handshake()),
        });
        let earlier_bytes = connection.request.as_ref().map_or(0, Vec::len);
        if !is_from_server {
            let names = connection.add_request(segment, is_control);
            if !names.is_empty() {
                connection.request_ns = Some(now_ns);
            }
            for name in names.iter().filter(|_| is_observed) {
                self.calls.entry(call_link, name).count +=
                    u64::from(!is_handshake(segment.payload));
            }
        }
        if connection.decision != Decision::Pass {
            return Decision::Pass;
        }
        let request = if is_from_server || is_control { &request } else { &connection.request };
        let exchange = request.as_deref().map(|request| Exchange {
            request,
            request_lines: &connection.request_lines,
            name: &connection.name,
            kind: (ends.1.port(), connection.previous_size, size_class(request.len())),
            fingerprint: match is_from_server {
                true => connection.fingerprints.of_reply(segment.payload),
                false => connection.fingerprints.request,
            },
            earlier_part: &request[..earlier_bytes],
            is_delivered: is_from_server,
        });
        if let Some(exchange) = exchange.filter(|it| is_observed && !is_handshake(it.request)) {
            let call = self.calls.entry(call_link, exchange.name);
            let seen = if is_from_server { &mut call.replies } else { &mut call.requests };
            if add_variant(seen, exchange.fingerprint) && connection.fingerprints.is_unreadable {
                call.unreadable_ns = connection.request_ns;
            }
        }
        let hit = self
            .faults
            .iter_mut()
            .find_map(|(id, it)| Some((it.decide(*id, link, exchange, now_ns)?, it.fault.effect)));
        if let Some(((_, effect), exchange)) = hit.zip(exchange).filter(|_| is_observed) {
            *self.calls.entry(call_link, exchange.name).hits.entry(effect).or_default() += 1;
        }
        if let Some(Exchange { kind: (.., size), is_delivered: true, .. }) = exchange {
            connection.previous_size = size;
        }
        connection.decision = hit.map(|(decision, _)| decision).unwrap_or_default();
        connection.decision
    }

    /// The caller and the server of a segment's connection, once they can be told apart.
    fn track(&mut self, segment: TcpSegment<'_>) -> Option<(SocketAddrV4, SocketAddrV4)> {
        let TcpSegment { from, to, opens, payload, .. } = segment;
        let known =
            [(from, to), (to, from)].into_iter().find(|it| self.connections.contains_key(it));
        if !opens && (known.is_some() || payload.is_empty()) {
            return known;
        }
        if self.connections.len() >= CONNECTIONS_MAX {
            // These would be forgotten for good: a held reply, and the state of HPACK.
            let is_needed =
                |it: &Connection| matches!(it.decision, Decision::Hold(_)) || it.http2.is_some();
            self.connections.retain(|_, it| is_needed(it));
        }
        // Of an older connection, the ports tell; if they do not, the caller speaks first.
        let is_reply =
            !opens && from.port() < EPHEMERAL_PORT_MIN && to.port() >= EPHEMERAL_PORT_MIN;
        let ends = if is_reply { (to, from) } else { (from, to) };
        (self.connections.len() < CONNECTIONS_MAX).then(|| {
            self.connections.insert(
                ends,
                Connection { request: is_reply.then(Vec::new), ..Connection::default() },
            );
            ends
        })
    }
}

impl ActiveFault {
    fn decide(
        &mut self,
        id: u32,
        link: (Endpoint, Endpoint),
        exchange: Option<Exchange<'_>>,
        now_ns: u64,
    ) -> Option<Decision> {
        let (decision, text) = match self.fault.effect {
            ConnectionEffect::Observe => {
                let Exchange { name, is_delivered, .. } = exchange?;
                if !is_delivered && self.fault.links.contains(&(link.1, link.0)) {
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
            _ => self.decide_exchange(id, link, exchange?, now_ns)?,
        };
        (self.count, self.last_hit_ns) = (self.count + 1, Some(now_ns));
        self.hits.extend((self.hits.len() < HITS_MAX).then_some((now_ns, text)));
        Some(decision)
    }

    fn decide_exchange(
        &mut self,
        id: u32,
        (from, to): (Endpoint, Endpoint),
        exchange: Exchange<'_>,
        now_ns: u64,
    ) -> Option<(Decision, String)> {
        let Exchange { request, name, is_delivered, .. } = exchange;
        let ConnectionFault { effect, replies, status, .. } = self.fault;
        let (server, caller) = if is_delivered { (from, to) } else { (to, from) };
        let is_due = is_delivered != effect.hits_requests();
        (is_due && self.fault.links.contains(&(server, caller))).then_some(())?;
        let response = effect.is_error_response().then(|| ErrorResponse::to(request, status));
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
        self.selects(exchange, now_ns).then(|| {
            // The request may be older than the first fault.
            let name = if name.is_empty() { UNNAMED } else { name };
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

    fn selects(&mut self, exchange: Exchange<'_>, now_ns: u64) -> bool {
        let Exchange { request, request_lines, kind, earlier_part, .. } = exchange;
        // After a lost handshake, the request that matters is never sent.
        let is_skipped = self.fault.matching.is_empty() && is_handshake(request);
        let texts = [request, request_lines.as_bytes()];
        if is_skipped || !texts.iter().any(|it| contains(it, &self.fault.matching)) {
            return false;
        }
        let is_counted = match (&self.fault.named, self.fault.replies) {
            (Some(name), _)
                if name != exchange.name
                    && *name != crate::secrets::with_placeholders(exchange.name) =>
            {
                return false;
            }
            (Some(_), Replies::Nth(_)) => {
                !add_variant(&mut self.fingerprints, exchange.fingerprint)
            }
            // A request of several segments is still one request.
            (None, Replies::Nth(_)) => {
                !earlier_part.is_empty() && contains(earlier_part, &self.fault.matching)
            }
            _ => false,
        };
        if is_counted {
            return false;
        }
        self.matches = self.matches.saturating_add(1);
        match self.fault.replies {
            Replies::All => true,
            Replies::Nth(number) => self.matches == number,
            Replies::First(count) => self.matches <= count,
            Replies::EachKind(_) => {
                let quiet_ns = self.last_hit_ns.map_or(u64::MAX, |it| now_ns.saturating_sub(it));
                if quiet_ns > ROUND_NS {
                    self.kinds_hit.clear();
                }
                // If sizes vary, the first exchange of every transaction looks new. Chance lets
                // the later ones have a turn too.
                quiet_ns > PAUSE_NS && self.stream.below(3) == 0 && self.kinds_hit.insert(kind)
            }
        }
    }
}

/// Returns whether the fingerprint is a new one.
fn add_variant(seen: &mut BTreeSet<u64>, fingerprint: u64) -> bool {
    seen.len() < VARIANTS_MAX && seen.insert(fingerprint)
}

/// The size of a large request says more about its values than about its kind.
fn size_class(bytes: usize) -> usize {
    if bytes < 128 { bytes } else { bytes.next_power_of_two() }
}
