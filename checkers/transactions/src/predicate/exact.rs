//! Which versions predicates have seen, for the search for an order of all transactions.
//!
//! A read that did not return a key has seen the version that does not match, if there is only one.
//! Where there are several, nothing is said of that key: what no order explains without it is
//! explained by none, but an order that is found proves nothing.

use super::PAIRS_MAX;
use super::reads::{Split, predicate_reads, splits, version_set};
use super::universe::{State, Universe, Writer};
use crate::atom::Atom;
use crate::facts::{Facts, Seen};
use crate::table::{KeyId, Mop, Table, TxnId};
use rustc_hash::{FxHashMap, FxHashSet};

/// Who read from whom, and who came before whom: transactions by their rows.
pub(crate) struct Exact<'a> {
    pub(crate) facts: Facts<'a>,
    pub(crate) known: Vec<(u32, u32)>,
    /// Whether every read of every key is among them.
    pub(crate) is_whole: bool,
}

/// What one read says of who wrote what it saw.
enum Source {
    Known(u32),
    /// One of several.
    Unclear,
    /// It is wrong by itself.
    Wrong,
}

impl<'a> Exact<'a> {
    /// Nothing if a read is wrong by itself.
    pub(crate) fn new(table: &'a Table) -> Option<Self> {
        let universe = Universe::of(table);
        let initial = u32::try_from(table.len()).ok()?;
        let mut of_predicate: FxHashMap<KeyId, Vec<Split>> = FxHashMap::default();
        let mut left = PAIRS_MAX;
        // What happened although nobody heard of it may have come before what there was at first.
        let mut is_whole = table.txns().all(|(_, txn)| txn.is_ok() || !txn.is_possible());
        let mut is_wrong = false;
        let facts = Facts::gathered(table, |id, reads, writes| {
            let mut own: FxHashSet<KeyId> = FxHashSet::default();
            let is_predicate = |key| table.closed.predicates.contains_key(&key);
            let mut met: Vec<(KeyId, Option<State>)> = Vec::new();
            for mop in table.mops(id) {
                match *mop {
                    Mop::Write(key, _) => {
                        writes.push(key);
                        own.insert(key);
                    }
                    // What comes later of a key that it knows says nothing of others.
                    Mop::Read(key, value)
                        if table.txn(id).is_ok() && !is_predicate(key) && own.insert(key) =>
                    {
                        met.push((key, universe.met(key, value)));
                    }
                    _ => {}
                }
            }
            for (predicate, read) in predicate_reads(table, id) {
                let Some(less) = left.checked_sub(table.key_count() as u64) else {
                    is_whole = false;
                    continue;
                };
                left = less;
                let splits = of_predicate
                    .entry(predicate)
                    .or_insert_with(|| splits(table, &universe, read.predicate));
                let set = version_set(table, splits, &read);
                is_wrong |= !set.wrong.is_empty();
                is_whole &= set.unclear == 0;
                met.extend(set.met.into_iter().map(|(key, state)| (key, Some(state))));
            }
            for (key, state) in met {
                match state
                    .map_or(Source::Unclear, |state| source(&universe, id, key, state, initial))
                {
                    Source::Known(source) => reads.push(Seen { key, source }),
                    Source::Unclear => is_whole = false,
                    Source::Wrong => is_wrong = true,
                }
            }
        });
        let init = &table.closed.init;
        let others =
            table.txns().filter(|(id, txn)| txn.is_ok() && init.binary_search(id).is_err());
        let others: Vec<u32> = others.map(|(id, _)| id.0).collect();
        let before =
            |one: &TxnId| others.iter().map(move |other| (one.0, *other)).collect::<Vec<_>>();
        let known = init.iter().flat_map(before).collect();
        (!is_wrong).then_some(Self { facts, known, is_whole })
    }
}

fn source(universe: &Universe, id: TxnId, key: KeyId, state: State, initial: u32) -> Source {
    let is_nothing = match state {
        State::Unborn | State::Dead => true,
        State::Value(value) => value == Atom::NIL,
    };
    match universe.writer(key, state) {
        Some(Writer::One(writer)) if writer != id => Source::Known(writer.0),
        Some(Writer::Many) => Source::Unclear,
        None if is_nothing => Source::Known(initial),
        _ => Source::Wrong,
    }
}
