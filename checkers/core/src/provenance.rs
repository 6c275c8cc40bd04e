//! Where a value came from that no order explains: the operation that is said to have failed.
//!
//! Clients that log a timeout as `fail` make every value that was written all the same look as if
//! nobody had written it. Whoever is shown that write sees at once what is wrong.

use crate::history::pairing::Operation;
use crate::history::{Datum, EventType, History, Symbol, Value};
use crate::verdict::{Evidence, OrderEvidence};
use crate::words::{quoted, shortened};
use rustc_hash::FxHashMap;

/// The end of a sentence about a number that came back as text, or the reverse.
pub const TEXT_IS_NO_NUMBER: &str = "but a string is not equal to a number";

/// The most that is quoted of an error, in characters.
const ERROR_CHARS_MAX: usize = 60;

/// The `write` of this value that was answered `fail`, or the `cas` to it, if there is one; of
/// another object whatever puts the value there.
pub fn failed_write(history: &History, key: Option<Symbol>, value: &Datum) -> Option<Operation> {
    failed_write_before(history, key, value, usize::MAX)
}

/// The same among those that began before this event. No later one can explain its result.
pub fn failed_write_before(
    history: &History,
    key: Option<Symbol>,
    value: &Datum,
    index: usize,
) -> Option<Operation> {
    let [cas, read] = ["cas", "read"].map(|f| history.symbols.get(f));
    history.operations().iter().copied().take_while(|it| it.invoke_index() < index).find(
        |operation| {
            let invoke = &history.events()[operation.invoke_index()];
            let set = || match Some(invoke.f) {
                f if f == read => None,
                f if f == cas => second(history, invoke.value),
                _ => Some(history.datum(invoke.value)),
            };
            invoke.key == key
                && operation.outcome(history) == EventType::Fail
                && set().as_ref() == Some(value)
        },
    )
}

fn second(history: &History, pair: Value) -> Option<Datum> {
    let serde_json::Value::Array(pair) = history.datum(pair).to_json() else { return None };
    let [_, to] = <[_; 2]>::try_from(pair).ok()?;
    Some(Datum::from_json(to))
}

/// What is to be said of such a write: which event says that it failed, and what is wrong with it.
pub fn failed_in_words(history: &History, operation: Operation) -> String {
    let index = operation.complete_index().expect("what failed has ended");
    let event = &history.events()[index];
    let f = quoted(history.text(event.f), ERROR_CHARS_MAX);
    let error = event.error.map_or_else(String::new, |error| {
        format!(" ({})", shortened(history.text(error), ERROR_CHARS_MAX))
    });
    format!(
        "event {index} records its {f} as failed{error}; an operation that timed out may have \
         taken effect and must be recorded as info"
    )
}

/// The operation that is said to have failed, where evidence is one operation alone: what that one
/// found or named, nobody else can have put there.
pub fn behind(evidence: &OrderEvidence, history: &History) -> Option<Operation> {
    let [alone] = &evidence.ops[..] else { return None };
    let indices = [alone.complete_index, Some(alone.invoke_index)];
    let named = indices.into_iter().flatten().map(|index| &history.events()[index]);
    let key = history.events()[alone.invoke_index].key;
    let end = alone.complete_index.unwrap_or(usize::MAX);
    named
        .filter(|event| event.value != Value::Nil)
        .find_map(|event| failed_write_before(history, key, &history.datum(event.value), end))
}

/// Adds it to the sentence of a model that does not know of it.
pub fn explain(evidence: &mut OrderEvidence, history: &History) {
    if let Some(operation) = behind(evidence, history) {
        evidence.sentence += &format!("; {}", failed_in_words(history, operation));
    }
}

/// The number that this text spells, or the text that spells this number.
pub fn of_other_type(value: &Datum) -> Option<Datum> {
    match value.to_json() {
        serde_json::Value::Number(number) => Some(Datum::from_json(number.to_string().into())),
        serde_json::Value::String(text) => {
            Some(Datum::from_json(text.trim().parse::<serde_json::Number>().ok()?.into()))
        }
        _ => None,
    }
}

/// Names the operation that was given a number which the evidence shows as text, or the reverse.
pub fn type_mismatch(evidence: &Evidence, history: &History) -> Option<String> {
    let compact = |datum: &Datum| match datum {
        Datum::Int(number) => Some(Value::Int(*number)),
        other => history.symbols.get(&other.to_json().to_string()).map(Value::Interned),
    };
    // By what may have been written: what was returned in its place.
    let mut suspects: FxHashMap<Value, Datum> = FxHashMap::default();
    for index in evidence.ops().iter().filter_map(|op| op.complete_index) {
        let results = match history.datum(history.events().get(index)?.value).to_json() {
            serde_json::Value::Array(elements) => elements,
            single => vec![single],
        };
        for result in results.into_iter().map(Datum::from_json) {
            suspects
                .extend(of_other_type(&result).and_then(|twin| compact(&twin)).zip(Some(result)));
        }
    }
    let invokes = || history.operations().iter().map(|op| &history.events()[op.invoke_index()]);
    let write = invokes().find(|event| suspects.contains_key(&event.value))?;
    let result = &suspects[&write.value];
    if compact(result).is_some_and(|result| invokes().any(|event| event.value == result)) {
        return None;
    }
    let write = format!("{} {}", history.text(write.f), history.datum(write.value));
    let [result, write] = [result.to_string(), write].map(|text| quoted(&text, ERROR_CHARS_MAX));
    Some(format!("{result} was returned; the history has {write}, {TEXT_IS_NO_NUMBER}"))
}
