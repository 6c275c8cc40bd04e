//! Compares the search with brute force, and bounds its work on long histories.

use super::rules::{Entry, Transaction, find_order};
use std::cell::Cell;
use std::collections::BTreeMap;

type Store = BTreeMap<i64, Option<i64>>;

struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % limit
    }
}

struct Shape {
    operations: usize,
    keys: usize,
    concurrency: usize,
    /// Of the writes of batches.
    lost_percent: usize,
    indeterminate_percent: usize,
}

fn history(shape: &Shape, random: &mut Random) -> Vec<Transaction> {
    let (mut store, mut all) = (Store::new(), Vec::new());
    for now in 0..shape.operations {
        let (choice, first_key) = (random.below(6), now / 500 * shape.keys);
        let count = if choice < 3 { 1 } else { 4 };
        let keys = Store::from_iter((0..count).map(|_| {
            let key = (first_key + random.below(shape.keys)) as i64;
            (key, (random.below(3) > 0).then_some(now as i64))
        }));
        let reads = keys.keys().map(|key| (*key, store.get(key).copied().flatten()));
        let reads = Vec::from_iter(reads.filter(|_| [0, 1, 3].contains(&choice)));
        let writes = Vec::from_iter(keys.into_iter().filter(|_| ![0, 3].contains(&choice)));
        let is_open = !writes.is_empty() && random.below(100) < shape.indeterminate_percent;
        if !is_open || random.below(2) == 0 {
            let is_kept = |_: &Entry| count == 1 || random.below(100) >= shape.lost_percent;
            store.extend(writes.iter().copied().filter(is_kept));
        }
        let [before, after] = [(); 2].map(|()| random.below(shape.concurrency));
        let instant = now + shape.concurrency;
        let end = if is_open { usize::MAX } else { 2 * (instant + after) + 1 };
        all.push(Transaction { start: 2 * (instant - before), end, reads, writes });
    }
    all.sort_by_key(|it| it.start);
    all
}

fn explains<'a>(updates: impl Iterator<Item = &'a &'a Transaction>, reads: &[Entry]) -> bool {
    let store = Store::from_iter(updates.flat_map(|it| it.writes.clone()));
    reads.iter().all(|(key, value)| store.get(key).copied().flatten() == *value)
}

/// Under read atomicity, a transaction may see any subset of those before it.
fn has_order(placed: &[&Transaction], left: &[&Transaction], is_strict: bool) -> bool {
    let fits = |next: &Transaction| match is_strict {
        true => left.iter().all(|it| next.start < it.end) && explains(placed.iter(), &next.reads),
        false => (0..1_u32 << placed.len()).any(|subset| {
            let seen =
                (0..).zip(placed).filter(|(at, it)| subset >> at & 1 == 1 && it.start < next.end);
            explains(seen.map(|it| it.1), &next.reads)
        }),
    };
    left.iter().all(|it| it.end == usize::MAX)
        || (0..left.len()).filter(|at| fits(left[*at])).any(|at| {
            let rest = [&left[..at], &left[at + 1..]].concat();
            has_order(&[placed, &[left[at]]].concat(), &rest, is_strict)
        })
}

#[test]
fn the_search_agrees_with_brute_force() {
    for (is_strict, operations) in [(true, 9), (false, 6)] {
        let shape = Shape {
            operations,
            keys: 3,
            concurrency: 3,
            lost_percent: 25,
            indeterminate_percent: 30,
        };
        let (random, mut verdicts) = (&mut Random(1), [0, 0]);
        for _ in 0..1500 {
            let all = history(&shape, random);
            let is_valid = has_order(&[], &Vec::from_iter(&all), is_strict);
            assert_eq!(find_order(&all, is_strict, &|| false).is_ok(), is_valid, "{all:?}");
            verdicts[usize::from(is_valid)] += 1;
        }
        assert!(verdicts.iter().all(|it| *it > 50), "{verdicts:?}");
    }
}

#[test]
fn a_long_history_takes_few_steps_for_each_operation() {
    for (is_strict, lost_percent) in [(true, 0), (false, 0), (true, 2), (false, 2)] {
        let shape = Shape {
            operations: 3000,
            keys: 10,
            concurrency: 20,
            lost_percent,
            indeterminate_percent: 10,
        };
        let steps = Cell::new(0);
        let is_stopped = || {
            assert!(steps.replace(steps.get() + 1) < 20 * shape.operations);
            false
        };
        let result = find_order(&history(&shape, &mut Random(1)), is_strict, &is_stopped);
        assert_eq!(result.is_ok(), lost_percent == 0);
    }
}
