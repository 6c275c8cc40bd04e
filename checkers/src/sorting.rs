//! Sorts that compile to little code.
//!
//! The standard sort is compiled anew for each type and closure that it is given, some ten
//! kilobytes each time. It stays the choice for plain numbers, which share one copy, and for the
//! inner loops of searches. [`MergeSort`] is for the operations of a history, which mostly come
//! almost in order. [`SharedSort`] is for all places where speed does not matter.

use std::cmp::Ordering;

/// Up to this length, to insert is quicker than to merge.
const INSERTION_MAX: usize = 16;

/// Stable sorts that take linear time if every item is near its place, and `n log n` otherwise.
pub trait MergeSort<T> {
    /// As [`slice::sort`].
    fn merge_sort(&mut self)
    where
        T: Ord;

    /// As [`slice::sort_by_key`].
    fn merge_sort_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T: Copy> MergeSort<T> for [T] {
    fn merge_sort(&mut self)
    where
        T: Ord,
    {
        if !self.is_sorted() {
            merge_sort(self, &mut Vec::new(), &mut T::lt);
        }
    }

    fn merge_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        merge_sort(self, &mut Vec::new(), &mut |one, other| key(one) < key(other));
    }
}

fn merge_sort<T: Copy>(items: &mut [T], spare: &mut Vec<T>, less: &mut impl FnMut(&T, &T) -> bool) {
    if items.len() <= INSERTION_MAX {
        for mut at in 1..items.len() {
            let item = items[at];
            while at > 0 && less(&item, &items[at - 1]) {
                items[at] = items[at - 1];
                at -= 1;
            }
            items[at] = item;
        }
        return;
    }
    let middle = items.len() / 2;
    merge_sort(&mut items[..middle], spare, less);
    merge_sort(&mut items[middle..], spare, less);
    // Only where the halves overlap does anything move.
    let mut to = middle;
    while to > 0 && less(&items[middle], &items[to - 1]) {
        to -= 1;
    }
    spare.clear();
    spare.extend_from_slice(&items[to..middle]);
    let (spare, mut left, mut right) = (&spare[..], 0, middle);
    while left < spare.len() && right < items.len() {
        let overtakes = less(&items[right], &spare[left]);
        items[to] = *std::hint::select_unpredictable(overtakes, &items[right], &spare[left]);
        right += usize::from(overtakes);
        left += usize::from(!overtakes);
        to += 1;
    }
    items[to..right].copy_from_slice(&spare[left..]);
}

/// Stable sorts of positions, which are compiled once for all types.
pub trait SharedSort<T> {
    /// As [`slice::sort_by`].
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// As [`slice::sort_by_key`].
    fn shared_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.shared_sort_by(|one, other| key(one).cmp(&key(other)));
    }
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = order(self.len(), &mut |one, other| compare(&self[one], &self[other]));
        permute(order, &mut |one, other| self.swap(one, other));
    }
}

/// For each position, where the item stands now that belongs there.
fn order(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<usize> = (0..length).collect();
    merge_sort(&mut order, &mut Vec::new(), &mut |one, other| compare(*one, *other).is_lt());
    order
}

/// Brings the items into this order, one cycle of the permutation after the other.
fn permute(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut at = start;
        loop {
            let from = std::mem::replace(&mut order[at], at);
            if from == start {
                break;
            }
            swap(at, from);
            at = from;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{MergeSort, SharedSort};
    use proptest::prelude::*;

    #[test]
    fn items_near_their_places_take_few_comparisons() {
        let mut items: Vec<u32> = (0..100_000).map(|at| at + at * 7 % 11).collect();
        let mut keys = 0;
        items.merge_sort_by_key(|item| {
            keys += 1;
            *item
        });
        assert!(items.is_sorted());
        assert!(keys / 2 < 4 * items.len(), "{keys}");
    }

    proptest! {
        #[test]
        fn both_are_the_stable_sort(mut items in prop::collection::vec(0_u32..99, 0..300)) {
            let mut expected = items.clone();
            expected.sort_by_key(|item| item % 7);
            let mut merged = items.clone();
            merged.merge_sort_by_key(|item| item % 7);
            prop_assert_eq!(&merged, &expected);
            items.shared_sort_by_key(|item| item % 7);
            prop_assert_eq!(items, expected);
        }
    }
}
