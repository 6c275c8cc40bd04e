//! A stable sort for lists as long as a history, whose items are all near their final place.
//!
//! Operations listed by invocation are almost sorted by completion, but form no long runs, so the
//! standard sort needs `n log n` steps and about twice the time. For short or unordered lists the
//! standard sort is as fast or faster: use it there.

/// Up to this length, to insert is quicker than to merge.
const INSERTION_MAX: usize = 16;

/// Stable sorts that take linear time if every item is near its place, and `n log n` otherwise.
pub trait NearlySorted<T> {
    /// As [`slice::sort`].
    fn sort_nearly_sorted(&mut self)
    where
        T: Ord;

    /// As [`slice::sort_by_key`].
    fn sort_nearly_sorted_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T: Copy> NearlySorted<T> for [T] {
    fn sort_nearly_sorted(&mut self)
    where
        T: Ord,
    {
        if !self.is_sorted() {
            merge_sort(self, &mut Vec::new(), &mut T::lt);
        }
    }

    fn sort_nearly_sorted_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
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

#[cfg(test)]
mod tests {
    use super::NearlySorted;
    use proptest::prelude::*;

    #[test]
    fn items_near_their_places_take_few_comparisons() {
        let mut items: Vec<u32> = (0..100_000).map(|at| at + at * 7 % 11).collect();
        let mut keys = 0;
        items.sort_nearly_sorted_by_key(|item| {
            keys += 1;
            *item
        });
        assert!(items.is_sorted());
        assert!(keys / 2 < 4 * items.len(), "{keys}");
    }

    proptest! {
        #[test]
        fn it_is_the_stable_sort(mut items in prop::collection::vec(0_u32..99, 0..300)) {
            let mut expected = items.clone();
            expected.sort_by_key(|item| item % 7);
            items.sort_nearly_sorted_by_key(|item| item % 7);
            prop_assert_eq!(items, expected);
        }
    }
}
