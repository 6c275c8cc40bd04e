//! A model behind numbers. A state and an operation get a number when they are first met, so the
//! searches are plain code on small integers: compiled once, and not again for every model.
//!
//! ```text
//!   search --> Numbers         a step that is not known yet: state 7, class 3
//!                |
//!              Names           state 7 = [1, 2]     class 3 = enqueue 5
//!                |
//!              Model::step     [1, 2], enqueue 5 --> [1, 2, 5] = state 9
//! ```

use super::intern::Interner;
use super::model::{Model, Part, Timed};
use rustc_hash::FxHashMap;

/// A state that the object can be in.
pub(super) type StateId = u32;

/// Operations that are equal have one class.
pub(super) type ClassId = u32;

/// What a search asks about the model, and about operations that it knows by number.
pub(super) trait Numbers {
    /// Forgets everything, and numbers the states that the object may be in at first.
    fn begin(&mut self) -> Vec<StateId>;

    /// The class of the operation that the search calls by this number.
    fn class(&mut self, op: u32) -> ClassId;

    /// Whether operations of this class never change any state.
    fn observes_only(&self, class: ClassId) -> bool;

    /// Adds every state in which an operation of this class can leave the object.
    fn step(&mut self, state: StateId, class: ClassId, next: &mut Vec<StateId>);

    /// Forgets all but these states and classes, and numbers them anew in this order.
    fn keep(&mut self, states: &[StateId], classes: &[ClassId]);

    /// The memory in use, in bytes, as far as it is counted.
    fn bytes(&self) -> u64;
}

/// The states and the classes of a model, by number.
#[derive(Debug)]
pub(super) struct Names<M: Model> {
    states: Interner<M::State>,
    classes: Interner<M::Op>,
    scratch: Vec<M::State>,
}

impl<M: Model> Names<M> {
    pub(super) fn new() -> Self {
        Self { states: Interner::new(), classes: Interner::new(), scratch: Vec::new() }
    }

    pub(super) fn state(&mut self, model: &M, state: &M::State) -> StateId {
        self.states.intern(state, |state| (state.clone(), model.state_heap_bytes(state))).0
    }

    pub(super) fn state_of(&self, id: StateId) -> &M::State {
        self.states.get(id)
    }

    /// How many states there are.
    pub(super) fn states(&self) -> usize {
        self.states.len()
    }

    /// Forgets the states from this number on.
    pub(super) fn truncate_states(&mut self, len: usize) {
        self.states.truncate(len);
    }

    pub(super) fn class(&mut self, op: &M::Op) -> ClassId {
        self.classes.intern(op, |op| (op.clone(), 0)).0
    }

    pub(super) fn op_of(&self, class: ClassId) -> &M::Op {
        self.classes.get(class)
    }

    /// Adds every state in which an operation can leave the object.
    pub(super) fn step(&mut self, model: &M, state: StateId, op: &M::Op, next: &mut Vec<StateId>) {
        let Self { states, scratch, .. } = self;
        step(model, states, state, op, scratch, next);
    }

    /// The same for the operations of a class.
    pub(super) fn step_class(
        &mut self,
        model: &M,
        state: StateId,
        class: ClassId,
        next: &mut Vec<StateId>,
    ) {
        let Self { states, classes, scratch } = self;
        step(model, states, state, classes.get(class), scratch, next);
    }

    pub(super) fn keep_states(&mut self, model: &M, states: &[StateId]) {
        let old = std::mem::replace(&mut self.states, Interner::new());
        for state in states {
            self.state(model, old.get(*state));
        }
    }

    /// Forgets all but these, and numbers them anew in this order.
    pub(super) fn keep(&mut self, model: &M, states: &[StateId], classes: &[ClassId]) {
        self.keep_states(model, states);
        let old = std::mem::replace(&mut self.classes, Interner::new());
        for class in classes {
            self.class(old.get(*class));
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.states.bytes() + self.classes.bytes()
    }
}

fn step<M: Model>(
    model: &M,
    states: &mut Interner<M::State>,
    state: StateId,
    op: &M::Op,
    after: &mut Vec<M::State>,
    next: &mut Vec<StateId>,
) {
    model.step(states.get(state), op, after);
    for state in after.drain(..) {
        next.push(states.intern_owned(state, |state| model.state_heap_bytes(state)));
    }
}

/// A part of a history behind numbers. Its operations are called by their positions.
#[derive(Debug)]
pub(super) struct Numbered<'a, M: Model> {
    model: &'a M,
    part: &'a Part<M::Op>,
    /// The states that the object may be in at first.
    initial: &'a [M::State],
    names: Names<M>,
}

impl<'a, M: Model> Numbered<'a, M> {
    pub(super) fn new(model: &'a M, part: &'a Part<M::Op>, initial: &'a [M::State]) -> Self {
        Self { model, part, initial, names: Names::new() }
    }
}

impl<M: Model> Numbers for Numbered<'_, M> {
    fn begin(&mut self) -> Vec<StateId> {
        self.names = Names::new();
        self.initial.iter().map(|state| self.names.state(self.model, state)).collect()
    }

    fn class(&mut self, op: u32) -> ClassId {
        self.names.class(&self.part.ops[op as usize].op)
    }

    fn observes_only(&self, class: ClassId) -> bool {
        self.model.observes_only(self.names.op_of(class))
    }

    fn step(&mut self, state: StateId, class: ClassId, next: &mut Vec<StateId>) {
        self.names.step_class(self.model, state, class, next);
    }

    fn keep(&mut self, states: &[StateId], classes: &[ClassId]) {
        self.names.keep(self.model, states, classes);
    }

    fn bytes(&self) -> u64 {
        self.names.bytes()
    }
}

/// When the operations of a part began and returned.
pub(super) fn times<Op>(part: &Part<Op>) -> Vec<Timed<()>> {
    part.ops.iter().map(Timed::time).collect()
}

/// New numbers for old ones, in the order in which they are asked for.
#[derive(Debug, Default)]
pub(super) struct Renumbered {
    new: FxHashMap<u32, u32>,
    /// By new number: the old one.
    pub(super) old: Vec<u32>,
}

impl Renumbered {
    /// The new number of an old one.
    pub(super) fn number(&mut self, old: u32) -> u32 {
        *self.new.entry(old).or_insert_with(|| {
            self.old.push(old);
            self.old.len() as u32 - 1
        })
    }

    /// The new number of an old one that was asked for before.
    pub(super) fn known(&self, old: u32) -> u32 {
        self.new[&old]
    }
}
