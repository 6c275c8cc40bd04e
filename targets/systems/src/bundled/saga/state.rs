//! Everything of a node that must survive, changed by records alone.

use super::Leg;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// Names a saga.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SagaId {
    /// Its orchestrator.
    pub node: NodeId,
    /// Counts the orchestrator's sagas from one.
    pub number: u64,
}

/// What a saga is to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The account that pays.
    pub from: i64,
    /// The account that is paid.
    pub to: i64,
    /// How much.
    pub amount: i64,
}

/// How far a saga is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The one account is to pay.
    Debiting,
    /// It has paid, and the other one is to be paid.
    Crediting,
    /// The one account is to get back what it may have paid.
    Refunding,
    /// Both accounts are to reserve.
    Trying,
    /// Both are to do what they have reserved.
    Confirming,
    /// Both are to forget it.
    Cancelling,
}

/// What became of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mark {
    /// It was done.
    Accepted,
    /// It was refused.
    Refused,
    /// It was done, and undone.
    Undone,
    /// It was called off before it came, or before it was confirmed.
    CalledOff,
    /// It can be done, and nothing can get in its way.
    Reserved,
}

/// What is written down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// A saga of this node is so far.
    Saga(u64, Transfer, Phase),
    /// A saga of this node is over.
    Over(u64),
    /// A step is so far, and has changed an account by so much.
    Step(SagaId, Leg, Mark, i64, i64),
    /// Everything so far.
    All(Box<State>),
}

/// The state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    accounts: BTreeMap<i64, i64>,
    /// Steps that were done here, with the accounts and what these have paid or got.
    marks: BTreeMap<(SagaId, Leg), (Mark, i64, i64)>,
    /// Sagas below these numbers are over, and their steps forgotten.
    over: VecMap<NodeId, u64>,
    sagas: VecMap<u64, (Transfer, Phase)>,
    /// The number of the latest saga.
    latest: u64,
}

impl State {
    /// These accounts, which hold so much at first.
    pub(super) fn new(accounts: impl Iterator<Item = i64>, balance: i64) -> Self {
        let accounts = accounts.map(|account| (account, balance)).collect();
        Self { accounts, ..Self::default() }
    }

    pub(super) fn take(&mut self, record: Record) {
        match record {
            Record::Saga(number, transfer, phase) => {
                self.latest = self.latest.max(number);
                self.sagas.insert(number, (transfer, phase));
            }
            Record::Over(number) => _ = self.sagas.remove(&number),
            Record::Step(saga, leg, mark, account, change) => {
                if let Some(balance) = self.accounts.get_mut(&account)
                    && mark != Mark::Reserved
                {
                    *balance += change;
                }
                self.marks.insert((saga, leg), (mark, account, change));
            }
            Record::All(state) => *self = *state,
        }
    }

    /// Forgets the steps of an orchestrator's sagas that are over.
    pub(super) fn forget(&mut self, node: NodeId, over: u64) {
        let known = self.over.entry(node).or_default();
        if over > *known {
            *known = over;
            self.marks.retain(|(saga, _), _| saga.node != node || saga.number >= over);
        }
    }

    /// Whether a saga is over, so that nobody waits for its steps.
    pub(super) fn is_over(&self, saga: SagaId) -> bool {
        self.over.get(&saga.node).is_some_and(|over| saga.number < *over)
    }

    /// What became of a step: with its account, and how that was changed.
    pub(super) fn mark(&self, saga: SagaId, leg: Leg) -> Option<(Mark, i64, i64)> {
        self.marks.get(&(saga, leg)).copied()
    }

    /// How reserved steps of this kind would change an account.
    pub(super) fn reserved(&self, account: i64, leg: Leg) -> i64 {
        let marks = self.marks.iter().filter(|((_, of), _)| *of == leg);
        let reserved = marks.filter(|(_, (mark, on, _))| *mark == Mark::Reserved && *on == account);
        reserved.map(|(_, (_, _, change))| change).sum()
    }

    pub(super) fn balance(&self, account: i64) -> Option<i64> {
        self.accounts.get(&account).copied()
    }

    pub(super) fn balances(&self) -> Vec<(i64, i64)> {
        self.accounts.iter().map(|(account, balance)| (*account, *balance)).collect()
    }

    pub(super) fn total(&self) -> i64 {
        self.accounts.values().sum()
    }

    /// The sagas of this node that are not over.
    pub(super) fn sagas(&self) -> &VecMap<u64, (Transfer, Phase)> {
        &self.sagas
    }

    /// The number of the next saga.
    pub(super) fn next(&self) -> u64 {
        self.latest + 1
    }

    /// All sagas of this node below this number are over.
    pub(super) fn over(&self) -> u64 {
        self.sagas.keys().next().copied().unwrap_or(self.latest + 1)
    }

    /// How much a checkpoint writes.
    pub(super) fn size(&self) -> u64 {
        (self.accounts.len() + self.marks.len() + self.sagas.len()) as u64
    }
}
