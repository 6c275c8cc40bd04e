//! The values that each operation can return, checked to any depth. Pure.
//!
//! Workloads write only integers, which many servers return as text. Where a collection is
//! expected, `null` is the empty one, because that is how Go encodes it.

use checkers_core::ranges::{BATCH, SCAN};
use checkers_core::watch::{COMPACT, DELETE, GET, GRANT, KEEP_ALIVE, PUT, REVISION, WATCH};
use serde_json::{Map, Value, json};
use targets_core::interfaces::Interface;

/// The value as the history records it, or the part of it that the operation cannot return.
pub(super) type Checked<'a> = Result<Value, &'a Value>;

/// Whether a function has a result; the others complete with their argument.
pub(super) fn has_result(f: &str) -> bool {
    ![
        "write",
        "cas",
        "add",
        "enqueue",
        "renew",
        "release",
        "transfer",
        "vote",
        "broadcast",
        COMPACT,
        BATCH,
    ]
    .contains(&f)
}

/// Whether a correct result can be of any length.
pub(super) fn is_collection(interface: Interface, f: &str) -> bool {
    let reads_all = matches!(interface, Interface::Set | Interface::Broadcast | Interface::Bank);
    matches!(f, "txn" | "poll" | SCAN | WATCH) || (reads_all && f == "read")
}

/// Checks the result of a function.
pub(super) fn check<'a>(interface: Interface, f: &str, value: &'a Value) -> Checked<'a> {
    match (interface, f) {
        (Interface::Set | Interface::Broadcast, "read") => list(value, integer),
        (Interface::Bank, "read") => map(value, integer),
        (Interface::Topic, _) if value.is_array() => list(value, topic_step),
        (Interface::Topic, _) => Err(value),
        (_, "read" | "dequeue" | "learn") if value.is_null() => Ok(Value::Null),
        (_, "read" | "dequeue" | "learn" | "append" | "propose") => integer(value),
        (_, DELETE) if value.is_null() => Ok(Value::Null),
        (_, PUT | DELETE | REVISION | GRANT | KEEP_ALIVE) => integer(value),
        (_, GET) => version(value),
        (_, WATCH) => list(value, version),
        (_, "generate") => id(value),
        (_, "poll" | SCAN) => list(value, pair),
        (_, "acquire") => pair(value),
        (_, "decide" | "outcome") => decision(value),
        (_, "txn") if value.is_array() => list(value, txn_step),
        _ => Err(value),
    }
}

/// Whether a checked result belongs to this argument: a transaction returns its own steps.
pub(super) fn matches_argument(f: &str, argument: &Value, result: &Value) -> bool {
    let same_step = |(asked, done): (&Value, &Value)| {
        asked[0] == done[0]
            && match asked[0].as_str() {
                Some("poll") => true,
                Some("r") => asked[1] == done[1],
                Some("send") => asked[1] == done[1] && asked[2] == done[2][1],
                _ => asked == done,
            }
    };
    match (f, argument.as_array(), result.as_array()) {
        ("txn" | "poll", Some(asked), Some(done)) => {
            asked.len() == done.len() && asked.iter().zip(done).all(same_step)
        }
        ("decide" | "outcome", ..) => result[0] == *argument,
        _ => true,
    }
}

fn integer(value: &Value) -> Checked<'_> {
    let number = value.as_i64().or_else(|| value.as_str()?.trim().parse().ok());
    number.map(Value::from).ok_or(value)
}

fn pair(value: &Value) -> Checked<'_> {
    match elements(value) {
        [first, second] => Ok(json!([integer(first)?, integer(second)?])),
        _ => Err(value),
    }
}

/// A revision, and a value or `null`.
fn version(value: &Value) -> Checked<'_> {
    match elements(value) {
        [revision, Value::Null] => Ok(json!([integer(revision)?, null])),
        _ => pair(value),
    }
}

fn list<'a>(value: &'a Value, element: fn(&'a Value) -> Checked<'a>) -> Checked<'a> {
    match value {
        Value::Null | Value::Array(_) => elements(value).iter().map(element).collect(),
        _ => Err(value),
    }
}

/// An object whose names are integers.
fn map<'a>(value: &'a Value, element: fn(&'a Value) -> Checked<'a>) -> Checked<'a> {
    let entry = |(name, entry): (&String, &'a Value)| {
        let key: i64 = name.parse().map_err(|_| value)?;
        Ok((key.to_string(), element(entry)?))
    };
    value.as_object().ok_or(value)?.iter().map(entry).collect()
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// An id is opaque, so text stays text: `007` and `7` are different ids.
fn id(value: &Value) -> Checked<'_> {
    let is_missing = value.is_null() || value.as_str().is_some_and(str::is_empty);
    // Lossy decoding makes different bytes equal.
    let is_damaged = !value.is_i64() && value.to_string().contains(char::REPLACEMENT_CHARACTER);
    if is_missing || is_damaged { Err(value) } else { Ok(value.clone()) }
}

fn decision(value: &Value) -> Checked<'_> {
    match elements(value) {
        [txn, word] if word == "commit" || word == "abort" => Ok(json!([integer(txn)?, word])),
        _ => Err(value),
    }
}

fn txn_step(step: &Value) -> Checked<'_> {
    let [f, key, value] = elements(step) else { return Err(step) };
    let value = match (f.as_str(), value) {
        (Some("r"), Value::Null) => Value::Null,
        (Some("r"), Value::Array(_)) => list(value, integer)?,
        (Some("r" | "w" | "append"), _) => integer(value)?,
        _ => return Err(step),
    };
    Ok(json!([f, integer(key)?, value]))
}

fn topic_step(step: &Value) -> Checked<'_> {
    match elements(step) {
        [f, Value::Null] if f == "poll" => Ok(json!([f, Map::new()])),
        [f, polled] if f == "poll" => Ok(json!([f, map(polled, |records| list(records, pair))?])),
        [f, key, record] if f == "send" => Ok(json!([f, integer(key)?, pair(record)?])),
        _ => Err(step),
    }
}
