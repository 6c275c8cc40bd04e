//! Recovery: how a node comes back that has lost its disk.
//!
//! It must not take part in view changes, or confirm anything, before it has all that it may have
//! confirmed. A majority may have rested on it.
//!
//! ```text
//!   newcomer --Hello--> all       all are in view 0: the cluster begins
//!      |                          somebody is in a later view: it had a former life
//!      v
//!   returning --Recovery--> all   a majority writes down that a new life has begun, and says which
//!      |                          view it is in; nobody of an earlier one is obeyed
//!      v
//!   behind    <--Prepare---       a primary that knows of the new life has nothing more to send
//!      |
//!      v
//!   member
//! ```
//!
//! The paper asks once and has no lives. Then a node may promise a view, lose that promise, and be
//! counted for it all the same: see [`crate::parts::lives`].

use super::message::{Body, Record};
use super::{Bug, Place, Role, Surroundings, Viewstamped};
use crate::parts::lives::{Lives, Newcomer, Past};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// Whether a node may be counted.
#[derive(Clone, Debug)]
pub(super) enum Standing {
    /// Its disk was empty, and it does not know why.
    Newcomer(Newcomer),
    /// It has lost its disk, and asks which view there is.
    Returning(Returning),
    /// It lacks something that it may have confirmed in its former life.
    Behind,
    /// It has everything that it has confirmed.
    Member,
}

/// What a returning node was told.
#[derive(Clone, Debug)]
pub(super) struct Returning {
    nonce: u64,
    views: VecMap<NodeId, u64>,
}

impl Standing {
    /// What the disk says.
    pub(super) fn of(records: &[Record]) -> Self {
        let is_behind = records.iter().rev().find_map(|record| match record {
            Record::Behind(is_behind) => Some(*is_behind),
            _ => None,
        });
        match is_behind {
            _ if records.is_empty() => Self::Newcomer(Newcomer::new(0)),
            Some(true) => Self::Behind,
            Some(false) | None => Self::Member,
        }
    }
}

impl Viewstamped {
    pub(super) fn is_member(&self) -> bool {
        matches!(self.standing, Standing::Member)
    }

    /// Whether it takes part in view changes.
    pub(super) fn may_vote(&self) -> bool {
        self.is_member() || self.has(Bug::RecoveringVotes)
    }

    /// Whether it knows which view it is in.
    pub(super) fn has_records(&self) -> bool {
        matches!(self.standing, Standing::Behind | Standing::Member) || self.may_vote()
    }

    /// Asks everybody, also those who have answered: what they say may change.
    pub(super) fn ask_for_the_past(&self, step: &mut Surroundings<'_>) {
        let body = match &self.standing {
            Standing::Newcomer(newcomer) => Body::Hello { nonce: newcomer.nonce },
            Standing::Returning(returning) => Body::Recovery { nonce: returning.nonce },
            Standing::Behind | Standing::Member => return,
        };
        for node in self.others() {
            self.send(step, node, body.clone());
        }
    }

    /// Hears what is said to nodes without a disk, and by them. Gives back everything else.
    pub(super) fn on_word_of_the_past(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        view: u64,
        body: Body,
    ) -> Option<Body> {
        match body {
            Body::Hello { nonce } => self.on_hello(step, from, nonce),
            Body::HelloReply { nonce, is_member } => {
                self.on_hello_reply(step, from, nonce, (is_member, view == 0));
            }
            Body::Recovery { nonce } => self.on_recovery(step, from, nonce),
            Body::RecoveryResponse { nonce } => self.on_recovery_response(step, from, nonce, view),
            other => return Some(other),
        }
        None
    }

    fn on_hello(&mut self, step: &mut Surroundings<'_>, from: NodeId, nonce: u64) {
        let is_member = self.is_member();
        match &mut self.standing {
            Standing::Newcomer(newcomer) => {
                newcomer.hear_newcomer(from);
                self.advance_newcomer(step);
            }
            Standing::Member => {}
            Standing::Returning(_) | Standing::Behind => return,
        }
        self.send(step, from, Body::HelloReply { nonce, is_member });
    }

    fn on_hello_reply(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        nonce: u64,
        (is_member, is_untouched): (bool, bool),
    ) {
        if let Standing::Newcomer(newcomer) = &mut self.standing
            && newcomer.nonce == nonce
        {
            newcomer.hear(from, is_member, is_untouched);
            self.advance_newcomer(step);
        }
    }

    pub(super) fn advance_newcomer(&mut self, step: &mut Surroundings<'_>) {
        let Standing::Newcomer(newcomer) = &self.standing else { return };
        let nonce = newcomer.nonce;
        match newcomer.past(self.config.nodes.len()) {
            Past::Unknown => {}
            Past::Founder => {
                self.standing = Standing::Member;
                // Whoever finds a record knows that the node had a life before.
                step.save(Record::View(self.view));
                self.go_on(step);
            }
            Past::Returning => {
                self.lives.begin_another(self.me);
                self.standing = Standing::Returning(Returning { nonce, views: VecMap::new() });
                self.ask_for_the_past(step);
            }
        }
    }

    /// Says which view this node is in. That the other one begins another life was saved when its
    /// message came.
    fn on_recovery(&mut self, step: &mut Surroundings<'_>, from: NodeId, nonce: u64) {
        if self.is_member() {
            self.send(step, from, Body::RecoveryResponse { nonce });
        }
    }

    fn on_recovery_response(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        nonce: u64,
        view: u64,
    ) {
        let majority = self.majority();
        let Standing::Returning(returning) = &mut self.standing else { return };
        if returning.nonce != nonce {
            return;
        }
        returning.views.insert(from, view);
        if returning.views.len() >= majority {
            let latest = returning.views.values().copied().max().unwrap_or(view);
            self.standing = Standing::Behind;
            step.save(Record::Lives(self.lives.clone()));
            step.save(Record::Behind(true));
            self.enter(step, latest.max(self.view));
        }
    }

    /// The primary has nothing more to send: whatever this node may have confirmed before it lost
    /// its disk, it has again.
    pub(super) fn catch_up(&mut self, step: &mut Surroundings<'_>) {
        if matches!(self.standing, Standing::Behind) {
            step.reached(Place::Recovered);
            self.standing = Standing::Member;
            step.save(Record::Behind(false));
        }
    }

    /// Takes note of the lives that another node knows of. Says whether its message counts.
    pub(super) fn hear_lives(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        lives: &Lives,
    ) -> bool {
        if lives.of(from) < self.lives.of(from) {
            step.reached(Place::MessageOfFormerLife);
            return false;
        }
        let begun = self.lives.learn(lives);
        if !begun.is_empty() && matches!(self.standing, Standing::Behind | Standing::Member) {
            step.save(Record::Lives(self.lives.clone()));
        }
        for node in begun {
            self.discount(node);
        }
        true
    }

    /// Drops what a node has said that has lost its disk since.
    fn discount(&mut self, node: NodeId) {
        match &mut self.standing {
            Standing::Newcomer(newcomer) => newcomer.discount(node),
            Standing::Returning(returning) => _ = returning.views.remove(&node),
            Standing::Behind | Standing::Member => {}
        }
        match &mut self.role {
            Role::Backup => {}
            Role::Starting(votes) => _ = votes.remove(&node),
            Role::Primary(leadership) => leadership.discount(node),
        }
    }
}
