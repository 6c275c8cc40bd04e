//! The accounts of one node: what they hold now, and what they held a short time ago.
//!
//! A read asks all nodes for the balances at one time, and money moves while it does. So each
//! account keeps its last versions.
//!
//! ```text
//!   account 3    at 0: 100    at 17: 95    at 42: 98        balance at 20: 95
//! ```

use super::txn::Time;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// The versions of an account that are kept. A read takes two round trips, in which an account does
/// not change so often.
const VERSIONS_MAX: usize = 64;

/// What a balance was from a time on.
type Version = (Time, i64);

/// Accounts with their last versions, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accounts(BTreeMap<i64, VecDeque<Version>>);

impl Accounts {
    /// These accounts, which hold so much from the beginning.
    pub(super) fn new(accounts: impl Iterator<Item = i64>, balance: i64) -> Self {
        Self(accounts.map(|account| (account, VecDeque::from([(0, balance)]))).collect())
    }

    /// What an account holds now, if it is one of these.
    pub fn balance(&self, account: i64) -> Option<i64> {
        self.0.get(&account)?.back().map(|(_, balance)| *balance)
    }

    /// Adds to an account from a time on.
    pub(super) fn add(&mut self, account: i64, amount: i64, at: Time) {
        let Some(balance) = self.balance(account) else { return };
        let versions = self.0.entry(account).or_default();
        versions.push_back((at, balance + amount));
        if versions.len() > VERSIONS_MAX {
            versions.pop_front();
        }
    }

    /// What all of them held at a time; nothing if that is forgotten.
    pub(super) fn at(&self, time: Time) -> Option<Vec<(i64, i64)>> {
        let held = |(account, versions): (&i64, &VecDeque<Version>)| {
            let (_, balance) = versions.iter().rfind(|(from, _)| *from <= time)?;
            Some((*account, *balance))
        };
        self.0.iter().map(held).collect()
    }
}
