//! The messages of a model program, each one line of JSON.

use checkers_core::words::quoted;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// How much of a state, an operation or an answer an error quotes, in characters.
pub(super) const CHARS_MAX: usize = 200;

/// An operation in words has to fit into a line of the evidence with its result.
const WORDS_CHARS_MAX: usize = 145;

/// No further operation is added to a request for steps of this size, since most may be wasted.
const STEPS_BYTES_MAX: usize = 32 << 10;

/// Reaches a model program. The caller of the checker does all I/O.
pub trait Transport: Send + Sync {
    /// Sends a request and returns its answer, both without a line break.
    ///
    /// # Errors
    /// The program gave no answer. The message continues "the model".
    fn call(&self, request: &str) -> Result<String, Box<dyn std::error::Error + Send + Sync>>;

    /// The end of what the program has written to standard error.
    fn error_output(&self) -> String;
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ModelError {
    #[error("{0}")]
    NoAnswer(Box<dyn std::error::Error + Send + Sync>),
    #[error("printed `{0}`, which is not a valid answer ({1})")]
    Unreadable(String, serde_json::Error),
    #[error("described {0} of {1} operations")]
    WrongCount(usize, usize),
    #[error("answered {0} of {1} steps")]
    WrongStepCount(usize, usize),
    #[error("gave different answers to the same request")]
    Nondeterministic,
    #[error("changed its state, although the operation is declared read-only")]
    ChangedByRead,
    #[error("has more states than fit into {0} MiB")]
    TooManyStates(u64),
    #[error("was still being checked when the time limit was reached")]
    OutOfTime,
}

/// The answer to `init`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Greeting {
    pub(super) initial: Box<RawValue>,
    /// Whether it answers `describe`.
    #[serde(default)]
    pub(super) describe: bool,
    /// Whether it answers `steps`.
    #[serde(default)]
    pub(super) steps: bool,
    /// Equal operations of different processes are otherwise one, which shortens the search.
    #[serde(default)]
    pub(super) with_process: bool,
    #[serde(default)]
    pub(super) with_failures: bool,
    /// Operations that differ in any field are otherwise one, too.
    #[serde(default)]
    pub(super) with_fields: bool,
}

/// An element of the answer to `describe`.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Description {
    pub(super) partition: Value,
    /// Further groups that it belongs to. Each has a state of its own, and is checked too.
    pub(super) views: Vec<Value>,
    pub(super) read_only: Option<bool>,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Operation {
    pub(super) f: String,
    pub(super) key: Value,
    pub(super) value: Value,
    #[serde(rename = "type")]
    pub(super) outcome: String,
    pub(super) result: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) process: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) fields: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) view: Option<Value>,
}

impl Operation {
    pub(super) fn to_text(&self) -> String {
        serde_json::to_string(&self).expect("an operation holds nothing but data")
    }
}

/// The JSON text of an operation in words. Large integers keep their digits.
pub(super) fn in_words(operation: &str) -> String {
    #[derive(Deserialize)]
    struct Parts<'a> {
        f: String,
        #[serde(borrow)]
        key: &'a RawValue,
        #[serde(borrow)]
        value: &'a RawValue,
        #[serde(rename = "type")]
        outcome: String,
        #[serde(borrow)]
        result: &'a RawValue,
    }

    let Ok(Parts { f: mut words, key, value, outcome, result }) = serde_json::from_str(operation)
    else {
        return operation.to_owned();
    };
    let is_long =
        words.len() + value.get().len() + key.get().len() + result.get().len() > WORDS_CHARS_MAX;
    let text = |part: &RawValue, chars_max| match is_long {
        true => shortened(part.get(), chars_max),
        false => part.get().to_owned(),
    };
    for (prefix, part) in [(" ", value), (" of key ", key)] {
        if part.get() != "null" {
            words.extend([prefix, &text(part, WORDS_CHARS_MAX / 3)]);
        }
    }
    if outcome == "ok" {
        let left = WORDS_CHARS_MAX.saturating_sub(words.chars().count());
        words.extend([" -> ", &text(result, left)]);
    }
    words
}

/// Omits the members that Go writes for unused fields, and then the end. Both leave an ellipsis.
fn shortened(json: &str, chars_max: usize) -> String {
    let mut text = json.to_owned();
    let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();
    let is_used = |value: &RawValue| !matches!(value.get(), "null" | "false" | "\"\"");
    if text.chars().count() > chars_max && !members.values().all(|it| is_used(it)) {
        let used = members.into_iter().filter(|(_, value)| is_used(value));
        let used = used.map(|(name, value)| format!("{}:{value},", Value::from(name)));
        text = format!("{{{}...}}", String::from_iter(used));
    }
    if text.chars().count() > chars_max {
        text = text.chars().take(chars_max).chain("...".chars()).collect();
    }
    text
}

fn parse<'a, T: Deserialize<'a>>(answer: &'a str) -> Result<T, ModelError> {
    serde_json::from_str(answer)
        .map_err(|error| ModelError::Unreadable(quoted(answer, CHARS_MAX), error))
}

fn call<T: DeserializeOwned>(transport: &dyn Transport, request: &str) -> Result<T, ModelError> {
    parse(&transport.call(request).map_err(ModelError::NoAnswer)?)
}

pub(super) fn init(transport: &dyn Transport) -> Result<Greeting, ModelError> {
    call(transport, r#"{"call":"init"}"#)
}

pub(super) fn describe(
    transport: &dyn Transport,
    ops: &[std::sync::Arc<str>],
) -> Result<Vec<Description>, ModelError> {
    let all: Vec<_> =
        call(transport, &format!(r#"{{"call":"describe","ops":[{}]}}"#, ops.join(",")))?;
    if all.len() == ops.len() { Ok(all) } else { Err(ModelError::WrongCount(all.len(), ops.len())) }
}

/// The answer to `step`.
pub(super) struct Successors {
    /// They stay text, so that large integers keep their digits.
    pub(super) states: Vec<Box<RawValue>>,
    /// Why there are none, if the program says so.
    pub(super) why: Option<String>,
}

pub(super) fn step(
    transport: &dyn Transport,
    state: &str,
    op: &str,
) -> Result<Successors, ModelError> {
    let request = format!(r#"{{"call":"step","state":{state},"op":{op}}}"#);
    parse_successors(&transport.call(&request).map_err(ModelError::NoAnswer)?)
}

fn parse_successors(answer: &str) -> Result<Successors, ModelError> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Rejection {
        why: String,
    }

    if answer.trim_start().starts_with('{') {
        let Rejection { why } = parse(answer)?;
        return Ok(Successors { states: Vec::new(), why: Some(quoted(&why, CHARS_MAX)) });
    }
    Ok(Successors { states: parse(answer)?, why: None })
}

/// Several steps, each from the only next state of the one before.
pub(super) struct StepsRequest {
    text: String,
    count: usize,
}

impl StepsRequest {
    pub(super) fn new<'a>(state: &str, ops: impl Iterator<Item = &'a str>) -> Self {
        let (mut text, mut count) = (format!(r#"{{"call":"steps","state":{state},"ops":["#), 0);
        let limit = text.len() + STEPS_BYTES_MAX;
        for op in ops {
            if text.len() > limit {
                break;
            }
            text.extend([if count == 0 { "" } else { "," }, op]);
            count += 1;
        }
        Self { text: text + "]}", count }
    }

    /// The program may stop after any step.
    pub(super) fn send(&self, transport: &dyn Transport) -> Result<Vec<Successors>, ModelError> {
        let answer = transport.call(&self.text).map_err(ModelError::NoAnswer)?;
        let all: Vec<&RawValue> = parse(&answer)?;
        if !(1..=self.count).contains(&all.len()) {
            return Err(ModelError::WrongStepCount(all.len(), self.count));
        }
        all.into_iter().map(|it| parse_successors(it.get())).collect()
    }
}

/// A program may print the members of an object in any order.
pub(super) fn is_same_state(one: &str, other: &str) -> bool {
    let parse = |text| serde_json::from_str::<Value>(text).ok();
    one == other || parse(one).is_some_and(|it| Some(it) == parse(other))
}
