//! One step of a node: what it was given, and the effects in the order that makes them safe.
//!
//! Records gather until something must not happen before they are durable: a promise, an
//! acceptance, an answer to a client. Only a leader's proposals may go first: a leader that dies
//! before its own acceptance is durable never proposes in that ballot again.

use super::MultiPaxos;
use super::message::{Ballot, Body, Message};
use crate::parts::lives::Lives;
use crate::parts::step;
use std::ops::{Deref, DerefMut};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect};

/// The step that all protocols have, whose messages bear a ballot and the lives of the nodes.
pub(super) struct Step<'a> {
    step: step::Step<'a, MultiPaxos>,
    lives: Lives,
}

impl<'a> Step<'a> {
    pub(super) fn new(
        context: Context,
        lives: &Lives,
        effects: &'a mut Vec<Effect<MultiPaxos>>,
    ) -> Self {
        Self { step: step::Step::new(context, effects), lives: lives.clone() }
    }

    /// Says something else of the nodes' lives from here on.
    pub(super) fn speak_of(&mut self, lives: &Lives) {
        self.lives = lives.clone();
    }

    /// Sends a message that may be a promise.
    pub(super) fn send(&mut self, to: NodeId, ballot: Ballot, body: Body) {
        self.flush();
        self.send_early(to, ballot, body);
    }

    /// Sends a message that promises nothing about what this step saved.
    pub(super) fn send_early(&mut self, to: NodeId, ballot: Ballot, body: Body) {
        self.step.send_early(to, Message { ballot, lives: self.lives.clone(), body });
    }
}

impl<'a> Deref for Step<'a> {
    type Target = step::Step<'a, MultiPaxos>;

    fn deref(&self) -> &Self::Target {
        &self.step
    }
}

impl DerefMut for Step<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.step
    }
}
