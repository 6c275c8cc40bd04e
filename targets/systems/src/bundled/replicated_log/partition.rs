//! One partition on one node: a copy that leads or follows.
//!
//! ```text
//!   follower --Fetch: I have up to 7--> leader     has 7: counts it as stored, sends 8 9 ...
//!                                                  has another 7: says from where to begin anew
//! ```
//!
//! A batch is committed when every node in sync has asked for what comes behind it. Then it is done
//! on the copy of the data, which polls see, and its producer is answered.

use super::command::{Applied, Command, Number};
use super::coordinator::Coordinator;
use super::log::{Batch, Log, Stamp};
use super::message::{Message, Record};
use super::state::State;
use super::{Bug, Place, Round};
use crate::parts::history::Position;
use crate::parts::observer::{News, Report, View};
use crate::parts::rejoining::Rejoining;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::Note;
use targets_core::vec_map::VecMap;

/// The most batches in one message. A newcomer that lacks no more is close.
const BATCHES_MAX: usize = 256;

/// One partition on one node.
#[derive(Clone, Debug)]
pub(super) struct Partition {
    number: Number,
    /// Whether this node has a copy, or only observes.
    has_data: bool,
    /// The latest epoch that it has obeyed.
    epoch: u64,
    /// Nothing until it has heard of a view in this life.
    view: Option<View>,
    log: Log,
    /// Up to here it is done.
    done: u64,
    state: State,
    /// What the newest batch of each producer was answered.
    answers: VecMap<u64, (u64, Vec<Applied>)>,
    /// For a leader: what the others have stored.
    stored: VecMap<NodeId, u64>,
    /// Followers who are answered when there is something new.
    waiting: VecMap<NodeId, Position>,
    newcomer: Option<Rejoining>,
    /// Where producers were last heard.
    callers: VecMap<u64, NodeId>,
}

impl Partition {
    pub(super) fn new(number: Number, has_data: bool, state: State) -> Self {
        Self {
            number,
            has_data,
            epoch: 1,
            view: None,
            log: Log::default(),
            done: 0,
            state,
            answers: VecMap::new(),
            stored: VecMap::new(),
            waiting: VecMap::new(),
            newcomer: None,
            callers: VecMap::new(),
        }
    }

    pub(super) fn replay_epoch(&mut self, epoch: u64) {
        self.epoch = epoch;
    }

    pub(super) fn replay_batch(&mut self, index: u64, batch: Batch) {
        self.log.cut(index - 1);
        self.log.append(batch);
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        self.view.as_ref().map(View::primary)
    }

    /// The coordinator's state and the index up to which it is done, if this node leads.
    pub(super) fn coordinator(&self, me: NodeId) -> Option<(&Coordinator, u64)> {
        (self.leader() == Some(me)).then_some((&self.state.coordinator, self.done))
    }

    pub(super) fn report(&self) -> Report {
        let idle = self.view.is_none();
        Report { epoch: self.epoch, last: self.log.last(), idle, sent_ns: 0 }
    }

    /// For a trace: epoch, what is stored, what is done.
    pub(super) fn describe(&self, me: NodeId) -> String {
        let role = if self.leader() == Some(me) { "leads" } else { "follows" };
        let last = self.log.last();
        format!("{role} {}, log {}@{}, done {}", self.number, last.index, last.epoch, self.done)
    }

    /// What consumers see here; nothing if this node has no copy.
    pub(super) fn poll(&self, round: &mut Round<'_, '_>, request: &Request) -> Option<Reply> {
        if self.has_data && self.leader() != Some(round.me) {
            round.reached(Place::PolledFromFollower);
        }
        self.has_data.then(|| self.state.store.look(request))
    }

    /// The controller has spoken.
    pub(super) fn on_news(&mut self, round: &mut Round<'_, '_>, news: News) {
        let News { view, alive, .. } = news;
        // Whoever has no view may have forgotten for whom it waited in its epoch. If it is a
        // member, it gets another one.
        let may_begin = self.view.is_none() && !view.members.contains(&round.me);
        if view.epoch > self.epoch || (view.epoch == self.epoch && may_begin) {
            if view.epoch > self.epoch {
                self.epoch = view.epoch;
                round.step.save(Record::Epoch(self.number, view.epoch));
            }
            self.obey(round, view);
        } else if view.epoch < self.epoch || self.view.is_none() {
            return;
        }
        if let Some(view) = self.view.as_ref().filter(|view| view.primary() == round.me) {
            self.newcomer = Rejoining::choose(self.newcomer, &view.members, &alive);
        }
    }

    /// Takes the place in a view that begins.
    pub(super) fn obey(&mut self, round: &mut Round<'_, '_>, view: View) {
        let (led, leads) = (self.leader() == Some(round.me), view.primary() == round.me);
        if led && self.newcomer.is_some_and(|newcomer| newcomer.joins(&view)) {
            round.reached(Place::ReplicaJoined);
        }
        self.view = Some(view);
        self.newcomer = None;
        self.stored.clear();
        self.waiting.clear();
        self.callers.clear();
        if leads && !led && self.epoch > 1 {
            round.reached(Place::LeaderReplaced);
        }
        // Faults aim at one leader: that of the first partition.
        if self.number == 0 && led != leads {
            let term = self.epoch;
            let note = if leads { Note::Leading { term } } else { Note::Following { term } };
            round.step.note(note);
        }
        if !leads && round.has(Bug::CutsAtTheWatermark) {
            self.cut(self.done);
        }
        self.go_on(round);
    }

    /// Asks for more, or lets the controller know of a newcomer. What was lost is said again.
    pub(super) fn go_on(&mut self, round: &mut Round<'_, '_>) {
        let Some(leader) = self.leader().filter(|_| self.has_data) else { return };
        let (partition, epoch, last) = (self.number, self.epoch, self.log.last());
        if leader != round.me {
            let committed = self.done;
            round.send(leader, Message::Fetch { partition, epoch, last, committed });
            return;
        }
        self.commit(round);
        if let Some(newcomer) = &mut self.newcomer
            && newcomer.is_ready(last.index, self.done, BATCHES_MAX as u64)
        {
            let node = newcomer.node;
            round.send(round.controller, Message::Join { partition, epoch, node });
        }
    }

    fn leads_in(&self, round: &Round<'_, '_>, epoch: u64) -> bool {
        epoch == self.epoch && self.leader() == Some(round.me)
    }

    fn follows_in(&self, round: &Round<'_, '_>, epoch: u64, from: NodeId) -> bool {
        epoch == self.epoch && from != round.me && self.leader() == Some(from)
    }

    pub(super) fn on_fetch(
        &mut self,
        round: &mut Round<'_, '_>,
        from: NodeId,
        (epoch, last, committed): (u64, Position, u64),
    ) {
        if !self.leads_in(round, epoch) {
            return;
        }
        if let Some(to) = self.diverges(round, last) {
            round.reached(Place::LogsDiverged);
            round.send(from, Message::Diverged { partition: self.number, epoch, last, to });
            return;
        }
        let stored = self.stored.entry(from).or_default();
        *stored = last.index.max(*stored);
        if let Some(newcomer) = self.newcomer.as_mut().filter(|newcomer| newcomer.node == from) {
            newcomer.has(last.index);
        }
        self.commit(round);
        if committed < self.done || last.index < self.log.last().index {
            self.serve(round, from, last);
        } else {
            self.waiting.insert(from, last);
        }
    }

    /// Where a follower has to begin anew; nothing if it has the same up to its last place.
    fn diverges(&self, round: &Round<'_, '_>, last: Position) -> Option<Position> {
        if round.has(Bug::TwoQuickElections) {
            // Where the follower's last epoch ended, also if it was never seen here.
            let end = self.log.up_to(Position { epoch: last.epoch, index: u64::MAX });
            return (last.index > end.index).then_some(end);
        }
        (!self.log.holds(last)).then(|| self.log.up_to(last))
    }

    fn serve(&self, round: &mut Round<'_, '_>, to: NodeId, after: Position) {
        let (partition, epoch, committed) = (self.number, self.epoch, self.done);
        let batches = self.log.after(after.index, BATCHES_MAX);
        round.send(to, Message::Fetched { partition, epoch, after, batches, committed });
    }

    fn serve_waiting(&mut self, round: &mut Round<'_, '_>) {
        for (node, after) in std::mem::take(&mut self.waiting) {
            self.serve(round, node, after);
        }
    }

    pub(super) fn on_fetched(
        &mut self,
        round: &mut Round<'_, '_>,
        from: NodeId,
        (epoch, after): (u64, Position),
        (batches, committed): (Vec<Batch>, u64),
    ) {
        if !self.follows_in(round, epoch, from) || after != self.log.last() {
            return;
        }
        for batch in batches {
            let index = self.log.append(batch.clone());
            round.step.save(Record::Batch(self.number, index, batch));
        }
        self.do_up_to(committed);
        self.go_on(round);
    }

    pub(super) fn on_diverged(
        &mut self,
        round: &mut Round<'_, '_>,
        from: NodeId,
        (epoch, last, to): (u64, Position, Position),
    ) {
        // An answer that comes twice must not take away what came after the first.
        if self.follows_in(round, epoch, from) && last == self.log.last() {
            let by_index = round.has(Bug::TwoQuickElections);
            self.cut(if by_index { to.index } else { self.log.up_to(to).index });
            self.go_on(round);
        }
    }

    /// Takes away everything behind an index.
    fn cut(&mut self, index: u64) {
        self.log.cut(index);
        if index < self.done {
            // Only planted mistakes take back what was done.
            self.done = 0;
            self.state.clear();
            self.answers.clear();
            self.do_up_to(index);
        }
    }

    /// A producer wants a batch to be appended, perhaps again.
    pub(super) fn on_produce(
        &mut self,
        round: &mut Round<'_, '_>,
        from: NodeId,
        stamp: Stamp,
        commands: Vec<Command>,
    ) {
        if !self.leads_in(round, self.epoch) {
            return;
        }
        self.callers.insert(stamp.producer, from);
        if self.log.newest_of(stamp.producer).is_some_and(|newest| stamp.sequence <= newest) {
            round.reached(Place::BatchSentAgain);
            self.answer_again(round, stamp);
            return;
        }
        let batch = Batch { epoch: self.epoch, stamp, commands };
        let index = self.log.append(batch.clone());
        round.step.save(Record::Batch(self.number, index, batch));
        self.serve_waiting(round);
        self.commit(round);
    }

    /// Answers a batch that came before, unless it has to wait as the first one does.
    fn answer_again(&self, round: &mut Round<'_, '_>, stamp: Stamp) {
        let answered = self.answers.get(&stamp.producer);
        let Some((_, replies)) = answered.filter(|(newest, _)| *newest == stamp.sequence) else {
            return;
        };
        let mut replies = replies.clone();
        if round.has(Bug::OffsetZero) {
            for reply in &mut replies {
                match reply {
                    Applied::Client(Reply::Value(Value::Int(offset))) => *offset = 0,
                    Applied::Sent(offset) => *offset = 0,
                    _ => {}
                }
            }
        }
        self.answer(round, stamp, replies);
    }

    fn answer(&self, round: &mut Round<'_, '_>, stamp: Stamp, replies: Vec<Applied>) {
        if let Some(producer) = self.callers.get(&stamp.producer) {
            let partition = self.number;
            round.send(*producer, Message::Produced { partition, stamp, replies });
        }
    }

    /// Does what every node in sync has, and whoever is to come back.
    fn commit(&mut self, round: &mut Round<'_, '_>) {
        let Some(view) = self.view.as_ref().filter(|view| view.primary() == round.me) else {
            return;
        };
        let others = view.members.iter().filter(|node| **node != round.me);
        let stored = others.map(|node| self.stored.get(node).copied().unwrap_or_default());
        let held_back = self.newcomer.and_then(|newcomer| newcomer.holds_back());
        let committed = stored.chain(held_back).fold(self.log.last().index, u64::min);
        let before = self.done;
        self.do_up_to(committed);
        for index in before + 1..=self.done {
            let Some(stamp) = self.log.get(index).map(|batch| batch.stamp) else { continue };
            let answered = self.answers.get(&stamp.producer);
            if let Some((_, replies)) = answered.filter(|(newest, _)| *newest == stamp.sequence) {
                self.answer(round, stamp, replies.clone());
            }
        }
        if self.done > before {
            self.serve_waiting(round);
        }
    }

    fn do_up_to(&mut self, index: u64) {
        while self.done < index
            && let Some(batch) = self.log.get(self.done + 1)
        {
            self.done += 1;
            let apply = |command| self.state.apply(self.done, command);
            let replies = batch.commands.iter().map(apply).collect();
            self.answers.insert(batch.stamp.producer, (batch.stamp.sequence, replies));
        }
    }
}
