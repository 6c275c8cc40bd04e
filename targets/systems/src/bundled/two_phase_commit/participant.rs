//! The participant: votes, holds what it promised, and finds out how it ended.

use super::message::Message;
use super::places::Place;
use super::record::Record;
use super::step::Step;
use super::txn::{Decision, No, Time, Txn, TxnId, Work};
use super::{Bug, MS, Node};
use targets_core::interfaces::{Reply, commit};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// How long this node has waited for the end of a transaction that it voted yes to.
#[derive(Clone, Debug, Default)]
pub(super) struct Doubt {
    pub(super) since_ns: u64,
    /// Whether this node was dead meanwhile, so that the others may have decided without it.
    pub(super) has_restarted: bool,
    /// Who does not know the end either, and when the transaction takes effect if they know that
    /// all voted yes. Only with three phases.
    pub(super) sharing: VecMap<NodeId, Option<Time>>,
}

impl Doubt {
    /// Of a transaction that was found on disk.
    pub(super) fn after_restart() -> Self {
        Self { has_restarted: true, ..Self::default() }
    }
}

impl Node {
    pub(super) fn on_prepare(&mut self, step: &mut Step<'_>, from: NodeId, txn: Txn, floor: Time) {
        self.state.raise_floor(txn.id.coordinator, floor);
        let vote = match (self.state.held.get(&txn.id), self.state.end_of(txn)) {
            (Some(held), _) => {
                step.reached(Place::VotedAgain);
                Ok(held.from)
            }
            (None, Some(Decision::Abort)) => Err(No::GivenUp),
            // A copy that comes late.
            (None, Some(Decision::Commit(_))) => return,
            (None, None) => self.obstacle(txn.work).map_or(Ok(()), Err).map(|()| {
                let at = self.next_time(step);
                self.save(step, Record::Prepared { txn, at });
                let doubt = Doubt { since_ns: step.now_ns, ..Doubt::default() };
                self.doubts.insert(txn.id, doubt);
                at
            }),
        };
        if vote.is_err() {
            step.reached(Place::VotedNo);
        }
        step.send(from, Message::Vote { txn, vote });
    }

    /// What keeps this node from doing its part.
    fn obstacle(&self, work: Work) -> Option<No> {
        match work {
            Work::Transfer { from, to, amount } => {
                let accounts = &self.state.accounts;
                let mut mine = [from, to].into_iter().filter(|a| accounts.balance(*a).is_some());
                if mine.any(|account| self.state.is_locked(account)) {
                    return Some(No::Conflict);
                }
                let is_short = accounts.balance(from).is_some_and(|balance| balance < amount);
                is_short.then_some(No::Overdrawn)
            }
            Work::Named(name) => {
                let known = self.state.names.get(name);
                if known.told == Some(false) {
                    return Some(No::Told);
                }
                let is_taken = known.bound.is_some()
                    || known.decided.is_some()
                    || self.state.names.is_forgotten(name);
                is_taken.then_some(No::Conflict)
            }
        }
    }

    pub(super) fn on_pre_commit(&mut self, step: &mut Step<'_>, from: NodeId, txn: Txn, at: Time) {
        let Some(held) = self.state.held.get(&txn.id) else { return };
        let Some(doubt) = self.doubts.get_mut(&txn.id) else { return };
        // The others may have decided by what this node knew when it died.
        if doubt.has_restarted {
            return;
        }
        doubt.since_ns = step.now_ns;
        if held.pre_committed.is_none() {
            self.save(step, Record::PreCommitted { txn, at });
        }
        step.send(from, Message::PreCommitted(txn));
    }

    pub(super) fn on_decided(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        txn: Txn,
        decision: Decision,
    ) {
        if self.state.held.contains_key(&txn.id) {
            if from != txn.id.coordinator {
                step.reached(Place::EndLearntFromAnother);
            }
            self.end(step, txn, decision);
        } else if self.state.end_of(txn).is_none() {
            // Without a vote of this node there is no commit; of a name that clients may ask for it
            // is worth knowing that it was aborted.
            assert!(
                decision == Decision::Abort || self.config.bug.is_some(),
                "{txn:?} was committed without the vote of {}",
                self.me
            );
            if matches!(txn.work, Work::Named(_)) {
                self.end(step, txn, decision);
            }
        }
        if decision != Decision::Abort {
            step.send(txn.id.coordinator, Message::Confirmed(txn));
        }
    }

    /// A transaction is over for this node: what it needed is free.
    pub(super) fn end(&mut self, step: &mut Step<'_>, txn: Txn, decision: Decision) {
        if let Decision::Commit(at) = decision {
            self.hear_time(step, at);
        }
        self.save(step, Record::Over { txn, decision });
        self.doubts.remove(&txn.id);
        match txn.work {
            Work::Transfer { .. } => self.serve_delayed(step),
            Work::Named(name) => {
                let Some(committed) = self.state.names.get(name).decided else { return };
                for client in self.curious.remove(&name).into_iter().flatten() {
                    step.reply(client, Reply::Value(commit::decided(name, committed)));
                }
            }
        }
    }

    /// Somebody who voted yes was not told how it ended.
    pub(super) fn on_ask(&mut self, step: &mut Step<'_>, from: NodeId, txn: Txn) {
        let held = self.state.held.get(&txn.id).copied();
        let decides = txn.id.coordinator == self.me
            && (self.coordinator_decides() || self.open.contains_key(&txn.id));
        let decision = match (self.state.end_of(txn), held) {
            (Some(decision), _) => Some(decision),
            (None, _) if decides => self.verdict(step, txn),
            (None, Some(held)) => {
                step.reached(Place::DoubtShared);
                self.share_doubt(step, from, held.pre_committed, txn);
                None
            }
            (None, None) => {
                step.reached(Place::AbortedForAnother);
                let decision = self.end_of_unknown(step);
                // A promise never to vote yes.
                self.end(step, txn, decision);
                Some(decision)
            }
        };
        if let Some(decision) = decision {
            step.send(from, Message::Decided { txn, decision });
        }
    }

    /// What is said of a transaction that this node does not know.
    pub(super) fn end_of_unknown(&mut self, step: &mut Step<'_>) -> Decision {
        match self.config.bug {
            Some(Bug::ForgottenIsCommitted) => Decision::Commit(self.next_time(step)),
            _ => Decision::Abort,
        }
    }

    /// Asks for the end of what is held for too long.
    pub(super) fn resolve_doubts(&mut self, step: &mut Step<'_>) {
        if self.bug(Bug::NobodyResolves) {
            return;
        }
        let patience_ns = self.config.patience_ms * MS;
        let is_late = |doubt: &Doubt| step.now_ns.saturating_sub(doubt.since_ns) >= patience_ns;
        let late: Vec<TxnId> =
            self.doubts.iter().filter(|(_, doubt)| is_late(doubt)).map(|(id, _)| *id).collect();
        for id in late {
            let Some(txn) = self.state.held.get(&id).map(|held| held.txn) else { continue };
            let alone = self.bug(Bug::AbortsAlone).then_some(Decision::Abort);
            if let Some(decision) = alone.or_else(|| self.decide_without_coordinator(step, txn)) {
                self.end(step, txn, decision);
                continue;
            }
            let mut asked = self.config.participants(txn.work);
            if !asked.contains(&id.coordinator) {
                asked.push(id.coordinator);
            }
            // A coordinator that was restarted asks itself, too.
            for other in asked {
                if other != self.me || id.coordinator == self.me {
                    step.send(other, Message::Ask(txn));
                }
            }
        }
    }
}
