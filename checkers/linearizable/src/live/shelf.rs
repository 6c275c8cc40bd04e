//! The operations that a queue holds, and the model that knows what they mean. Both are behind
//! numbers, so that streams are judged by code that is compiled once and not for every model.

use super::super::model::{Call, Misfit, Model};
use super::super::numbers::{ClassId, Names, Numbers, StateId};
use checkers_core::history::Datum;

/// Operations by tag. The parts have numbers of their own, since each frontier forgets what it
/// needs no more; [`Numbers`] speaks of the selected part.
pub(super) trait Shelf: Numbers {
    /// Selects a part; they count from zero.
    fn select(&mut self, part: usize);

    /// Puts what was recorded of an operation on the shelf, and gives its part; nothing if it says
    /// nothing.
    ///
    /// # Errors
    /// When it is no operation of this object.
    fn read(&mut self, tag: u32, call: &Call<'_>) -> Result<Option<Option<Datum>>, Misfit>;

    /// An operation in words.
    fn text(&self, tag: u32) -> String;

    /// The bytes of the operations on the shelf.
    fn shelf_bytes(&self) -> u64;
}

/// The shelf of a model.
#[derive(Debug)]
pub(super) struct Shelved<M: Model> {
    model: M,
    initial: M::State,
    /// By tag.
    ops: Vec<Option<M::Op>>,
    parts: Vec<Names<M>>,
    part: usize,
}

impl<M: Model> Shelved<M> {
    /// Each part begins in this state.
    pub(super) fn new(model: M, initial: M::State) -> Self {
        Self { model, initial, ops: Vec::new(), parts: Vec::new(), part: 0 }
    }

    /// Puts an operation there.
    pub(super) fn put(&mut self, tag: u32, op: M::Op) {
        if tag as usize >= self.ops.len() {
            self.ops.resize(tag as usize + 1, None);
        }
        self.ops[tag as usize] = Some(op);
    }

    fn op(&self, tag: u32) -> &M::Op {
        self.ops[tag as usize].as_ref().expect("it was put there")
    }
}

impl<M: Model> Numbers for Shelved<M> {
    fn begin(&mut self) -> Vec<StateId> {
        let mut names = Names::new();
        let initial = names.state(&self.model, &self.initial);
        self.parts.truncate(self.part);
        self.parts.push(names);
        vec![initial]
    }

    fn class(&mut self, tag: u32) -> ClassId {
        let op = self.ops[tag as usize].as_ref().expect("it was put there");
        self.parts[self.part].class(op)
    }

    fn observes_only(&self, class: ClassId) -> bool {
        self.model.observes_only(self.parts[self.part].op_of(class))
    }

    fn step(&mut self, state: StateId, class: ClassId, next: &mut Vec<StateId>) {
        self.parts[self.part].step_class(&self.model, state, class, next);
    }

    fn keep(&mut self, states: &[StateId], classes: &[ClassId]) {
        self.parts[self.part].keep(&self.model, states, classes);
    }

    fn bytes(&self) -> u64 {
        self.parts[self.part].bytes()
    }
}

impl<M: Model> Shelf for Shelved<M> {
    fn select(&mut self, part: usize) {
        self.part = part;
    }

    fn read(&mut self, tag: u32, call: &Call<'_>) -> Result<Option<Option<Datum>>, Misfit> {
        let Some(op) = self.model.read(call)? else { return Ok(None) };
        let part = self.model.part(call, &op);
        self.put(tag, op);
        Ok(Some(part))
    }

    fn text(&self, tag: u32) -> String {
        self.model.op_text(self.op(tag))
    }

    fn shelf_bytes(&self) -> u64 {
        (self.ops.capacity() * size_of::<Option<M::Op>>()) as u64
    }
}
