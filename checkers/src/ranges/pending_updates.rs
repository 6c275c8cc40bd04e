//! Under linearizability, a read of an older value shows that an update has not taken effect yet,
//! on any of its keys.

use super::accesses::{Access, AccessesByKey};
use rustc_hash::FxHashMap;

/// Operations are known by their invocations.
#[derive(Default)]
pub(super) struct PendingUpdates {
    /// The keys of each update, and the last read that found an older value in one of them.
    updates: FxHashMap<usize, (Vec<i64>, usize)>,
    /// By scan and key: when the write of the value that it found had completed.
    scanned: FxHashMap<(usize, i64), usize>,
}

impl PendingUpdates {
    pub(super) fn of(keys: &AccessesByKey) -> Self {
        let mut pending = Self::default();
        for (key, accesses) in keys {
            let ends = FxHashMap::from_iter(
                accesses.iter().filter_map(|it| Some((it.writes??, it.end()))),
            );
            let reads = accesses.iter().filter(|it| it.writes.is_none());
            let mut reads =
                Vec::from_iter(reads.filter_map(|it| Some((*ends.get(&it.reads??)?, it))));
            reads.sort_unstable_by_key(|it| std::cmp::Reverse(it.0));
            let scans = reads.iter().filter(|it| it.1.is_of_scan);
            pending.scanned.extend(scans.map(|(end, scan)| ((scan.start(), *key), *end)));
            let mut last_read = 0;
            for update in accesses.iter().filter(|it| it.writes.is_some()) {
                while let Some((_, read)) = reads.pop_if(|it| it.0 < update.start()) {
                    last_read = last_read.max(read.start());
                }
                let (keys, pending_at) = pending.updates.entry(update.start()).or_default();
                keys.push(*key);
                *pending_at = last_read.max(*pending_at);
            }
        }
        pending
    }

    /// Whether the update can only have taken effect after this read.
    pub(super) fn follows(&self, update: usize, read: &Access, has_atomic_scans: bool) -> bool {
        let (keys, pending_at) = &self.updates[&update];
        let is_older =
            |key: &i64| self.scanned.get(&(read.start(), *key)).is_some_and(|end| *end < update);
        read.end() < *pending_at || has_atomic_scans && keys.iter().any(is_older)
    }
}
