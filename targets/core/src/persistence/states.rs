//! The states that the pending updates can leave: which of them survive together.

use super::DiskModel;
use super::digest::ImageDigest;
use super::pending::{Entry, Pending, Rule};
use super::survivors::{Choice, Listed, Survivors};
use super::update::{BLOCK_BYTES, Cell, Change, Fate, Kind, Mark, SECTOR_BYTES, Value};
use crate::seed::{Seed, Stream};
use rustc_hash::{FxHashMap, FxHashSet};
use std::ops::Range;

/// So many random subsets follow the systematic states.
const RANDOM_STATES: usize = 6;

/// States times updates: what listing the states of one power failure may cost.
const WORK_MAX: usize = 100_000;

/// A state, before the rules are applied to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pattern {
    Prefix(usize),
    AllBut(usize),
    Only(usize),
    Torn { position: usize, keeps_head: bool, seed: u64 },
    Random(u64),
}

impl Pattern {
    pub(super) const EVERYTHING: Self = Self::Prefix(usize::MAX);
}

/// The pending updates by position.
#[derive(Debug)]
pub struct StateSpace<'a> {
    pub(super) model: DiskModel,
    pub(super) entries: Vec<&'a Entry>,
    /// From a position to an earlier one, in ascending order.
    pub(super) edges: Vec<(usize, usize, Rule)>,
}

impl<'a> StateSpace<'a> {
    pub fn new(pending: &'a Pending) -> Self {
        let (marks, entries): (Vec<Mark>, Vec<&Entry>) = pending.entries.iter().unzip();
        let mut edges = Vec::new();
        for (later, entry) in entries.iter().enumerate() {
            let edge = |(mark, rule): &_| Some((later, marks.binary_search(mark).ok()?, *rule));
            edges.extend(entry.needs.iter().filter_map(edge));
        }
        Self { model: pending.model, entries, edges }
    }

    /// The state that a step asks for. For a numbered state, also how many there are.
    pub fn select(&self, survivors: &Survivors) -> (Vec<Fate>, Option<usize>) {
        let fates = match &survivors.0 {
            Choice::Only(listed) => self.with_needs(self.listed(listed, Fate::Lost, &Fate::Kept)),
            Choice::AllBut(listed) => {
                self.without_dependents(self.listed(listed, Fate::Kept, &Fate::Lost))
            }
            Choice::Random(seed) => self.fates(Pattern::Random(*seed)),
            Choice::State(number) => {
                let patterns = self.patterns(WORK_MAX, &mut Seed(*number).stream("states"));
                let (mut digest, mut seen) = (ImageDigest::default(), FxHashSet::default());
                self.entries
                    .iter()
                    .flat_map(|it| &it.update.changes)
                    .for_each(|it| digest.apply(it));
                let mut states = Vec::from_iter(patterns.into_iter().map(|it| self.fates(it)));
                states.retain(|fates| seen.insert(digest.after(&self.rollback(fates))));
                let count = states.len();
                return (states.swap_remove(((number - 1) % count as u64) as usize), Some(count));
            }
        };
        (fates, None)
    }

    /// The state after the kernel has evicted the pages that a failed sync has dropped.
    pub fn without_dropped_pages(&self) -> Vec<Fate> {
        self.with_needs(self.keeping(|position| !self.entries[position].is_dropped))
    }

    /// Nothing, everything, each prefix, each omission, each update alone, tears, and random
    /// subsets. If that costs more than `work_max`, a sample follows the first two.
    pub(super) fn patterns(&self, work_max: usize, stream: &mut Stream) -> Vec<Pattern> {
        let count = self.entries.len();
        let mut patterns = vec![Pattern::Prefix(0), Pattern::EVERYTHING];
        for pattern in [Pattern::Prefix, Pattern::AllBut, Pattern::Only] {
            patterns.extend((0..count).filter(|_| count > 1).map(pattern));
        }
        for position in (0..count).filter(|_| self.model > DiskModel::Ext4) {
            let torn = |keeps_head| Pattern::Torn { position, keeps_head, seed: stream.draw() };
            patterns.extend([true, false].map(torn));
        }
        patterns.extend(
            (0..RANDOM_STATES).filter(|_| count > 3).map(|_| Pattern::Random(stream.draw())),
        );
        let affordable = (work_max / count.max(1)).max(4);
        if patterns.len() > affordable {
            stream.shuffle(&mut patterns[2..]);
            patterns.truncate(affordable);
        }
        patterns
    }

    pub(super) fn fates(&self, pattern: Pattern) -> Vec<Fate> {
        match pattern {
            Pattern::Prefix(length) => self.keeping(|position| position < length),
            Pattern::AllBut(lost) => self.without_dependents(self.keeping(|it| it != lost)),
            Pattern::Only(kept) => self.with_needs(self.keeping(|it| it == kept)),
            Pattern::Torn { position, keeps_head, seed } => {
                let mut fates = self.keeping(|_| true);
                fates[position] = self.tear(position, keeps_head, seed);
                self.without_dependents(fates)
            }
            Pattern::Random(seed) => self.random(&mut Seed(seed).stream("survivors")),
        }
    }

    /// A coin for each update would nearly always cut a long chain of appends at one of its ends,
    /// so half of these states have no survivor after a random position.
    fn random(&self, stream: &mut Stream) -> Vec<Fate> {
        let count = self.entries.len() as u64;
        let end = if stream.below(2) == 0 { count } else { stream.between(0, count) };
        let fate = |position| match stream.below(8) {
            _ if position >= end => Fate::Lost,
            0 => self.tear(position as usize, stream.below(2) == 0, stream.draw()),
            1..4 => Fate::Kept,
            _ => Fate::Lost,
        };
        self.with_needs((0..count).map(fate).collect())
    }

    /// Cuts an update between two bytes that it changes, or keeps it whole if the model cannot.
    fn tear(&self, position: usize, keeps_head: bool, seed: u64) -> Fate {
        let unit = match self.model {
            DiskModel::Ext4 => return Fate::Kept,
            DiskModel::Posix => SECTOR_BYTES,
            DiskModel::Bytes => 1,
        };
        let update = &self.entries[position].update;
        let (first, last, keeps_head) = match &update.kind {
            Kind::Write(_) => {
                let [old, new] =
                    [&update.changes[0].old, &update.changes[0].new].map(Value::whole_block);
                let mut changed =
                    (0..BLOCK_BYTES).filter(|at| old[*at as usize] != new[*at as usize]);
                (changed.next().unwrap_or(0), changed.next_back().unwrap_or(0), keeps_head)
            }
            Kind::Grow(sizes) => (
                sizes.start.saturating_sub(last_block_start(sizes)),
                (sizes.end - 1) % BLOCK_BYTES,
                true,
            ),
            _ => return Fate::Kept,
        };
        let cuts = (last / unit).saturating_sub(first / unit);
        let Some(chosen) = seed.checked_rem(cuts) else { return Fate::Kept };
        let cut = (first / unit + 1 + chosen) * unit;
        Fate::Torn(if keeps_head { 0..cut } else { cut..BLOCK_BYTES })
    }

    fn keeping(&self, is_kept: impl Fn(usize) -> bool) -> Vec<Fate> {
        (0..self.entries.len())
            .map(|it| if is_kept(it) { Fate::Kept } else { Fate::Lost })
            .collect()
    }

    fn listed(&self, listed: &[Listed], others: Fate, whole: &Fate) -> Vec<Fate> {
        let mut fates = vec![others; self.entries.len()];
        for Listed { positions, bytes } in listed {
            for position in positions.start..positions.end.min(fates.len()) {
                let bytes = bytes.clone().filter(|_| !self.entries[position].update.is_journaled());
                fates[position] = bytes.map_or_else(|| whole.clone(), Fate::Torn);
            }
        }
        fates
    }

    fn rules(&self) -> impl DoubleEndedIterator<Item = &(usize, usize, Rule)> {
        self.edges.iter().filter(|edge| self.model == DiskModel::Ext4 || edge.2 == Rule::SameCell)
    }

    fn with_needs(&self, mut fates: Vec<Fate>) -> Vec<Fate> {
        for (later, earlier, _) in self.rules().rev() {
            if fates[*later] != Fate::Lost {
                fates[*earlier] = Fate::Kept;
            }
        }
        fates
    }

    fn without_dependents(&self, mut fates: Vec<Fate>) -> Vec<Fate> {
        for (later, earlier, _) in self.rules() {
            if fates[*earlier] != Fate::Kept {
                fates[*later] = Fate::Lost;
            }
        }
        fates
    }

    /// The changes that turn the files, as the node last saw them, into this state.
    pub fn rollback(&self, fates: &[Fate]) -> Vec<Change> {
        // For each cell, its last value and the surviving one.
        let mut cells = FxHashMap::<&Cell, (&Value, Value)>::default();
        for (entry, fate) in self.entries.iter().zip(fates) {
            for change in &entry.update.changes {
                let cell =
                    cells.entry(&change.cell).or_insert_with(|| (&change.new, change.old.clone()));
                cell.0 = &change.new;
                match fate {
                    Fate::Lost => {}
                    Fate::Kept => cell.1 = change.new.clone(),
                    Fate::Torn(bytes) => cell.1 = torn_value(&entry.update.kind, change, bytes),
                }
            }
        }
        let mut changes = Vec::new();
        for (&cell, (last, surviving)) in &cells {
            let mut new = surviving.clone();
            if let Cell::Block(file, index) = cell
                && let Some((_, size)) = cells.get(&Cell::Size(*file))
                && let inside = size.number().saturating_sub(index * BLOCK_BYTES) as usize
                && inside < new.bytes().len()
            {
                new = Value::of_block(&new.bytes()[..inside]);
            }
            if new != **last {
                changes.push(Change { cell: cell.clone(), old: (*last).clone(), new });
            }
        }
        changes.sort_unstable_by(|one, other| one.cell.cmp(&other.cell));
        changes
    }
}

fn last_block_start(sizes: &Range<u64>) -> u64 {
    (sizes.end - 1) / BLOCK_BYTES * BLOCK_BYTES
}

fn torn_value(kind: &Kind, change: &Change, bytes: &Range<u64>) -> Value {
    if let Kind::Grow(sizes) = kind {
        return Value::Number((last_block_start(sizes) + bytes.end).clamp(sizes.start, sizes.end));
    }
    let (mut block, bytes) = (change.old.whole_block(), bytes.start as usize..bytes.end as usize);
    block[bytes.clone()].copy_from_slice(&change.new.whole_block()[bytes]);
    Value::of_block(&block)
}
