//! How a leader is found: everybody votes for the latest history that it has heard of.
//!
//! ```text
//!   n1: n1, ends at 3.7     hears n3's vote: it is greater      n1: n3
//!   n2: n2, ends at 3.9     hears n3's vote                     n2: n3
//!   n3: n3, ends at 4.2     hears that a majority votes for it  leads
//! ```
//!
//! A vote promises nothing. If two nodes lead, `joining` lets one of them have a majority at most.

use super::message::{Body, Vote};
use super::{Place, Role, Surroundings, Zab};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// What a node knows of an election.
#[derive(Clone, Debug, Default)]
pub(super) struct Ballot {
    vote: Vote,
    /// The votes of others in the same round.
    votes: VecMap<NodeId, Vote>,
    /// Those who have a leader, and whom.
    settled: VecMap<NodeId, NodeId>,
    /// Whether no vote has changed since the last tick.
    is_calm: bool,
}

impl Zab {
    fn own_vote(&self) -> Vote {
        Vote { current: self.current, last: self.data.history().last(), leader: self.me }
    }

    pub(super) fn begin_election(&mut self, step: &mut Surroundings<'_>) {
        self.round += 1;
        let vote = self.own_vote();
        self.role = Role::Looking(Ballot { vote, ..Ballot::default() });
        self.tell_vote(step);
    }

    fn tell_vote(&self, step: &mut Surroundings<'_>) {
        if let Role::Looking(ballot) = &self.role {
            let body = Body::Ballot { round: self.round, vote: ballot.vote, is_looking: true };
            for node in self.others() {
                self.send(step, node, body.clone());
            }
        }
    }

    pub(super) fn on_ballot(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        round: u64,
        vote: Vote,
        is_looking: bool,
    ) {
        let own_vote = self.own_vote();
        let leader = match &self.role {
            Role::Looking(_) => None,
            Role::Following(following) => Some(following.leader),
            Role::Leading(_) => Some(self.me),
        };
        if let Some(leader) = leader.filter(|_| is_looking) {
            let vote = Vote { leader, ..own_vote };
            self.send(step, from, Body::Ballot { round: self.round, vote, is_looking: false });
        }
        let Role::Looking(ballot) = &mut self.role else { return };
        if !is_looking {
            ballot.settled.insert(from, vote.leader);
            self.join_others(step);
            return;
        }
        ballot.settled.remove(&from);
        if round < self.round {
            let answer = Body::Ballot { round: self.round, vote: ballot.vote, is_looking: true };
            self.send(step, from, answer);
            return;
        }
        let before = ballot.vote;
        if round > self.round {
            self.round = round;
            ballot.votes.clear();
            ballot.vote = own_vote;
        }
        ballot.vote = ballot.vote.max(vote);
        if ballot.votes.insert(from, vote) != Some(vote) {
            ballot.is_calm = false;
        }
        if ballot.vote != before {
            step.reached(Place::VoteChanged);
            self.tell_vote(step);
        }
    }

    /// Follows whom a majority has, if that node says that it leads.
    fn join_others(&mut self, step: &mut Surroundings<'_>) {
        let Role::Looking(ballot) = &self.role else { return };
        let has_majority = |leader: NodeId| {
            let followers = ballot.settled.values().filter(|chosen| **chosen == leader).count();
            leader != self.me && followers + 1 >= self.majority()
        };
        let leads = ballot.settled.iter().find(|(node, chosen)| node == chosen);
        if let Some(leader) = leads.map(|(leader, _)| *leader).filter(|node| has_majority(*node)) {
            step.reached(Place::LeaderFound);
            self.follow(step, leader);
        }
    }

    /// Ends the election if a majority votes alike, and no vote has changed for a moment.
    pub(super) fn count_votes(&mut self, step: &mut Surroundings<'_>) {
        let majority = self.majority();
        let Role::Looking(ballot) = &mut self.role else { return };
        let was_calm = std::mem::replace(&mut ballot.is_calm, true);
        let alike = ballot.votes.values().filter(|vote| **vote == ballot.vote).count();
        let leader = ballot.vote.leader;
        if !was_calm || alike + 1 < majority {
            self.tell_vote(step);
        } else if leader == self.me {
            self.lead(step);
        } else {
            self.follow(step, leader);
        }
    }
}
