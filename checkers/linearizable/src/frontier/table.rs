//! What both searches know of a model: which step leads where.
//!
//! ```text
//!   step (state 7, class 3) -> state 9        asked of the model once
//!   used 2 = {class 3: once, class 5: twice}  indeterminate operations spent
//! ```

use super::super::intern::{Interner, make_room};
use super::super::numbers::{ClassId, Numbers, Renumbered, StateId};
use rustc_hash::FxHashMap;

/// Indeterminate operations spent; zero is none.
pub(super) type UsedId = u32;

/// The states that a step can lead to, as a range of `Table::targets`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Targets {
    from: u32,
    len: u32,
}

impl Targets {
    pub(super) fn is_empty(self) -> bool {
        self.len == 0
    }

    pub(super) fn range(self) -> std::ops::Range<u32> {
        self.from..self.from + self.len
    }
}

/// The tables.
#[derive(Debug)]
pub(super) struct Table {
    /// By class: whether it changes no state.
    observers: Vec<bool>,
    /// By state and class in one word, which is compared faster than two.
    steps: FxHashMap<u64, Targets>,
    targets: Vec<StateId>,
    useds: Interner<Box<[(ClassId, u32)]>>,
    spends: FxHashMap<(UsedId, ClassId), UsedId>,
    scratch: Vec<StateId>,
    /// What the states and the classes take behind the numbers.
    numbers_bytes: u64,
}

impl Table {
    pub(super) fn new() -> Self {
        let mut useds: Interner<Box<[(ClassId, u32)]>> = Interner::new();
        useds.intern(&[] as &[(ClassId, u32)], |none| (none.into(), 0));
        Self {
            observers: Vec::new(),
            steps: FxHashMap::default(),
            targets: Vec::new(),
            useds,
            spends: FxHashMap::default(),
            scratch: Vec::new(),
            numbers_bytes: 0,
        }
    }

    /// The class of an operation.
    pub(super) fn class(&mut self, numbers: &mut dyn Numbers, op: u32) -> ClassId {
        let class = numbers.class(op);
        while self.observers.len() <= class as usize {
            self.observers.push(numbers.observes_only(self.observers.len() as ClassId));
        }
        self.weigh(numbers);
        class
    }

    /// An empty table for some of the classes, which get the numbers of their places.
    pub(super) fn cleared(&self, classes: &[ClassId]) -> Self {
        let observers = classes.iter().map(|class| self.observes_only(*class)).collect();
        Self { observers, ..Self::new() }
    }

    /// Counts again what is held behind the numbers.
    pub(super) fn weigh(&mut self, numbers: &dyn Numbers) {
        self.numbers_bytes = numbers.bytes();
    }

    pub(super) fn observes_only(&self, class: ClassId) -> bool {
        self.observers[class as usize]
    }

    /// Where a step can lead, each state once.
    pub(super) fn step(
        &mut self,
        numbers: &mut dyn Numbers,
        state: StateId,
        class: ClassId,
    ) -> Targets {
        let key = u64::from(state) << 32 | u64::from(class);
        if let Some(&known) = self.steps.get(&key) {
            return known;
        }
        let mut next = std::mem::take(&mut self.scratch);
        numbers.step(state, class, &mut next);
        self.weigh(numbers);
        let from = self.targets.len();
        for after in next.drain(..) {
            if !self.targets[from..].contains(&after) {
                make_room(&mut self.targets, 1);
                self.targets.push(after);
            }
        }
        self.scratch = next;
        let targets = Targets { from: from as u32, len: (self.targets.len() - from) as u32 };
        self.steps.insert(key, targets);
        targets
    }

    pub(super) fn target(&self, at: u32) -> StateId {
        self.targets[at as usize]
    }

    /// Whether an operation that only observes fits a state.
    pub(super) fn fits(
        &mut self,
        numbers: &mut dyn Numbers,
        state: StateId,
        class: ClassId,
    ) -> bool {
        let targets = self.step(numbers, state, class);
        let stays = targets.range().all(|at| self.target(at) == state);
        assert!(stays, "an operation that only observes changed the state");
        !targets.is_empty()
    }

    /// One more indeterminate operation of this class.
    pub(super) fn spend(&mut self, used: UsedId, class: ClassId) -> UsedId {
        if let Some(&known) = self.spends.get(&(used, class)) {
            return known;
        }
        let mut counts = self.useds.get(used).to_vec();
        match counts.binary_search_by_key(&class, |(class, _)| *class) {
            Ok(at) => counts[at].1 += 1,
            Err(at) => counts.insert(at, (class, 1)),
        }
        let id = self.used(&counts);
        self.spends.insert((used, class), id);
        id
    }

    fn used(&mut self, counts: &[(ClassId, u32)]) -> UsedId {
        self.useds.intern(counts, |counts| (counts.into(), size_of_val(counts) as u64)).0
    }

    /// How many of this class are spent.
    pub(super) fn spent(&self, used: UsedId, class: ClassId) -> u32 {
        let counts = self.useds.get(used);
        counts.binary_search_by_key(&class, |(class, _)| *class).map_or(0, |at| counts[at].1)
    }

    pub(super) fn spent_in_all(&self, used: UsedId) -> u32 {
        self.useds.get(used).iter().map(|(_, count)| count).sum()
    }

    /// Whether of no class more is spent than in the other.
    pub(super) fn at_most(&self, used: UsedId, other: UsedId) -> bool {
        used == other
            || used == 0
            || self.useds.get(used).iter().all(|&(class, count)| self.spent(other, class) >= count)
    }

    /// What was spent according to an older table, whose classes have other numbers here.
    pub(super) fn carry_used(&mut self, old: &Self, used: UsedId, classes: &Renumbered) -> UsedId {
        let old = old.useds.get(used).iter();
        let mut counts: Vec<_> =
            old.map(|(class, count)| (classes.known(*class), *count)).collect();
        counts.sort();
        self.used(&counts)
    }

    /// The memory in use, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        let step = size_of::<(u64, Targets)>() + 1;
        let spend = size_of::<((UsedId, ClassId), UsedId)>() + 1;
        // While a map doubles, it is there three times.
        let maps = 3 * (self.steps.capacity() * step + self.spends.capacity() * spend);
        let lists = self.targets.capacity() * size_of::<StateId>() + self.observers.capacity();
        self.numbers_bytes + self.useds.bytes() + (maps + lists) as u64
    }
}
