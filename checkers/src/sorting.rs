//! One sort for all places where speed does not matter.
//!
//! The standard sort is compiled anew for each closure that it is given, some ten kilobytes each
//! time. This one sorts positions, so it is compiled once. It is stable, allocates, and is slower:
//! whatever sorts every operation of a history keeps the standard one.

use std::cmp::Ordering;

/// Stable sorts of slices that share their code.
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
    order.sort_by(|one, other| compare(*one, *other));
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
    use super::SharedSort;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_is_the_standard_stable_sort(mut items in prop::collection::vec(0_u32..99, 0..80)) {
            let mut expected = items.clone();
            expected.sort_by_key(|item| item % 7);
            items.shared_sort_by_key(|item| item % 7);
            prop_assert_eq!(items, expected);
        }
    }
}
