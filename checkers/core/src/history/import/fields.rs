//! The law of every format and model: each recorded argument and result is checked, refused, or
//! ignored on request.

use super::outcome::is_acknowledgement;
use crate::history::EventType;
use crate::history::quote::quote;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The name of an operation's whole argument.
pub const ARGUMENT: &str = "argument";
/// The name of its whole result.
pub const RESULT: &str = "result";

/// What becomes of the fields of arguments and results.
#[derive(Clone, Debug, Default)]
pub struct FieldPolicy {
    /// Each is `NAME`, or `FUNCTION.NAME`.
    pub ignored: Vec<String>,
    /// Whether `Input` and `Output` stay as they are, for a model program.
    pub is_verbatim: bool,
    /// Whether an `Output` that equals its argument may be a result, such as the sum after an add.
    pub distrusts_echoes: bool,
}

impl FieldPolicy {
    /// Whether the user has asked to ignore a field of this function.
    pub fn ignores(&self, f: &str, name: &str) -> bool {
        self.ignored.iter().any(|pattern| {
            let of_function = pattern.split_once('.').filter(|it| it.0.eq_ignore_ascii_case(f));
            of_function.map_or(&**pattern, |it| it.1).eq_ignore_ascii_case(name)
        })
    }

    pub(super) fn remove_ignored(&self, f: &str, value: &mut Json) {
        if let Json::Object(fields) = value {
            fields.retain(|name, _| !self.ignores(f, name));
        }
    }
}

/// A part of an argument or a result that no check would look at.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{place}{name} is {found}, which this model does not check and which may change the verdict: \
     pass --ignore-field {name} if it does not matter, or check it with a model of your own, as in \
     --model 'python3 model.py'"
)]
pub struct UncheckedField {
    place: &'static str,
    name: String,
    found: String,
}

impl UncheckedField {
    /// `place` precedes the name in the message.
    pub fn new(place: &'static str, name: &str, found: &Json) -> Self {
        Self { place, name: quote(name), found: quote(&found.to_string()) }
    }
}

/// No model sees it, not even a program.
#[derive(Debug, thiserror::Error)]
#[error(
    "an event of {f} has the field {name} ({found}) beside its value, where no model checks it: \
     pass --ignore-field {name} if it does not matter, or move it into the value"
)]
pub struct FieldBesideValue {
    f: String,
    name: String,
    found: String,
}

/// What an import has assumed about the fields that it has dropped.
#[derive(Clone, Debug, Default)]
pub struct Assumptions {
    /// Some of the unknown fields of operations with a start and an end.
    pub metadata: BTreeSet<String>,
    /// A time in an `Input`. If it is an argument, it may explain a violation.
    pub time_in_input: Option<UncheckedField>,
    /// The arguments and results that events have beside their values, by function and name.
    beside_values: BTreeMap<(String, String), Json>,
    pub(super) has_acknowledged_write: bool,
    pub(super) has_unconfirmed_write: bool,
}

impl Assumptions {
    /// Notes an argument or a result beside the value of a client's event, if it says more.
    pub(in crate::history) fn note_beside_value(
        &mut self,
        kind: EventType,
        f: &str,
        value: &Json,
        name: &str,
        found: Json,
    ) {
        let says_more = match kind {
            EventType::Invoke => !found.is_null(),
            EventType::Ok => !is_acknowledgement(&found),
            EventType::Fail | EventType::Info => false,
        };
        if says_more && found != *value {
            self.beside_values.entry((f.to_owned(), name.to_owned())).or_insert(found);
        }
    }

    /// One of those that the user has not asked to ignore.
    pub fn beside_value(&self, policy: &FieldPolicy) -> Option<FieldBesideValue> {
        let ((f, name), found) =
            self.beside_values.iter().find(|((f, name), _)| !policy.ignores(f, name))?;
        Some(FieldBesideValue { f: quote(f), name: quote(name), found: quote(&found.to_string()) })
    }

    /// Why the history must not pass, if the import has made every write indeterminate.
    pub fn doubt(&self) -> Option<&'static str> {
        (self.has_unconfirmed_write && !self.has_acknowledged_write).then_some(
            "no write was acknowledged, because a field such as Ok is false without an error; if \
             writes do not use that field, ignore it, as in --ignore-field put.Ok",
        )
    }
}
