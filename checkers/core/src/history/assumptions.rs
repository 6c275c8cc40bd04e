//! The fields that a reader drops, so that a check can refuse those that may matter.

use super::EventType;
use super::fields::{FieldPolicy, UncheckedField};
use super::outcome::is_acknowledgement;
use super::quote::quote;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const INPUT_NAMES: [&[u8]; 4] = [b"input", b"args", b"arg", b"argument"];
pub(super) const OUTPUT_NAMES: [&[u8]; 3] = [b"output", b"result", b"response"];

/// Whether a field of this name holds an argument or a result.
pub(super) fn is_operand(name: &[u8]) -> bool {
    let plain = name.iter().filter(|it| it.is_ascii_alphanumeric()).map(u8::to_ascii_lowercase);
    INPUT_NAMES.iter().chain(&OUTPUT_NAMES).any(|it| plain.clone().eq(it.iter().copied()))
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
    pub(super) fn note_beside_value(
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
