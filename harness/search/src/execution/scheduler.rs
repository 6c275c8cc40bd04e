//! Shares CPU time among the rows of the grammar, and between search and minimization. Pure.
//!
//! This is weighted fair queueing: the next turn goes to whoever would then have used the least
//! time for its share. A costly kind of case thus runs seldom, whatever makes it costly.

use crate::analysis::observation::Observation;
use harness_run::executor::outcome::CaseOutcome;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Account {
    /// Its turns, also those that are under way.
    turns: u64,
    /// The turns that it could not use. They count, so that it saves up no time for later.
    unused_turns: u64,
    /// The runs that have ended, and their cost.
    pub(crate) cases: u64,
    pub(crate) cost_us: u64,
    pub(crate) failed: u64,
    pub(crate) inconclusive: u64,
    /// The part of its turns that a boost has paid for, in thousandths of a turn.
    #[serde(default)]
    boosted: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Scheduler(pub(crate) BTreeMap<String, Account>);

impl Scheduler {
    /// Sorts items, each of which has the name of its account and its share.
    pub(crate) fn most_due_first<'a, T>(
        &self,
        items: impl IntoIterator<Item = (&'a str, u64, T)>,
    ) -> Vec<T> {
        let mean_us = |it: &Account| it.cost_us.checked_div(it.cases).map(|us| us.max(1));
        let mut means = Vec::from_iter(self.0.values().filter_map(mean_us));
        means.sort_unstable();
        let typical_us = means.get(means.len().saturating_sub(1) / 2).copied().unwrap_or(1_000_000);
        let mut items = Vec::from_iter(items.into_iter().filter(|it| it.1 > 0));
        items.sort_by_cached_key(|(name, share, _)| {
            let account = self.0.get(*name).copied().unwrap_or_default();
            // The next turn counts as a typical one, so that one slow case does not bar its row.
            let thousandths = (1000 * account.turns).saturating_sub(account.boosted);
            let used_us =
                mean_us(&account).unwrap_or(typical_us).saturating_mul(thousandths) / 1000;
            used_us.saturating_add(typical_us.saturating_mul(account.unused_turns + 1)) / share
        });
        items.into_iter().map(|it| it.2).collect()
    }

    pub(crate) fn take_turn(&mut self, name: &str, is_used: bool) {
        let account = self.0.entry(name.to_owned()).or_default();
        *if is_used { &mut account.turns } else { &mut account.unused_turns } += 1;
    }

    /// Charges the last turn as if the share were so many times as large. A larger share would
    /// instead leave a debt once it ends.
    pub(crate) fn boost_turn(&mut self, name: &str, factor: u64) {
        self.0.entry(name.to_owned()).or_default().boosted += 1000 - 1000 / factor;
    }

    pub(crate) fn has_verdict(&self) -> bool {
        self.0.values().any(|it| it.cases > it.inconclusive)
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.0.values().any(|it| it.turns > 0)
    }

    pub(crate) fn charge(&mut self, name: &str, cost_us: u64) -> &mut Account {
        let account = self.0.entry(name.to_owned()).or_default();
        (account.cases, account.cost_us) = (account.cases + 1, account.cost_us + cost_us);
        account
    }

    pub(crate) fn count_case(&mut self, observed: &Observation) {
        let Some(account) = observed.row.map(|row| self.charge(row, observed.cost_us)) else {
            return;
        };
        account.failed += u64::from(observed.has_failed());
        account.inconclusive +=
            u64::from(!observed.has_failed() && observed.tried.outcome != CaseOutcome::Valid);
    }
}

impl std::ops::AddAssign for Account {
    fn add_assign(&mut self, other: Self) {
        self.turns += other.turns;
        self.unused_turns += other.unused_turns;
        self.cases += other.cases;
        self.cost_us += other.cost_us;
        self.failed += other.failed;
        self.inconclusive += other.inconclusive;
    }
}
