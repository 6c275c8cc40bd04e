//! What the primary does: it writes, waits for the others, and reads.
//!
//! ```text
//!   write   append, send | stored by those who are waited for | done, answered
//!   read    round 8: are you still with me? | all who are waited for say so | answered
//! ```
//!
//! Whoever may take over is waited for (`sync`). So as long as all of them obey this epoch, there
//! is no later primary that did anything, and what is done here is the newest.
//!
//! A new primary first adds an entry of its own epoch. When that is done, so is everything that
//! earlier ones may have acknowledged. Until then it answers no read that has to be the newest.

use super::message::Message;
use super::{
    Bug, MS, Place, PrimaryBackup, Reads, Record, Replication, Role, Standing, Surroundings, Told,
};
use crate::parts::history::{Entry, Position};
use crate::parts::observed::{Observed, Word};
use crate::parts::observer::{View, lease_ns, seat};
use std::collections::VecDeque;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Note, RequestId};
use targets_core::vec_map::VecMap;

/// The most entries in one message.
const ENTRIES_MAX: usize = 512;
/// The most writes that wait; more are refused.
const WRITES_MAX: usize = 10_000;
/// A lease that is much too long lasts for so many times the observer's patience
/// ([`Bug::StepsDownLate`]).
const LATE_PATIENCES: u64 = 5;
/// After so many ticks a silent backup is given up by [`Bug::AcksDespiteLostReplica`].
const SILENT_TICKS: u32 = 2;

/// What a primary knows of a backup.
#[derive(Clone, Copy, Debug, Default)]
struct Peer {
    /// Up to here its disk holds the same.
    stored: Option<u64>,
    /// The latest round that it has answered.
    round: u64,
    /// Whether it was sent what it misses since it last confirmed anything.
    helped: bool,
    silent_ticks: u32,
}

#[derive(Clone, Debug)]
struct Write {
    index: u64,
    id: RequestId,
    /// The answer, if the write is done already.
    told: Option<Told>,
}

#[derive(Clone, Debug)]
struct Read {
    id: RequestId,
    seen: Position,
    request: Request,
    /// It may be answered when everybody has answered this round.
    round: u64,
}

/// What a node knows while it is the primary.
#[derive(Clone, Debug)]
pub(super) struct Leading {
    /// The backups of the view.
    members: Vec<NodeId>,
    /// Those, and whoever is to become one.
    waited_for: Vec<NodeId>,
    peers: VecMap<NodeId, Peer>,
    /// Its first entry.
    settled: u64,
    /// Up to here everybody who is waited for has it.
    committed: u64,
    round: u64,
    /// The round that reads wait for, while it is under way.
    asked: Option<u64>,
    writes: VecDeque<Write>,
    reads: VecDeque<Read>,
    /// When the latest report was sent that the observer has answered.
    reported_ns: Option<u64>,
    /// Since when it has been taking no more requests.
    handing_over_ns: Option<u64>,
    alive: Vec<NodeId>,
}

impl Leading {
    fn new(settled: u64) -> Self {
        Self {
            members: Vec::new(),
            waited_for: Vec::new(),
            peers: VecMap::new(),
            settled,
            committed: 0,
            round: 0,
            asked: None,
            writes: VecDeque::new(),
            reads: VecDeque::new(),
            reported_ns: None,
            handing_over_ns: None,
            alive: Vec::new(),
        }
    }

    pub(super) fn hear_observer(&mut self, alive: Vec<NodeId>, sent_ns: Option<u64>) {
        self.alive = alive;
        self.reported_ns = self.reported_ns.max(sent_ns);
    }

    /// Answers everybody who waits, for this node is not the primary any more.
    pub(super) fn give_up(self, step: &mut Surroundings<'_>) {
        if !self.writes.is_empty() {
            step.reached(Place::WriteLeftUnknown);
        }
        for write in self.writes {
            // The next primary may have it.
            step.reply(write.id, Told::Reply(Position::default(), Reply::Unknown));
        }
        for read in self.reads {
            step.reply(read.id, Told::Reply(read.seen, Reply::not_leader(None)));
        }
    }

    fn peer(&mut self, node: NodeId) -> &mut Peer {
        self.peers.entry(node).or_default()
    }

    fn waits_for(&self, bug: Option<Bug>) -> impl Iterator<Item = Peer> {
        let peers = self.waited_for.iter();
        let peers = peers.map(|node| self.peers.get(node).copied().unwrap_or_default());
        let gives_up = bug == Some(Bug::AcksDespiteLostReplica);
        peers.filter(move |peer| !(gives_up && peer.silent_ticks > SILENT_TICKS))
    }
}

impl PrimaryBackup {
    /// Becomes the primary of a view, or goes on as one.
    pub(super) fn lead(&mut self, step: &mut Surroundings<'_>, view: &View) {
        let was_primary = matches!(self.role, Role::Primary(_));
        if !was_primary {
            step.note(Note::Leading { term: self.epoch });
            if self.epoch > 1 {
                step.reached(Place::BackupPromoted);
            }
            let settled = self.append(step, None);
            self.role = Role::Primary(Box::new(Leading::new(settled)));
        }
        let is_sync = self.config.replication == Replication::Sync;
        let Role::Primary(leading) = &mut self.role else { return };
        let is_new = |node: &NodeId| !leading.members.contains(node) && view.members.contains(node);
        if is_sync && was_primary && leading.waited_for.iter().any(is_new) {
            step.reached(Place::BackupJoined);
        }
        let backups = view.members[1..].iter().copied().filter(|_| is_sync);
        leading.members = backups.collect();
        leading.waited_for = leading.members.clone();
        // What was confirmed in another epoch says nothing of who obeys this one.
        leading.peers.clear();
        leading.handing_over_ns = None;
        self.ask_round(step);
        self.advance(step);
    }

    /// Gives an entry its place.
    fn append(&mut self, step: &mut Surroundings<'_>, request: Option<Request>) -> u64 {
        step.save(Record::Data(self.data.append(Entry { epoch: self.epoch, request })));
        self.data.history().last().index
    }

    /// A request that the session's history allows.
    pub(super) fn take(
        &mut self,
        step: &mut Surroundings<'_>,
        id: RequestId,
        seen: Position,
        request: Request,
    ) {
        let Role::Primary(leading) = &self.role else { return };
        let refuse = |why: &'static str| Told::Reply(seen, Reply::Refused(why.into()));
        if leading.handing_over_ns.is_some() {
            step.reply(id, refuse("handing over"));
        } else if request.only_looks() {
            self.read(step, Read { id, seen, request, round: 0 });
        } else if leading.writes.len() >= WRITES_MAX {
            step.reply(id, refuse("too many requests wait"));
        } else {
            let after = self.data.history().last();
            let index = self.append(step, Some(request.clone()));
            let Role::Primary(leading) = &mut self.role else { return };
            leading.writes.push_back(Write { index, id, told: None });
            let (round, committed) = (leading.round, leading.committed);
            let entries = vec![Entry { epoch: self.epoch, request: Some(request) }];
            for node in self.others() {
                let (epoch, entries) = (self.epoch, entries.clone());
                let message = Message::Entries { epoch, round, after, entries, committed };
                step.send_early(node, message);
            }
            self.advance(step);
        }
    }

    fn read(&mut self, step: &mut Surroundings<'_>, mut read: Read) {
        let holds_lease = self.holds_lease(step.now_ns);
        let Role::Primary(leading) = &mut self.role else { return };
        let is_newest = self.config.replication != Replication::Sync
            || (holds_lease && self.data.done().index >= leading.settled);
        if is_newest && read.seen.index <= self.data.done().index {
            if holds_lease {
                step.reached(Place::LeaseRead);
            }
            let told = self.look(&read.request);
            step.reply(read.id, told);
            return;
        }
        read.round = leading.round + 1;
        leading.reads.push_back(read);
        if leading.asked.is_none() {
            self.ask_round(step);
        }
        self.answer_reads(step);
    }

    fn holds_lease(&self, now_ns: u64) -> bool {
        let Role::Primary(leading) = &self.role else { return false };
        let patience_ns = self.config.failover_ns();
        let lasts_ns = match self.has(Bug::StepsDownLate) {
            true => LATE_PATIENCES * patience_ns,
            false => lease_ns(patience_ns),
        };
        self.config.reads == Reads::Lease
            && leading.reported_ns.is_some_and(|sent_ns| now_ns < sent_ns + lasts_ns)
    }

    /// Sends everybody a sign of life, or what comes next for them, and asks for an answer.
    fn ask_round(&mut self, step: &mut Surroundings<'_>) {
        let Role::Primary(leading) = &mut self.role else { return };
        leading.round += 1;
        leading.asked = Some(leading.round);
        for node in self.others() {
            let Role::Primary(leading) = &self.role else { return };
            let stored = leading.peers.get(&node).and_then(|peer| peer.stored);
            let after =
                stored.map_or(self.data.history().last(), |index| self.data.history().at(index));
            self.send_from(step, node, after);
        }
    }

    /// Sends a node what comes behind a place that it has, or everything.
    fn send_from(&self, step: &mut Surroundings<'_>, to: NodeId, after: Position) {
        let Role::Primary(leading) = &self.role else { return };
        let (epoch, round, committed) = (self.epoch, leading.round, leading.committed);
        let message = match self.data.history().after(after.index, ENTRIES_MAX) {
            Some(entries) => Message::Entries { epoch, round, after, entries, committed },
            None => self.copy(round),
        };
        step.send_early(to, message);
    }

    fn copy(&self, round: u64) -> Message {
        Message::Copy { epoch: self.epoch, round, snapshot: self.data.snapshot() }
    }

    /// Time has gone by.
    pub(super) fn lead_on(&mut self, step: &mut Surroundings<'_>) {
        let Role::Primary(leading) = &mut self.role else { return };
        for peer in leading.peers.values_mut() {
            peer.silent_ticks += 1;
            peer.helped = false;
        }
        self.undo_switch_if_late(step.now_ns);
        self.ask_round(step);
        self.let_join(step);
        self.advance(step);
        self.hand_over_if_done(step);
    }

    /// Waits for backups again that have everything, and asks the observer to make them members.
    /// From here on they count, whatever the observer's answer and whenever it comes.
    fn let_join(&mut self, step: &mut Surroundings<'_>) {
        if self.config.replication != Replication::Sync {
            return;
        }
        let others = self.others();
        let Role::Primary(leading) = &mut self.role else { return };
        for node in others {
            let stored = leading.peers.get(&node).and_then(|peer| peer.stored);
            let has_all = stored.is_some_and(|index| index >= leading.committed);
            if has_all && !leading.waited_for.contains(&node) && leading.alive.contains(&node) {
                leading.waited_for.push(node);
            }
        }
        let joining = leading.waited_for.iter().filter(|node| !leading.members.contains(node));
        let joining: Vec<NodeId> = joining.copied().collect();
        for node in joining {
            self.tell_observer(step, Word::Join { epoch: self.epoch, node });
        }
    }

    pub(super) fn on_stored(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        round: u64,
        index: u64,
    ) {
        let Role::Primary(leading) = &mut self.role else { return };
        let peer = leading.peer(from);
        let stored = peer.stored.max(Some(index));
        *peer = Peer { stored, round: peer.round.max(round), ..Peer::default() };
        self.advance(step);
    }

    pub(super) fn on_missing(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        round: u64,
        known: &[Position],
    ) {
        let Role::Primary(leading) = &mut self.role else { return };
        let peer = leading.peer(from);
        let was_helped = std::mem::replace(&mut peer.helped, true);
        (peer.round, peer.silent_ticks) = (peer.round.max(round), 0);
        if !was_helped {
            let round = leading.round;
            match known.iter().find(|place| self.data.history().holds(**place)) {
                Some(place) => self.send_from(step, from, *place),
                None => step.send(from, self.copy(round)),
            }
        }
        self.answer_reads(step);
    }

    /// Does what everybody has who is waited for, and answers.
    fn advance(&mut self, step: &mut Surroundings<'_>) {
        let (last, copies) = (self.data.history().last().index, self.others().len() + 1);
        let (replication, bug) = (self.config.replication, self.config.bug);
        let Role::Primary(leading) = &mut self.role else { return };
        let stored = |peer: Peer| peer.stored.unwrap_or(0);
        let confirmed = match replication {
            Replication::SemiSync if copies > 1 => {
                leading.peers.values().copied().map(stored).max()
            }
            Replication::Sync => Some(leading.waits_for(bug).map(stored).min().unwrap_or(last)),
            Replication::Async | Replication::SemiSync => Some(last),
        };
        leading.committed = leading.committed.max(confirmed.unwrap_or(0).min(last));
        let committed = leading.committed;
        let visible = if self.has(Bug::ReadsTheUnreplicated) { last } else { committed };
        while self.data.done().index < visible {
            let reply = self.data.do_next();
            let done = self.data.done();
            let Role::Primary(leading) = &mut self.role else { return };
            let writes = &mut leading.writes;
            if let Ok(at) = writes.binary_search_by_key(&done.index, |write| write.index) {
                writes[at].told = Some(Told::Reply(done, reply));
            }
        }
        let Role::Primary(leading) = &mut self.role else { return };
        while let Some(write) = leading.writes.pop_front_if(|write| write.index <= committed) {
            let unknown = || Told::Reply(Position::default(), Reply::Unknown);
            step.reply(write.id, write.told.unwrap_or_else(unknown));
        }
        self.answer_reads(step);
        self.hand_over_if_done(step);
    }

    /// Answers the reads whose round is over.
    fn answer_reads(&mut self, step: &mut Surroundings<'_>) {
        let (bug, applied) = (self.config.bug, self.data.done().index);
        let Role::Primary(leading) = &mut self.role else { return };
        let answered = leading.waits_for(bug).map(|peer| peer.round).min().unwrap_or(u64::MAX);
        let answered = if bug == Some(Bug::ReadsWithoutMajority) { u64::MAX } else { answered };
        if leading.asked.is_some_and(|round| round <= answered) {
            leading.asked = None;
        }
        if applied >= leading.settled {
            let is_ready = |read: &mut Read| read.round <= answered;
            let ready: Vec<Read> =
                std::iter::from_fn(|| leading.reads.pop_front_if(is_ready)).collect();
            for read in ready {
                let told = match self.standing(read.seen) {
                    Standing::Known if read.seen.index <= self.data.done().index => {
                        self.look(&read.request)
                    }
                    _ => Told::Reply(read.seen, Reply::Refused("behind the session".into())),
                };
                step.reply(read.id, told);
            }
        }
        let Role::Primary(leading) = &self.role else { return };
        if leading.asked.is_none() && leading.reads.iter().any(|read| read.round > leading.round) {
            self.ask_round(step);
        }
    }

    pub(super) fn on_hand_over(&mut self, step: &mut Surroundings<'_>, epoch: u64) {
        if epoch != self.epoch {
            return;
        }
        let Role::Primary(leading) = &mut self.role else { return };
        leading.handing_over_ns.get_or_insert(step.now_ns);
        self.hand_over_if_done(step);
    }

    /// Tells the observer when nothing is under way any more.
    fn hand_over_if_done(&mut self, step: &mut Surroundings<'_>) {
        let Role::Primary(leading) = &self.role else { return };
        if leading.handing_over_ns.is_some() && leading.writes.is_empty() {
            let (observer, message) =
                (seat(&self.config.nodes), Message::HandedOver { epoch: self.epoch });
            if observer == self.me {
                self.on_message(step, observer, message);
            } else {
                step.send(observer, message);
            }
        }
    }

    /// [`Bug::SwitchUndone`]: goes on by itself as if nobody had been asked to take over.
    fn undo_switch_if_late(&mut self, now_ns: u64) {
        let (undoes, patience_ns) = (self.has(Bug::SwitchUndone), self.config.heartbeat_ms * MS);
        let Role::Primary(leading) = &mut self.role else { return };
        let is_late = |since_ns: u64| now_ns.saturating_sub(since_ns) >= patience_ns;
        if undoes && leading.handing_over_ns.is_some_and(is_late) {
            leading.handing_over_ns = None;
            leading.waited_for.clear();
            leading.peers.clear();
        }
    }
}
