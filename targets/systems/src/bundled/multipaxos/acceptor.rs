//! Phase 2 as an acceptor sees it, and what it learns on the way.
//!
//! A leader's message says how far everything is chosen. That is worth something only for slots
//! whose command this node has accepted *in the leader's ballot*: what it holds from a lower ballot
//! may be a command that lost.

use super::message::{Accepted, Ballot, Body, Command, Slot, Stamp};
use super::places::Place;
use super::step::Step;
use super::{Bug, MultiPaxos, Role, SLOTS_AHEAD_MAX};
use targets_core::links::NodeId;

impl MultiPaxos {
    /// Hears the leader of a ballot. Says whether it is to be listened to.
    pub(super) fn follow(&mut self, step: &mut Step<'_>, leader: NodeId, ballot: Ballot) -> bool {
        if ballot < self.promised {
            // A leader of the past learns that it is one.
            step.reached(Place::AcceptRefused);
            step.send(leader, self.promised, Body::Refused);
            return false;
        }
        if ballot > self.promised {
            if self.is_leader() {
                step.reached(Place::LeaderDeposed);
            }
            self.enter(step, ballot);
        }
        if !matches!(self.role, Role::Follower) {
            self.become_follower(step, Some(leader));
        }
        if self.leader != Some(leader) || !self.has(Bug::OldLeaseUnknown) {
            self.granted_ns = Some(step.now_ns);
        }
        self.leader = Some(leader);
        self.heard_ns = Some(step.now_ns);
        self.postpone_election(step);
        true
    }

    pub(super) fn on_accept(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        stamp: Stamp,
        (first, commands, chosen): (Slot, Vec<Command>, Slot),
    ) {
        let ballot = self.promised;
        let mut last = first - 1;
        for (slot, command) in (first..=self.chosen + SLOTS_AHEAD_MAX).zip(commands) {
            last = slot;
            let known = self.log.get(slot).is_some_and(|known| known.ballot == ballot);
            if slot > self.chosen && !known {
                self.accept(step, slot, Accepted { ballot, command });
            }
        }
        self.advance_held();
        if self.held < last {
            step.reached(Place::AcceptedBehindGap);
        }
        let held = self.held;
        step.send(from, ballot, Body::Accepted { stamp, first, last, held });
        self.learn(step, chosen);
    }

    pub(super) fn advance_held(&mut self) {
        self.held = self.held.max(self.chosen);
        let in_ballot = |accepted: &Accepted| accepted.ballot == self.promised;
        while self.log.get(self.held + 1).is_some_and(in_ballot) {
            self.held += 1;
        }
    }

    /// Applies what is chosen, as far as it is known here.
    fn learn(&mut self, step: &mut Step<'_>, chosen: Slot) {
        while self.chosen < chosen {
            let next = self.log.get(self.chosen + 1);
            let known = match self.config.bug {
                Some(Bug::ChosenByNumber) => next.is_some(),
                Some(Bug::SkipsTheGap) if self.chosen + 1 < self.log.last() => true,
                _ => next.is_some_and(|accepted| accepted.ballot == self.promised),
            };
            if !known {
                break;
            }
            self.apply_next();
        }
        self.compact_if_due(step);
    }
}
