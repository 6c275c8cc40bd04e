//! Reads, which any node of the chain answers.
//!
//! A key is clean at a node if no write of it is under way there. Then the node has its newest
//! value, for whatever the tail has committed has passed it. Otherwise the tail says up to where
//! the chain has everything, and the node answers with the value of that place.

use super::message::Message;
use super::{Bug, Chain, Place, Surroundings};
use crate::parts::observer::lease_ns;
use std::collections::VecDeque;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// Reads that wait for the tail.
#[derive(Clone, Debug, Default)]
pub(super) struct Reads {
    waiting: VecDeque<Read>,
    /// The latest question.
    round: u64,
    /// Whether it is not answered yet.
    is_asked: bool,
}

#[derive(Clone, Copy, Debug)]
struct Read {
    id: RequestId,
    request: KvRequest,
    /// The first question whose answer says enough.
    round: u64,
}

/// The key that a request is about.
fn key(request: KvRequest) -> i64 {
    match request {
        KvRequest::Read { key } | KvRequest::Write { key, .. } | KvRequest::Cas { key, .. } => key,
    }
}

impl Chain {
    pub(super) fn read(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: KvRequest) {
        if !self.holds_lease(step.now_ns) {
            step.reached(Place::LeaseExpired);
            step.reply(id, Reply::Refused("not heard by the observer lately".into()));
        } else if self.is_tail() {
            let knows = self.certain().is_some();
            let refused = || Reply::Refused("the chain is changing".into());
            let reply = if knows { self.look(request) } else { refused() };
            step.reply(id, reply);
        } else if let Some(dirty) = self.newest_under_way(key(request)) {
            if self.has(Bug::DirtyRead) {
                step.reply(id, Reply::Value(dirty));
                return;
            }
            let round = self.reads.round + 1;
            self.reads.waiting.push_back(Read { id, request, round });
            if !self.reads.is_asked {
                self.ask_tail(step);
            }
        } else {
            step.reached(Place::CleanRead);
            step.reply(id, self.look(request));
        }
    }

    fn look(&self, request: KvRequest) -> Reply {
        self.data.look(&Request::Kv(request))
    }

    /// Whether the observer can have taken this node out by now.
    fn holds_lease(&self, now_ns: u64) -> bool {
        let lasts_ns = lease_ns(self.config.failover_ns());
        self.reported_ns.is_some_and(|sent_ns| now_ns < sent_ns + lasts_ns)
    }

    /// What the last write of a key that is under way here would make of it; nothing if the key is
    /// clean.
    fn newest_under_way(&self, wanted: i64) -> Option<Value> {
        let history = self.data.history();
        let under_way = (self.data.done().index + 1..=history.last().index).rev();
        under_way.filter_map(|index| history.get(index)?.as_ref()).find_map(|request| match request
        {
            Request::Kv(KvRequest::Write { key, value: to } | KvRequest::Cas { key, to, .. })
                if *key == wanted =>
            {
                Some(Value::Int(*to))
            }
            _ => None,
        })
    }

    fn ask_tail(&mut self, step: &mut Surroundings<'_>) {
        let Some(tail) = self.members().last().copied() else { return };
        step.reached(Place::TailAsked);
        self.reads.round += 1;
        self.reads.is_asked = true;
        step.send(tail, Message::Ask { epoch: self.epoch, round: self.reads.round });
    }

    /// The question or its answer may be lost.
    pub(super) fn ask_tail_again(&mut self, step: &mut Surroundings<'_>) {
        if !self.reads.waiting.is_empty() && self.place().is_some() {
            self.ask_tail(step);
        }
    }

    /// Another view has begun: another node may be the tail, and this one may be out.
    pub(super) fn begin_reads_again(&mut self, step: &mut Surroundings<'_>) {
        self.reads.is_asked = false;
        for read in std::mem::take(&mut self.reads.waiting) {
            if self.place().is_some() {
                self.read(step, read.id, read.request);
            } else {
                step.reply(read.id, Reply::not_leader(self.members().first().copied()));
            }
        }
    }

    pub(super) fn on_ask(&mut self, step: &mut Surroundings<'_>, from: NodeId, round: u64) {
        if self.is_tail() && self.certain().is_some() && self.holds_lease(step.now_ns) {
            let index = self.data.done().index;
            step.send(from, Message::Newest { epoch: self.epoch, round, index });
        }
    }

    pub(super) fn on_newest(&mut self, step: &mut Surroundings<'_>, round: u64, index: u64) {
        self.committed = self.committed.max(index);
        self.commit(step);
        if !self.holds_lease(step.now_ns) {
            return;
        }
        while let Some(read) = self.reads.waiting.pop_front_if(|read| read.round <= round) {
            step.reply(read.id, self.look(read.request));
        }
        if round == self.reads.round {
            self.reads.is_asked = false;
            if !self.reads.waiting.is_empty() {
                self.ask_tail(step);
            }
        }
    }
}
