//! Who tells whom.
//!
//! | `exchange` | to a random node | it answers | then |
//! |---|---|---|---|
//! | `push` | what it is not known to have | what it has | |
//! | `pull` | what the sender has | what the sender lacks | |
//! | `push-pull` | what the sender has | what the sender lacks, and what it has | what it lacks |

use super::changes::{Taken, Update, Vector};
use super::members::{Health, Member};
use super::{Bug, Exchange, Gossip, Place, Surroundings};
use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// The most changes in one message. What is left comes next time.
const UPDATES_MAX: usize = 2_000;

/// A node turns to a random one of all, and not of the living, once in so many times: whoever is
/// thought dead has to hear of it.
const ALL_ONCE_IN: u64 = 4;

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// What the sender has heard of everybody, itself included.
    pub members: VecMap<NodeId, Member>,
    /// What it is about.
    pub said: Said,
}

/// What a message is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Said {
    /// The sender has this. What does it lack?
    Ask(VecMap<NodeId, u64>),
    /// The sender has this.
    Have(VecMap<NodeId, u64>),
    /// This is new.
    Changes(Vec<Update>),
    /// You count as dead here, and nobody listens.
    Dead,
}

impl Gossip {
    fn tell(&self, step: &mut Surroundings<'_>, to: NodeId, said: Said) {
        step.send(to, Message { members: self.members.rumours(), said });
    }

    pub(super) fn turn_to_somebody(&mut self, step: &mut Surroundings<'_>) {
        for health in self.members.pass() {
            let is_dead = health == Health::Dead;
            let place = if is_dead { Place::MemberDeclaredDead } else { Place::MemberSuspected };
            step.reached(place);
        }
        let of_all = step.entropy.is_multiple_of(ALL_ONCE_IN);
        let others = self.members.others(of_all);
        let others = if others.is_empty() { self.members.others(true) } else { others };
        // Another part of the number than the one that decided above.
        let drawn = (step.entropy >> 32) as usize;
        let Some(node) = drawn.checked_rem(others.len()).map(|at| others[at]) else { return };
        let said = match self.config.exchange {
            Exchange::Push => self.news_for(node),
            Exchange::Pull | Exchange::PushPull => Said::Ask(self.changes.vector()),
        };
        self.tell(step, node, said);
    }

    /// What a node is not known to have.
    fn news_for(&self, node: NodeId) -> Said {
        let nothing = Vector::new();
        let known = self.known.get(&node).unwrap_or(&nothing);
        Said::Changes(self.changes.lacking(known, UPDATES_MAX))
    }

    pub(super) fn on_message(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        Message { members, said }: Message,
    ) {
        if self.members.hear(from, &members, !self.has(Bug::IncarnationZero)) {
            step.reached(Place::RumourRefuted);
        }
        if self.members.is_dead(from) {
            step.reached(Place::DeadIgnored);
            if said != Said::Dead {
                self.tell(step, from, Said::Dead);
            }
            return;
        }
        match said {
            Said::Ask(vector) => {
                self.learn(from, vector);
                self.tell(step, from, self.news_for(from));
                if self.config.exchange == Exchange::PushPull {
                    self.tell(step, from, Said::Have(self.changes.vector()));
                }
            }
            Said::Have(vector) => {
                self.learn(from, vector);
                let news = self.news_for(from);
                if self.config.exchange == Exchange::PushPull && news != Said::Changes(Vec::new()) {
                    self.tell(step, from, news);
                }
            }
            Said::Changes(updates) => {
                self.take(step, &updates);
                if self.has(Bug::DeltaForgotten) && !updates.is_empty() {
                    self.known.insert(from, self.changes.vector());
                }
                if self.config.exchange == Exchange::Push {
                    self.tell(step, from, Said::Have(self.changes.vector()));
                }
            }
            Said::Dead => {}
        }
    }

    /// A node has this now. What it had before, it still has, unless it lost its disk.
    fn learn(&mut self, node: NodeId, vector: Vector) {
        if !self.has(Bug::DeltaForgotten) {
            self.known.insert(node, vector);
            return;
        }
        let known = self.known.entry(node).or_default();
        for (by, number) in vector {
            let known = known.entry(by).or_default();
            *known = number.max(*known);
        }
    }

    fn take(&mut self, step: &mut Surroundings<'_>, updates: &[Update]) {
        let again = self.has(Bug::AddsAgain);
        for update in updates {
            match self.changes.take(*update, again) {
                Taken::New => step.save(*update),
                Taken::Known => step.reached(Place::ChangeKnown),
                Taken::TooEarly => {}
            }
        }
    }
}
