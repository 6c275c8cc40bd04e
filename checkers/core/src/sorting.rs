//! One compiled copy of the stable sort, for short lists and for code that runs once.
//!
//! The standard sort is faster, but is compiled anew for every closure that it is given.

use std::cmp::Ordering;

/// Stable sorts that add little machine code for each caller.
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
        for (one, other) in sorting_swaps(self.len(), &mut |a, b| compare(&self[a], &self[b])) {
            self.swap(one, other);
        }
    }
}

/// The swaps that sort a list, given a comparison of its positions.
fn sorting_swaps(
    length: usize,
    compare: &mut dyn FnMut(usize, usize) -> Ordering,
) -> Vec<(usize, usize)> {
    let mut sources = Vec::from_iter(0..length);
    sources.sort_by(|one, other| compare(*one, *other));
    let mut swaps = Vec::new();
    // Each cycle of the permutation is followed once, and its positions are marked as in place.
    for start in 0..length {
        let mut position = start;
        loop {
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swaps.push((position, source));
            position = source;
        }
    }
    swaps
}

#[cfg(test)]
mod tests {
    use super::SharedSort;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_is_the_stable_sort(mut items in prop::collection::vec(0_u32..99, 0..300)) {
            let mut expected = items.clone();
            expected.sort_by_key(|item| item % 7);
            items.shared_sort_by_key(|item| item % 7);
            prop_assert_eq!(items, expected);
        }
    }
}
