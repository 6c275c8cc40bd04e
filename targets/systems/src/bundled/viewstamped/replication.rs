//! The work of a view: the primary gives requests their places, and a majority stores them.
//!
//! ```text
//!   primary   5 6 7 8      --8, after 7--> backup    5 6 7      has it: PrepareOk 8
//!             done 6       --8, after 7--> backup    5 6        lacks 7: GetState
//! ```

use super::message::{Body, Record, State};
use super::{Bug, MS, Place, Role, Surroundings, Viewstamped};
use crate::parts::data::Taken;
use crate::parts::history::{Entry, Position};
use crate::parts::quorum;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Note, RequestId};
use targets_core::vec_map::VecMap;

/// The most entries in one message.
const ENTRIES_MAX: usize = 512;
/// The most places in the log that clients wait for; more requests are refused.
const WAITING_MAX: usize = 10_000;

/// What a primary knows that others do not.
#[derive(Clone, Debug)]
pub(super) struct Leadership {
    backups: VecMap<NodeId, Confirmed>,
    /// Who waits for which place.
    waiting: VecMap<Position, Vec<RequestId>>,
}

/// A read that has a place in the log, and is not answered yet.
#[derive(Clone, Debug)]
pub(super) struct Read {
    place: Position,
    request: Request,
}

/// What a backup has said.
#[derive(Clone, Copy, Debug)]
struct Confirmed {
    /// Up to here it has what the primary has.
    index: u64,
    at_ns: u64,
}

impl Leadership {
    /// Drops what a node had confirmed before it lost its disk.
    pub(super) fn discount(&mut self, node: NodeId) {
        if let Some(confirmed) = self.backups.get_mut(&node) {
            confirmed.index = 0;
        }
    }
}

impl Viewstamped {
    /// Becomes the primary of the view that it is in, which begins now if it has not before.
    pub(super) fn lead(&mut self, step: &mut Surroundings<'_>) {
        let silent = Confirmed { index: 0, at_ns: step.now_ns };
        let backups = self.others().map(|node| (node, silent)).collect();
        self.role = Role::Primary(Leadership { backups, waiting: VecMap::new() });
        (self.wanted, self.asked) = (None, VecMap::new());
        step.note(Note::Leading { term: self.view });
        if self.data.history().last().epoch < self.view {
            step.reached(Place::ViewBegun);
            self.append(step, None);
        } else {
            step.reached(Place::PrimaryResumed);
            self.commit(step);
        }
    }

    /// Is the primary no more.
    pub(super) fn resign(&mut self, step: &mut Surroundings<'_>) {
        let Role::Primary(leadership) = std::mem::replace(&mut self.role, Role::Backup) else {
            return;
        };
        step.note(Note::Following { term: self.view });
        if !self.has(Bug::AnsweredBeforeCommitted) {
            self.reads.clear();
        }
        if !leadership.waiting.is_empty() {
            step.reached(Place::RequestLeftUnknown);
        }
        for id in leadership.waiting.into_values().flatten() {
            // The next primary may have it.
            step.reply(id, Reply::Unknown);
        }
    }

    pub(super) fn on_request(
        &mut self,
        step: &mut Surroundings<'_>,
        id: RequestId,
        request: Request,
    ) {
        let hint = self.known_primary();
        let Role::Primary(Leadership { waiting, .. }) = &mut self.role else {
            step.reply(id, Reply::not_leader(hint));
            return;
        };
        if waiting.len() >= WAITING_MAX {
            step.reply(id, Reply::Refused("too many requests wait".into()));
            return;
        }
        let place = Position { epoch: self.view, index: self.data.history().last().index + 1 };
        if request.only_looks() {
            // Nothing that was acknowledged before can stand behind a read that is not done yet.
            if let Some(same) = self.reads.iter().find(|read| read.request == request) {
                step.reached(Place::ReadShared);
                waiting.entry(same.place).or_default().push(id);
                return;
            }
            self.reads.push(Read { place, request: request.clone() });
        }
        waiting.insert(place, vec![id]);
        self.append(step, Some(request));
    }

    /// Gives the next place to a request, or to the beginning of a view.
    fn append(&mut self, step: &mut Surroundings<'_>, request: Option<Request>) {
        let after = self.data.history().last();
        let entry = Entry { epoch: self.view, request };
        step.save(Record::Data(self.data.append(entry.clone())));
        self.prepare(step, after, &[entry]);
        self.commit(step);
    }

    fn prepare(&self, step: &mut Surroundings<'_>, after: Position, entries: &[Entry]) {
        let committed = self.data.done().index;
        for node in self.others() {
            self.send(step, node, Body::Prepare { after, entries: entries.to_vec(), committed });
        }
    }

    pub(super) fn give_sign_of_life(&mut self, step: &mut Surroundings<'_>) {
        let Role::Primary(leadership) = &self.role else { return };
        let heard = leadership.backups.values().map(|confirmed| confirmed.at_ns);
        let patience_ns = self.config.election_timeout_ms * MS;
        if step.now_ns >= quorum::reached(step.now_ns, heard) + patience_ns {
            step.reached(Place::MajorityWasSilent);
            self.resign(step);
            self.miss_primary(step);
            return;
        }
        self.prepare(step, self.data.history().last(), &[]);
    }

    /// Does what a majority has, and answers whoever waits for it. What earlier views left is
    /// committed with the first entry of this one.
    fn commit(&mut self, step: &mut Surroundings<'_>) {
        let Role::Primary(leadership) = &mut self.role else { return };
        let confirmed = leadership.backups.values().map(|confirmed| confirmed.index);
        let index = quorum::reached(self.data.history().last().index, confirmed);
        if self.data.history().at(index).epoch != self.view {
            return;
        }
        while self.data.done().index < index {
            let reply = self.data.do_next();
            let done = self.data.done();
            self.reads.retain(|read| read.place != done);
            for id in leadership.waiting.remove(&done).unwrap_or_default() {
                step.reply(id, reply.clone());
            }
        }
    }

    pub(super) fn on_prepare(
        &mut self,
        step: &mut Surroundings<'_>,
        after: Position,
        (entries, committed): (Vec<Entry>, u64),
        knows_this_life: bool,
    ) {
        self.hear_primary(step);
        let is_everything = entries.is_empty();
        match self.take(step, after, entries) {
            Taken::Stored { index, .. } => {
                self.data.do_up_to(committed.min(index));
                if is_everything && knows_this_life {
                    self.catch_up(step);
                }
                self.confirm(step, index);
            }
            Taken::Gap(known) => self.fetch(step, self.primary(), known),
            Taken::Diverged => self.fetch(step, self.primary(), Vec::new()),
        }
    }

    /// Stores what another node has behind a place.
    fn take(&mut self, step: &mut Surroundings<'_>, after: Position, entries: Vec<Entry>) -> Taken {
        let taken = self.data.take(after, entries, |saved| step.save(Record::Data(saved)));
        if matches!(taken, Taken::Stored { cut: true, .. }) {
            step.reached(Place::LogCut);
        }
        taken
    }

    fn confirm(&self, step: &mut Surroundings<'_>, index: u64) {
        if self.is_member() {
            self.send(step, self.primary(), Body::PrepareOk { index });
        }
    }

    pub(super) fn on_prepare_ok(&mut self, step: &mut Surroundings<'_>, from: NodeId, index: u64) {
        let Role::Primary(leadership) = &mut self.role else { return };
        if let Some(confirmed) = leadership.backups.get_mut(&from) {
            *confirmed = Confirmed { index: confirmed.index.max(index), at_ns: step.now_ns };
            self.commit(step);
        }
    }

    /// Asks for what is missing, once between two ticks.
    pub(super) fn fetch(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        known: Vec<Position>,
    ) {
        if !std::mem::replace(&mut self.is_fetching, true) {
            step.reached(Place::StateAsked);
            self.send(step, from, Body::GetState { known });
        }
    }

    pub(super) fn on_get_state(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        known: &[Position],
    ) {
        if !self.is_member() {
            return;
        }
        let history = self.data.history();
        let place = known.iter().copied().find(|place| history.holds(*place));
        let behind =
            place.and_then(|after| Some((after, history.after(after.index, ENTRIES_MAX)?)));
        let state = match behind {
            Some((after, entries)) => State::Entries { after, entries },
            None => State::Snapshot(self.data.snapshot()),
        };
        self.send(step, from, Body::NewState(state));
    }

    pub(super) fn on_new_state(&mut self, step: &mut Surroundings<'_>, from: NodeId, state: State) {
        if self.source() != Some(from) {
            return;
        }
        self.is_fetching = false;
        let index = match state {
            State::Entries { after, entries } => {
                let is_full = entries.len() == ENTRIES_MAX;
                let Taken::Stored { index, .. } = self.take(step, after, entries) else { return };
                if is_full {
                    self.fetch(step, from, vec![self.data.history().at(index)]);
                }
                index
            }
            State::Snapshot(snapshot) => {
                let index = snapshot.beginning.index;
                if self.data.install(snapshot) {
                    step.reached(Place::SnapshotInstalled);
                    self.write_checkpoint(step);
                }
                index
            }
        };
        match self.role {
            Role::Backup => self.confirm(step, index),
            Role::Starting(_) => self.begin_if_ready(step),
            Role::Primary(_) => {}
        }
    }
}
