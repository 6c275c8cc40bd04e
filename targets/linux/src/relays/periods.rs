//! Sets of instants, in nanoseconds of the monotonic clock.

use serde::{Deserialize, Serialize};

/// Disjoint periods in ascending order. Each includes its first and its last instant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Periods(Vec<(u64, u64)>);

impl Periods {
    /// Adds a period that begins no earlier than the last one, or else extends that one.
    pub(super) fn push(&mut self, first: u64, last: u64) {
        match self.0.last_mut() {
            Some((_, end)) if first <= *end => *end = last.max(*end),
            _ => self.0.push((first, last.max(first))),
        }
    }

    pub(super) fn union(all: Vec<&Self>) -> Self {
        let mut periods = Vec::from_iter(all.into_iter().flat_map(|it| it.0.iter().copied()));
        periods.sort_unstable();
        let mut union = Self::default();
        periods.into_iter().for_each(|(first, last)| union.push(first, last));
        union
    }

    pub(super) fn intersection(&self, other: &Self) -> Self {
        let mut common = Self::default();
        for &(first, last) in &self.0 {
            let not_earlier = &other.0[other.0.partition_point(|it| it.1 < first)..];
            for overlapping in not_earlier.iter().take_while(|it| it.0 <= last) {
                common.push(first.max(overlapping.0), last.min(overlapping.1));
            }
        }
        common
    }

    /// Halves their number by closing the shortest gaps, so no instant is lost.
    pub(super) fn coarsen(&mut self) {
        let mut gaps = Vec::from_iter(self.0.array_windows().map(|[one, next]| next.0 - one.1));
        gaps.sort_unstable();
        let median = gaps.get(gaps.len() / 2).copied().unwrap_or(0);
        self.0.dedup_by(|next, earlier| {
            let is_near = next.0 - earlier.1 <= median;
            if is_near {
                earlier.1 = next.1;
            }
            is_near
        });
    }

    pub(super) fn shift(&mut self, by_ns: i64) {
        for (first, last) in &mut self.0 {
            *first = first.saturating_add_signed(by_ns);
            *last = last.saturating_add_signed(by_ns);
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::Periods;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn periods() -> impl Strategy<Value = Periods> {
        prop::collection::vec((0..60_u64, 0..6_u64), 0..9).prop_map(|all| {
            let single = |(first, length)| Periods(vec![(first, first + length)]);
            Periods::union(Vec::from_iter(all.into_iter().map(single)).iter().collect())
        })
    }

    fn instants(periods: &Periods) -> BTreeSet<u64> {
        periods.0.iter().flat_map(|(first, last)| *first..=*last).collect()
    }

    proptest! {
        #[test]
        fn they_behave_as_sets(one in periods(), other in periods()) {
            let (ones, others) = (instants(&one), instants(&other));
            prop_assert_eq!(instants(&one.intersection(&other)), &ones & &others);
            prop_assert_eq!(instants(&Periods::union(vec![&one, &other])), &ones | &others);
            let mut coarse = one.clone();
            coarse.coarsen();
            prop_assert!(instants(&coarse).is_superset(&ones));
            prop_assert!(coarse.len() <= one.len().div_ceil(2));
        }
    }
}
