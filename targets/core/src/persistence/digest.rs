//! Recognizes equal disk images without building them.

use super::update::{Cell, Change, Inode, Value, hash};
use rustc_hash::FxHashMap;
use std::num::Wrapping;

/// The sum of the hashes of all cells, relative to the first image. Files without a name do not
/// count.
#[derive(Debug, Default)]
pub(super) struct ImageDigest {
    total: Wrapping<u64>,
    /// The sum of each file, and whether it has no name.
    files: FxHashMap<Inode, (Wrapping<u64>, bool)>,
}

impl ImageDigest {
    pub(super) fn apply(&mut self, change: &Change) {
        self.set(&change.cell, &change.old, &change.new);
    }

    /// The digest that the image would have after these changes of distinct cells.
    pub(super) fn after(&mut self, changes: &[Change]) -> u64 {
        changes.iter().for_each(|change| self.apply(change));
        let digest = self.total.0;
        changes.iter().for_each(|change| self.set(&change.cell, &change.new, &change.old));
        digest
    }

    fn set(&mut self, cell: &Cell, old: &Value, new: &Value) {
        let counted = |(sum, is_unlinked): (_, bool)| if is_unlinked { Wrapping(0) } else { sum };
        let of_value = |value: &Value| Wrapping(hash(&(cell, value.number())));
        let file = self.files.entry(cell.inode()).or_default();
        self.total -= counted(*file);
        match cell {
            Cell::Linked(_) => file.1 = *new == Value::ZERO,
            _ => file.0 += of_value(new) - of_value(old),
        }
        self.total += counted(*file);
    }
}
