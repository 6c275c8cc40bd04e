//! Nodes that begin again without their disks: how often each has done so, and how one of them
//! finds out.
//!
//! A node that forgot what it promised must not be counted as if it had never done so. So every
//! message says which lives its sender knows of. Whoever hears of a new life of a node drops what
//! that node had promised before, and hears no late message of it.
//!
//! ```text
//!   disk empty --> Newcomer     all others have never promised anything: a founder
//!                               a majority of members knows better: it had a former life
//! ```
//!
//! After the crash vectors of Ellis Michael, Dan Ports, Naveen Sharma and Adriana Szekeres,
//! *Recovering Shared Objects Without Stable Storage* (DISC 2017).

use super::quorum;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// How often nodes have begun again without their disks, as far as it is known. Those that never
/// did are not listed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lives(VecMap<NodeId, u32>);

impl Lives {
    /// Which life of a node is the latest one known; the first is 0.
    pub fn of(&self, node: NodeId) -> u32 {
        self.0.get(&node).copied().unwrap_or_default()
    }

    /// Begins another life of a node.
    pub fn begin_another(&mut self, node: NodeId) {
        *self.0.entry(node).or_default() += 1;
    }

    /// Takes over what another node knows, and says who has begun a life that was not known here.
    pub fn learn(&mut self, other: &Self) -> Vec<NodeId> {
        let newer = other.0.iter().filter(|(node, life)| **life > self.of(**node));
        let newer: Vec<(NodeId, u32)> = newer.map(|(node, life)| (*node, *life)).collect();
        self.0.extend(newer.iter().copied());
        newer.into_iter().map(|(node, _)| node).collect()
    }
}

/// A node whose disk was empty, and what it has heard of the reason.
#[derive(Clone, Debug)]
pub struct Newcomer {
    /// Names its question.
    pub nonce: u64,
    /// Who has never promised anything.
    untouched: BTreeSet<NodeId>,
    /// Who can tell which lives there were.
    members: BTreeSet<NodeId>,
}

/// Whether a node had a former life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Past {
    /// Too few have answered.
    Unknown,
    /// The cluster begins, and the node with it.
    Founder,
    /// It has lost its disk.
    Returning,
}

impl Newcomer {
    /// It has heard nothing yet.
    pub fn new(nonce: u64) -> Self {
        Self { nonce, untouched: BTreeSet::new(), members: BTreeSet::new() }
    }

    /// Another node asks the same question.
    pub fn hear_newcomer(&mut self, from: NodeId) {
        self.untouched.insert(from);
    }

    /// A node has answered: whether it knows what it has promised, and whether that is nothing.
    pub fn hear(&mut self, from: NodeId, is_member: bool, is_untouched: bool) {
        if is_member {
            self.members.insert(from);
        }
        if is_untouched {
            self.untouched.insert(from);
        } else {
            self.untouched.remove(&from);
        }
    }

    /// Drops what a node has told that has lost its disk since.
    pub fn discount(&mut self, node: NodeId) {
        self.members.remove(&node);
    }

    /// What follows from the answers in a cluster of so many nodes.
    pub fn past(&self, nodes: usize) -> Past {
        if self.untouched.len() + 1 == nodes {
            Past::Founder
        } else if self.members.len() >= quorum::majority(nodes)
            && !self.members.is_subset(&self.untouched)
        {
            Past::Returning
        } else {
            Past::Unknown
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Lives, Newcomer, Past};
    use targets_core::links::NodeId;

    #[test]
    fn a_newcomer_is_a_founder_only_if_nobody_has_ever_promised_anything() {
        let past = |answers: &[(u8, bool, bool)]| {
            let mut newcomer = Newcomer::new(7);
            for (node, is_member, is_untouched) in answers {
                newcomer.hear(NodeId(*node), *is_member, *is_untouched);
            }
            newcomer.past(4)
        };
        assert_eq!(past(&[(1, false, true), (2, true, true)]), Past::Unknown, "one is silent");
        assert_eq!(past(&[(1, false, true), (2, true, true), (3, true, true)]), Past::Founder);
        assert_eq!(past(&[(1, true, false), (2, true, true)]), Past::Unknown, "no majority");
        assert_eq!(past(&[(1, true, false), (2, true, true), (3, true, true)]), Past::Returning);
    }

    #[test]
    fn a_new_life_is_news_once() {
        let (mut lives, mut other) = (Lives::default(), Lives::default());
        other.begin_another(NodeId(2));
        assert_eq!((lives.learn(&other), lives.learn(&other)), (vec![NodeId(2)], vec![]));
        assert_eq!((lives.of(NodeId(2)), lives.of(NodeId(1))), (1, 0));
    }
}
