//! The released paths of two stable sorts.

pub use crate::shared_sort::SharedSort;

use crate::nearly_sorted::NearlySorted;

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
        self.sort_nearly_sorted();
    }

    fn merge_sort_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        self.sort_nearly_sorted_by_key(key);
    }
}

#[cfg(test)]
mod tests {
    use crate::sorting::{MergeSort, SharedSort};
    use proptest::prelude::*;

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
