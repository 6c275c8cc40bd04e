//! The file operations of a run, all states that a power failure could have left during it, and
//! the changes that lead from one of them to another.

use super::digest::ImageDigest;
use super::pending::Pending;
use super::report::CrashReport;
use super::states::{Pattern, StateSpace};
use super::update::{Cell, Change, Fate, Inode, Operation, hash};
use crate::events::{Event, mask_path};
use crate::seed::Stream;
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::mem::discriminant;
use std::sync::Arc;

/// States times updates: about what listing the states of a recording may cost.
const WORK_MAX: usize = 2_000_000;

/// The operations of one disk, with the times at which they took effect.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Recording {
    start: Pending,
    operations: Vec<(u64, Operation)>,
    weight: u64,
    is_truncated: bool,
    /// When a process other than the node's own first created a file.
    pub first_helper_ns: Option<u64>,
}

/// A disk image that a power failure could have left.
#[derive(Clone, Debug)]
pub struct CrashState {
    /// How many operations came before.
    point: usize,
    pattern: Pattern,
    /// The first time at which it could.
    pub since_ns: u64,
    /// The last one; `u64::MAX` after the last operation.
    pub until_ns: u64,
    /// Equal for states that differ only in which occurrence of an event they are at.
    pub class: u64,
    /// Whether it is the image from which the recording began.
    pub is_initial: bool,
}

impl CrashState {
    /// The states at the same instant that assume less: nothing is lost, or nothing survives.
    pub fn simpler(&self) -> impl Iterator<Item = Self> {
        let patterns = [Pattern::EVERYTHING, Pattern::Prefix(0)].into_iter();
        patterns
            .take_while(|it| *it != self.pattern)
            .map(|pattern| Self { pattern, ..self.clone() })
    }
}

impl Recording {
    /// `is_truncated` says that earlier operations were discarded.
    pub fn new(start: Pending, is_truncated: bool) -> Self {
        Self { start, is_truncated, ..Self::default() }
    }

    pub fn push(&mut self, time_ns: u64, operation: Operation) {
        self.weight += 128 + operation.updates().iter().map(|it| it.weight()).sum::<u64>();
        self.operations.push((time_ns, operation));
    }

    pub fn weight(&self) -> u64 {
        self.weight
    }

    /// Whether its beginning was discarded, because of the memory limit.
    pub fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// Whether another process than the node's own, such as `initdb`, created a file before then.
    pub fn has_helper_before(&self, time_ns: u64) -> bool {
        self.first_helper_ns.is_some_and(|ns| ns < time_ns)
    }

    /// The state that has all operations before this time.
    pub fn state_at(&self, until_ns: u64) -> CrashState {
        let point = self.operations.partition_point(|(time_ns, _)| *time_ns < until_ns);
        CrashState {
            point,
            pattern: Pattern::EVERYTHING,
            since_ns: self.time_before(point),
            until_ns,
            class: 0,
            is_initial: point == 0,
        }
    }

    /// The distinct images, in order. Each is placed as late as it can occur, when most has been
    /// acknowledged.
    pub fn states(&self, stream: &mut Stream) -> Vec<CrashState> {
        let (mut pending, mut digest) = (self.start.clone(), ImageDigest::default());
        let (mut states, mut classes) =
            (FxHashMap::<u64, CrashState>::default(), Classes::default());
        let mut work = 0;
        for point in 0..=self.operations.len() {
            let next = self.operations.get(point);
            work += WORK_MAX / (self.operations.len() + 1);
            // With very many unsynced updates, only some points are affordable.
            if work >= 8 * pending.entries.len() || next.is_none() {
                let (space, event) = (StateSpace::new(&pending), self.event_at(point));
                let labels = classes.labels(&space);
                // Updates only add to the possible states, so those before a sync matter most.
                let is_before_sync =
                    next.is_none_or(|(_, operation)| operation.updates().is_empty());
                for pattern in space.patterns(if is_before_sync { work } else { work / 16 }, stream)
                {
                    work = work.saturating_sub(labels.len());
                    let fates = space.fates(pattern);
                    let image = digest.after(&space.rollback(&fates));
                    if states.get(&image).is_none_or(|known| known.point < point) {
                        let class = Classes::of(event.as_ref(), &labels, &fates);
                        let since_ns =
                            states.get(&image).map_or(self.time_before(point), |it| it.since_ns);
                        let until_ns = next.map_or(u64::MAX, |(time_ns, _)| *time_ns);
                        states.insert(
                            image,
                            CrashState {
                                point,
                                pattern,
                                since_ns,
                                until_ns,
                                class,
                                is_initial: image == 0,
                            },
                        );
                    }
                }
            }
            if let Some((_, operation)) = next {
                pending.apply(operation);
                operation
                    .updates()
                    .iter()
                    .flat_map(|it| &it.changes)
                    .for_each(|it| digest.apply(it));
            }
        }
        let mut states = Vec::from_iter(states);
        states.sort_unstable_by_key(|(image, state)| (state.point, *image));
        states.into_iter().map(|(_, state)| state).collect()
    }

    fn time_before(&self, point: usize) -> u64 {
        self.operations[..point].last().map_or(0, |(time_ns, _)| *time_ns)
    }

    /// The files and directories that are created from this operation on.
    fn created(&self, point: usize) -> impl Iterator<Item = Inode> {
        let updates = self.operations[point..].iter().flat_map(|it| it.1.updates());
        updates.filter_map(|update| update.inode_that_becomes(true))
    }

    fn event_at(&self, point: usize) -> Option<Event> {
        let of = |position: usize, is_after| {
            let (operation, path) = self.operations.get(position)?.1.event()?;
            Some(Event::File { is_after, operation, path: mask_path(path) })
        };
        self.operations.get(point)?;
        of(point, false).or_else(|| of(point.checked_sub(1)?, true))
    }

    /// The changes that undo the operations from this one on.
    fn undo(&self, point: usize) -> impl Iterator<Item = Change> {
        let updates = self.operations[point..].iter().flat_map(|it| it.1.updates());
        updates.flat_map(|update| &update.changes).rev().map(Change::reversed)
    }
}

/// Groups states by their event, and by what kinds of updates of what kinds of files they keep.
#[derive(Default)]
struct Classes {
    masked_paths: FxHashMap<Arc<str>, u64>,
}

impl Classes {
    fn labels(&mut self, space: &StateSpace<'_>) -> Vec<u64> {
        let updates = space.entries.iter().map(|entry| &entry.update);
        let labels = updates.map(|update| {
            let path = self.masked_paths.entry(Arc::clone(&update.path));
            hash(&(*path.or_insert_with_key(|it| hash(&mask_path(it))), discriminant(&update.kind)))
        });
        labels.collect()
    }

    fn of(event: Option<&Event>, labels: &[u64], fates: &[Fate]) -> u64 {
        // For each label, its first changes of fate: "kept, lost" differs from "lost, kept".
        let mut shapes = BTreeMap::<u64, Vec<_>>::new();
        for (label, fate) in labels.iter().zip(fates.iter().map(discriminant)) {
            let shape = shapes.entry(*label).or_default();
            if shape.len() < 3 && shape.last() != Some(&fate) {
                shape.push(fate);
            }
        }
        hash(&(event.map(Event::to_string), shapes))
    }
}

/// What turns the files of a disk into another image.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Rewrite {
    pub changes: Vec<Change>,
    /// Files that no image will have again.
    pub discarded: Vec<Inode>,
    /// The level of the image's recording, the time of its power failure, and how many operations
    /// of that same time precede the failure.
    #[serde(default)]
    pub instant: (usize, u64, usize),
}

/// Moves a disk between crash states. Level 0 is the recording of a run, and each further level is
/// that of a recovery from a state of the level before it.
#[derive(Debug, Default)]
pub struct Rewinder {
    /// Each with the changes from its end to the state that was last built from it.
    levels: Vec<(Recording, Vec<Change>)>,
}

impl Rewinder {
    /// Adds what the node has done since the last [`Self::rewind`].
    pub fn push(&mut self, recording: Recording) {
        self.levels.push((recording, Vec::new()));
    }

    /// Forgets the states of the run up to this time, before any is listed. Loading a large data
    /// set then adds nothing to the cost of a state.
    pub fn skip_until(&mut self, until_ns: u64) {
        let Recording { start, operations, .. } = &mut self.levels[0].0;
        let skipped = operations.partition_point(|(time_ns, _)| *time_ns <= until_ns);
        operations.drain(..skipped).for_each(|(_, operation)| drop(start.apply(&operation)));
        start.shrink_to_fit();
    }

    /// The recording of a level.
    pub fn recording(&self, level: usize) -> &Recording {
        &self.levels[level].0
    }

    /// Goes to a state of a level, and forgets the deeper ones, which must not be truncated. Also
    /// gives the event at which the power fails.
    pub fn rewind(
        &mut self,
        level: usize,
        state: &CrashState,
    ) -> (Rewrite, CrashReport, Option<Event>) {
        let (mut changes, mut discarded) = (Vec::new(), Vec::new());
        for (recording, applied) in self.levels.drain(level + 1..).rev() {
            changes.extend(applied.iter().map(Change::reversed).chain(recording.undo(0)));
            discarded.extend(recording.created(0));
        }
        let (recording, applied) = &mut self.levels[level];
        changes.extend(applied.iter().map(Change::reversed));
        let mut pending = recording.start.clone();
        recording.operations[..state.point].iter().for_each(|it| drop(pending.apply(&it.1)));
        let space = StateSpace::new(&pending);
        let fates = space.fates(state.pattern);
        // A file that does not exist yet only has to lose its name.
        let later = FxHashSet::from_iter(recording.created(state.point));
        let is_visible =
            |it: &Change| matches!(it.cell, Cell::Entry(..)) || !later.contains(&it.cell.inode());
        *applied = Change::compose(
            recording.undo(state.point).chain(space.rollback(&fates)).filter(is_visible),
        );
        let changes = Change::compose(changes.into_iter().chain(applied.iter().cloned()));
        let earlier = recording.operations[..state.point].iter().rev();
        let simultaneous = earlier.take_while(|it| it.0 == state.until_ns).count();
        (
            Rewrite { changes, discarded, instant: (level, state.until_ns, simultaneous) },
            space.report(&fates),
            recording.event_at(state.point),
        )
    }
}
