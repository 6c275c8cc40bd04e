//! A model program behind the trait [`Model`], with interned states and cached transitions.

use super::protocol::{self, CHARS_MAX, Description, Greeting, ModelError, Operation, Successors};
use super::{ProgramModel, operations};
use crate::calls;
use crate::intern::Interner;
use crate::model::{Call, Misfit, Model, Part, Timed};
use checkers_core::budget::Budget;
use checkers_core::history::{Datum, EventType, History, pairing};
use checkers_core::words::quoted;
use parking_lot::MutexGuard;
use rayon::prelude::*;
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::sync::{Arc, OnceLock};

const OPERATIONS_PER_REQUEST: usize = 256;
/// So many are written as JSON at once, on all cores.
const OPERATIONS_PER_BATCH: usize = 8192;
/// A transition with its targets, in tables that may be half empty.
const TRANSITION_BYTES: u64 = 128;

/// The number of the JSON text of a state or an operation.
pub(super) type TextId = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Op {
    pub(super) id: TextId,
    is_read_only: bool,
    is_indeterminate: bool,
}

/// What the program has answered. It outlives a check, since crash states share most operations.
pub(super) struct Cache {
    texts: Interner<Arc<str>>,
    /// Of all transitions.
    targets: u64,
    pub(super) transitions: FxHashMap<(TextId, TextId), Box<[TextId]>>,
    /// The states and operations of those that the current check has added.
    pub(super) added: Vec<(TextId, TextId)>,
    /// Why the program has rejected an operation in a state, where it has said so.
    pub(super) reasons: FxHashMap<(TextId, TextId), TextId>,
}

impl Cache {
    pub(super) fn new() -> Self {
        let (transitions, added, reasons) = Default::default();
        Self { texts: Interner::new(), transitions, added, reasons, targets: 0 }
    }

    fn intern(&mut self, text: &str) -> TextId {
        self.texts.intern(text, |text| (text.into(), text.len() as u64 + 16)).0
    }

    /// Returns the targets of the transition. The first answer for it stands.
    fn add(
        &mut self,
        state: TextId,
        op: Op,
        Successors { states, why }: Successors,
        budget: &Budget<'_>,
    ) -> Result<&[TextId], ModelError> {
        let before = self.texts.get(state);
        if op.is_read_only && states.iter().any(|it| !protocol::is_same_state(before, it.get())) {
            return Err(ModelError::ChangedByRead);
        }
        if self.bytes() > budget.bytes_max {
            return Err(ModelError::TooManyStates(budget.bytes_max >> 20));
        }
        let targets: Box<[TextId]> = states
            .iter()
            .map(|it| if op.is_read_only { state } else { self.intern(it.get()) })
            .collect();
        if let Some(why) = why.map(|why| self.intern(&why)) {
            self.reasons.insert((state, op.id), why);
        }
        Ok(self.transitions.entry((state, op.id)).or_insert_with(|| {
            self.targets += targets.len() as u64;
            self.added.push((state, op.id));
            targets
        }))
    }

    pub(super) fn bytes(&self) -> u64 {
        let entries = (self.transitions.len() + self.reasons.len()) as u64;
        self.texts.bytes() + entries * TRANSITION_BYTES + self.targets * size_of::<TextId>() as u64
    }
}

/// The model during one check.
pub(super) struct Adapter<'a> {
    pub(super) program: &'a ProgramModel,
    pub(super) greeting: Greeting,
    pub(super) budget: &'a Budget<'a>,
    /// The first error, and what the program was asked. From then on no new step is possible, so
    /// every search ends soon, and its result means nothing.
    pub(super) failure: OnceLock<(ModelError, String)>,
    /// The first other state that some step has led to.
    pub(super) changed_state: OnceLock<TextId>,
    /// Set once some state has contradicted a recorded result.
    pub(super) has_rejected: OnceLock<()>,
}

impl Adapter<'_> {
    pub(super) fn cache(&self) -> MutexGuard<'_, Cache> {
        self.program.cache.lock()
    }

    pub(super) fn text(&self, id: TextId) -> Arc<str> {
        Arc::clone(self.cache().texts.get(id))
    }

    pub(super) fn operation(&self, id: TextId) -> Operation {
        serde_json::from_str(&self.text(id)).unwrap_or_default()
    }

    pub(super) fn fail_at(&self, state: TextId, op: TextId, error: ModelError) {
        let _ = self.failure.set((error, self.request_in_words(state, op)));
    }

    fn request_in_words(&self, state: TextId, op: TextId) -> String {
        let op = quoted(&protocol::in_words(&self.text(op)), CHARS_MAX);
        format!("`{op}` in the state {}", quoted(&self.text(state), CHARS_MAX))
    }

    /// The operations that the program gets, in the order of their invocations.
    pub(super) fn read_operations(&self, history: &History) -> Vec<Timed<Op>> {
        let to_json = |&op| Some((op, operations::to_json(history, op, &self.greeting)?));
        let texts = history.operations().chunks(OPERATIONS_PER_BATCH).flat_map(|batch| {
            batch
                .par_iter()
                .with_min_len(OPERATIONS_PER_REQUEST)
                .filter_map(to_json)
                .collect::<Vec<_>>()
        });
        let read = |(op, json): (pairing::Operation, String)| {
            let id = self.cache().intern(&json);
            let is_read_only =
                self.program.declared.read_only.iter().any(|f| f == history.text(op.f()));
            let is_indeterminate = op.outcome(history) == EventType::Info;
            let Timed { invoke, ret, info, .. } = calls::time(history, op);
            Timed { op: Op { id, is_read_only, is_indeterminate }, invoke, ret, info }
        };
        texts.map(read).collect()
    }

    /// Splits the operations by their independent keys, and then by the partition keys and the
    /// views of the program.
    pub(super) fn partition(&self, history: &History, all: &[Timed<Op>]) -> Vec<Part<Op>> {
        let ids = Vec::from_iter(all.iter().map(|it| it.op.id));
        let descriptions: Vec<_> =
            ids.par_chunks(OPERATIONS_PER_REQUEST).flat_map_iter(|it| self.describe(it)).collect();
        let (mut parts, mut numbers) = (Vec::new(), FxHashMap::default());
        for (mut timed, description) in all.iter().copied().zip(descriptions) {
            timed.op.is_read_only = description.read_only.unwrap_or(timed.op.is_read_only);
            if timed.op.is_read_only && timed.is_optional() {
                continue;
            }
            let of_views = description.views.into_iter().map(|view| {
                let text = operations::with_view(&self.text(timed.op.id), &view);
                ((true, view), Op { id: self.cache().intern(&text), ..timed.op })
            });
            let key = history.events()[timed.invoke as usize].key;
            let key = key.filter(|_| self.program.declared.has_independent_keys);
            let key = key.map(|key| history.assumptions.key_parts.get(&key).map_or(key, |it| it.0));
            for (group, op) in of_views.chain([((false, description.partition), timed.op)]) {
                let number = *numbers.entry((key, group)).or_insert_with_key(|(_, (_, inner))| {
                    let name = part_name(key.map(|key| history.text(key)), inner);
                    parts.push(Part { name, ops: Vec::<Timed<Op>>::new() });
                    parts.len() - 1
                });
                let ops = &mut parts[number].ops;
                if ops.last().is_none_or(|last| last.invoke != timed.invoke) {
                    ops.push(Timed { op, ..timed });
                }
            }
            if self.cache().bytes() > self.budget.bytes_max {
                self.fail_at(
                    self.initial(),
                    timed.op.id,
                    ModelError::TooManyStates(self.budget.bytes_max >> 20),
                );
                break;
            }
        }
        parts
    }

    fn describe(&self, ops: &[TextId]) -> Vec<Description> {
        if !self.greeting.describe || self.failure.get().is_some() {
            return vec![Description::default(); ops.len()];
        }
        let texts = Vec::from_iter(ops.iter().map(|id| self.text(*id)));
        let described = match self.budget.stopped() {
            true => Err(ModelError::OutOfTime),
            false => protocol::describe(&*self.program.transport, &texts),
        };
        described.unwrap_or_else(|error| {
            let first = quoted(&protocol::in_words(&self.text(ops[0])), CHARS_MAX);
            let _ = self
                .failure
                .set((error, format!("the description of the operations from `{first}` on")));
            Vec::new()
        })
    }

    fn ask(&self, state: TextId, op: Op, next: &mut Vec<TextId>) -> Result<(), ModelError> {
        if self.budget.stopped() {
            return Err(ModelError::OutOfTime);
        }
        let (before, text) = (self.text(state), self.text(op.id));
        let answer = protocol::step(&*self.program.transport, &before, &text)?;
        self.cache().add(state, op, answer, self.budget).map(|targets| next.extend(targets))
    }

    pub(super) fn is_cached(&self, state: TextId, op: Op) -> bool {
        self.cache().transitions.contains_key(&(state, op.id))
    }

    /// Caches the steps of these operations, one after the other, as far as each has exactly one
    /// next state. Returns how many the program has answered.
    pub(super) fn prefetch(&self, mut state: TextId, ops: &[Op]) -> usize {
        if self.failure.get().is_some() || self.budget.stopped() {
            return 0;
        }
        let request = {
            let cache = self.cache();
            let texts = ops.iter().map(|op| &**cache.texts.get(op.id));
            protocol::StepsRequest::new(cache.texts.get(state), texts)
        };
        let answers = request.send(&*self.program.transport).unwrap_or_else(|error| {
            let later = format!(", and for up to {} later operations", ops.len() - 1);
            let _ = self.failure.set((error, self.request_in_words(state, ops[0].id) + &later));
            Vec::new()
        });
        let (count, mut cache) = (answers.len(), self.cache());
        for (&op, answer) in ops.iter().zip(answers) {
            // The search reports an error if it gets to that step.
            let Ok(&[next]) = cache.add(state, op, answer, self.budget) else { break };
            state = next;
        }
        count
    }
}

fn part_name(independent_key: Option<&str>, partition: &Value) -> Option<String> {
    let name = match (independent_key, partition) {
        (None, Value::Null) => return None,
        (None, partition) => partition.to_string(),
        (Some(key), Value::Null) => key.to_owned(),
        (Some(key), partition) => format!("[{key},{partition}]"),
    };
    Some(quoted(&name, CHARS_MAX))
}

impl Model for Adapter<'_> {
    type Op = Op;
    type State = TextId;

    /// A [`Call`] has parsed values and lacks the other fields, so [`Self::read_operations`] reads.
    fn read(&self, _: &Call<'_>) -> Result<Option<Op>, Misfit> {
        Err(Misfit::Shape("an operation of a recorded history"))
    }

    fn initial(&self) -> TextId {
        self.cache().intern(self.greeting.initial.get())
    }

    fn step(&self, state: &TextId, op: &Op, next: &mut Vec<TextId>) {
        // One cached transition can have so many targets that the search would overrun its time.
        if self.budget.stopped() {
            if self.failure.get().is_none() {
                self.fail_at(*state, op.id, ModelError::OutOfTime);
            }
            return;
        }
        let first = next.len();
        let known = self.cache().transitions.get(&(*state, op.id)).map(|it| next.extend(it));
        if known.is_none() {
            if self.failure.get().is_some() {
                return;
            }
            if let Err(error) = self.ask(*state, *op, next) {
                return self.fail_at(*state, op.id, error);
            }
        }
        match next[first..].iter().find(|it| *it != state) {
            // The program has described the same operation in two ways.
            Some(_) if op.is_read_only => {
                next.truncate(first);
                self.fail_at(*state, op.id, ModelError::Nondeterministic);
            }
            Some(changed) => _ = self.changed_state.get_or_init(|| *changed),
            None if next.len() == first && !op.is_indeterminate => {
                self.has_rejected.get_or_init(|| ());
            }
            None => {}
        }
    }

    /// Keys are independent only if the program or the user says so, in [`Self::partition`].
    fn part(&self, _: &Call<'_>, _: &Op) -> Option<Datum> {
        None
    }

    fn observes_only(&self, op: &Op) -> bool {
        op.is_read_only
    }

    fn op_text(&self, op: &Op) -> String {
        protocol::in_words(&self.text(op.id))
    }

    fn state_text(&self, state: &TextId) -> String {
        self.text(*state).to_string()
    }
}
