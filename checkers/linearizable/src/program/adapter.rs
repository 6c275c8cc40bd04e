//! A model program behind the trait [`Model`], with interned states and cached transitions.

use super::ProgramModel;
use super::protocol::{self, CHARS_MAX, Description, Greeting, ModelError, Operation};
use crate::intern::Interner;
use crate::model::{Answer, Call, Misfit, Model, Part, Timed};
use checkers_core::budget::Budget;
use checkers_core::history::Datum;
use checkers_core::words::quoted;
use rayon::prelude::*;
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError};

const OPERATIONS_PER_REQUEST: usize = 256;
/// A transition with its targets, in tables that may be half empty.
const TRANSITION_BYTES: u64 = 128;

/// The number of the JSON text of a state or an operation.
pub(super) type TextId = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Op {
    pub(super) id: TextId,
    is_read_only: bool,
}

/// What the program has answered. It outlives a check, since crash states share most operations.
pub(super) struct Cache {
    texts: Interner<Arc<str>>,
    pub(super) transitions: FxHashMap<(TextId, TextId), Box<[TextId]>>,
    /// The states and operations of those that the current check has added.
    pub(super) added: Vec<(TextId, TextId)>,
}

impl Cache {
    pub(super) fn new() -> Self {
        Self { texts: Interner::new(), transitions: FxHashMap::default(), added: Vec::new() }
    }

    fn intern(&mut self, text: &str) -> TextId {
        self.texts.intern(text, |text| (text.into(), text.len() as u64 + 16)).0
    }

    pub(super) fn bytes(&self) -> u64 {
        self.texts.bytes() + self.transitions.len() as u64 * TRANSITION_BYTES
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
    /// Set once some step has led to another state.
    pub(super) has_changed: OnceLock<()>,
}

impl Adapter<'_> {
    pub(super) fn cache(&self) -> MutexGuard<'_, Cache> {
        self.program.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn text(&self, id: TextId) -> Arc<str> {
        Arc::clone(self.cache().texts.get(id))
    }

    pub(super) fn operation(&self, id: TextId) -> Operation {
        serde_json::from_str(&self.text(id)).unwrap_or_default()
    }

    pub(super) fn fail_at(&self, state: TextId, op: TextId, error: ModelError) {
        let op = quoted(&self.operation(op).to_string(), CHARS_MAX);
        let request = format!("`{op}` in the state {}", quoted(&self.text(state), CHARS_MAX));
        let _ = self.failure.set((error, request));
    }

    /// Splits the operations by the partition keys and the views of the program.
    pub(super) fn partition(&self, whole: &Part<Op>) -> Vec<Part<Op>> {
        let ids = Vec::from_iter(whole.ops.iter().map(|it| it.op.id));
        let descriptions: Vec<_> =
            ids.par_chunks(OPERATIONS_PER_REQUEST).flat_map_iter(|it| self.describe(it)).collect();
        let (mut parts, mut numbers) = (Vec::new(), FxHashMap::default());
        for (mut timed, description) in whole.ops.iter().copied().zip(descriptions) {
            timed.op.is_read_only = description.read_only.unwrap_or(timed.op.is_read_only);
            if timed.op.is_read_only && timed.is_optional() {
                continue;
            }
            let of_views = description.views.into_iter().map(|view| {
                let text =
                    Operation { view: Some(view.clone()), ..self.operation(timed.op.id) }.to_text();
                ((true, view), Op { id: self.cache().intern(&text), ..timed.op })
            });
            for (group, op) in of_views.chain([((false, description.partition), timed.op)]) {
                let number =
                    *numbers.entry(group).or_insert_with_key(|(_, key): &(bool, Value)| {
                        let name = (!key.is_null()).then(|| quoted(&key.to_string(), CHARS_MAX));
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
            let first = quoted(&self.operation(ops[0]).to_string(), CHARS_MAX);
            let _ = self
                .failure
                .set((error, format!("the description of the operations from `{first}` on")));
            Vec::new()
        })
    }

    fn ask(&self, state: TextId, op: Op) -> Result<Box<[TextId]>, ModelError> {
        if self.budget.stopped() {
            return Err(ModelError::OutOfTime);
        }
        let before = self.text(state);
        let states = protocol::step(&*self.program.transport, &before, &self.text(op.id))?;
        if op.is_read_only && states.iter().any(|it| !protocol::is_same_state(&before, it.get())) {
            return Err(ModelError::ChangedByRead);
        }
        let mut cache = self.cache();
        if cache.bytes() > self.budget.bytes_max {
            return Err(ModelError::TooManyStates(self.budget.bytes_max >> 20));
        }
        let targets = states
            .iter()
            .map(|it| if op.is_read_only { state } else { cache.intern(it.get()) })
            .collect();
        cache.added.push((state, op.id));
        Ok(cache.transitions.entry((state, op.id)).or_insert(targets).clone())
    }
}

impl Model for Adapter<'_> {
    type Op = Op;
    type State = TextId;

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, Misfit> {
        let (outcome, result, error) = match &call.answer {
            Answer::Ok(result) => ("ok", result.to_json(), None),
            Answer::Unknown => ("info", Value::Null, None),
            Answer::Fail(error) if self.greeting.with_failures => ("fail", Value::Null, *error),
            Answer::Fail(_) => return Ok(None),
        };
        let operation = Operation {
            f: call.f.to_owned(),
            key: call.key.map(Datum::to_json).unwrap_or_default(),
            value: call.argument.to_json(),
            outcome: outcome.to_owned(),
            result,
            error: error.map(str::to_owned),
            process: call.process.number().filter(|_| self.greeting.with_process),
            view: None,
        };
        let is_read_only = self.program.declared.read_only.contains(&operation.f);
        Ok(Some(Op { id: self.cache().intern(&operation.to_text()), is_read_only }))
    }

    fn initial(&self) -> TextId {
        self.cache().intern(self.greeting.initial.get())
    }

    fn step(&self, state: &TextId, op: &Op, next: &mut Vec<TextId>) {
        let known = self.cache().transitions.get(&(*state, op.id)).cloned();
        match known.map(Ok).or_else(|| self.failure.get().is_none().then(|| self.ask(*state, *op)))
        {
            // The program has described the same operation in two ways.
            Some(Ok(targets)) if op.is_read_only && targets.iter().any(|it| it != state) => {
                self.fail_at(*state, op.id, ModelError::Nondeterministic);
            }
            Some(Ok(targets)) => {
                if targets.iter().any(|it| it != state) {
                    let _ = self.has_changed.set(());
                }
                next.extend(targets);
            }
            Some(Err(error)) => self.fail_at(*state, op.id, error),
            None => {}
        }
    }

    /// Keys are independent only if the program says so, in [`Self::partition`].
    fn part(&self, _: &Call<'_>, _: &Op) -> Option<Datum> {
        None
    }

    fn observes_only(&self, op: &Op) -> bool {
        op.is_read_only
    }

    fn op_text(&self, op: &Op) -> String {
        self.operation(op.id).to_string()
    }

    fn state_text(&self, state: &TextId) -> String {
        self.text(*state).to_string()
    }
}
