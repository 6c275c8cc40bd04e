//! The messages of a model program, each one line of JSON.

use checkers_core::words::quoted;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

/// How much of a state, an operation or an answer an error quotes, in characters.
pub(super) const CHARS_MAX: usize = 200;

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
    /// Equal operations of different processes are otherwise one, which shortens the search.
    #[serde(default)]
    pub(super) with_process: bool,
    #[serde(default)]
    pub(super) with_failures: bool,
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
    pub(super) view: Option<Value>,
}

impl Operation {
    pub(super) fn to_text(&self) -> String {
        serde_json::to_string(&self).expect("an operation holds nothing but data")
    }
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.f)?;
        for (prefix, part) in [("", &self.value), ("of key ", &self.key)] {
            if !part.is_null() {
                write!(f, " {prefix}{part}")?;
            }
        }
        if self.outcome == "ok" { write!(f, " -> {}", self.result) } else { Ok(()) }
    }
}

fn call<T: DeserializeOwned>(transport: &dyn Transport, request: &str) -> Result<T, ModelError> {
    let answer = transport.call(request).map_err(ModelError::NoAnswer)?;
    serde_json::from_str(&answer)
        .map_err(|error| ModelError::Unreadable(quoted(&answer, CHARS_MAX), error))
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

/// States stay text, so that large integers keep their digits.
pub(super) fn step(
    transport: &dyn Transport,
    state: &str,
    op: &str,
) -> Result<Vec<Box<RawValue>>, ModelError> {
    call(transport, &format!(r#"{{"call":"step","state":{state},"op":{op}}}"#))
}

/// A program may print the members of an object in any order.
pub(super) fn is_same_state(one: &str, other: &str) -> bool {
    let parse = |text| serde_json::from_str::<Value>(text).ok();
    one == other || parse(one).is_some_and(|it| Some(it) == parse(other))
}
