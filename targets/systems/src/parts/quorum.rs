//! Majorities: any two of them have a node in common.

use smallvec::SmallVec;

/// One value for each node. Clusters of the usual sizes need no allocation.
pub(crate) type PerNode<T> = SmallVec<T, 8>;

/// How many of so many nodes make a majority.
pub fn majority(nodes: usize) -> usize {
    nodes / 2 + 1
}

/// The largest value that a majority has reached: this node and all others, with one value each.
pub fn reached<T: Ord + Copy>(mine: T, others: impl Iterator<Item = T>) -> T {
    reached_among(others.chain([mine]))
}

/// The same, of one value for each node that votes.
pub fn reached_among<T: Ord + Copy>(values: impl Iterator<Item = T>) -> T {
    let mut values: PerNode<T> = values.collect();
    values.sort_unstable();
    values[values.len() - majority(values.len())]
}

#[cfg(test)]
mod tests {
    use super::{majority, reached};

    #[test]
    fn a_majority_has_reached_what_all_but_a_minority_have() {
        assert_eq!([1, 2, 3, 4, 5].map(majority), [1, 2, 2, 3, 3]);
        assert_eq!(reached(4, [9, 7].into_iter()), 7);
        assert_eq!(reached(9, [4, 7, 9].into_iter()), 7, "two of four are no majority");
        assert_eq!(reached(5, [].into_iter()), 5);
    }
}
