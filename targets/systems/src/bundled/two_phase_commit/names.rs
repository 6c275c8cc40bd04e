//! The transactions that clients name: how this node is to vote, how it voted, what was decided.
//!
//! ```text
//!   nothing known --told--> told yes or no --votes yes--> bound to an attempt --> decided
//!         '---------------------------------------------------^
//! ```
//!
//! Two nodes may begin to decide one name at the same time. A node votes yes to one attempt at
//! most, and every node takes part in every attempt, so at most one of them commits. Whoever knows
//! of one that was aborted will never vote for another, so the name is aborted, too.

use super::txn::TxnId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The names that are remembered. Of more, the lowest ones that no attempt holds are forgotten.
const NAMES_MAX: usize = 100_000;

/// What a node knows of a name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name {
    /// What a client told this node to vote.
    pub told: Option<bool>,
    /// The attempt that this node voted yes to.
    pub bound: Option<TxnId>,
    /// Whether it was committed, once that is known.
    pub decided: Option<bool>,
}

/// The names that a node knows something of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Names {
    known: BTreeMap<i64, Name>,
    /// Names up to this were forgotten: nobody may vote yes to them, for they may be decided.
    forgotten: Option<i64>,
}

impl Names {
    /// What is known of a name.
    pub fn get(&self, name: i64) -> Name {
        self.known.get(&name).copied().unwrap_or_default()
    }

    /// Whether this name may have been decided and forgotten.
    pub(super) fn is_forgotten(&self, name: i64) -> bool {
        !self.known.contains_key(&name) && self.forgotten.is_some_and(|last| name <= last)
    }

    /// Changes what is known of a name.
    pub(super) fn change(&mut self, name: i64, change: impl FnOnce(&mut Name)) {
        change(self.known.entry(name).or_default());
        while self.known.len() > NAMES_MAX {
            let free = |(_, known): &(&i64, &Name)| known.bound.is_none();
            let Some((&lowest, _)) = self.known.iter().find(free) else { return };
            self.known.remove(&lowest);
            self.forgotten = self.forgotten.max(Some(lowest));
        }
    }
}
