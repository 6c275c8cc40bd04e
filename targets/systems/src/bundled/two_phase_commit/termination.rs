//! The third phase's use: participants that hear nothing decide among themselves (Skeen 1981).
//!
//! ```text
//!   patience over      ask the others
//!   twice as long      somebody knows the end            that is it
//!                      somebody knows that all said yes  commit
//!                      nobody does                       abort
//! ```
//!
//! Whoever does not answer is taken for dead. That is right as long as nodes crash and messages
//! come in time. Across a partition those who know that all said yes commit, and the others abort:
//! this is what the protocol is known for.
//!
//! A node that was dead meanwhile does not know what the others have decided without it. It waits
//! for somebody who knows; if all of them were dead, they decide together.
//!
//! Shortcut: nobody is elected to decide for all. If the only one who knows that all said yes dies
//! after it told one of two others, these two decide differently.

use super::message::Message;
use super::step::Step;
use super::txn::{Decision, Time, Txn};
use super::{MS, Node};
use targets_core::links::NodeId;

impl Node {
    /// Tells somebody who asks that this node does not know either. Those who were dead decide
    /// apart from those who were not.
    pub(super) fn share_doubt(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        pre_committed: Option<Time>,
        txn: Txn,
    ) {
        if !self.coordinator_decides() && from != self.me {
            let has_restarted = self.doubts.get(&txn.id).is_some_and(|doubt| doubt.has_restarted);
            step.send(from, Message::InDoubt { txn, pre_committed, has_restarted });
        }
    }

    pub(super) fn on_in_doubt(
        &mut self,
        from: NodeId,
        txn: Txn,
        pre_committed: Option<Time>,
        has_restarted: bool,
    ) {
        if let Some(doubt) = self.doubts.get_mut(&txn.id)
            && doubt.has_restarted == has_restarted
        {
            doubt.sharing.insert(from, pre_committed);
        }
    }

    /// The decision of a participant that heard nothing for long, once it may decide.
    pub(super) fn decide_without_coordinator(&self, step: &Step<'_>, txn: Txn) -> Option<Decision> {
        let doubt = self.doubts.get(&txn.id).filter(|_| !self.coordinator_decides())?;
        let others = self.config.participants(txn.work).len() - 1;
        let may_decide = if doubt.has_restarted {
            doubt.sharing.len() == others
        } else {
            step.now_ns.saturating_sub(doubt.since_ns) >= 2 * self.config.patience_ms * MS
        };
        may_decide.then(|| self.decision_of(txn, doubt.sharing.values().copied().flatten()))
    }

    /// Commit if this node or one of the others knows that all voted yes.
    fn decision_of(&self, txn: Txn, others: impl Iterator<Item = Time>) -> Decision {
        let mine = self.state.held.get(&txn.id).and_then(|held| held.pre_committed);
        others.chain(mine).next().map_or(Decision::Abort, Decision::Commit)
    }

    /// What a node decides alone that returns and asks nobody: a planted bug.
    pub(super) fn decide_alone(&mut self, step: &mut Step<'_>) {
        let held: Vec<Txn> = self.state.held.values().map(|held| held.txn).collect();
        for txn in held {
            let decision = self.decision_of(txn, std::iter::empty());
            self.end(step, txn, decision);
        }
    }
}
