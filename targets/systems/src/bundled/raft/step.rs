//! One step of a node: what it was given, and the effects in the order that makes them safe.
//!
//! Records gather until something must not happen before they are durable: a promise to another
//! node, an answer to a client. A leader's appends may go first, because a leader that dies before
//! its own copy is durable was only one of those who might have held the entry (thesis, 10.2.1).

use super::message::{LogMessage, LogRecord, Term};
use super::{BodyOf, Bug, Replica, Replicated};
use crate::parts::step;
use std::ops::{Deref, DerefMut};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, RequestId};

/// The step that all protocols have, whose messages bear a term.
pub(super) struct Step<'a, M: Replicated>(step::Step<'a, Replica<M>>);

impl<'a, M: Replicated> Step<'a, M> {
    pub(super) fn new(
        context: Context,
        bug: Option<Bug>,
        effects: &'a mut Vec<Effect<Replica<M>>>,
    ) -> Self {
        let mut step = Self(step::Step::new(context, effects));
        if bug == Some(Bug::NoFsync) {
            // Entries stay together, durable or not: one on disk behind one that is lost would
            // leave a log with a gap, and a node that cannot start shows no wrong history.
            step.never_sync(|record| matches!(record, LogRecord::Entry(_)));
        }
        step
    }

    /// Sends a message that may be a promise.
    pub(super) fn send(&mut self, to: NodeId, term: Term, body: BodyOf<M>) {
        self.0.send(to, LogMessage { term, body });
    }

    /// Sends a message that promises nothing about what this step saved.
    pub(super) fn send_early(&mut self, to: NodeId, term: Term, body: BodyOf<M>) {
        self.0.send_early(to, LogMessage { term, body });
    }

    pub(super) fn reply(&mut self, id: RequestId, response: impl Into<M::Response>) {
        self.0.reply(id, response.into());
    }
}

impl<'a, M: Replicated> Deref for Step<'a, M> {
    type Target = step::Step<'a, Replica<M>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<M: Replicated> DerefMut for Step<'_, M> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}
