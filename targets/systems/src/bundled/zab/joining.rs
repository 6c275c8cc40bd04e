//! How an epoch begins: the leader finds a number that is later than a majority's, and brings its
//! history to that majority. Whoever comes later, or misses something, goes the same way.

use super::broadcast::{Follower, Leading};
use super::message::{Body, Past, Record};
use super::{Bug, Place, Role, Surroundings, Zab};
use crate::parts::data::{Saved, Snapshot, Taken};
use crate::parts::history::{Entry, Position};
use targets_core::links::NodeId;
use targets_core::protocol::Note;

/// The most entries in one message.
const ENTRIES_MAX: usize = 256;

/// What a follower knows of its leader.
#[derive(Clone, Debug)]
pub(super) struct Following {
    pub(super) leader: NodeId,
    /// Whether it has the leader's history.
    pub(super) is_synced: bool,
    /// Whether the leader's epoch has begun, as far as it knows: it answers clients.
    pub(super) is_active: bool,
    /// When it began to join, or heard the leader last.
    pub(super) heard_ns: u64,
    /// Whether it has something that cannot be built on.
    needs_snapshot: bool,
    /// What the leader had proposed at its last sign of life.
    proposed: Position,
}

impl Zab {
    pub(super) fn follow(&mut self, step: &mut Surroundings<'_>, leader: NodeId) {
        let heard_ns = step.now_ns;
        let (is_synced, is_active, needs_snapshot) = (false, false, false);
        let proposed = Position::default();
        self.role = Role::Following(Following {
            leader,
            is_synced,
            is_active,
            heard_ns,
            needs_snapshot,
            proposed,
        });
        self.send(step, leader, Body::FollowerInfo);
    }

    /// Something is missing between what this node has and what it was sent.
    fn join_again(&mut self, step: &mut Surroundings<'_>) {
        let Role::Following(following) = &mut self.role else { return };
        if following.is_synced {
            step.reached(Place::ProposalMissed);
            following.is_synced = false;
            let leader = following.leader;
            self.send(step, leader, Body::FollowerInfo);
        }
    }

    pub(super) fn watch_leader(&mut self, step: &mut Surroundings<'_>) {
        let patience_ns = self.patience_ns();
        let Role::Following(following) = &self.role else { return };
        let leader = following.leader;
        if step.now_ns >= following.heard_ns + patience_ns {
            self.look(step);
        } else if !following.is_synced {
            self.send(step, leader, Body::FollowerInfo);
        }
    }

    pub(super) fn lead(&mut self, step: &mut Surroundings<'_>) {
        self.role = Role::Leading(Leading::new(step.now_ns));
        self.advance(step);
    }

    pub(super) fn on_follower_info(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        accepted: u64,
    ) {
        let Role::Leading(leading) = &mut self.role else { return };
        if leading.has_epoch && accepted > self.accepted {
            // It obeys this epoch no more, and a later one takes an election.
            step.reached(Place::FollowerAhead);
            self.look(step);
            return;
        }
        let follower = leading.followers.entry(from).or_insert_with(|| Follower::new(step.now_ns));
        (follower.accepted, follower.at_ns) = (accepted, step.now_ns);
        if leading.has_epoch {
            self.send(step, from, Body::LeaderInfo);
        } else {
            self.advance(step);
        }
    }

    /// Goes on with whatever a majority has made possible.
    fn advance(&mut self, step: &mut Surroundings<'_>) {
        let (majority, last) = (self.majority(), self.data.history().last());
        let Role::Leading(leading) = &mut self.role else { return };
        if !leading.has_epoch && leading.followers.len() + 1 >= majority {
            leading.has_epoch = true;
            let accepted = leading.followers.values().map(|follower| follower.accepted);
            self.accepted = accepted.fold(self.accepted, u64::max) + 1;
            self.promised = Some(self.me);
            step.save(Record::Accepted(self.accepted));
            for follower in leading.followers.keys().copied().collect::<Vec<_>>() {
                self.send(step, follower, Body::LeaderInfo);
            }
        }
        let Role::Leading(leading) = &mut self.role else { return };
        let promised = leading.followers.values().filter(|follower| follower.has_promised).count();
        if leading.has_epoch && !leading.is_synchronising && promised + 1 >= majority {
            leading.is_synchronising = true;
            self.current = self.accepted;
            step.save(Record::Current(self.current));
            let waiting = leading.followers.iter_mut();
            let waiting: Vec<_> = waiting
                .filter_map(|(node, follower)| Some((*node, follower.past.take()?)))
                .collect();
            for (node, past) in waiting {
                self.synchronise(step, node, &past);
            }
        }
        let Role::Leading(leading) = &mut self.role else { return };
        let is_there = |follower: &&Follower| follower.confirmed.is_some();
        let synced = leading.followers.values().filter(is_there).count();
        if leading.is_synchronising && !leading.is_established && synced + 1 >= majority {
            leading.is_established = true;
            step.reached(Place::EpochBegun);
            step.note(Note::Leading { term: self.accepted });
            // A majority has the whole history under this epoch, so nobody can win without it.
            self.data.do_up_to(last.index);
            self.tell_committed(step);
        }
    }

    pub(super) fn on_leader_info(&mut self, step: &mut Surroundings<'_>, from: NodeId, epoch: u64) {
        if epoch < self.accepted {
            self.look(step);
            return;
        }
        if epoch > self.accepted {
            self.accepted = epoch;
            self.promised = Some(from);
            step.save(Record::Accepted(epoch));
            if self.has(Bug::EpochBeforeLog) {
                self.current = epoch;
                step.save(Record::Current(epoch));
            }
        }
        // Another leader may have got the promise before, under the same number.
        let is_promise = self.promised == Some(from);
        let Role::Following(following) = &mut self.role else { return };
        let needs_snapshot = std::mem::take(&mut following.needs_snapshot);
        let (last, done) = (self.data.history().last(), self.data.done());
        let known = if needs_snapshot { Vec::new() } else { vec![last, done] };
        let past = Past { last, known };
        self.send(step, from, Body::AckEpoch { current: self.current, past, is_promise });
    }

    pub(super) fn on_ack_epoch(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        epoch: u64,
        (current, past): (u64, Past),
        is_promise: bool,
    ) {
        let own = (self.current, self.data.history().last());
        let trusts_epochs = !self.has(Bug::EpochBeforeLog);
        let Role::Leading(leading) = &mut self.role else { return };
        if epoch != self.accepted {
            return;
        }
        let Some(follower) = leading.followers.get_mut(&from) else { return };
        follower.has_promised |= is_promise;
        follower.at_ns = step.now_ns;
        if leading.is_synchronising {
            self.synchronise(step, from, &past);
        } else if (current, past.last) > own && trusts_epochs {
            step.reached(Place::FollowerAhead);
            self.look(step);
        } else {
            follower.past = Some(past);
            self.advance(step);
        }
    }

    /// Sends a follower everything that it misses. What is proposed from now on, it is sent, too.
    fn synchronise(&mut self, step: &mut Surroundings<'_>, node: NodeId, past: &Past) {
        let history = self.data.history();
        let place = past.known.iter().copied().find(|place| history.holds(*place));
        let place = place.filter(|place| history.after(place.index, 0).is_some());
        let mut after = place.unwrap_or_else(|| self.data.done());
        if place.is_none() {
            self.send(step, node, Body::Snapshot(self.data.snapshot()));
        }
        while let Some(mut entries) = self.data.history().after(after.index, ENTRIES_MAX)
            && !entries.is_empty()
        {
            let next = self.data.history().at(after.index + entries.len() as u64);
            for (entry, index) in entries.iter_mut().zip(after.index + 1..) {
                if self.holes.contains(&index) {
                    entry.request = None;
                }
            }
            self.send(step, node, Body::Sync { after, entries });
            after = next;
        }
        self.send(step, node, Body::NewLeader { last: after });
        if let Role::Leading(leading) = &mut self.role
            && let Some(follower) = leading.followers.get_mut(&node)
        {
            follower.is_told = true;
        }
    }

    pub(super) fn on_sync(
        &mut self,
        step: &mut Surroundings<'_>,
        after: Position,
        entries: Vec<Entry>,
    ) {
        self.take(step, after, entries, true);
    }

    /// Stores what the leader has behind a place, and says up to where.
    fn take(
        &mut self,
        step: &mut Surroundings<'_>,
        after: Position,
        entries: Vec<Entry>,
        is_joining: bool,
    ) -> Option<u64> {
        let mut news = Vec::new();
        let taken = self.data.take(after, entries, |saved| news.push(saved));
        for saved in news {
            if let (Saved::Entry(index, _), true) = (&saved, self.has(Bug::HoleInRecent)) {
                // Another leader may have put something else there before.
                self.holes.remove(index);
                self.holes.extend(is_joining.then_some(*index));
            }
            self.save(step, saved, is_joining);
        }
        match taken {
            Taken::Stored { index, cut } => {
                if cut {
                    step.reached(Place::LogCut);
                }
                return Some(index);
            }
            Taken::Gap(_) => {}
            Taken::Diverged => {
                if let Role::Following(following) = &mut self.role {
                    following.needs_snapshot = true;
                }
            }
        }
        None
    }

    pub(super) fn on_snapshot(&mut self, step: &mut Surroundings<'_>, snapshot: Snapshot) {
        if self.data.install(snapshot) {
            step.reached(Place::SnapshotInstalled);
            self.write_checkpoint(step);
        }
    }

    /// The leader's history ends here. If all of it has come, this node may be counted.
    pub(super) fn on_new_leader(&mut self, step: &mut Surroundings<'_>, last: Position) {
        if !self.data.history().holds(last) {
            return;
        }
        let behind = last.index + 1;
        let is_foreign = self.data.history().last().index >= behind
            && self.data.history().at(behind).epoch < self.accepted;
        if is_foreign {
            step.reached(Place::LogCut);
            self.data.cut(last.index);
            self.write_checkpoint(step);
        }
        if self.current != self.accepted {
            self.current = self.accepted;
            if self.has(Bug::AcksBeforeDisk) {
                self.late.push(Record::Current(self.current));
            } else {
                step.save(Record::Current(self.current));
            }
        }
        let index = self.data.history().last().index;
        if let Role::Following(following) = &mut self.role {
            following.is_synced = true;
            following.heard_ns = step.now_ns;
            self.confirm(step, index);
        }
    }

    /// Everything up to here is on disk, or will be before the leader hears of it.
    fn confirm(&self, step: &mut Surroundings<'_>, index: u64) {
        if let Role::Following(following) = &self.role {
            self.send(step, following.leader, Body::Ack { index });
        }
    }

    pub(super) fn on_propose(
        &mut self,
        step: &mut Surroundings<'_>,
        after: Position,
        entry: Entry,
    ) {
        let Role::Following(following) = &self.role else { return };
        let is_synced = following.is_synced;
        if let Some(index) = self.take(step, after, vec![entry], false) {
            if is_synced {
                self.confirm(step, index);
            }
        } else {
            self.join_again(step);
        }
    }

    pub(super) fn on_commit(&mut self, step: &mut Surroundings<'_>, index: u64) {
        let Role::Following(following) = &mut self.role else { return };
        following.heard_ns = step.now_ns;
        if following.is_synced {
            following.is_active = true;
            let is_missing = index > self.data.history().last().index;
            self.data.do_up_to(index);
            if is_missing {
                self.join_again(step);
            }
        }
    }

    pub(super) fn on_ping(&mut self, step: &mut Surroundings<'_>, committed: u64, last: Position) {
        self.on_commit(step, committed);
        let index = self.data.history().last().index;
        let Role::Following(following) = &mut self.role else { return };
        if !following.is_synced {
            return;
        }
        // What has not come between two signs of life is lost.
        let proposed = std::mem::replace(&mut following.proposed, last);
        let leader = following.leader;
        if self.data.history().holds(proposed) {
            self.send(step, leader, Body::Ack { index });
        } else {
            self.join_again(step);
        }
    }

    /// A follower has everything up to here on its disk.
    pub(super) fn on_ack(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        epoch: u64,
        index: u64,
    ) {
        let Role::Leading(leading) = &mut self.role else { return };
        if epoch != self.accepted || !leading.is_synchronising {
            return;
        }
        let Some(follower) = leading.followers.get_mut(&from) else { return };
        follower.confirmed = follower.confirmed.max(Some(index));
        follower.at_ns = step.now_ns;
        if leading.is_established {
            self.commit(step);
        } else {
            self.advance(step);
        }
    }
}
