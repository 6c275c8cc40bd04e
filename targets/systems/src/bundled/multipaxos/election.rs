//! Phase 1, and what keeps proposers from duelling for ever.
//!
//! ```text
//!              timer             majority willing               majority promised
//!   follower ---------> polling ------------------> preparing ------------------> leading
//!      ^   nothing promised, no ballot used   round + 1, on disk                     |
//!      +---- a leader or a higher ballot is heard; a majority is silent -------------+
//! ```
//!
//! **Polls.** Lamport's protocol stays safe however many nodes propose, but makes no progress while
//! each of them interrupts the others. So a node that misses the leader asks first whether a
//! majority misses it, too. Whoever heard a leader or a candidate within the minimum timeout does
//! not answer. A node that was cut off cannot disturb anybody when it comes back. Of two candidates
//! that ask at the same time the higher ballot wins, and the other one waits for a time that it
//! draws anew.
//!
//! **Phase 1 is one question for all slots.** A candidate says how far it knows what was chosen.
//! Every acceptor answers with all that it has accepted behind that slot, chosen or not. An
//! acceptor that has forgotten some of it cannot answer, nor will it if there is too much for a
//! message: such a candidate lacks so much that another one had better lead. Whoever knows most is
//! never refused for that.

use super::leader::Leadership;
use super::message::{Accepted, Ballot, Body, Command, Slot};
use super::places::Place;
use super::step::Step;
use super::{
    Bug, FRESH_TIMEOUT_MS_MAX, FRESH_TIMEOUT_MS_MIN, MS, MultiPaxos, Role, SLOTS_AHEAD_MAX, Timer,
};
use std::collections::BTreeSet;
use targets_core::links::NodeId;
use targets_core::protocol::Note;
use targets_core::vec_map::VecMap;

/// Who would promise something, the candidate itself included.
#[derive(Clone, Debug)]
pub(super) struct Poll {
    asked_ns: u64,
    willing: BTreeSet<NodeId>,
}

/// What a candidate was promised and told.
#[derive(Clone, Debug)]
pub(super) struct Phase1 {
    promised_by: BTreeSet<NodeId>,
    /// Of each slot what was accepted in the highest ballot.
    merged: VecMap<Slot, Accepted>,
    /// When the last lease of an earlier leader has run out.
    leases_end_ns: u64,
}

impl Phase1 {
    fn merge(&mut self, accepted: Vec<(Slot, Accepted)>, bug: Option<Bug>) {
        let newest = |slot: Option<Slot>| slot.unwrap_or_default();
        let mine = newest(self.merged.keys().next_back().copied());
        let theirs = newest(accepted.last().map(|(slot, _)| *slot));
        for (slot, accepted) in accepted {
            let slot = match bug {
                Some(Bug::LogsMergedAskew) => (slot + mine).saturating_sub(theirs),
                _ => slot,
            };
            let loses = |known: &Accepted| {
                known.ballot < accepted.ballot && bug != Some(Bug::OwnValueFirst)
            };
            if self.merged.get(&slot).is_none_or(loses) {
                self.merged.insert(slot, accepted);
            }
        }
    }
}

impl MultiPaxos {
    /// Draws a new election timeout and sets the timer.
    pub(super) fn arm_election(&mut self, step: &mut Step<'_>) {
        self.postpone_election(step);
        let after_ns = self.election_deadline_ns - step.now_ns;
        step.set_timer(Timer::Election, after_ns);
    }

    /// Draws a new election timeout but leaves the timer alone: when it goes off too early, it is
    /// set again. A timer that moves with every message would be most of what a follower does.
    pub(super) fn postpone_election(&mut self, step: &Step<'_>) {
        let minimum_ms = self.config.election_timeout_ms;
        // Before the first election there is no leader whom anybody could miss by mistake.
        let (low_ms, high_ms) = if self.round == 0 {
            (FRESH_TIMEOUT_MS_MIN.min(minimum_ms), FRESH_TIMEOUT_MS_MAX.min(2 * minimum_ms))
        } else {
            (minimum_ms, 2 * minimum_ms)
        };
        self.election_deadline_ns = step.now_ns + step.between(low_ms * MS, high_ms * MS);
    }

    pub(super) fn on_election_timer(&mut self, step: &mut Step<'_>) {
        if self.is_leader() {
            return;
        }
        if step.now_ns < self.election_deadline_ns {
            let after_ns = self.election_deadline_ns - step.now_ns;
            step.set_timer(Timer::Election, after_ns);
            return;
        }
        if self.is_in_debt() {
            self.arm_election(step);
            return;
        }
        if matches!(self.role, Role::Preparing(_)) {
            step.reached(Place::ElectionLost);
        }
        self.leader = None;
        self.arm_election(step);
        self.role = Role::Polling(Poll { asked_ns: step.now_ns, willing: [self.me].into() });
        self.solicit(step);
        step.set_timer(Timer::Heartbeat, self.config.heartbeat_ms * MS);
        self.advance_poll(step);
    }

    /// Asks those again who did not answer: the question or the answer may be lost.
    pub(super) fn solicit(&mut self, step: &mut Step<'_>) {
        let chosen = self.chosen;
        let (answered, body) = match &self.role {
            Role::Polling(Poll { asked_ns, willing }) => {
                (willing, Body::Poll { asked_ns: *asked_ns, chosen })
            }
            Role::Preparing(phase1) => (&phase1.promised_by, Body::Prepare { chosen }),
            Role::Follower | Role::Leading(_) => return,
        };
        for node in self.others().filter(|node| !answered.contains(node)) {
            step.send(node, self.promised, body.clone());
        }
    }

    /// Whether a leader or a candidate is to be left in peace.
    fn is_loyal(&self, now_ns: u64) -> bool {
        let patience_ns = self.config.election_timeout_ms * MS;
        let busy = matches!(self.role, Role::Preparing(_) | Role::Leading(_));
        busy || self.heard_ns.is_some_and(|heard| now_ns < heard + patience_ns)
    }

    /// What a candidate has to be told that knows what was chosen up to a slot; nothing if that
    /// cannot be told in one message.
    fn behind(&self, chosen: Slot) -> Option<Vec<(Slot, Accepted)>> {
        let fits = chosen >= self.log.base() && self.log.last() <= chosen + SLOTS_AHEAD_MAX;
        let fits = fits && !self.is_in_debt();
        let cloned = |(slot, accepted): (Slot, &Accepted)| (slot, accepted.clone());
        fits.then(|| self.log.behind(chosen).map(cloned).collect())
    }

    pub(super) fn on_poll(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        asked_ns: u64,
        chosen: Slot,
    ) {
        if self.is_in_debt() {
            // It could not promise anything.
        } else if self.is_loyal(step.now_ns) {
            step.reached(Place::PollHeldBack);
        } else if chosen < self.log.base() || self.log.last() > chosen + SLOTS_AHEAD_MAX {
            step.reached(Place::PollLacksTooMuch);
        } else {
            step.send_early(from, self.promised, Body::PollReply { asked_ns });
        }
    }

    pub(super) fn on_poll_reply(&mut self, step: &mut Step<'_>, from: NodeId, asked: u64) {
        if let Role::Polling(Poll { asked_ns, willing }) = &mut self.role
            && *asked_ns == asked
        {
            willing.insert(from);
            self.advance_poll(step);
        }
    }

    fn advance_poll(&mut self, step: &mut Step<'_>) {
        if matches!(&self.role, Role::Polling(poll) if poll.willing.len() >= self.majority()) {
            self.prepare(step);
        }
    }

    /// Begins phase 1 in a ballot that nobody has used.
    fn prepare(&mut self, step: &mut Step<'_>) {
        self.enter(step, Ballot { round: self.round + 1, node: self.me });
        let mut phase1 = Phase1 {
            promised_by: [self.me].into(),
            merged: VecMap::new(),
            leases_end_ns: step.now_ns + self.lease_left_ns(step.now_ns),
        };
        phase1.merge(self.log.behind(self.chosen).map(|(s, a)| (s, a.clone())).collect(), None);
        self.role = Role::Preparing(Box::new(phase1));
        self.arm_election(step);
        self.solicit(step);
        step.set_timer(Timer::Heartbeat, self.config.heartbeat_ms * MS);
        self.advance_phase1(step);
    }

    pub(super) fn on_prepare(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        ballot: Ballot,
        chosen: Slot,
    ) {
        if ballot < self.promised {
            step.reached(Place::PrepareRefused);
            step.send(from, self.promised, Body::Refused);
            return;
        }
        if ballot > self.promised {
            if self.is_leader() {
                step.reached(Place::LeaderDeposed);
            }
            self.enter(step, ballot);
            self.heard_ns = Some(step.now_ns);
            self.postpone_election(step);
        }
        if let Some(accepted) = self.behind(chosen) {
            let lease_left_ns = self.lease_left_ns(step.now_ns);
            step.send(from, ballot, Body::Promise { accepted, lease_left_ns });
        }
    }

    pub(super) fn on_promise(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        ballot: Ballot,
        (accepted, lease_left_ns): (Vec<(Slot, Accepted)>, u64),
    ) {
        let Role::Preparing(phase1) = &mut self.role else { return };
        if ballot == self.promised && phase1.promised_by.insert(from) {
            phase1.merge(accepted, self.config.bug);
            phase1.leases_end_ns = phase1.leases_end_ns.max(step.now_ns + lease_left_ns);
            self.advance_phase1(step);
        }
    }

    /// Leads if a majority has promised: proposes again what it has accepted, and fills the gaps.
    fn advance_phase1(&mut self, step: &mut Step<'_>) {
        let won = |phase1: &Phase1| phase1.promised_by.len() >= self.majority();
        if !matches!(&self.role, Role::Preparing(phase1) if won(phase1)) {
            return;
        }
        let Role::Preparing(phase1) = std::mem::replace(&mut self.role, Role::Follower) else {
            return;
        };
        let Phase1 { mut merged, leases_end_ns, .. } = *phase1;
        let last = merged.keys().next_back().copied().unwrap_or(self.chosen);
        let leadership = Leadership::new(self.others(), self.chosen, last, leases_end_ns, step);
        self.role = Role::Leading(Box::new(leadership));
        self.leader = Some(self.me);
        // What follows the promise of its own ballot must not be seen before that is on disk.
        step.flush();
        step.reached(Place::ElectionWon);
        step.note(Note::Leading { term: self.term() });
        for slot in self.chosen + 1..=last {
            let command = merged.remove(&slot).map(|accepted| accepted.command);
            if command.is_none() {
                step.reached(Place::GapFilled);
            }
            self.open(step, command.unwrap_or(Command::Noop), None);
        }
        if leases_end_ns > step.now_ns {
            step.reached(Place::OldLeaseWaitedFor);
            let after_ns = leases_end_ns - step.now_ns;
            step.set_timer(Timer::Leases, after_ns);
        }
        step.set_timer(Timer::Heartbeat, self.config.heartbeat_ms * MS);
        self.replicate_to_all(step);
        self.heartbeat(step);
        step.flush();
        self.choose(step);
    }

    /// Drops what a node had promised before it lost its disk.
    pub(super) fn discount(&mut self, node: NodeId) {
        match &mut self.role {
            Role::Follower => {}
            Role::Polling(poll) => _ = poll.willing.remove(&node),
            Role::Preparing(phase1) => _ = phase1.promised_by.remove(&node),
            Role::Leading(leadership) => leadership.discount(node, self.chosen),
        }
    }

    /// Gives up if somebody has promised a higher ballot.
    pub(super) fn on_refused(&mut self, step: &mut Step<'_>, ballot: Ballot) {
        if ballot > self.promised && matches!(self.role, Role::Preparing(_) | Role::Leading(_)) {
            step.reached(Place::BallotRefused);
            self.become_follower(step, None);
        }
    }
}
