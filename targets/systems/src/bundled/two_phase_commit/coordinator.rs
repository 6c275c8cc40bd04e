//! The coordinator: collects votes, decides, and tells everybody until all have heard it.

use super::message::Message;
use super::places::Place;
use super::record::Record;
use super::step::Step;
use super::txn::{Decision, No, Time, Txn, TxnId, Work};
use super::{Bug, MS, Node, Phases};
use std::collections::BTreeSet;
use targets_core::interfaces::Reply;
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// A transaction that is not decided.
#[derive(Clone, Debug)]
pub(super) struct Open {
    txn: Txn,
    /// Who waits for it; whoever named it waits for the name.
    client: Option<RequestId>,
    since_ns: u64,
    /// Who voted yes, and from which time on it can commit.
    votes: Vec<(NodeId, Time)>,
    /// When it is to take effect and who knows that; only with three phases.
    announced: Option<(Time, BTreeSet<NodeId>)>,
}

/// A commit that not everybody has confirmed.
#[derive(Clone, Debug, Default)]
pub(super) struct Telling {
    since_ns: u64,
    confirmed: BTreeSet<NodeId>,
}

impl Node {
    /// Begins a transaction.
    pub(super) fn begin(&mut self, step: &mut Step<'_>, work: Work, client: Option<RequestId>) {
        let id = TxnId { number: self.next_time(step), coordinator: self.me };
        let txn = Txn { id, work };
        let since_ns = step.now_ns;
        self.open.insert(id, Open { txn, client, since_ns, votes: Vec::new(), announced: None });
        let floor = self.floor();
        for participant in self.config.participants(work) {
            step.send(participant, Message::Prepare { txn, floor });
        }
    }

    /// Every transaction of this coordinator before this is over, for everybody.
    fn floor(&self) -> Time {
        let open = self.open.keys().next().map(|id| id.number);
        let committed = self.state.committed.keys().next().map(|id| id.number);
        open.into_iter().chain(committed).min().unwrap_or(self.time)
    }

    pub(super) fn on_vote(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        txn: Txn,
        vote: Result<Time, No>,
    ) {
        let counts_twice = self.bug(Bug::RetriesHalf);
        let Some(open) = self.open.get_mut(&txn.id) else { return };
        let from_time = match vote {
            Ok(time) => time,
            Err(no) => {
                self.abort(step, txn.id, no.text());
                return;
            }
        };
        let is_known = open.votes.iter().any(|(voter, _)| *voter == from);
        if open.announced.is_some() || (is_known && !counts_twice) {
            return;
        }
        open.votes.push((from, from_time));
        let participants = self.config.participants(txn.work);
        if open.votes.len() < participants.len() {
            return;
        }
        let at = open.votes.iter().map(|(_, time)| *time).max().unwrap_or(from_time);
        if self.has(Phases::Two) {
            self.commit(step, txn.id, at);
            return;
        }
        if let Some(open) = self.open.get_mut(&txn.id) {
            open.announced = Some((at, BTreeSet::new()));
            open.since_ns = step.now_ns;
        }
        for participant in participants {
            step.send(participant, Message::PreCommit { txn, at });
        }
    }

    pub(super) fn on_pre_committed(&mut self, step: &mut Step<'_>, from: NodeId, txn: Txn) {
        let Some(open) = self.open.get_mut(&txn.id) else { return };
        let Some((at, knowing)) = &mut open.announced else { return };
        knowing.insert(from);
        if knowing.len() == self.config.participants(txn.work).len() {
            let at = *at;
            self.commit(step, txn.id, at);
        }
    }

    fn commit(&mut self, step: &mut Step<'_>, id: TxnId, at: Time) {
        let Some(Open { txn, client, .. }) = self.open.remove(&id) else { return };
        self.save(step, Record::Committed { txn, at });
        self.telling.insert(id, Telling { since_ns: step.now_ns, ..Telling::default() });
        self.tell(step, txn, Decision::Commit(at));
        if let Some(client) = client {
            step.reply(client, Reply::Done);
        }
    }

    /// Nothing is written down: a transaction that its coordinator does not know is aborted.
    pub(super) fn abort(&mut self, step: &mut Step<'_>, id: TxnId, why: &'static str) {
        let Some(Open { txn, client, .. }) = self.open.remove(&id) else { return };
        self.tell(step, txn, Decision::Abort);
        if let Some(client) = client {
            step.reply(client, Reply::Refused(why.into()));
        }
    }

    fn tell(&mut self, step: &mut Step<'_>, txn: Txn, decision: Decision) {
        for participant in self.config.participants(txn.work) {
            step.send(participant, Message::Decided { txn, decision });
        }
    }

    pub(super) fn on_confirmed(&mut self, step: &mut Step<'_>, from: NodeId, txn: Txn) {
        let Some(telling) = self.telling.get_mut(&txn.id) else { return };
        telling.confirmed.insert(from);
        if telling.confirmed.len() == self.config.participants(txn.work).len() {
            self.forget(step, txn.id);
        }
    }

    /// Everybody knows of a commit. Whoever forgets that tells it once more after a restart, so it
    /// is written with the next records.
    fn forget(&mut self, step: &mut Step<'_>, id: TxnId) {
        self.telling.remove(&id);
        self.state.apply(&Record::Forgotten(id));
        step.later.push(Record::Forgotten(id));
    }

    /// What this node says as the coordinator of a transaction of which it is no participant that
    /// knows the end. Nothing if it does not know yet.
    pub(super) fn verdict(&mut self, step: &mut Step<'_>, txn: Txn) -> Option<Decision> {
        if let Some((_, at)) = self.state.committed.get(&txn.id) {
            return Some(Decision::Commit(*at));
        }
        let Some(open) = self.open.get(&txn.id) else {
            step.reached(Place::AbortPresumed);
            return Some(self.end_of_unknown(step));
        };
        if open.announced.is_some() {
            return None;
        }
        step.reached(Place::AskedWhileVoting);
        if !self.bug(Bug::DecidesInTwoPlaces) {
            self.abort(step, txn.id, "the votes did not come in time");
        }
        Some(Decision::Abort)
    }

    /// Asks those again whose vote is missing, and gives up after a while.
    pub(super) fn remind_voters(&mut self, step: &mut Step<'_>) {
        let floor = self.floor();
        let mut late = Vec::new();
        for (id, open) in &self.open {
            let age_ns = step.now_ns.saturating_sub(open.since_ns);
            if age_ns >= self.config.vote_timeout_ms * MS {
                late.push(*id);
            } else if age_ns >= self.config.tick_ns() {
                let txn = open.txn;
                for participant in self.config.participants(txn.work) {
                    match &open.announced {
                        Some((at, knowing)) if !knowing.contains(&participant) => {
                            step.send(participant, Message::PreCommit { txn, at: *at });
                        }
                        None if !open.votes.iter().any(|(voter, _)| *voter == participant) => {
                            step.send(participant, Message::Prepare { txn, floor });
                        }
                        _ => {}
                    }
                }
            }
        }
        for id in late {
            match self.open.get(&id).and_then(|open| open.announced.as_ref()) {
                // Who does not answer is taken for dead.
                Some((at, _)) => {
                    let at = *at;
                    self.commit(step, id, at);
                }
                None => {
                    step.reached(Place::VoteMissing);
                    self.abort(step, id, "the votes did not come in time");
                }
            }
        }
    }

    /// Tells those again who have not confirmed a commit.
    pub(super) fn remind_committed(&mut self, step: &mut Step<'_>) {
        let mut given_up = Vec::new();
        for (id, telling) in &self.telling {
            let age_ns = step.now_ns.saturating_sub(telling.since_ns);
            let Some((txn, at)) = self.state.committed.get(id) else { continue };
            if age_ns < self.config.tick_ns() {
                continue;
            }
            let gives_up = self.bug(Bug::RollsBackTheCommitted);
            let decision = if gives_up { Decision::Abort } else { Decision::Commit(*at) };
            for participant in self.config.participants(txn.work) {
                if !telling.confirmed.contains(&participant) {
                    step.reached(Place::CommitSentAgain);
                    step.send(participant, Message::Decided { txn: *txn, decision });
                }
            }
            given_up.extend(gives_up.then_some(*id));
        }
        for id in given_up {
            self.forget(step, id);
        }
    }
}
