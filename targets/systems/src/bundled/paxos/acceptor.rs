//! The acceptor of one key: what it has promised and accepted. Pure.
//!
//! It serves a round only if it has neither promised nor accepted a later one. What it answers is
//! true only when its state is on disk; the caller sees to that.

use super::Bug;
use super::message::{Accepted, Ballot, Body, PaxosRecord, Proposal};
use targets_core::links::NodeId;

/// What an acceptor knows of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acceptor {
    /// No earlier round is served.
    promised: Ballot,
    accepted: Option<Accepted>,
    /// Whether what was accepted is known to be chosen: a hint, which no disk has to keep.
    chosen: bool,
    /// Whether it has served no round since it was read from disk.
    is_restored: bool,
}

impl Acceptor {
    /// As its last record has it.
    pub(super) fn restore(promised: Ballot, accepted: Option<Accepted>) -> Self {
        Self { promised, accepted, chosen: false, is_restored: true }
    }

    /// Its record.
    pub(super) fn record(&self, key: i64) -> PaxosRecord {
        PaxosRecord::Key { key, promised: self.promised, accepted: self.accepted.clone() }
    }

    /// The last round that it has promised, and the last one that it has accepted something in.
    pub(super) fn rounds(&self) -> (Ballot, Ballot) {
        (self.promised, self.accepted_in())
    }

    fn accepted_in(&self) -> Ballot {
        self.accepted.as_ref().map_or_else(Ballot::default, |accepted| accepted.ballot)
    }

    /// No round before this one is served. An acceptor that a `Prepare` did not reach may accept
    /// in a round that it has not promised, so both count.
    fn floor(&self) -> Ballot {
        self.promised.max(self.accepted_in())
    }

    /// Answers a `Prepare`. A message that comes twice is answered twice.
    pub(super) fn prepare(&mut self, ballot: Ballot) -> Body {
        if ballot < self.floor() {
            return Body::Refused { promised: self.floor() };
        }
        self.promised = ballot;
        self.is_restored = false;
        self.look()
    }

    /// Answers a `Look`.
    pub(super) fn look(&self) -> Body {
        Body::Promise { accepted: self.accepted.clone(), chosen: self.chosen }
    }

    /// Answers an `Accept`.
    pub(super) fn accept(&mut self, ballot: Ballot, proposal: Proposal, bug: Option<Bug>) -> Body {
        let floor = match bug {
            Some(Bug::AcceptBelowAccepted) => self.promised,
            _ => self.floor(),
        };
        if ballot < floor {
            return Body::Refused { promised: floor };
        }
        if self.accepted_in() != ballot {
            self.accepted = Some(Accepted { ballot, proposal });
            self.chosen = false;
        }
        Body::Accepted
    }

    /// A majority has accepted what this round proposed.
    pub(super) fn learn(&mut self, ballot: Ballot) {
        self.chosen |= self.accepted_in() == ballot;
    }

    /// The last ballot of this node that is on its disk, until the key has another round: only the
    /// planted bug [`Bug::BallotStartsAgain`] asks for it.
    pub(super) fn last_before_restart(&self, node: NodeId) -> Option<Ballot> {
        (self.is_restored && self.promised.node == node).then_some(self.promised)
    }

    /// Drops what it has accepted in a round, if nobody said that it was chosen: the planted bug
    /// [`Bug::AcceptedExpires`].
    pub(super) fn expire(&mut self) -> bool {
        let expires = !self.chosen && self.accepted.is_some();
        if expires {
            self.accepted = None;
        }
        expires
    }
}

#[cfg(test)]
mod tests {
    use super::{Acceptor, Ballot, Body, Proposal};
    use targets_core::links::NodeId;

    fn ballot(counter: u64, node: u8) -> Ballot {
        Ballot { counter, node: NodeId(node), life: 1 }
    }

    fn value(value: i64) -> Proposal {
        Proposal { value: Some(value), past: Vec::new() }
    }

    #[test]
    fn what_was_promised_or_accepted_shuts_out_earlier_rounds() {
        let mut acceptor = Acceptor::default();
        assert!(matches!(acceptor.prepare(ballot(1, 0)), Body::Promise { accepted: None, .. }));
        // It did not hear of round 3 before it is asked to accept in it.
        assert_eq!(acceptor.accept(ballot(3, 0), value(7), None), Body::Accepted);
        let refused = Body::Refused { promised: ballot(3, 0) };
        assert_eq!(acceptor.accept(ballot(2, 1), value(8), None), refused);
        assert_eq!(acceptor.prepare(ballot(2, 1)), refused);
        let Body::Promise { accepted: Some(accepted), .. } = acceptor.prepare(ballot(3, 1)) else {
            panic!("a later round is served");
        };
        assert_eq!((accepted.ballot, accepted.proposal), (ballot(3, 0), value(7)));
    }

    #[test]
    fn it_knows_what_is_chosen_only_of_what_it_has_accepted() {
        let mut acceptor = Acceptor::default();
        acceptor.accept(ballot(1, 0), value(7), None);
        acceptor.learn(ballot(2, 0));
        assert!(matches!(acceptor.prepare(ballot(3, 0)), Body::Promise { chosen: false, .. }));
        acceptor.learn(ballot(1, 0));
        assert!(matches!(acceptor.prepare(ballot(3, 0)), Body::Promise { chosen: true, .. }));
        acceptor.accept(ballot(3, 0), value(8), None);
        assert!(matches!(acceptor.prepare(ballot(4, 0)), Body::Promise { chosen: false, .. }));
    }
}
