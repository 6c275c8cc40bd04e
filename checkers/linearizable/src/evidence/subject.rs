//! The part that a contradiction is looked for in. Its model is behind numbers, so that what looks
//! for evidence is compiled once and not again for every model.

use super::super::engine::{Found, Limits};
use super::super::frontier;
use super::super::model::{Model, Monitored, Part, Timed};
use super::super::numbers::{Names, StateId};
use super::case::{INITIAL, Piece};
use checkers_core::history::Datum;

/// A part of a history with its model.
pub(in super::super) trait Subject {
    /// The key as JSON text, when there is one.
    fn name(&self) -> Option<&str>;

    /// How many operations there are. They are known by their positions, in order of invocation.
    fn ops(&self) -> usize;

    /// When an operation began and returned.
    fn time(&self, op: usize) -> Timed<()>;

    /// Whether an operation never changes any state.
    fn observes_only(&self, op: usize) -> bool;

    /// The group that an operation can be taken out with.
    fn group(&self, op: usize) -> Option<Datum>;

    /// Adds every state in which an operation can leave the object.
    fn step(&mut self, state: StateId, op: usize, next: &mut Vec<StateId>);

    /// How many states have a number.
    fn states(&self) -> usize;

    /// Forgets the states from this number on.
    fn truncate_states(&mut self, len: usize);

    /// Forgets all but these states, and numbers them anew in this order. The first is [`INITIAL`].
    fn keep_states(&mut self, states: &[StateId]);

    /// What the model's own procedure says of these operations.
    fn monitor(&self, pieces: &[Piece]) -> Monitored;

    /// Whether these operations have an order that begins in one of these states.
    fn search(&self, pieces: &[Piece], initials: &[StateId], limits: &Limits<'_>) -> Found;

    /// An operation in words.
    fn op_text(&self, op: usize) -> String;

    /// A state in words.
    fn state_text(&self, state: StateId) -> String;
}

/// A part behind numbers.
#[derive(Debug)]
pub(in super::super) struct Named<'a, M: Model> {
    model: &'a M,
    part: &'a Part<M::Op>,
    names: Names<M>,
}

impl<'a, M: Model> Named<'a, M> {
    pub(in super::super) fn new(model: &'a M, part: &'a Part<M::Op>) -> Self {
        let mut names = Names::new();
        let initial = names.state(model, &model.initial());
        assert_eq!(initial, INITIAL, "it is the first state that is met");
        Self { model, part, names }
    }

    /// A state behind its number.
    #[cfg(test)]
    pub(super) fn state_of(&self, state: StateId) -> &M::State {
        self.names.state_of(state)
    }

    fn reduced(&self, pieces: &[Piece]) -> Part<M::Op> {
        let op = |piece: &Piece| Timed { ret: piece.ret, ..self.part.ops[piece.at].clone() };
        Part { name: self.part.name.clone(), ops: pieces.iter().map(op).collect() }
    }
}

impl<M: Model> Subject for Named<'_, M> {
    fn name(&self) -> Option<&str> {
        self.part.name.as_deref()
    }

    fn ops(&self) -> usize {
        self.part.ops.len()
    }

    fn time(&self, op: usize) -> Timed<()> {
        self.part.ops[op].time()
    }

    fn observes_only(&self, op: usize) -> bool {
        self.model.observes_only(&self.part.ops[op].op)
    }

    fn group(&self, op: usize) -> Option<Datum> {
        self.model.group(&self.part.ops[op].op)
    }

    fn step(&mut self, state: StateId, op: usize, next: &mut Vec<StateId>) {
        self.names.step(self.model, state, &self.part.ops[op].op, next);
    }

    fn states(&self) -> usize {
        self.names.states()
    }

    fn truncate_states(&mut self, len: usize) {
        self.names.truncate_states(len);
    }

    fn keep_states(&mut self, states: &[StateId]) {
        self.names.keep_states(self.model, states);
    }

    fn monitor(&self, pieces: &[Piece]) -> Monitored {
        self.model.monitor(&self.reduced(pieces))
    }

    fn search(&self, pieces: &[Piece], initials: &[StateId], limits: &Limits<'_>) -> Found {
        let initials: Vec<M::State> =
            initials.iter().map(|state| self.names.state_of(*state).clone()).collect();
        frontier::search(self.model, &self.reduced(pieces), &initials, limits)
    }

    fn op_text(&self, op: usize) -> String {
        self.model.op_text(&self.part.ops[op].op)
    }

    fn state_text(&self, state: StateId) -> String {
        self.model.state_text(self.names.state_of(state))
    }
}
