//! Writes whose value the server completes, for example with an id or a version.
//!
//! ```text
//!   invoke write [nil 8]    ok write [1 8]    ok read [1 8]
//! ```
//!
//! A completion may also hold a status or the previous value. So it replaces the invocation's
//! value only if it contains that value, and reads show that the system stores it.

use super::pairing::Operation;
use super::quote::quote;
use super::{Datum, Event, EventType, History, Process, Symbol, Symbols, Value};
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value as Json;

/// Bounds the matching of indeterminate writes with the values that no other write explains.
const COMPARISONS_MAX: usize = 10_000_000;

/// A write whose stored value cannot be determined.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{f} was invoked with {invoked}, but the system returned {returned}, so the value that it \
     stored is ambiguous: record the stored value in the invocation, or remove what the server \
     adds from all values"
)]
#[non_exhaustive]
pub struct AmbiguousWrite {
    /// The index of its invocation.
    pub index: usize,
    f: String,
    invoked: String,
    returned: String,
}

impl AmbiguousWrite {
    fn new(index: usize, invoke: &Event, returned: &Json, symbols: &Symbols) -> Self {
        let invoked = quote(&json(symbols, invoke.value).to_string());
        let (f, returned) = (quote(symbols.text(invoke.f)), quote(&returned.to_string()));
        Self { index, f, invoked, returned }
    }
}

fn json(symbols: &Symbols, value: Value) -> Json {
    symbols.datum(value).to_json()
}

fn stores_its_value(f: &str) -> bool {
    matches!(f, "write" | "put" | "add" | "insert" | "enqueue" | "push" | "broadcast")
}

/// Whether `full` is `partial` with nils replaced or fields added.
fn fills(full: &Json, partial: &Json) -> bool {
    match (full, partial) {
        (_, Json::Null) => true,
        (Json::Array(full), Json::Array(partial)) => {
            full.len() >= partial.len() && full.iter().zip(partial).all(|(a, b)| fills(a, b))
        }
        (Json::Object(full), Json::Object(partial)) => {
            partial.iter().all(|(name, part)| full.get(name).is_some_and(|it| fills(it, part)))
        }
        _ => full == partial,
    }
}

/// Whether `full` fills `partial`, or wraps it.
fn completes(full: &Json, partial: &Json) -> bool {
    fills(full, partial)
        || full.as_array().is_some_and(|items| items.contains(partial))
        || full.as_object().is_some_and(|fields| fields.values().any(|it| it == partial))
}

/// Values by key.
type Values = FxHashMap<Option<Symbol>, FxHashSet<Json>>;

impl History {
    /// Gives each write the value that the server completed, and returns how many changed.
    /// `reads_collections` says whether a `read` lists written values or returns one of them.
    ///
    /// # Errors
    /// Reads return values from completions, but not every write can be given one.
    pub fn adopt_completed_values(
        &mut self,
        reads_collections: bool,
    ) -> Result<usize, AmbiguousWrite> {
        let adopted = self.completed_values(reads_collections)?;
        let count = adopted.len();
        for (op, value) in adopted {
            self.events[op.invoke_index()].value = self.symbols.compact(&Datum::from_json(value));
        }
        Ok(count)
    }

    fn completed_values(
        &self,
        reads_collections: bool,
    ) -> Result<Vec<(Operation, Json)>, AmbiguousWrite> {
        let mut changed: Vec<_> =
            self.writes().filter_map(|op| Some((op, self.changed_result(op)?))).collect();
        let is_completed =
            |(op, result): &(Operation, Json)| completes(result, &self.argument(*op));
        let cas = self.symbols.get("cas");
        let swaps = || self.operations().iter().copied().filter(|op| Some(op.f) == cas);
        let changed_swap =
            swaps().filter_map(|op| Some((op, self.changed_result(op)?))).find(is_completed);
        if changed.is_empty() && changed_swap.is_none() {
            return Ok(changed);
        }
        let mut unwritten = self.unwritten_results(reads_collections);
        if let Some((op, result)) = changed_swap
            && unwritten.values().any(|values| !values.is_empty())
        {
            return Err(self.ambiguous(op, &result));
        }
        let mut is_stored = false;
        for write @ (op, result) in &changed {
            if unwritten.get_mut(&self.key(*op)).is_some_and(|values| values.remove(result)) {
                if !is_completed(write) {
                    return Err(self.ambiguous(*op, result));
                }
                is_stored = true;
            }
        }
        changed.retain(is_completed);
        let Some((first, result)) = changed.first() else { return Ok(changed) };
        let refusal = self.ambiguous(*first, result);
        let recovered = self.match_indeterminate(&unwritten).ok_or_else(|| refusal.clone())?;
        if !is_stored && recovered.is_empty() {
            return Ok(recovered);
        }
        // A compare-and-set may name its values with or without what the server adds.
        if swaps().any(|op| op.outcome != EventType::Fail) {
            return Err(refusal);
        }
        changed.extend(recovered);
        Ok(changed)
    }

    /// The value that each indeterminate write was read with; nothing if one has several.
    fn match_indeterminate(&self, unwritten: &Values) -> Option<Vec<(Operation, Json)>> {
        let (mut matched, mut budget) = (Vec::new(), COMPARISONS_MAX);
        for op in self.writes().filter(|op| op.outcome == EventType::Info) {
            let Some(values) = unwritten.get(&self.key(op)) else { continue };
            budget = budget.checked_sub(values.len())?;
            let argument = self.argument(op);
            let mut candidates = values.iter().filter(|value| completes(value, &argument));
            matched.extend(candidates.next().map(|value| (op, value.clone())));
            if candidates.next().is_some() {
                return None;
            }
        }
        Some(matched)
    }

    /// The values that were read, and that no invocation has.
    fn unwritten_results(&self, reads_collections: bool) -> Values {
        let mut values = Values::default();
        for &op in self.operations().iter().filter(|op| op.outcome == EventType::Ok) {
            let is_list = match self.text(op.f) {
                "read" | "get" => reads_collections,
                "drain" => true,
                "dequeue" | "pop" | "poll" => false,
                _ => continue,
            };
            let of_key = values.entry(self.key(op)).or_default();
            match json(&self.symbols, self.events[op.complete as usize].value) {
                Json::Null => {}
                Json::Array(elements) if is_list => of_key.extend(elements),
                value => _ = of_key.insert(value),
            }
        }
        for &op in self.operations() {
            let Some(of_key) = values.get_mut(&self.key(op)) else { continue };
            match self.text(op.f) {
                "cas" => _ = of_key.remove(&self.argument(op)[1]),
                f if stores_its_value(f) => _ = of_key.remove(&self.argument(op)),
                _ => {}
            }
        }
        values
    }

    fn writes(&self) -> impl Iterator<Item = Operation> {
        self.operations().iter().copied().filter(|op| stores_its_value(self.text(op.f)))
    }

    fn changed_result(&self, op: Operation) -> Option<Json> {
        let result =
            self.events[op.complete_index().filter(|_| op.outcome == EventType::Ok)?].value;
        (result != Value::Nil && result != self.events[op.invoke_index()].value)
            .then(|| json(&self.symbols, result))
    }

    fn argument(&self, op: Operation) -> Json {
        json(&self.symbols, self.events[op.invoke_index()].value)
    }

    fn key(&self, op: Operation) -> Option<Symbol> {
        self.events[op.invoke_index()].key
    }

    fn ambiguous(&self, op: Operation, returned: &Json) -> AmbiguousWrite {
        let index = op.invoke_index();
        AmbiguousWrite::new(index, &self.events[index], returned, &self.symbols)
    }
}

/// Finds the first completed value in a stream, whose invocations cannot be corrected afterwards.
#[derive(Debug, Default)]
pub struct CompletionWatch {
    open: FxHashMap<Process, (usize, Value)>,
    first: Option<AmbiguousWrite>,
}

impl CompletionWatch {
    /// Takes the next event into account.
    #[inline]
    pub fn observe(&mut self, index: usize, event: &Event, symbols: &Symbols) {
        if self.first.is_some() || !stores_its_value(symbols.text(event.f)) {
            return;
        }
        if event.kind == EventType::Invoke {
            self.open.insert(event.process, (index, event.value));
        } else if let Some((invoked, value)) = self.open.remove(&event.process)
            && event.kind == EventType::Ok
            && ![value, Value::Nil].contains(&event.value)
        {
            let returned = json(symbols, event.value);
            self.first = completes(&returned, &json(symbols, value)).then(|| {
                AmbiguousWrite::new(invoked, &Event { value, ..*event }, &returned, symbols)
            });
        }
    }

    /// The first write whose value the server completed.
    pub fn first(&self) -> Option<&AmbiguousWrite> {
        self.first.as_ref()
    }
}
