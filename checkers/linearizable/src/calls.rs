//! From events to the parts of a model's history.

use super::engine::NEVER;
use super::model::{Answer, Call, Misfit, Model, Part, Timed};
use super::semantics::{Open, Semantics};
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History, Symbol, Value};
use rustc_hash::FxHashMap;
use std::collections::hash_map::Entry;

/// Why a history is none of an object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unfit {
    /// This operation is none of the object's.
    #[error("event {index}: {problem}")]
    Operation {
        /// The index of its invocation.
        index: usize,
        /// What was expected.
        problem: String,
    },
    /// The object cannot hold this at first.
    #[error("the initial value: expected {0}")]
    Initial(&'static str),
    /// No operation says anything.
    #[error("the history has no operation to check")]
    Nothing,
}

impl From<Misfit> for Unfit {
    fn from(misfit: Misfit) -> Self {
        let (Misfit::Function(expected) | Misfit::Shape(expected)) = misfit;
        Self::Initial(expected)
    }
}

/// A history by parts.
#[derive(Debug)]
pub(super) struct Calls<Op> {
    /// In order of the part's first operation.
    pub(super) parts: Vec<Part<Op>>,
    /// Indeterminate operations, also those that cannot matter.
    pub(super) indeterminate: usize,
}

impl<Op> Calls<Op> {
    /// Operations that certainly happened, indeterminate ones, and those of them that matter.
    pub(super) fn counts(&self) -> [usize; 3] {
        let ops = || self.parts.iter().flat_map(|part| &part.ops);
        let optional = ops().filter(|op| op.is_optional()).count();
        [ops().count() - optional, self.indeterminate, optional]
    }
}

/// Reads a history as one of this model; an error says which operation is none of it.
pub(super) fn read<M: Model>(
    history: &History,
    model: &M,
    semantics: &Semantics,
) -> Result<Calls<M::Op>, Unfit> {
    let mut reader = Reader { model, read: None, parts: Vec::new() };
    let indeterminate = each_call(history, semantics, &mut reader)?;
    if reader.parts.is_empty() {
        return Err(Unfit::Nothing);
    }
    Ok(Calls { parts: reader.parts, indeterminate })
}

/// Reads the operations of one key, for a model whose parts are its keys. `shortcut` reads the
/// acknowledged operations that need no [`Call`], from the function, the argument and the result.
pub(super) fn read_key<M: Model>(
    history: &History,
    model: &M,
    semantics: &Semantics,
    key: Option<&Datum>,
    operations: &[Operation],
    shortcut: impl Fn(&str, Value, Value) -> Option<M::Op>,
) -> Result<Part<M::Op>, Unfit> {
    let mut ops = Vec::with_capacity(operations.len());
    let batches = operations.chunks(PREFETCHED_OPERATIONS);
    for &operation in batches.inspect(|batch| prefetch(history, batch)).flatten() {
        let (f, value) =
            (history.text(operation.f()), |index: usize| history.events()[index].value);
        let acknowledged =
            operation.complete_index().filter(|_| operation.outcome(history) == EventType::Ok);
        let op = match acknowledged
            .and_then(|index| shortcut(f, value(operation.invoke_index()), value(index)))
        {
            None => model
                .read(&call(history, operation, key))
                .map_err(|misfit| complaint(operation.invoke_index(), f, &misfit))?,
            op => op,
        };
        let Timed { invoke, ret, info, .. } = time(history, operation);
        if ret != NEVER || semantics.open != Open::NeverHappened {
            ops.extend(op.map(|op| Timed { op, invoke, ret, info }));
        }
    }
    Ok(Part { name: key.map(|key| key.to_json().to_string()), ops })
}

const PREFETCHED_OPERATIONS: usize = 64;

/// The events and values of a key are scattered. In short loops, their cache misses overlap.
fn prefetch(history: &History, operations: &[Operation]) {
    let indices = operations.iter().flat_map(|operation| {
        [operation.invoke_index(), operation.complete_index().unwrap_or_default()]
    });
    let mut places = [0; 2 * PREFETCHED_OPERATIONS];
    for (place, index) in places.iter_mut().zip(indices) {
        let event = &history.events()[index];
        *place = (if let Value::Interned(symbol) = event.value { symbol } else { event.f }).place();
    }
    history.symbols.prefetch_texts(&mut places);
}

/// What a model makes of recorded operations, one after another.
trait ReadCalls {
    /// Whether an operation says anything.
    fn read(&mut self, call: &Call<'_>) -> Result<bool, Misfit>;

    /// The part of the operation that was read last.
    fn part(&self, call: &Call<'_>) -> Option<Datum>;

    /// Puts it into the part of this number; a new part has the next number.
    fn put(&mut self, number: usize, part: Option<&Datum>, time: Timed<()>);
}

struct Reader<'a, M: Model> {
    model: &'a M,
    read: Option<M::Op>,
    parts: Vec<Part<M::Op>>,
}

impl<M: Model> ReadCalls for Reader<'_, M> {
    fn read(&mut self, call: &Call<'_>) -> Result<bool, Misfit> {
        self.read = self.model.read(call)?;
        Ok(self.read.is_some())
    }

    fn part(&self, call: &Call<'_>) -> Option<Datum> {
        self.read.as_ref().and_then(|op| self.model.part(call, op))
    }

    fn put(&mut self, number: usize, part: Option<&Datum>, time: Timed<()>) {
        if number == self.parts.len() {
            let name = part.map(|part| part.to_json().to_string());
            self.parts.push(Part { name, ops: Vec::new() });
        }
        let Timed { invoke, ret, info, .. } = time;
        self.parts[number].ops.extend(self.read.take().map(|op| Timed { op, invoke, ret, info }));
    }
}

/// Shows every operation of a history; gives how many are indeterminate.
fn each_call(
    history: &History,
    semantics: &Semantics,
    reader: &mut dyn ReadCalls,
) -> Result<usize, Unfit> {
    let mut indeterminate = 0;
    let mut numbers: FxHashMap<Option<Datum>, usize> = FxHashMap::default();
    let mut keys: FxHashMap<Symbol, Datum> = FxHashMap::default();
    for &operation in history.operations() {
        let invoke = &history.events()[operation.invoke_index()];
        let key = invoke.key.map(|symbol| {
            &*keys.entry(symbol).or_insert_with(|| Datum::from_json_text(history.text(symbol)))
        });
        let call = call(history, operation, key);
        let open = operation.outcome(history) == EventType::Info;
        indeterminate += usize::from(open);
        let says = reader
            .read(&call)
            .map_err(|misfit| complaint(operation.invoke_index(), call.f, &misfit))?;
        if !says || open && semantics.open == Open::NeverHappened {
            continue;
        }
        let (part, time) = (reader.part(&call), time(history, operation));
        let next = numbers.len();
        match numbers.entry(part) {
            Entry::Occupied(known) => reader.put(*known.get(), None, time),
            Entry::Vacant(new) => {
                reader.put(next, new.key().as_ref(), time);
                new.insert(next);
            }
        }
    }
    Ok(indeterminate)
}

fn call<'a>(history: &'a History, operation: Operation, key: Option<&'a Datum>) -> Call<'a> {
    let invoke = &history.events()[operation.invoke_index()];
    let complete = operation.complete_index().map(|index| &history.events()[index]);
    let is_read = matches!(history.text(invoke.f), "read" | "get" | "contains" | "count");
    let open = |index| is_read && history.leaves_open(index);
    let answer = match complete.map(|event| (event.kind, event)) {
        Some((EventType::Ok, _)) if operation.complete_index().is_some_and(open) => Answer::Unknown,
        Some((EventType::Ok, event)) => Answer::Ok(history.datum(event.value)),
        Some((EventType::Fail, event)) => Answer::Fail(event.error.map(|e| history.text(e))),
        _ => Answer::Unknown,
    };
    Call {
        process: history.client_of(invoke.process),
        f: history.text(invoke.f),
        key,
        argument: history.datum(invoke.value),
        answer,
    }
}

pub(super) fn time(history: &History, operation: Operation) -> Timed<()> {
    let at = operation.complete_index().map_or(NEVER, |index| index as u32);
    let open = operation.outcome(history) == EventType::Info;
    let (ret, info) = if open { (NEVER, at) } else { (at, NEVER) };
    Timed { op: (), invoke: operation.invoke_index() as u32, ret, info }
}

/// What is wrong with the operation that was invoked there.
pub(super) fn complaint(index: usize, f: &str, misfit: &Misfit) -> Unfit {
    let problem = match misfit {
        Misfit::Function(known) => {
            format!("{f:?} is not an operation of this model, which supports {known}")
        }
        Misfit::Shape(expected) => format!("{f}: expected {expected}"),
    };
    Unfit::Operation { index, problem }
}
