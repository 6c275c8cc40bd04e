//! Who votes. A node that has lost its disk has forgotten what it promised, and must not vote: two
//! majorities could then agree on different things.
//!
//! An empty disk looks the same on the very first start and after a loss, so the others are asked.
//!
//! ```text
//!   empty disk: write a mark --Join(mark)--> others: remember the first mark of each node
//!                            <--Joined(first mark)--
//!                                own mark, from enough of them: vote from now on
//!                                another one: this disk took the place of one that is lost
//! ```
//!
//! **How many are enough?** At most a minority may ever lose their disks. Whoever joined before was
//! remembered by so many others that, of as many who are asked now, one at least has kept its disk.
//!
//! Shortcut: a node that lost its disk never votes again. To let it, a majority of the others would
//! have to accept every key anew.

use super::message::{PaxosMessage, PaxosRecord};
use super::places::Place;
use super::{Bug, JOIN_AGAIN_MS, MS, Paxos, PaxosTimer, Step};
use std::collections::BTreeSet;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// What a node knows of who votes.
#[derive(Clone, Debug, Default)]
pub(super) struct Standing {
    /// The mark of this node's disk.
    mark: Option<u64>,
    votes: bool,
    /// The others who know this node by its mark.
    known_to: BTreeSet<NodeId>,
    /// The first mark of every other node.
    marks: VecMap<NodeId, u64>,
}

impl Standing {
    pub(super) fn votes(&self) -> bool {
        self.votes
    }

    /// Takes in a record of the disk.
    pub(super) fn restore(&mut self, record: &PaxosRecord) {
        match *record {
            PaxosRecord::Mark(mark) => self.mark = Some(mark),
            PaxosRecord::Votes => self.votes = true,
            PaxosRecord::Joined { node, mark } => _ = self.marks.insert(node, mark),
            PaxosRecord::Key { .. } => {}
        }
    }

    /// What the disk has to hold of it.
    pub(super) fn records(&self) -> Vec<PaxosRecord> {
        let joined =
            |(node, mark): (&NodeId, &u64)| PaxosRecord::Joined { node: *node, mark: *mark };
        let mark = self.mark.map(PaxosRecord::Mark);
        let votes = self.votes.then_some(PaxosRecord::Votes);
        mark.into_iter().chain(votes).chain(self.marks.iter().map(joined)).collect()
    }
}

/// How many others have to know a node before it votes.
fn enough(nodes: usize) -> usize {
    let others = nodes - 1;
    let minority = others / 2;
    (others + minority).div_ceil(2)
}

impl Paxos {
    /// Begins to vote, or asks whether it may.
    pub(super) fn join(&mut self, step: &mut Step<'_>) {
        if self.standing.votes {
            return;
        }
        if self.standing.mark.is_none() {
            let mark = step.unique();
            self.standing.mark = Some(mark);
            self.save(step, PaxosRecord::Mark(mark));
        }
        if enough(self.config.nodes.len()) == 0 || self.has(Bug::NewcomerVotes) {
            self.vote_from_now_on(step);
        } else {
            self.ask_to_vote(step);
        }
    }

    pub(super) fn ask_to_vote(&mut self, step: &mut Step<'_>) {
        let Some(mark) = self.standing.mark.filter(|_| !self.standing.votes) else { return };
        self.tell_others(step, &PaxosMessage::Join { mark });
        step.set_timer(PaxosTimer::Join, JOIN_AGAIN_MS * MS);
    }

    fn vote_from_now_on(&mut self, step: &mut Step<'_>) {
        self.standing.votes = true;
        self.save(step, PaxosRecord::Votes);
    }

    pub(super) fn on_join(&mut self, step: &mut Step<'_>, node: NodeId, mark: u64) {
        let first = self.standing.marks.get(&node).copied();
        if first.is_none() {
            self.standing.marks.insert(node, mark);
            self.save(step, PaxosRecord::Joined { node, mark });
        }
        step.send(node, PaxosMessage::Joined { mark: first.unwrap_or(mark) });
    }

    pub(super) fn on_joined(&mut self, step: &mut Step<'_>, from: NodeId, mark: u64) {
        if self.standing.votes {
            return;
        }
        if self.standing.mark != Some(mark) {
            step.reached(Place::DiskWasLost);
            step.cancel_timer(PaxosTimer::Join);
            return;
        }
        self.standing.known_to.insert(from);
        if self.standing.known_to.len() >= enough(self.config.nodes.len()) {
            step.cancel_timer(PaxosTimer::Join);
            self.vote_from_now_on(step);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::enough;

    #[test]
    fn of_those_who_are_asked_one_remembers_and_has_its_disk() {
        for nodes in 1..=9_usize {
            let others = nodes - 1;
            let others_lost = (others / 2).saturating_sub(1);
            // Two sets of that many others have at least so many in common.
            let in_common = (2 * enough(nodes)).saturating_sub(others);
            assert!(others < 2 || in_common > others_lost, "{nodes} nodes");
            assert!(enough(nodes) <= others, "{nodes} nodes");
        }
    }
}
