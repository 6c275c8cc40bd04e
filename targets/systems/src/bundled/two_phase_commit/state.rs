//! What a node must not forget, as plain data.

use super::accounts::Accounts;
use super::names::Names;
use super::txn::{Decision, Time, Txn, TxnId, Work};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// A transaction that this node voted yes to and that is not over. What it needs is locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The transaction.
    pub txn: Txn,
    /// It takes effect then or later.
    pub from: Time,
    /// When it is to take effect, once it is known that all voted yes.
    pub pre_committed: Option<Time>,
}

/// What a node must not forget.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// Every time below this may have been used.
    pub time_limit: Time,
    /// The accounts of this node.
    pub accounts: Accounts,
    /// The transactions that clients name.
    pub names: Names,
    /// What this node voted yes to and what is not over.
    pub held: VecMap<TxnId, Held>,
    /// How others ended, as long as somebody may still speak of them.
    pub over: BTreeMap<TxnId, Decision>,
    /// By coordinator: all its transactions before this are over, for everybody.
    pub floors: VecMap<NodeId, Time>,
    /// Commits of this node that not every participant has confirmed.
    pub committed: BTreeMap<TxnId, (Txn, Time)>,
}

impl State {
    /// Votes yes.
    pub(super) fn hold(&mut self, txn: Txn, at: Time) {
        self.held.insert(txn.id, Held { txn, from: at, pre_committed: None });
        if let Work::Named(name) = txn.work {
            self.names.change(name, |known| known.bound = Some(txn.id));
        }
    }

    /// Takes part, or never will.
    pub(super) fn end(&mut self, txn: Txn, decision: Decision) {
        self.over.insert(txn.id, decision);
        let held = self.held.remove(&txn.id).is_some();
        match (txn.work, decision) {
            (Work::Transfer { from, to, amount }, Decision::Commit(at)) if held => {
                self.accounts.add(from, -amount, at);
                self.accounts.add(to, amount, at);
            }
            (Work::Transfer { .. }, _) => {}
            (Work::Named(name), _) => self.names.change(name, |known| {
                // A node that is bound to another attempt learns from that one what was decided.
                if known.bound.is_none_or(|bound| bound == txn.id) && known.decided.is_none() {
                    known.decided = Some(decision != Decision::Abort);
                    known.bound = None;
                }
            }),
        }
    }

    /// Forgets the transactions of a coordinator that are over for everybody. Nothing is written
    /// for this: a node that knows more than it must is right, too.
    pub(super) fn raise_floor(&mut self, coordinator: NodeId, floor: Time) {
        let known = self.floors.entry(coordinator).or_default();
        if floor > *known {
            *known = floor;
            self.over.retain(|id, _| id.coordinator != coordinator || id.number >= floor);
        }
    }

    /// How a transaction ended, if this node knows it. Nobody asks for one that it may still vote
    /// yes to.
    pub(super) fn end_of(&self, txn: Txn) -> Option<Decision> {
        if let Some(decision) = self.over.get(&txn.id) {
            return Some(*decision);
        }
        if self.held.contains_key(&txn.id) {
            return None;
        }
        // Whoever is in doubt about a name voted yes, so there is no other attempt that committed.
        if let Work::Named(name) = txn.work
            && let Some(committed) = self.names.get(name).decided
        {
            return Some(if committed { Decision::Commit(0) } else { Decision::Abort });
        }
        // Every commit before the floor was confirmed by all: what is in doubt there was aborted.
        let floor = self.floors.get(&txn.id.coordinator).copied().unwrap_or_default();
        (txn.id.number < floor).then_some(Decision::Abort)
    }

    /// Whether an account is locked.
    pub(super) fn is_locked(&self, account: i64) -> bool {
        self.held.values().any(|held| match held.txn.work {
            Work::Transfer { from, to, .. } => from == account || to == account,
            Work::Named(_) => false,
        })
    }
}
