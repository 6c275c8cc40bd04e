//! Counts the calls that an observer sees, and notes what an exploration needs to plan and judge
//! their faults. Pure.

use super::connection::Exchange;
use super::protocols::{Class, Outcome};
use super::selection::add_variant;
use super::{Call, ConnectionEffect};
use crate::links::Endpoint;
use std::collections::{BTreeMap, BTreeSet};

/// Further names of calls are counted together.
pub(super) const CALLS_MAX: usize = 500;
/// Tokens are collected from so many requests of a call, and up to this number.
const TOKENS_MAX: usize = 1000;
/// The times of further requests are not kept. So many fit into one message to the test's process.
pub const REQUEST_TIMES_MAX: usize = 50_000;

#[derive(Debug, Default)]
pub(super) struct CallTable {
    /// By caller, server and name.
    entries: BTreeMap<(Endpoint, Endpoint, String), Entry>,
    first_hit_ns: Option<u64>,
    /// Whether that hit has made a call of the clients fail with a server error.
    has_failed_client_call: bool,
}

#[derive(Debug)]
struct Entry {
    call: Call,
    /// The fingerprints of the requests and replies inside transactions. They are worth a step only
    /// if one of them turns out to be a commit.
    inner_variants: [BTreeSet<u64>; 2],
    has_committed: bool,
    unreadable_ns: Option<u64>,
}

impl CallTable {
    /// Until now, the only clients were Tribunal's own probes and a test's fixtures.
    pub(super) fn restart(&mut self) {
        (self.first_hit_ns, self.has_failed_client_call) = (None, false);
        self.entries.retain(|(caller, ..), _| *caller != Endpoint::Clients);
        for (key, entry) in &mut self.entries {
            let hits = std::mem::take(&mut entry.call.hits);
            *entry = Entry::new(key);
            entry.call.hits = hits;
        }
    }

    pub(super) fn count(
        &mut self,
        (caller, server): (Endpoint, Endpoint),
        exchange: &Exchange,
        hit: Option<ConnectionEffect>,
        now_ns: u64,
    ) {
        let mut key = (caller, server, exchange.request.name.clone());
        if key.2.is_empty() || self.entries.len() >= CALLS_MAX && !self.entries.contains_key(&key) {
            key.2 = "other requests".to_owned();
        }
        let entry = self.entries.entry(key).or_insert_with_key(Entry::new);
        entry.count(exchange, hit);

        self.first_hit_ns = self.first_hit_ns.or(hit.map(|_| now_ns));
        let Some(hit_ns) = self.first_hit_ns else { return };
        let is_server_error = matches!(exchange.reply, Some(Outcome::Status(500.., _)))
            || hit.is_some_and(ConnectionEffect::is_error_response);
        let is_answer = !exchange.is_new
            && !matches!(exchange.request.class, Class::Handshake | Class::Boundary);
        // After such an error, further ones are only retries while the service is down.
        let is_failed_retry = is_server_error && self.has_failed_client_call;
        if exchange.request_ns <= hit_ns {
            self.has_failed_client_call |= caller == Endpoint::Clients && is_server_error;
        } else if is_answer && !is_failed_retry {
            entry.call.answered_after_hit_ns.get_or_insert(exchange.request_ns);
        }
    }

    pub(super) fn take(&mut self, now_ns: u64) -> Vec<Call> {
        std::mem::take(&mut self.entries).into_values().map(|it| it.finish(now_ns)).collect()
    }
}

impl Entry {
    fn new((caller, server, name): &(Endpoint, Endpoint, String)) -> Self {
        let call = Call {
            caller: *caller,
            server: *server,
            name: name.clone(),
            count: 0,
            writes: 0,
            accepted_writes: 0,
            may_write: false,
            is_pipelined: false,
            longest_pause_ms: 0,
            hits: BTreeMap::new(),
            requests: BTreeSet::new(),
            replies: BTreeSet::new(),
            tokens: BTreeMap::new(),
            tokens_of_repetitions: Vec::new(),
            last_answered_ns: None,
            answered_after_hit_ns: None,
            request_times_ns: Vec::new(),
            unreadable_age_ms: None,
        };
        Self { call, inner_variants: Default::default(), has_committed: false, unreadable_ns: None }
    }

    fn count(&mut self, exchange: &Exchange, hit: Option<ConnectionEffect>) {
        let (Exchange { request, request_ns, reply, .. }, call) = (exchange, &mut self.call);
        hit.into_iter().for_each(|effect| *call.hits.entry(effect).or_default() += 1);
        if request.class == Class::Handshake {
            return;
        }
        let is_write = request.class == Class::Call && !request.is_read;
        let answer = reply.filter(|_| hit.is_none());
        let is_accepted = matches!(answer, Some(Outcome::Status(201 | 202 | 204, _)));
        call.count += u64::from(exchange.is_new);
        call.writes += u64::from(reply.is_none() && is_write);
        call.accepted_writes += u64::from(is_accepted && is_write);
        call.may_write |= !request.is_read || request.may_write;
        call.is_pipelined |= exchange.is_pipelined;
        call.longest_pause_ms = call.longest_pause_ms.max(exchange.pause_ns / 1_000_000);
        if request.class == Class::Boundary {
            return;
        }
        if exchange.is_new
            && call.caller == Endpoint::Clients
            && call.request_times_ns.len() < REQUEST_TIMES_MAX
        {
            call.request_times_ns.push(*request_ns);
        }
        if !exchange.is_new && answer.is_some_and(|it| !matches!(it, Outcome::Status(500.., _))) {
            call.last_answered_ns = call.last_answered_ns.max(Some(*request_ns));
        }
        self.has_committed |= exchange.is_implicit_commit();
        let seen = match (exchange.is_worth_a_step(), reply.is_some()) {
            (true, false) => &mut call.requests,
            (true, true) => &mut call.replies,
            (false, is_reply) => &mut self.inner_variants[usize::from(is_reply)],
        };
        let is_new_variant = add_variant(seen, exchange.fingerprint());
        if is_new_variant && request.is_unreadable {
            self.unreadable_ns = Some(*request_ns);
        }
        if exchange.is_worth_a_step() && call.count <= TOKENS_MAX as u64 {
            self.note_tokens(exchange, is_new_variant);
        }
    }

    fn note_tokens(&mut self, exchange: &Exchange, is_new_variant: bool) {
        let (call, mut new) = (&mut self.call, Vec::new());
        for token in exchange.request.tokens() {
            if let Some(replies) = call.tokens.get_mut(&token) {
                if exchange.reply.is_some() {
                    add_variant(replies, exchange.fingerprint());
                }
            } else if exchange.reply.is_none() && call.tokens.len() < TOKENS_MAX {
                call.tokens.insert(token, BTreeSet::new());
                new.push(token);
            }
        }
        call.tokens_of_repetitions.extend((!is_new_variant && !new.is_empty()).then_some(new));
    }

    fn finish(self, now_ns: u64) -> Call {
        let (mut call, [requests, replies]) = (self.call, self.inner_variants);
        if self.has_committed {
            call.requests.extend(requests);
            call.replies.extend(replies);
            call.may_write = true;
        }
        call.unreadable_age_ms = self.unreadable_ns.map(|it| now_ns.saturating_sub(it) / 1_000_000);
        call
    }
}
