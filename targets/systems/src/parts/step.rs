//! One step of a node: what it was given, and the effects in the order that makes them safe.
//!
//! Records gather until something must not happen before they are durable: an answer to a client,
//! or a message that promises something.

use std::borrow::Cow;
use std::collections::VecDeque;
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Note, Protocol, RequestId};

/// The surroundings of one step.
#[derive(Debug)]
pub struct Step<'a, P: Protocol> {
    /// The node's own clock.
    pub now_ns: u64,
    /// One random number; one draw a step is enough.
    pub entropy: u64,
    effects: &'a mut Vec<Effect<P>>,
    unsaved: Vec<P::Record>,
    /// Messages of the node to itself.
    to_self: VecDeque<P::Message>,
    /// Picks the records that a planted bug does not sync.
    unsynced: Option<fn(&P::Record) -> bool>,
}

impl<'a, P: Protocol> Step<'a, P> {
    /// A step that leaves its effects here.
    pub fn new(context: Context, effects: &'a mut Vec<Effect<P>>) -> Self {
        let Context { now_ns, entropy } = context;
        Self {
            now_ns,
            entropy,
            effects,
            unsaved: Vec::new(),
            to_self: VecDeque::new(),
            unsynced: None,
        }
    }

    /// From here on, nothing waits for the records that this picks. That is a planted bug.
    pub fn never_sync(&mut self, picks: fn(&P::Record) -> bool) {
        self.unsynced = Some(picks);
    }

    /// A number of `low..high`, from the step's one random number.
    pub fn between(&self, low: u64, high: u64) -> u64 {
        low + ((u128::from(self.entropy) * u128::from(high - low)) >> 64) as u64
    }

    /// A number that this node has never had before. After it lost its disk it may be given the
    /// same random numbers again, but its clock does not show the same nanosecond.
    pub fn unique(&self) -> u64 {
        self.entropy.wrapping_add(self.now_ns)
    }

    /// Writes a record before the next promise.
    pub fn save(&mut self, record: P::Record) {
        self.unsaved.push(record);
    }

    /// What follows waits until everything saved so far is durable.
    pub fn flush(&mut self) {
        if self.unsaved.is_empty() {
            return;
        }
        let records = std::mem::take(&mut self.unsaved);
        let Some(picks) = self.unsynced else { return self.persist(records, true) };
        let (mut synced, mut unsynced) = (Vec::new(), Vec::new());
        for record in records {
            if picks(&record) { unsynced.push(record) } else { synced.push(record) }
        }
        self.persist(synced, true);
        self.persist(unsynced, false);
    }

    fn persist(&mut self, records: Vec<P::Record>, durable: bool) {
        if !records.is_empty() {
            self.effects.push(Effect::Persist { records, durable });
        }
    }

    /// Replaces the log on disk. The records hold everything, also what was not yet saved.
    pub fn checkpoint(&mut self, records: Vec<P::Record>) {
        self.unsaved.clear();
        self.effects.push(Effect::Checkpoint(records));
    }

    /// Sends a message that may be a promise.
    pub fn send(&mut self, to: NodeId, message: P::Message) {
        self.flush();
        self.send_early(to, message);
    }

    /// Sends a message that promises nothing about what this step saved.
    pub fn send_early(&mut self, to: NodeId, message: P::Message) {
        self.effects.push(Effect::Send { to, message });
    }

    /// Leaves a message for the node itself, which takes it in before the step is over.
    pub fn send_to_self(&mut self, message: P::Message) {
        self.to_self.push_back(message);
    }

    /// The next message that the node has sent to itself.
    pub fn next_to_self(&mut self) -> Option<P::Message> {
        self.to_self.pop_front()
    }

    /// Answers a client.
    pub fn reply(&mut self, id: RequestId, response: P::Response) {
        self.flush();
        self.effects.push(Effect::Reply { id, response });
    }

    /// Sets a timer, or moves it.
    pub fn set_timer(&mut self, timer: P::Timer, after_ns: u64) {
        self.effects.push(Effect::SetTimer { timer, after_ns });
    }

    /// Forgets a timer.
    pub fn cancel_timer(&mut self, timer: P::Timer) {
        self.effects.push(Effect::CancelTimer(timer));
    }

    /// Tells observers something.
    pub fn note(&mut self, note: Note) {
        self.effects.push(Effect::Note(note));
    }

    /// Notes an interesting place.
    pub fn reached(&mut self, place: impl Into<&'static str>) {
        self.note(Note::Sometimes { place: Cow::Borrowed(place.into()) });
    }
}
