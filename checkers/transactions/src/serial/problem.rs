//! What has to be put in order: the transactions that happened, and the versions of keys that they
//! read and wrote.
//!
//! ```text
//!   version   0 .. keys    what each key holds before anybody wrote
//!             keys ..      what each transaction left behind of a key
//! ```
//!
//! What ended as `info` happened if somebody read what it wrote; its own reads say nothing. What
//! nobody saw may as well never have happened, and is left out.

use super::lists::Lists;
use crate::facts::Facts;
use crate::order;
use crate::table::{KeyId, Table, TxnId};
use rustc_hash::FxHashMap;
use std::ops::Range;

/// Nobody, or never.
pub(super) const NONE: u32 = u32::MAX;

/// When a transaction was invoked and completed, as places in the history. An invocation that is
/// not known was at the very beginning; what ended as `info` has no end.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) begin: u32,
    pub(super) end: u32,
}

impl Span {
    /// Whether this one was over before the other one began.
    pub(super) fn is_before(self, other: Self) -> bool {
        self.end < other.begin
    }
}

/// A value of a key that somebody left behind, or that was there at first.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) key: u32,
    /// Nobody wrote what was there at first.
    pub(super) writer: u32,
}

/// The transactions that happened, by numbers of their own.
#[derive(Clone, Debug)]
pub(super) struct Problem {
    pub(super) txns: Vec<TxnId>,
    pub(super) spans: Vec<Span>,
    /// What the process of each did before, if it did anything.
    pub(super) before: Vec<u32>,
    /// Whether the spans are worth a look where nobody promised anything of real time.
    pub(super) is_timed: bool,
    /// Who else came before whom; ascending.
    pub(super) known: Vec<(u32, u32)>,
    pub(super) keys: Vec<KeyId>,
    pub(super) versions: Vec<Version>,
    /// Versions of others that a transaction read.
    pub(super) reads: Lists,
    pub(super) writes: Lists,
    pub(super) readers: Lists,
}

impl Problem {
    /// The problem of these facts; `known` says of some rows which of them came first.
    pub(super) fn new(table: &Table, facts: &Facts<'_>, known: &[(u32, u32)]) -> Self {
        let rows = u32::try_from(table.len()).expect("transactions are counted in 32 bits");
        let mut happened: Vec<bool> = table.txns().map(|(_, txn)| txn.is_ok()).collect();
        for txn in 0..rows {
            for seen in facts.reads(txn).iter().filter(|seen| seen.source != facts.initial()) {
                happened[seen.source as usize] = true;
            }
        }
        known.iter().for_each(|(one, other)| {
            happened[*one as usize] = true;
            happened[*other as usize] = true;
        });
        let txns: Vec<TxnId> = (0..rows).filter(|txn| happened[*txn as usize]).map(TxnId).collect();
        let spans = txns.iter().map(|id| span(table, *id)).collect();
        let keys: Vec<KeyId> = (0..).map(KeyId).take(table.key_count()).collect();
        let mut versions: Vec<Version> =
            keys.iter().map(|key| Version { key: key.0, writer: NONE }).collect();
        // Where the versions of each transaction begin.
        let mut first = vec![NONE; table.len()];
        let mut writes = Vec::new();
        for (writer, id) in (0_u32..).zip(&txns) {
            first[id.index()] = count(versions.len());
            for key in facts.writes(id.0) {
                writes.push((writer, count(versions.len())));
                versions.push(Version { key: key.0, writer });
            }
        }
        let mut reads = Vec::new();
        let mut own = Vec::new();
        for (reader, id) in (0_u32..).zip(&txns) {
            own.extend(facts.reads(id.0).iter().map(|seen| match seen.source {
                source if source == facts.initial() => seen.key.0,
                source => {
                    let at = facts.writes(source).binary_search(&seen.key);
                    first[source as usize] + count(at.expect("it was read from its writer"))
                }
            }));
            own.sort_unstable();
            own.dedup();
            reads.extend(own.drain(..).map(|version| (reader, version)));
        }
        let place = |row: &u32| count(txns.partition_point(|id| id.0 < *row));
        let known = known.iter().map(|(one, other)| (place(one), place(other)));
        let mut known: Vec<(u32, u32)> = known.collect();
        known.sort();
        let before = before(table, &txns);
        let is_timed = !order::is_made_up(table);
        Self { known, is_timed, ..Self::with(txns, spans, before, keys, versions, &reads, &writes) }
    }

    fn with(
        txns: Vec<TxnId>,
        spans: Vec<Span>,
        before: Vec<u32>,
        keys: Vec<KeyId>,
        versions: Vec<Version>,
        reads: &[(u32, u32)],
        writes: &[(u32, u32)],
    ) -> Self {
        let (txn_count, version_count) = (txns.len(), versions.len());
        Self {
            txns,
            spans,
            before,
            is_timed: true,
            known: Vec::new(),
            keys,
            versions,
            reads: Lists::grouped(txn_count, reads),
            writes: Lists::grouped(txn_count, writes),
            readers: Lists::reversed(version_count, reads),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.txns.len()
    }

    /// The same without the reads of read-only transactions, except for these, which ascend.
    pub(super) fn with_readers(&self, readers: &[u32]) -> Self {
        let counts =
            |txn: &u32| !self.writes.of(*txn).is_empty() || readers.binary_search(txn).is_ok();
        let reads: Vec<(u32, u32)> = (0..count(self.len()))
            .filter(counts)
            .flat_map(|txn| self.reads.of(txn).iter().map(move |version| (txn, *version)))
            .collect();
        Self {
            reads: Lists::grouped(self.len(), &reads),
            readers: Lists::reversed(self.versions.len(), &reads),
            ..self.clone()
        }
    }

    /// Some of the transactions by themselves. What they read from others is forgotten: an order of
    /// all transactions is one of these, too, so that what no order explains here is explained by
    /// none.
    pub(super) fn part(&self, range: Range<u32>) -> Self {
        let inside = |txn: u32| range.contains(&txn);
        let (start, end) = (range.start as usize, range.end as usize);
        let mut numbers: FxHashMap<u32, u32> = FxHashMap::default();
        let mut keys = Vec::new();
        let touched = |txn| self.reads.of(txn).iter().chain(self.writes.of(txn));
        for version in range.clone().flat_map(touched) {
            let key = self.versions[*version as usize].key;
            numbers.entry(key).or_insert_with(|| {
                keys.push(self.keys[key as usize]);
                count(keys.len() - 1)
            });
        }
        let mut versions: Vec<Version> =
            (0..count(keys.len())).map(|key| Version { key, writer: NONE }).collect();
        let mut renamed: FxHashMap<u32, u32> = FxHashMap::default();
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        for txn in range.clone() {
            for version in self.writes.of(txn) {
                let key = numbers[&self.versions[*version as usize].key];
                renamed.insert(*version, count(versions.len()));
                writes.push((txn - range.start, count(versions.len())));
                versions.push(Version { key, writer: txn - range.start });
            }
        }
        for txn in range.clone() {
            for version in self.reads.of(txn) {
                let Version { key, writer } = self.versions[*version as usize];
                let known = if writer == NONE { Some(numbers[&key]) } else { None };
                let known = known.or_else(|| renamed.get(version).copied());
                reads.extend(known.map(|known| (txn - range.start, known)));
            }
        }
        // Each reader's versions ascend.
        reads.sort();
        let before = self.before[start..end].iter().map(|before| match *before {
            before if before != NONE && inside(before) => before - range.start,
            _ => NONE,
        });
        let first = self.known.partition_point(|(one, _)| *one < range.start);
        let known = self.known[first..].iter().take_while(|(one, _)| inside(*one));
        let known = known.filter(|(_, other)| inside(*other));
        let known = known.map(|(one, other)| (one - range.start, other - range.start)).collect();
        let part = Self::with(
            self.txns[start..end].to_vec(),
            self.spans[start..end].to_vec(),
            before.collect(),
            keys,
            versions,
            &reads,
            &writes,
        );
        Self { known, is_timed: self.is_timed, ..part }
    }
}

fn span(table: &Table, id: TxnId) -> Span {
    let txn = table.txn(id);
    let place = |index: usize| u32::try_from(index).expect("events are counted in 32 bits");
    Span {
        begin: txn.invoke_index().map_or(0, place),
        end: txn.complete_index().filter(|_| txn.is_ok()).map_or(NONE, place),
    }
}

/// What each process did before: the last transaction that it heard of, if that was over.
fn before(table: &Table, txns: &[TxnId]) -> Vec<u32> {
    let mut last = FxHashMap::default();
    let mut before = vec![NONE; txns.len()];
    for (at, id) in (0_u32..).zip(txns).filter(|(_, id)| table.txn(**id).is_ok()) {
        before[at as usize] = last.insert(table.txn(*id).process(), at).unwrap_or(NONE);
    }
    for (at, id) in (0..).zip(txns).filter(|(_, id)| !table.txn(**id).is_ok()) {
        let known = last.get(&table.txn(*id).process()).copied();
        let is_over = |known: &u32| span(table, txns[*known as usize]).is_before(span(table, *id));
        before[at] = known.filter(is_over).unwrap_or(NONE);
    }
    before
}

pub(super) fn count(number: usize) -> u32 {
    u32::try_from(number).expect("what a history holds is counted in 32 bits")
}
