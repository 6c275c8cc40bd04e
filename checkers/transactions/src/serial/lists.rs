//! Many short lists of numbers, side by side.

/// A list for each of some numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct Lists {
    ends: Vec<u32>,
    items: Vec<u32>,
}

impl Lists {
    /// Groups pairs by their first; the lists keep the order of the pairs.
    pub(super) fn grouped(count: usize, pairs: &[(u32, u32)]) -> Self {
        Self::by(count, pairs.iter().copied())
    }

    /// Groups pairs by their second.
    pub(super) fn reversed(count: usize, pairs: &[(u32, u32)]) -> Self {
        Self::by(count, pairs.iter().map(|(one, other)| (*other, *one)))
    }

    fn by(count: usize, pairs: impl ExactSizeIterator<Item = (u32, u32)> + Clone) -> Self {
        let mut ends = vec![0_u32; count];
        for (at, _) in pairs.clone() {
            ends[at as usize] += 1;
        }
        let mut sum = 0;
        for end in &mut ends {
            sum += std::mem::replace(end, sum);
        }
        let mut items = vec![0; pairs.len()];
        for (at, item) in pairs {
            // It says where the next item goes, and so in the end where the list ends.
            let next = &mut ends[at as usize];
            items[*next as usize] = item;
            *next += 1;
        }
        Self { ends, items }
    }

    /// One of the lists.
    pub(super) fn of(&self, at: u32) -> &[u32] {
        let start = if at == 0 { 0 } else { self.ends[at as usize - 1] };
        &self.items[start as usize..self.ends[at as usize] as usize]
    }
}
