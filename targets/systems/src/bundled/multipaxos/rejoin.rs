//! An empty disk: is this the cluster's first start, or has this node lost everything?
//!
//! A node that forgot what it promised and accepted must not be counted as if it had never done so:
//! a majority that chose a command may rest on it. So a node without records asks first.
//!
//! ```text
//!   newcomer --Hello--> all     all say that nothing was ever promised: a founder
//!      |                        somebody knows better: it had a former life
//!      v
//!   returning --Return--> all   a majority of members writes down that a new life has begun, and
//!      |                        tells what it has promised and accepted
//!      v
//!   member                      accepts; promises nothing before it knows all that was chosen then
//! ```
//!
//! The authors of the paper that [`crate::parts::lives`] follows found the rule of *Paxos Made
//! Live*, section 5.1, unsafe. Who hears of a new life of a node drops whatever that node had
//! promised, accepted or granted before. So of a majority that a proposer counts, either somebody
//! told the returning node of the ballot, or somebody tells the proposer of the new life.
//!
//! SHORTCUTS: on a cluster's first start every node has to be there. No more than a minority may be
//! without its disk at a time.

use super::message::{Accepted, Ballot, Body, Record, Slot};
use super::places::Place;
use super::step::Step;
use super::{MS, MultiPaxos, Timer};
use crate::parts::lives::{Lives, Newcomer, Past};
use std::collections::BTreeSet;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// Whether a node may be counted.
#[derive(Clone, Debug)]
pub(super) enum Standing {
    /// Its disk was empty, and it does not know why.
    Newcomer(Newcomer),
    /// It had a former life, and asks what it may have done in it.
    Returning(Returning),
    /// It knows what it has promised and accepted.
    Member,
}

/// What a returning node was told.
#[derive(Clone, Debug)]
pub(super) struct Returning {
    nonce: u64,
    told_by: BTreeSet<NodeId>,
    promised: Ballot,
    chosen: Slot,
    accepted: VecMap<Slot, Accepted>,
}

impl Standing {
    /// Drops what a node has told that has lost its disk since.
    fn discount(&mut self, node: NodeId) {
        match self {
            Self::Newcomer(newcomer) => newcomer.discount(node),
            Self::Returning(returning) => _ = returning.told_by.remove(&node),
            Self::Member => {}
        }
    }
}

impl MultiPaxos {
    pub(super) fn is_member(&self) -> bool {
        matches!(self.standing, Standing::Member)
    }

    /// Whether it lacks slots that were chosen when it returned: it may have accepted them in its
    /// former life, and must not promise anything as if it had not.
    pub(super) fn is_in_debt(&self) -> bool {
        self.chosen < self.owes
    }

    pub(super) fn begin_without_records(&mut self, step: &mut Step<'_>) {
        self.standing = Standing::Newcomer(Newcomer::new(step.entropy));
        self.ask_again(step);
        self.advance_newcomer(step);
    }

    /// Asks everybody, also those who have answered: what they say may change.
    pub(super) fn ask_again(&mut self, step: &mut Step<'_>) {
        let body = match &self.standing {
            Standing::Newcomer(Newcomer { nonce, .. }) => Body::Hello { nonce: *nonce },
            Standing::Returning(Returning { nonce, .. }) => Body::Return { nonce: *nonce },
            Standing::Member => return,
        };
        for node in self.others() {
            step.send(node, self.promised, body.clone());
        }
        step.set_timer(Timer::Heartbeat, self.config.heartbeat_ms * MS);
    }

    pub(super) fn on_hello(&mut self, step: &mut Step<'_>, from: NodeId, nonce: u64) {
        let member = self.is_member() && !self.is_in_debt();
        let untouched = self.promised == Ballot::default();
        match &mut self.standing {
            Standing::Newcomer(newcomer) => {
                newcomer.hear_newcomer(from);
                self.advance_newcomer(step);
            }
            Standing::Member if member => {}
            Standing::Returning(_) | Standing::Member => return,
        }
        step.send(from, self.promised, Body::HelloReply { nonce, member, untouched });
    }

    pub(super) fn on_hello_reply(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        (nonce, member, untouched): (u64, bool, bool),
    ) {
        let Standing::Newcomer(newcomer) = &mut self.standing else { return };
        if newcomer.nonce == nonce {
            newcomer.hear(from, member, untouched);
            self.advance_newcomer(step);
        }
    }

    fn advance_newcomer(&mut self, step: &mut Step<'_>) {
        let Standing::Newcomer(newcomer) = &self.standing else { return };
        let nonce = newcomer.nonce;
        match newcomer.past(self.config.nodes.len()) {
            Past::Unknown => {}
            Past::Founder => {
                self.standing = Standing::Member;
                step.cancel_timer(Timer::Heartbeat);
                self.arm_election(step);
            }
            Past::Returning => {
                step.reached(Place::ReturnedWithoutDisk);
                self.lives.begin_another(self.me);
                step.speak_of(&self.lives);
                self.standing = Standing::Returning(Returning {
                    nonce,
                    told_by: BTreeSet::new(),
                    promised: Ballot::default(),
                    chosen: 0,
                    accepted: VecMap::new(),
                });
                self.ask_again(step);
            }
        }
    }

    /// Tells a returning node what it may have promised and accepted. That it begins a new life was
    /// saved when its message came.
    pub(super) fn on_return(&mut self, step: &mut Step<'_>, from: NodeId, nonce: u64) {
        if self.is_member() && !self.is_in_debt() {
            let accepted =
                self.log.behind(self.chosen).map(|(slot, a)| (slot, a.clone())).collect();
            let chosen = self.chosen;
            step.send(from, self.promised, Body::Welcome { nonce, chosen, accepted });
        }
    }

    pub(super) fn on_welcome(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        ballot: Ballot,
        (nonce, chosen, accepted): (u64, Slot, Vec<(Slot, Accepted)>),
    ) {
        let majority = self.majority();
        let Standing::Returning(returning) = &mut self.standing else { return };
        if returning.nonce != nonce || !returning.told_by.insert(from) {
            return;
        }
        returning.promised = returning.promised.max(ballot);
        returning.chosen = returning.chosen.max(chosen);
        for (slot, accepted) in accepted {
            let known = returning.accepted.get(&slot);
            if known.is_none_or(|known| known.ballot < accepted.ballot) {
                returning.accepted.insert(slot, accepted);
            }
        }
        if returning.told_by.len() >= majority {
            self.become_member(step);
        }
    }

    /// Lets a message that was meant for a member make a wiped node one, as if it knew what it did
    /// before: the planted bug [`super::Bug::SameNameAfterWipe`].
    pub(super) fn return_at_once(&mut self, step: &mut Step<'_>, body: &Body) {
        let for_members =
            matches!(body, Body::Poll { .. } | Body::Prepare { .. } | Body::Accept { .. });
        if for_members && (!self.is_member() || self.is_in_debt()) {
            self.owes = 0;
            self.standing = Standing::Member;
            step.cancel_timer(Timer::Heartbeat);
            self.arm_election(step);
        }
    }

    fn become_member(&mut self, step: &mut Step<'_>) {
        let Standing::Returning(Returning { promised, chosen, accepted, .. }) =
            std::mem::replace(&mut self.standing, Standing::Member)
        else {
            return;
        };
        self.promised = promised;
        self.owes = chosen;
        // It may have granted a lease just before it lost its disk.
        self.granted_ns = Some(step.now_ns);
        step.save(Record::Lives(self.lives.clone()));
        step.save(Record::Owes(chosen));
        step.save(Record::Promised(promised));
        for (slot, accepted) in accepted {
            self.accept(step, slot, accepted);
        }
        step.cancel_timer(Timer::Heartbeat);
        self.arm_election(step);
    }

    /// Takes note of the lives that another node knows of. Says whether its message counts.
    pub(super) fn hear_lives(&mut self, step: &mut Step<'_>, from: NodeId, lives: &Lives) -> bool {
        if lives.of(from) < self.lives.of(from) {
            step.reached(Place::MessageOfFormerLife);
            return false;
        }
        let begun = self.lives.learn(lives);
        if !begun.is_empty() {
            step.speak_of(&self.lives);
            if self.is_member() {
                step.save(Record::Lives(self.lives.clone()));
            }
            for node in begun {
                self.standing.discount(node);
                self.discount(node);
            }
        }
        true
    }
}
