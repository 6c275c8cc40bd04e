//! Whether some of the indeterminate transfers add up to a change of all balances.
//!
//! Bounds on each account alone are far too generous: a transfer moves its whole amount or none,
//! and changes two accounts at once. This is a subset-sum problem, decided by a depth-first search
//! that takes large amounts first and prunes with the most that can flow across each cut of the
//! accounts.

use rustc_hash::FxHashSet;

/// The search gives up after so many states, or with more transfers than this.
const STATES_MAX: usize = 50_000;
const TRANSFERS_MAX: usize = 1000;

/// With more accounts, only the cuts around single accounts are used.
const ALL_CUTS_UP_TO: usize = 8;

/// An amount that may have moved between two accounts, given by their positions.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) amount: i128,
}

/// False only if it is certain that no subset of `transfers` changes the accounts by `change`.
pub(super) fn may_explain(mut transfers: Vec<Transfer>, mut change: Vec<i128>) -> bool {
    if transfers.len() > TRANSFERS_MAX {
        return true;
    }
    transfers.sort_unstable_by_key(|transfer| -transfer.amount.abs());
    let cuts = cuts(change.len()).into_iter().map(|inside| Cut::new(inside, &transfers)).collect();
    Search { transfers, cuts, visited: FxHashSet::default() }.explains(0, &mut change)
}

/// Sets of accounts. A set and its complement are one cut.
fn cuts(accounts: usize) -> Vec<Vec<usize>> {
    if accounts > ALL_CUTS_UP_TO {
        return (0..accounts).map(|account| vec![account]).collect();
    }
    let members = |set: usize| (0..accounts).filter(|account| set >> account & 1 == 1).collect();
    (1..1 << accounts.saturating_sub(1)).map(members).collect()
}

struct Cut {
    inside: Vec<usize>,
    /// The least and the most that the transfers from each position on can bring inside.
    bounds: Vec<(i128, i128)>,
}

impl Cut {
    fn new(inside: Vec<usize>, transfers: &[Transfer]) -> Self {
        let mut bounds = vec![(0, 0); transfers.len() + 1];
        for (position, Transfer { from, to, amount }) in transfers.iter().enumerate().rev() {
            let flow =
                amount * (i128::from(inside.contains(to)) - i128::from(inside.contains(from)));
            let (least, most) = bounds[position + 1];
            bounds[position] = (least + flow.min(0), most + flow.max(0));
        }
        Self { inside, bounds }
    }

    fn admits(&self, position: usize, change: &[i128]) -> bool {
        let (least, most) = self.bounds[position];
        (least..=most).contains(&self.inside.iter().map(|account| change[*account]).sum())
    }
}

struct Search {
    transfers: Vec<Transfer>,
    cuts: Vec<Cut>,
    visited: FxHashSet<(usize, Vec<i128>)>,
}

impl Search {
    fn explains(&mut self, position: usize, change: &mut [i128]) -> bool {
        if change.iter().all(|amount| *amount == 0) || self.visited.len() > STATES_MAX {
            return true;
        }
        let Some(&Transfer { from, to, amount }) = self.transfers.get(position) else {
            return false;
        };
        if !self.cuts.iter().all(|cut| cut.admits(position, change))
            || !self.visited.insert((position, change.to_vec()))
        {
            return false;
        }
        if self.explains(position + 1, change) {
            return true;
        }
        change[from] += amount;
        change[to] -= amount;
        let is_explained = self.explains(position + 1, change);
        change[from] -= amount;
        change[to] += amount;
        is_explained
    }
}

#[cfg(test)]
mod tests {
    use super::{Transfer, may_explain};
    use proptest::collection::vec;
    use proptest::prelude::{prop_assert_eq, proptest};

    fn change_of(transfers: &[Transfer], chosen: usize, accounts: usize) -> Vec<i128> {
        let mut change = vec![0; accounts];
        for (_, transfer) in transfers.iter().enumerate().filter(|(at, _)| chosen >> at & 1 == 1) {
            change[transfer.from] -= transfer.amount;
            change[transfer.to] += transfer.amount;
        }
        change
    }

    proptest! {
        /// The first three transfers make the change, and are not among those that may explain it.
        #[test]
        fn the_search_agrees_with_trying_every_subset(
            accounts in 2..11_usize,
            moves in vec((0..11_usize, 0..11_usize, 1..6_i128), 3..12),
            chosen in 0..4096_usize,
        ) {
            let transfer =
                |(from, to, amount)| Transfer { from: from % accounts, to: to % accounts, amount };
            let transfers: Vec<Transfer> = moves.into_iter().map(transfer).collect();
            let (change, open) = (change_of(&transfers, chosen, accounts), &transfers[3..]);
            let expected = (0..1 << open.len()).any(|set| change_of(open, set, accounts) == change);
            prop_assert_eq!(may_explain(open.to_vec(), change), expected);
        }
    }
}
