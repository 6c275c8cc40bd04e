//! The operations of a history as a model program gets them. Their JSON is put together from the
//! recorded texts, so that numbers of any size stay unchanged.

use super::protocol::Greeting;
use checkers_core::history::absent::is_absent_read;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{EventType, History, Value};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Nothing for a failure that the program has not asked for.
pub(super) fn to_json(history: &History, op: Operation, greeting: &Greeting) -> Option<String> {
    let invoke = &history.events()[op.invoke_index()];
    let completion = op.complete_index().map(|index| &history.events()[index]);
    let (kind, result, error) = match completion.map(|event| (event.kind, event)) {
        Some((EventType::Ok, event)) => (EventType::Ok, event.value, None),
        Some((EventType::Fail, event)) if greeting.with_failures => {
            (EventType::Fail, Value::Nil, event.error)
        }
        Some((EventType::Fail, event)) if is_absent_read(event, &history.symbols) => {
            (EventType::Ok, Value::Nil, None)
        }
        Some((EventType::Fail, _)) => return None,
        _ => (EventType::Info, Value::Nil, None),
    };
    let mut json = format!(r#"{{"f":{},"key":"#, string(history.text(invoke.f)));
    push_json(&mut json, invoke.key.map_or("null", |key| history.text(key)));
    json.push_str(r#","value":"#);
    push_value(&mut json, history, invoke.value);
    json.extend([r#","type":""#, kind.as_str(), r#"","result":"#]);
    push_value(&mut json, history, result);
    if let Some(error) = error {
        let _ = write!(json, r#","error":{}"#, string(history.text(error)));
    }
    if greeting.with_process {
        let _ = write!(json, r#","process":{}"#, history.client_of(invoke.process));
    }
    if greeting.with_fields {
        push_fields(&mut json, history, op);
    }
    json.push('}');
    Some(json)
}

/// The same operation in a view.
pub(super) fn with_view(json: &str, view: &serde_json::Value) -> String {
    format!(r#"{},"view":{view}}}"#, json.strip_suffix('}').unwrap_or(json))
}

/// A field of the completion replaces that of the invocation.
fn push_fields(json: &mut String, history: &History, op: Operation) {
    let indices = [op.invoke_index()].into_iter().chain(op.complete_index());
    let fields = indices.flat_map(|index| history.assumptions.fields_of(index));
    let by_name =
        BTreeMap::from_iter(fields.filter_map(|it| Some((history.text(it.name), it.value?))));
    json.push_str(r#","fields":{"#);
    for (position, (name, value)) in by_name.into_iter().enumerate() {
        let _ = write!(json, "{}{}:", if position == 0 { "" } else { "," }, string(name));
        push_json(json, history.text(value));
    }
    json.push('}');
}

fn push_value(json: &mut String, history: &History, value: Value) {
    match value {
        Value::Interned(symbol) => push_json(json, history.text(symbol)),
        small => _ = write!(json, "{}", history.datum(small).to_json()),
    }
}

/// Text that is no JSON stands for itself.
fn push_json(json: &mut String, text: &str) {
    match serde_json::from_str::<&RawValue>(text) {
        Ok(_) => json.push_str(text),
        Err(_) => _ = write!(json, "{}", string(text)),
    }
}

fn string(text: &str) -> serde_json::Value {
    text.into()
}
