//! Writes go down the chain, and what the tail has is told upwards.
//!
//! ```text
//!   head ---5 6 7--> middle ---5 6 7--> tail          each has at least what those below have
//!        <-up to 7--        <-up to 7--               and says so upwards: committed
//!                                         '- 2 3 4 -> newcomer, waited for once it is close
//! ```
//!
//! A node passes on what is on its disk, so that no node below ever has more than one above.

use super::message::Message;
use super::{Bug, Chain, Place, Record, Surroundings};
use crate::parts::data::{Snapshot, Taken};
use crate::parts::history::{Entry, Position};
use crate::parts::observed::{Observed, Word};
use crate::parts::rejoining::Rejoining;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// The most entries in one message. A newcomer that lacks no more is close.
const ENTRIES_MAX: usize = 512;
/// The most writes that wait; more are refused.
const WRITES_MAX: usize = 10_000;

/// What is known of the node behind this one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Below {
    /// Whether it was sent what it misses since the last tick.
    helped: bool,
}

impl Chain {
    /// The node before this one; for a node outside the chain, the tail.
    fn above(&self) -> Option<NodeId> {
        match self.place() {
            Some(place) => Some(self.members()[place.checked_sub(1)?]),
            None => self.members().last().copied(),
        }
    }

    /// The node behind this one; for the tail, whoever is to come back.
    fn below(&self) -> Option<NodeId> {
        let next = self.members().get(self.place()? + 1).copied();
        next.or(self.newcomer.map(|newcomer| newcomer.node))
    }

    /// Up to where this node has what those above have; nothing until it has heard of them.
    pub(super) fn certain(&self) -> Option<u64> {
        if self.is_head() { Some(self.data.history().last().index) } else { self.agreed }
    }

    /// Whether this is what the sender has to say to this node.
    pub(super) fn follows(&self, from: NodeId, epoch: u64) -> bool {
        epoch == self.epoch && self.view.is_some() && self.above() == Some(from)
    }

    pub(super) fn write(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: Request) {
        if self.writes.len() >= WRITES_MAX {
            step.reply(id, Reply::Refused("too many requests wait".into()));
            return;
        }
        let after = self.data.history().last();
        step.save(Record::Data(
            self.data.append(Entry { epoch: self.epoch, request: Some(request) }),
        ));
        self.writes.insert(after.index + 1, id);
        self.pass_on(step, after);
        self.commit(step);
    }

    /// Sends the next node what stands behind a place that it has.
    fn pass_on(&self, step: &mut Surroundings<'_>, after: Position) {
        let (Some(node), Some(certain)) = (self.below(), self.certain()) else { return };
        let (epoch, committed) = (self.epoch, self.committed);
        let most = certain.saturating_sub(after.index).min(ENTRIES_MAX as u64);
        let message = match self.data.history().after(after.index, most as usize) {
            Some(entries) => Message::Forward { epoch, after, entries, committed },
            None => Message::Copy { epoch, snapshot: self.data.snapshot() },
        };
        step.send(node, message);
    }

    /// Gives a sign of life, by which the next node sees whether it misses something.
    pub(super) fn speak_down(&mut self, step: &mut Surroundings<'_>) {
        self.below.helped = false;
        if let Some(certain) = self.certain() {
            self.pass_on(step, self.data.history().at(certain));
        }
    }

    pub(super) fn on_forward(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        after: Position,
        (mut entries, committed): (Vec<Entry>, u64),
    ) {
        let last = self.data.history().last();
        // An answer may have been lost, and nobody else would repeat it.
        let is_asked = entries.is_empty();
        let after = self.mistaken(last, after, &mut entries);
        let taken = self.data.take(after, entries, |saved| step.save(Record::Data(saved)));
        let known = match taken {
            Taken::Stored { index, cut } => {
                if cut {
                    step.reached(Place::TailCut);
                }
                let before = self.agreed;
                self.agreed = before.max(Some(index));
                self.committed = self.committed.max(committed.min(index));
                if self.agreed > before {
                    // Whoever is below says what it misses if this is the first that it hears.
                    let from = self.data.history().at(before.unwrap_or(index));
                    self.pass_on(step, from);
                }
                self.commit(step);
                if is_asked || self.place().is_none() || self.is_tail() {
                    self.speak_up(step);
                }
                return;
            }
            Taken::Gap(known) => known,
            Taken::Diverged => Vec::new(),
        };
        step.send(from, Message::Missing { epoch: self.epoch, known });
    }

    /// What a node with a planted mistake makes of entries that it is sent.
    fn mistaken(&self, last: Position, after: Position, entries: &mut Vec<Entry>) -> Position {
        let is_first = self.agreed.is_none() && self.place().is_some();
        if self.has(Bug::NotSentAgain) && is_first && after.index > last.index {
            // As if there had been nothing that the former node before this one did not pass on.
            let holes =
                (last.index..after.index).map(|_| Entry { epoch: after.epoch, request: None });
            entries.splice(0..0, holes);
            return last;
        }
        if self.has(Bug::HalfWrittenStays) {
            for (index, entry) in (after.index + 1..).zip(entries) {
                if let Some(Some(own)) = self.data.history().get(index) {
                    entry.request = Some(own.clone());
                }
            }
        }
        after
    }

    pub(super) fn on_copy(&mut self, step: &mut Surroundings<'_>, _: NodeId, snapshot: Snapshot) {
        self.agreed = self.agreed.max(Some(snapshot.beginning.index));
        if self.data.install(snapshot) {
            step.reached(Place::CopyInstalled);
            self.write_checkpoint(step);
        }
        self.committed = self.committed.max(self.data.done().index);
        self.speak_up(step);
    }

    fn speak_up(&self, step: &mut Surroundings<'_>) {
        let (Some(above), Some(index)) = (self.above(), self.certain()) else { return };
        let epoch = self.epoch;
        step.send(above, Message::Stored { epoch, index, committed: self.committed });
    }

    pub(super) fn on_stored(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        index: u64,
        committed: u64,
    ) {
        if let Some(newcomer) = self.newcomer.as_mut().filter(|newcomer| newcomer.node == from) {
            newcomer.has(index);
            self.below.helped = false;
        } else if self.below() == Some(from) {
            self.committed = self.committed.max(committed);
        } else {
            return;
        }
        self.commit(step);
    }

    pub(super) fn on_missing(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        known: &[Position],
    ) {
        if self.below() != Some(from) || std::mem::replace(&mut self.below.helped, true) {
            return;
        }
        if self.newcomer.is_none() {
            step.reached(Place::SentAgain);
        }
        match known.iter().find(|place| self.data.history().holds(**place)) {
            Some(place) => self.pass_on(step, *place),
            None => {
                let snapshot = self.data.snapshot();
                step.send(from, Message::Copy { epoch: self.epoch, snapshot });
            }
        }
    }

    /// Does what the whole chain has, answers whoever waits for it, and tells the node above.
    pub(super) fn commit(&mut self, step: &mut Surroundings<'_>) {
        let last = self.data.history().last().index;
        if let Some(certain) = self.certain().filter(|_| self.is_tail()) {
            let held_back = self.newcomer.and_then(|newcomer| newcomer.holds_back());
            self.committed = self.committed.max(held_back.unwrap_or(certain).min(certain));
        }
        let answers_early = self.has(Bug::HeadAnswers) && self.is_head();
        let visible = if answers_early { last } else { self.committed.min(last) };
        let before = self.data.done().index;
        while self.data.done().index < visible {
            let reply = self.data.do_next();
            if let Some(id) = self.writes.remove(&self.data.done().index) {
                step.reply(id, reply);
            }
        }
        if self.data.done().index > before && self.place().is_some() {
            self.speak_up(step);
        }
    }

    /// The tail helps one node at a time.
    pub(super) fn choose_newcomer(&mut self, alive: &[NodeId]) {
        if self.is_tail() {
            self.newcomer = Rejoining::choose(self.newcomer, self.members(), alive);
        }
    }

    /// Lets the observer know when a newcomer has everything that is committed.
    pub(super) fn help_newcomer(&mut self, step: &mut Surroundings<'_>) {
        let (certain, done) = (self.certain().unwrap_or(u64::MAX), self.data.done().index);
        if let Some(newcomer) = &mut self.newcomer
            && newcomer.is_ready(certain, done, ENTRIES_MAX as u64)
        {
            let node = newcomer.node;
            self.tell_observer(step, Word::Join { epoch: self.epoch, node });
        }
    }
}
