//! What each kind of object holds, and which acknowledged writes its contents lack.

use super::transfers::{self, Transfer};
use checkers_core::history::Datum;
use rustc_hash::FxHashSet;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// What the operations of a workload do to their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DataModel {
    /// `write` and `cas` replace a value, and `read` returns it.
    Register,
    /// As a register, but `write` takes `[token, value]`.
    GuardedRegister,
    /// `propose` returns the value that was decided, and so does `learn`.
    Decision,
    /// `add` or `broadcast` inserts an element, and `read` lists all.
    Set,
    /// `add` changes a sum, and `read` returns it.
    Counter,
    /// `append` adds an entry, and `poll` lists the entries from an offset on.
    Log,
    /// `enqueue` adds a value, and `dequeue` removes one.
    Queue,
    /// `txn` reads, writes and appends to several keys.
    Transactions,
    /// `transfer` moves an amount between accounts, and `read` returns all balances.
    Bank,
}

/// When a write to a register must replace an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WriteOrder {
    /// Whenever it began after the other one was acknowledged.
    RealTime,
    /// As `RealTime`, but only if one node acknowledged both: different nodes may stamp writes in
    /// an order of their own.
    PerNode,
    /// As `PerNode`, but only for writes acknowledged before the event with this index, which skews
    /// clocks.
    PerNodeBefore(usize),
    /// Never: any write may win, as when timestamps come from skewed clocks.
    Arbitrary,
}

/// What a read found, in a form that is equal on nodes that agree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Contents {
    Empty,
    Value(i64),
    Elements(Vec<i64>),
    Balances(BTreeMap<i64, i64>),
    /// JSON that no workload writes. Nothing is concluded from it but that it differs.
    Other(String),
}

impl Contents {
    pub(super) fn of(model: DataModel, value: &Datum) -> Self {
        match value {
            Datum::Nil => Self::Empty,
            Datum::Int(0) if model == DataModel::Counter => Self::Empty,
            Datum::Int(value) => Self::Value(*value),
            Datum::Pair(first, second) => Self::elements(model, vec![*first, *second]),
            Datum::Json(json) => Self::of_json(model, json),
        }
    }

    pub(super) fn of_json(model: DataModel, json: &Json) -> Self {
        let parsed = match json {
            Json::Null => Some(Self::Empty),
            Json::Array(all) => {
                let elements: Option<Vec<i64>> = all.iter().map(Json::as_i64).collect();
                elements.map(|elements| Self::elements(model, elements))
            }
            Json::Object(all) => {
                let balances = all.iter().map(|(id, sum)| Some((id.parse().ok()?, sum.as_i64()?)));
                balances.collect::<Option<_>>().map(Self::Balances)
            }
            other => other.as_i64().map(Self::Value),
        };
        parsed.unwrap_or_else(|| Self::Other(json.to_string()))
    }

    pub(super) fn elements(model: DataModel, mut elements: Vec<i64>) -> Self {
        if model == DataModel::Set {
            elements.sort_unstable();
            elements.dedup();
        }
        if elements.is_empty() { Self::Empty } else { Self::Elements(elements) }
    }

    pub(super) fn as_elements(&self) -> Option<&[i64]> {
        match self {
            Self::Empty => Some(&[]),
            Self::Elements(elements) => Some(elements),
            _ => None,
        }
    }
}

/// What a write does to its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Set(i64),
    Delete,
    Swap { from: i64, to: i64 },
    Insert(i64),
    Add(i64),
    Transfer { from: i64, to: i64, amount: i64 },
}

/// A write that did not fail.
#[derive(Clone, Copy, Debug)]
pub(super) struct Write {
    pub(super) effect: Effect,
    pub(super) invoke_index: usize,
    /// The index of its `ok`; nothing if it is indeterminate.
    pub(super) ok_index: Option<usize>,
    pub(super) node: usize,
}

/// Everything that may have changed one key.
#[derive(Debug, Default)]
pub(super) struct KeyWrites {
    pub(super) all: Vec<Write>,
    /// Of a bank: the balances before the first transfer.
    pub(super) initial: Option<Contents>,
    /// Of a queue: the values that were dequeued.
    pub(super) dequeued: FxHashSet<i64>,
    /// Of a queue: indeterminate dequeues before it was drained, each of which may have taken one.
    pub(super) unknown_dequeues: usize,
    pub(super) is_drained: bool,
}

/// Acknowledged writes that are missing from one key.
#[derive(Clone, Debug, Default)]
pub(super) struct Loss {
    /// How many there are at least.
    pub(super) count: usize,
    /// Their positions in [`KeyWrites::all`], ascending; empty if a sum does not tell which.
    pub(super) writes: Vec<usize>,
}

impl Loss {
    fn of(writes: Vec<usize>) -> Self {
        Self { count: writes.len(), writes }
    }

    /// What is missing from both.
    pub(super) fn intersect(mut self, other: &Self) -> Self {
        if self.writes.is_empty() || other.writes.is_empty() {
            return Self { count: self.count.min(other.count), writes: Vec::new() };
        }
        self.writes.retain(|write| other.writes.binary_search(write).is_ok());
        Self::of(self.writes)
    }
}

impl KeyWrites {
    pub(super) fn acknowledged(&self) -> usize {
        self.all.iter().filter(|write| write.ok_index.is_some()).count()
    }

    pub(super) fn loss(&self, model: DataModel, order: WriteOrder, found: &Contents) -> Loss {
        let loss = match self.all.first().map(|write| write.effect) {
            None => None,
            Some(_) if model == DataModel::Queue => self.never_dequeued(),
            Some(Effect::Set(_) | Effect::Delete | Effect::Swap { .. }) => {
                self.overwritten(order, found)
            }
            Some(Effect::Insert(_)) => {
                found.as_elements().map(|all| self.not_among(&all.iter().copied().collect()))
            }
            Some(Effect::Add(_)) => self.short_of_sum(found),
            Some(Effect::Transfer { .. }) => self.short_of_balances(found),
        };
        loss.unwrap_or_default()
    }

    /// The writes whose values all of these reads have found.
    pub(super) fn shown_by(&self, model: DataModel, found: &[&Contents]) -> Vec<&Write> {
        let values = |contents: &&Contents| match contents {
            Contents::Value(value) => FxHashSet::from_iter([*value]),
            other => other.as_elements().unwrap_or_default().iter().copied().collect(),
        };
        let mut values = match model {
            DataModel::Queue => self.dequeued.clone(),
            _ => found.iter().map(values).reduce(|all, one| &all & &one).unwrap_or_default(),
        };
        // Of several writes of one value, the last one has stored it.
        let is_shown = |write: &&Write| match write.effect {
            Effect::Set(to) | Effect::Swap { to, .. } | Effect::Insert(to) => values.remove(&to),
            _ => false,
        };
        self.all.iter().rev().filter(is_shown).collect()
    }

    fn acknowledged_where(&self, is_lost: impl Fn(&Write) -> bool) -> Loss {
        let lost = self.all.iter().enumerate().filter(|(_, w)| w.ok_index.is_some() && is_lost(w));
        Loss::of(lost.map(|(position, _)| position).collect())
    }

    fn not_among(&self, present: &FxHashSet<i64>) -> Loss {
        self.acknowledged_where(|w| matches!(w.effect, Effect::Insert(e) if !present.contains(&e)))
    }

    fn never_dequeued(&self) -> Option<Loss> {
        let missing = self.is_drained.then(|| self.not_among(&self.dequeued))?;
        Some(match self.unknown_dequeues {
            0 => missing,
            unknown => Loss { count: missing.count.saturating_sub(unknown), writes: Vec::new() },
        })
    }

    /// The writes that should have replaced the value that a register holds.
    fn overwritten(&self, order: WriteOrder, found: &Contents) -> Option<Loss> {
        let value = match found {
            Contents::Empty => {
                // Any delete may have come last, and the latest ones are the likeliest.
                let mut least = self.acknowledged_where(|_| true);
                for delete in self.all.iter().rev().filter(|it| it.effect == Effect::Delete) {
                    let loss = self.replacing(delete, None, order).filter(|it| it.count > 0)?;
                    least = std::cmp::min_by_key(least, loss, |it| it.count);
                }
                return Some(least);
            }
            Contents::Value(value) => *value,
            _ => return None,
        };
        let stores = |write: &&Write| match write.effect {
            Effect::Set(to) | Effect::Swap { to, .. } => to == value,
            _ => false,
        };
        // An indeterminate write may take effect at any time, so it counts as the latest. A value
        // that nobody wrote is for the consistency checker to report.
        let source =
            self.all.iter().filter(stores).max_by_key(|w| w.ok_index.unwrap_or(usize::MAX));
        self.replacing(source?, Some(value), order)
    }

    /// The acknowledged writes that have to replace the value that `source` has stored.
    fn replacing(&self, source: &Write, value: Option<i64>, order: WriteOrder) -> Option<Loss> {
        let stored_at = source.ok_index?;
        Some(self.acknowledged_where(|write| {
            let has_seen_it =
                matches!(write.effect, Effect::Swap { from, .. } if Some(from) == value);
            let is_later = write.invoke_index > stored_at;
            match order {
                WriteOrder::RealTime => is_later || has_seen_it,
                WriteOrder::PerNode => is_later && write.node == source.node,
                WriteOrder::PerNodeBefore(index) => {
                    is_later && write.node == source.node && write.ok_index < Some(index)
                }
                WriteOrder::Arbitrary => false,
            }
        }))
    }

    fn short_of_sum(&self, found: &Contents) -> Option<Loss> {
        let sum = match found {
            Contents::Empty => 0,
            Contents::Value(sum) => *sum,
            _ => return None,
        };
        let amount = |effect| if let Effect::Add(amount) = effect { amount } else { 0 };
        Some(Loss { count: self.fewest_missing(sum.into(), amount), writes: Vec::new() })
    }

    fn short_of_balances(&self, found: &Contents) -> Option<Loss> {
        let (Some(Contents::Balances(before)), Contents::Balances(after)) = (&self.initial, found)
        else {
            return None;
        };
        let counts = before.iter().filter_map(|(account, before)| {
            let change = i128::from(*after.get(account)?) - i128::from(*before);
            Some(self.fewest_missing(change, |effect| match effect {
                Effect::Transfer { from, amount, .. } if from == *account => -amount,
                Effect::Transfer { to, amount, .. } if to == *account => amount,
                _ => 0,
            }))
        });
        let count = match counts.max()? {
            0 => usize::from(!self.may_explain_balances(before, after)?),
            count => count,
        };
        Some(Loss { count, writes: Vec::new() })
    }

    /// Whether the acknowledged transfers and some of the others lead to these balances. Nothing if
    /// the total or the accounts have changed, which the bank's own checker reports.
    fn may_explain_balances(
        &self,
        before: &BTreeMap<i64, i64>,
        after: &BTreeMap<i64, i64>,
    ) -> Option<bool> {
        let accounts: Vec<i64> = before.keys().copied().collect();
        let change_of =
            |account| Some(i128::from(*after.get(account)?) - i128::from(before[account]));
        let mut change: Vec<i128> = accounts.iter().map(change_of).collect::<Option<_>>()?;
        let mut indeterminate = Vec::new();
        for write in &self.all {
            let Effect::Transfer { from, to, amount } = write.effect else { continue };
            let (from, to) =
                (accounts.binary_search(&from).ok()?, accounts.binary_search(&to).ok()?);
            let amount = i128::from(amount);
            if write.ok_index.is_some() {
                change[from] += amount;
                change[to] -= amount;
            } else {
                indeterminate.push(Transfer { from, to, amount });
            }
        }
        (change.iter().sum::<i128>() == 0).then(|| transfers::may_explain(indeterminate, change))
    }

    /// The fewest acknowledged amounts whose absence explains a sum, whatever became of the
    /// indeterminate ones. Zero if no absence does: a sum that is too large is no loss.
    fn fewest_missing(&self, sum: i128, amount_of: impl Fn(Effect) -> i64) -> usize {
        let (mut lowest, mut highest, mut certain) = (0, 0, Vec::new());
        for write in &self.all {
            let amount = i128::from(amount_of(write.effect));
            let is_certain = write.ok_index.is_some();
            lowest += if is_certain { amount } else { amount.min(0) };
            highest += if is_certain { amount } else { amount.max(0) };
            certain.extend(is_certain.then_some(amount));
        }
        let shortfall = sum.clamp(lowest, highest) - sum;
        certain.retain(|amount| amount.signum() * shortfall.signum() == 1);
        certain.sort_unstable_by_key(|amount| -amount.abs());
        let mut left = shortfall.abs();
        let needed = certain.iter().position(|amount| {
            left -= amount.abs();
            left <= 0
        });
        needed.map_or(0, |position| position + 1)
    }
}
