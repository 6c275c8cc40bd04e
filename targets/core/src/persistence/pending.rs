//! The updates that are not durable yet, and the rules that order them.
//!
//! A rule is an edge from an update to an earlier one that survives whenever it does. The edges of
//! ext4 are kept under every model, so that a report can say which guarantee a program relies on.

use super::DiskModel;
use super::update::{BLOCK_BYTES, Cell, Inode, Kind, Mark, Operation, SyncScope, Update, Value};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Why one update survives whenever a later one does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Rule {
    /// The later one builds on it. This is the only rule of every model.
    SameCell,
    JournalOrder,
    DataBeforeSize,
    DataBeforeRename,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) update: Arc<Update>,
    pub(super) needs: Vec<(Mark, Rule)>,
    /// A failed sync has marked its page as clean, so no later sync writes it.
    pub(super) is_dropped: bool,
    pub(super) is_durable_on_ext4: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Pending {
    pub(super) model: DiskModel,
    pub(super) entries: BTreeMap<Mark, Entry>,
    next: Mark,
    weight: u64,
    last_of_cell: FxHashMap<Cell, Mark>,
    /// What a sync of each file or directory covers.
    of_inode: BTreeSet<(Inode, Mark)>,
    /// The running transaction of ext4.
    journal: BTreeSet<Mark>,
    /// Files that are durably removed, and may still be open.
    removed: FxHashSet<Inode>,
}

impl Pending {
    pub fn new(model: DiskModel) -> Self {
        Self { model, ..Self::default() }
    }

    pub fn mark(&self) -> Mark {
        self.next
    }

    /// The mark below which the older half lies.
    pub fn median(&self) -> Mark {
        self.entries.keys().nth(self.entries.len() / 2).map_or(self.next, |mark| mark + 1)
    }

    /// A clone costs as much as the capacity.
    pub(super) fn shrink_to_fit(&mut self) {
        self.last_of_cell.shrink_to_fit();
    }

    pub fn weight(&self) -> u64 {
        self.weight
    }

    pub(crate) fn has(&self, mark: Mark) -> bool {
        self.entries.contains_key(&mark)
    }

    pub(crate) fn last_update_of(&self, cell: &Cell) -> Option<Mark> {
        self.last_of_cell.get(cell).copied()
    }

    pub fn has_dropped_pages(&self) -> bool {
        self.entries.values().any(|entry| entry.is_dropped)
    }

    /// Returns the files that no power failure can bring back any more.
    pub fn apply(&mut self, operation: &Operation) -> Vec<Inode> {
        match operation {
            Operation::Updates(updates) => {
                for run in updates.split_inclusive(|update| matches!(update.kind, Kind::Grow(_))) {
                    let first = self.next;
                    run.iter().for_each(|update| self.push(update, first));
                }
            }
            Operation::Sync { scope, began, has_failed: true } => {
                for mark in self.covered(scope, *began) {
                    self.entries
                        .entry(mark)
                        .and_modify(|it| it.is_dropped = !it.update.is_journaled());
                }
            }
            Operation::Sync { scope, began, .. } => return self.sync(scope, *began),
        }
        Vec::new()
    }

    /// Growth is caused by the writes from `first_write` on.
    fn push(&mut self, update: &Arc<Update>, first_write: Mark) {
        if update.kind == Kind::Create {
            // Inode numbers are reused.
            self.removed.remove(&update.file);
        } else if self.removed.contains(&update.file) {
            return;
        }
        let (mark, mut needs) = (self.next, self.ext4_needs(update, first_write));
        for change in &update.changes {
            let earlier = self.last_of_cell.insert(change.cell.clone(), mark);
            needs.extend(earlier.map(|earlier| (earlier, Rule::SameCell)));
            if !matches!(change.cell, Cell::Linked(_)) {
                self.of_inode.insert((change.cell.inode(), mark));
            }
        }
        // A directory goes only after its entries.
        if let Some(removed) = update.inode_that_becomes(false) {
            let names =
                self.marks_of(removed, mark).filter(|it| self.entries[it].update.file != removed);
            needs.extend(names.map(|earlier| (earlier, Rule::SameCell)));
        }
        if update.is_journaled() {
            self.journal.insert(mark);
        }
        (self.next, self.weight) = (mark + 1, self.weight + update.weight());
        let update = Arc::clone(update);
        self.entries
            .insert(mark, Entry { update, needs, is_dropped: false, is_durable_on_ext4: false });
    }

    fn ext4_needs(&self, update: &Update, first_write: Mark) -> Vec<(Mark, Rule)> {
        let journal = self.journal.last().map(|last| (*last, Rule::JournalOrder)).into_iter();
        match update.kind {
            // An overwrite needs no allocation, so it bypasses the journal.
            Kind::Write(_) if update.changes[0].old != Value::ZERO => Vec::new(),
            Kind::Grow(_) => journal
                .chain((first_write..self.next).map(|it| (it, Rule::DataBeforeSize)))
                .collect(),
            Kind::Rename { replaces: true, .. } => {
                let data = self.marks_of(update.file, self.next);
                journal.chain(data.map(|mark| (mark, Rule::DataBeforeRename))).collect()
            }
            _ => journal.collect(),
        }
    }

    fn marks_of(&self, inode: Inode, before: Mark) -> impl Iterator<Item = Mark> {
        self.of_inode.range((inode, 0)..(inode, before)).map(|(_, mark)| *mark)
    }

    fn covered(&self, scope: &SyncScope, began: Mark) -> Vec<Mark> {
        let (mut marks, bytes): (Vec<Mark>, _) = match scope {
            SyncScope::Inode { inode, bytes, .. } => {
                (self.marks_of(*inode, began).collect(), bytes)
            }
            SyncScope::Disk => {
                (self.entries.range(..began).map(|it| *it.0).collect(), &(0..u64::MAX))
            }
        };
        let blocks = bytes.start / BLOCK_BYTES..bytes.end.div_ceil(BLOCK_BYTES);
        marks.retain(|mark| match &self.entries[mark].update.kind {
            Kind::Write(range) => {
                !self.entries[mark].is_dropped && blocks.contains(&(range.start / BLOCK_BYTES))
            }
            _ => true,
        });
        marks
    }

    fn sync(&mut self, scope: &SyncScope, began: Mark) -> Vec<Inode> {
        let mut durable = self.covered(scope, began);
        let mut on_ext4 = durable.clone();
        on_ext4.extend(self.journal.range(..began).next_back());
        while let Some(mark) = on_ext4.pop() {
            let Some(entry) = self.entries.get_mut(&mark) else { continue };
            if std::mem::replace(&mut entry.is_durable_on_ext4, true) {
                continue;
            }
            self.journal.remove(&mark);
            let is_written = |(mark, rule): &&(Mark, Rule)| {
                *rule == Rule::SameCell || self.entries.get(mark).is_some_and(|it| !it.is_dropped)
            };
            on_ext4.extend(self.entries[&mark].needs.iter().filter(is_written).map(|it| it.0));
            durable.extend((self.model == DiskModel::Ext4).then_some(mark));
        }
        let mut removed = Vec::new();
        while let Some(mark) = durable.pop() {
            let Some(entry) = self.take(mark) else { continue };
            durable.extend(entry.needs.iter().filter(|it| it.1 == Rule::SameCell).map(|it| it.0));
            removed.extend(entry.update.inode_that_becomes(false));
        }
        removed.iter().for_each(|inode| self.forget_file(*inode));
        removed
    }

    fn forget_file(&mut self, inode: Inode) {
        self.removed.insert(inode);
        for mark in Vec::from_iter(self.marks_of(inode, self.next)) {
            // The order of the journal passes through it.
            if let Some(mut entry) = self.take(mark).filter(|_| self.journal.contains(&mark)) {
                Arc::make_mut(&mut entry.update).changes.clear();
                self.weight += entry.update.weight();
                self.entries.insert(mark, entry);
            }
        }
    }

    fn take(&mut self, mark: Mark) -> Option<Entry> {
        let entry = self.entries.remove(&mark)?;
        for change in &entry.update.changes {
            self.of_inode.remove(&(change.cell.inode(), mark));
            if self.last_of_cell.get(&change.cell) == Some(&mark) {
                self.last_of_cell.remove(&change.cell);
            }
        }
        self.weight -= entry.update.weight();
        Some(entry)
    }
}
