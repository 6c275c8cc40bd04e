//! One step of a node: what it was given, and the effects in the order that makes them safe.
//!
//! Records gather until something leaves the node: a vote, a decision, an answer. What a node says
//! to itself waits here until the rest of the step is done; a coordinator is a participant like any
//! other, and its votes take the same way.

use super::message::Message;
use super::places::Place;
use super::record::Record;
use super::{Bug, Node, Tick};
use std::collections::VecDeque;
use targets_core::interfaces::Reply;
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Note, RequestId};

/// The surroundings of one step.
pub(super) struct Step<'a> {
    /// The node's own clock.
    pub(super) now_ns: u64,
    me: NodeId,
    effects: &'a mut Vec<Effect<Node>>,
    unsaved: Vec<Record>,
    /// What is written with the next records, and for which nothing is written by itself.
    pub(super) later: Vec<Record>,
    to_self: VecDeque<Message>,
    bug: Option<Bug>,
}

impl<'a> Step<'a> {
    pub(super) fn new(
        now_ns: u64,
        me: NodeId,
        bug: Option<Bug>,
        later: Vec<Record>,
        effects: &'a mut Vec<Effect<Node>>,
    ) -> Self {
        Self { now_ns, me, effects, unsaved: Vec::new(), later, to_self: VecDeque::new(), bug }
    }

    /// Writes a record before anything else leaves the node.
    pub(super) fn save(&mut self, record: Record) {
        self.unsaved.push(record);
    }

    /// What follows waits until everything saved so far is durable.
    pub(super) fn flush(&mut self) {
        if self.unsaved.is_empty() {
            return;
        }
        let mut records = std::mem::take(&mut self.later);
        records.append(&mut self.unsaved);
        if self.bug == Some(Bug::PreparedInMemory) {
            let is_promise = |record: &Record| matches!(record, Record::Prepared { .. });
            let (promises, others) = records.into_iter().partition(is_promise);
            records = others;
            self.persist(promises, false);
        }
        self.persist(records, true);
    }

    fn persist(&mut self, records: Vec<Record>, durable: bool) {
        if !records.is_empty() {
            self.effects.push(Effect::Persist { records, durable });
        }
    }

    /// Replaces the log on disk. The record holds everything, also what was not yet saved.
    pub(super) fn checkpoint(&mut self, record: Record) {
        self.unsaved.clear();
        self.later.clear();
        self.effects.push(Effect::Checkpoint(vec![record]));
        self.reached(Place::CheckpointTaken);
    }

    pub(super) fn send(&mut self, to: NodeId, message: Message) {
        if to == self.me {
            self.to_self.push_back(message);
            return;
        }
        self.flush();
        self.effects.push(Effect::Send { to, message });
    }

    /// The next message of this node to itself.
    pub(super) fn next_to_self(&mut self) -> Option<Message> {
        self.to_self.pop_front()
    }

    pub(super) fn reply(&mut self, id: RequestId, reply: Reply) {
        self.flush();
        self.effects.push(Effect::Reply { id, response: reply });
    }

    pub(super) fn set_timer(&mut self, after_ns: u64) {
        self.effects.push(Effect::SetTimer { timer: Tick, after_ns });
    }

    /// Notes an interesting place.
    pub(super) fn reached(&mut self, place: Place) {
        self.effects.push(Effect::Note(Note::Sometimes { place: place.name().into() }));
    }
}
