//! What an order has to satisfy for batches and scans to be atomic. The checker of transactions
//! cannot decide that, because it needs unique values, and all deletes write nil.

use super::schedule::{Pair, Position, Schedule};
use super::search::{Clause, NoOrder, Rules, Search};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;
use std::ops::Bound::Excluded;

/// A key and its value.
pub(super) type Entry = (i64, Option<i64>);

/// What takes effect at once. Its keys ascend, and its reads precede its writes.
#[derive(Clone, Debug, Default)]
pub(super) struct Transaction {
    pub(super) start: usize,
    /// `usize::MAX` if it is indeterminate.
    pub(super) end: usize,
    pub(super) reads: Vec<Entry>,
    pub(super) writes: Vec<Entry>,
}

/// Decides linearizability if `is_strict`, and otherwise read atomicity. The transactions are in
/// the order of their starts.
pub(super) fn find_order(
    all: &[Transaction],
    is_strict: bool,
    is_stopped: &dyn Fn() -> bool,
) -> Result<(), NoOrder> {
    let events = all.iter().flat_map(|it| [it.start, it.end]).filter(|it| *it < usize::MAX);
    let last = events.max().unwrap_or(0) + 1;
    // The newest indeterminate operation is the first after the end, so it is tried first.
    let interval = |it: &Transaction| {
        (if is_strict { it.start } else { 0 })..it.end.min(2 * last + 1 - it.start)
    };
    // One more operation marks the end. What follows it has never taken effect.
    let schedule = Schedule::new(all.iter().map(interval).chain(Some(last..last + 1)));
    let index = Index { all, writers: by_entry(all, |it| &it.writes) };
    let mut known = Vec::new();
    for (op, transaction) in all.iter().enumerate().filter(|it| it.1.end < usize::MAX) {
        for entry in transaction.reads.iter().filter(|it| it.1.is_some()) {
            if let [source] = index.sources(op, entry) {
                known.push((*source, op));
            }
        }
    }
    // Equal indeterminate updates can swap places, so only one order of them is tried.
    let mut latest_equal = FxHashMap::<_, usize>::default();
    for (op, update) in all.iter().enumerate() {
        if is_strict && update.end == usize::MAX && update.reads.is_empty() {
            known.extend(latest_equal.insert(&update.writes, op).map(|earlier| (earlier, op)));
        }
    }
    let rules: &mut dyn Rules = match is_strict {
        true => &mut Linearizability::new(index, &schedule),
        false => &mut ReadAtomicity { index, readers: by_entry(all, |it| &it.reads) },
    };
    Search::new(schedule, all.len() + 1, rules).run(known, is_stopped)
}

type ByEntry = FxHashMap<Entry, Vec<usize>>;

fn by_entry(all: &[Transaction], entries: fn(&Transaction) -> &[Entry]) -> ByEntry {
    let mut ops = ByEntry::default();
    for (op, transaction) in all.iter().enumerate() {
        entries(transaction).iter().for_each(|it| ops.entry(*it).or_default().push(op));
    }
    ops
}

fn entry_of(entries: &[Entry], key: i64) -> Option<&Entry> {
    entries.get(entries.binary_search_by_key(&key, |it| it.0).ok()?)
}

struct Index<'a> {
    all: &'a [Transaction],
    writers: ByEntry,
}

impl Index<'_> {
    /// The writers of an entry that began before its reader ended.
    fn sources(&self, reader: usize, entry: &Entry) -> &[usize] {
        let writers = self.writers.get(entry).map_or(&[][..], Vec::as_slice);
        &writers[..writers.partition_point(|it| self.all[*it].start < self.all[reader].end)]
    }
}

/// Each read returns the last write before it.
struct Linearizability<'a> {
    index: Index<'a>,
    reads: BTreeSet<(i64, Position)>,
    writes: BTreeSet<(i64, Position)>,
}

impl<'a> Linearizability<'a> {
    fn new(index: Index<'a>, schedule: &Schedule) -> Self {
        let by_key = |entries: fn(&Transaction) -> &[Entry]| {
            BTreeSet::from_iter(index.all.iter().enumerate().flat_map(|(op, it)| {
                entries(it).iter().map(move |entry| (entry.0, schedule.position(op)))
            }))
        };
        Self { reads: by_key(|it| &it.reads), writes: by_key(|it| &it.writes), index }
    }

    fn check_read(&self, op: usize, entry: &Entry, schedule: &Schedule) -> Option<Clause> {
        let (all, key) = (self.index.all, entry.0);
        let mut earlier = self.writes.range((key, (0, 0))..(key, schedule.position(op)));
        let last = earlier.next_back().map(|(_, (_, writer))| *writer);
        if last.and_then(|it| entry_of(&all[it].writes, key)?.1) == entry.1 {
            return None;
        }
        let sources = self.index.sources(op, entry);
        let remedy = |&source: &usize| match last.filter(|_| schedule.has((source, op))) {
            Some(last) => (all[last].start < all[source].end).then_some((last, source)),
            None => (source != op).then_some((source, op)),
        };
        let mut remedies = Vec::from_iter(sources.iter().filter_map(remedy));
        remedies.extend(last.map(|it| (op, it)));
        remedies.extend((all[op].end == usize::MAX).then_some((all.len(), op)));
        Some(Clause {
            pairs: remedies,
            operations: [sources.last().copied(), last, Some(op)].into_iter().flatten().collect(),
        })
    }
}

impl Rules for Linearizability<'_> {
    fn check(&self, op: usize, schedule: &Schedule) -> Option<Clause> {
        let applied =
            self.index.all.get(op).filter(|_| schedule.has((op, self.index.all.len())))?;
        applied.reads.iter().find_map(|entry| self.check_read(op, entry, schedule))
    }

    fn note_move(&mut self, from: Position, to: Position, affected: &mut BTreeSet<usize>) {
        let Some(Transaction { reads, writes, .. }) = self.index.all.get(to.1) else {
            // The end has moved, which decides whether an indeterminate read counts.
            let all = self.index.all.iter().enumerate();
            return affected.extend(all.filter(|it| it.1.end == usize::MAX).map(|it| it.0));
        };
        affected.insert(to.1);
        for (positions, entries) in [(&mut self.reads, reads), (&mut self.writes, writes)] {
            for (key, _) in entries {
                positions.remove(&(*key, from));
                positions.insert((*key, to));
            }
        }
        for place in writes.iter().flat_map(|it| [(it.0, from), (it.0, to)]) {
            let end = (place.0, (u64::MAX, 0));
            let next = self.writes.range((Excluded(place), Excluded(end))).next().unwrap_or(&end);
            affected.extend(self.reads.range(place..=*next).map(|(_, (_, reader))| reader));
        }
    }
}

/// A scan that shows one write of a batch shows the others too, or later writes.
struct ReadAtomicity<'a> {
    index: Index<'a>,
    readers: ByEntry,
}

impl Rules for ReadAtomicity<'_> {
    fn check(&self, scan: usize, schedule: &Schedule) -> Option<Clause> {
        let mut values = self.index.all.get(scan)?.reads.iter().filter(|it| it.1.is_some());
        values.find_map(|entry| {
            let (is_whole, remedies) = Default::default();
            let mut view = View { index: &self.index, schedule, scan, is_whole, remedies };
            // A value without a source is reported by another check.
            let sources = self.index.sources(scan, entry);
            let is_torn = !sources.is_empty() && !sources.iter().any(|it| view.can_include(*it));
            let operations = view.is_whole.into_keys().chain([scan]);
            is_torn.then(|| Clause { pairs: view.remedies, operations: operations.collect() })
        })
    }

    fn note_move(&mut self, _: Position, to: Position, affected: &mut BTreeSet<usize>) {
        let writes = self.index.all.get(to.1).into_iter().flat_map(|it| &it.writes);
        affected.extend(writes.filter_map(|it| self.readers.get(it)).flatten());
    }
}

/// The updates that one scan may have seen.
struct View<'a> {
    index: &'a Index<'a>,
    schedule: &'a Schedule,
    scan: usize,
    is_whole: FxHashMap<usize, bool>,
    remedies: Vec<Pair>,
}

impl View<'_> {
    fn can_include(&mut self, update: usize) -> bool {
        if let Some(known) = self.is_whole.get(&update) {
            return *known;
        }
        let (index, schedule, scan) = (self.index, self.schedule, self.scan);
        let is_whole = index.all[update].writes.iter().all(|written| {
            let found = entry_of(&index.all[scan].reads, written.0).filter(|it| *it != written);
            let Some(sources) = found.map(|it| index.sources(scan, it)) else { return true };
            let pairs = sources.iter().rev().map(|it| (update, *it));
            let is_replaced = pairs.clone().any(|it| schedule.has(it) && self.can_include(it.1));
            if !is_replaced {
                self.remedies.extend(pairs.filter(|it| !schedule.has(*it)));
            }
            is_replaced
        });
        self.is_whole.insert(update, is_whole);
        is_whole
    }
}
