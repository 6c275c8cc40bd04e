//! The fields that a reader drops, so that a check can refuse those that may matter.

use super::fields::{FieldPolicy, UncheckedField};
use super::outcome::{is_acknowledgement, is_metadata};
use super::pairing::Operation;
use super::quote::quote;
use super::{Event, EventType, Symbol, Symbols};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const INPUT_NAMES: [&[u8]; 4] = [b"input", b"args", b"arg", b"argument"];
pub(super) const OUTPUT_NAMES: [&[u8]; 3] = [b"output", b"result", b"response"];

/// Functions whose result `true` may say that they have changed something.
pub const MEMBERSHIP_UPDATES: &[&str] = &["add", "remove", "delete"];

/// So many fields are named in a note or in a refusal.
const NAMES_MAX: usize = 32;

/// Whether a field of this name holds an argument or a result.
pub(super) fn is_operand(name: &[u8]) -> bool {
    let plain = name.iter().filter(|it| it.is_ascii_alphanumeric()).map(u8::to_ascii_lowercase);
    INPUT_NAMES.iter().chain(&OUTPUT_NAMES).any(|it| plain.clone().eq(it.iter().copied()))
}

/// Only a program that asks for all fields sees it.
#[derive(Debug, thiserror::Error)]
#[error(
    "an event of {f} has the field {name} ({found}) beside its value, where this model does not \
     check it: pass --ignore-field {name} if it does not matter, or move it into the value"
)]
pub struct FieldBesideValue {
    f: String,
    name: String,
    found: String,
}

impl FieldBesideValue {
    /// The same, for a list of several.
    pub fn as_unchecked(&self) -> UncheckedField {
        let found = serde_json::from_str(&self.found).unwrap_or_else(|_| Json::from(&*self.found));
        UncheckedField::new("", &self.name, &found)
    }
}

/// A field of an event that has no place in its row.
#[derive(Clone, Copy, Debug)]
pub struct OtherField {
    /// The index of the event. The fields of a whole operation belong to its invocation.
    pub index: usize,
    pub name: Symbol,
    /// As JSON text. A collection is kept only for a model program.
    pub value: Option<Symbol>,
}

/// What an import has assumed about the fields that it has dropped.
#[derive(Clone, Debug, Default)]
pub struct Assumptions {
    /// The names of some of the other fields.
    pub metadata: BTreeSet<String>,
    /// In the order of their events. The next is also empty unless the policy asks for it.
    pub other_fields: Vec<OtherField>,
    /// The fields of `Input` and `Output` that nothing checks, each with its first line.
    pub unchecked: Vec<(usize, UncheckedField)>,
    /// The errors that have made writes indeterminate, although they may be rejections.
    pub ambiguous_errors: Vec<Symbol>,
    /// Those that say by themselves that the outcome is unknown.
    pub errors_of_lost_contact: Vec<Symbol>,
    /// The updates whose result `true` was taken for an acknowledgment, and removed.
    pub acknowledged_with_true: Vec<Operation>,
    /// The reads whose ambiguous nil was taken for the initial value.
    pub taken_for_initial: Vec<Operation>,
    /// Whether operations have a start and an end, so that all are read before the first event.
    pub has_intervals: bool,
    /// The indices of the events whose times were raised to follow the order of the file, each with
    /// its recorded time.
    pub raised_times: Vec<(usize, u64)>,
    /// Whether the events have indices, which declare their order.
    pub has_indices: bool,
    /// Whether the keys come from pairs or from a flag. A plain `key` may only route requests.
    pub has_independent_keys: bool,
    /// The keys that are made of an independent key and an operation's own, with both parts.
    pub key_parts: rustc_hash::FxHashMap<Symbol, (Symbol, Symbol)>,
    /// A time in an `Input`. If it is an argument, it may explain a violation.
    pub time_in_input: Option<UncheckedField>,
    /// The arguments and results that events have beside their values, by function and name.
    beside_values: BTreeMap<(String, String), Json>,
    pub(super) has_acknowledged_write: bool,
    pub(super) has_unconfirmed_write: bool,
}

impl Assumptions {
    /// Notes a field of a client's event that its row has no place for.
    pub(super) fn note_other_field(
        &mut self,
        (index, event): (usize, &Event),
        (name, value): (&str, Option<&str>),
        policy: &FieldPolicy,
        symbols: &mut Symbols,
    ) {
        if value == Some("null") || policy.ignores(symbols.text(event.f), name) {
            return;
        }
        // The fields of a failure describe its cause.
        let may_be_evidence = matches!(event.kind, EventType::Invoke | EventType::Ok)
            && !is_metadata(name)
            && !is_operand(name.as_bytes());
        if may_be_evidence && self.metadata.len() < NAMES_MAX && !self.metadata.contains(name) {
            self.metadata.insert(quote(name));
        }
        if policy.is_accounted_later {
            let (name, value) = (symbols.intern(name), value.map(|it| symbols.intern(it)));
            self.other_fields.push(OtherField { index, name, value });
        }
    }

    /// The key of an operation that has `own` within the independent key `outer`.
    pub fn nest_key(
        &mut self,
        outer: Symbol,
        own: Option<Symbol>,
        symbols: &mut Symbols,
    ) -> Symbol {
        self.has_independent_keys = true;
        let Some(own) = own.filter(|own| *own != outer) else { return outer };
        let nested = symbols.intern(&format!("[{},{}]", symbols.text(outer), symbols.text(own)));
        self.key_parts.insert(nested, (outer, own));
        nested
    }

    pub(super) fn note_unchecked(&mut self, line: usize, field: UncheckedField) {
        let is_new = self.unchecked.iter().all(|(_, known)| known.name() != field.name());
        if is_new && self.unchecked.len() < NAMES_MAX {
            self.unchecked.push((line, field));
        }
    }

    /// The other fields of one event.
    pub fn fields_of(&self, index: usize) -> &[OtherField] {
        let rest = &self.other_fields[self.other_fields.partition_point(|it| it.index < index)..];
        &rest[..rest.iter().take_while(|it| it.index == index).count()]
    }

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

    /// Those that the user has not asked to ignore.
    pub fn beside_value(&self, policy: &FieldPolicy) -> Vec<FieldBesideValue> {
        let kept = self.beside_values.iter().filter(|((f, name), _)| !policy.ignores(f, name));
        let describe = |((f, name), found): (&(String, String), &Json)| FieldBesideValue {
            f: quote(f),
            name: quote(name),
            found: quote(&found.to_string()),
        };
        kept.take(NAMES_MAX).map(describe).collect()
    }

    /// Why the history must not pass, if the import has made every write indeterminate.
    pub fn doubt(&self) -> Option<&'static str> {
        (self.has_unconfirmed_write && !self.has_acknowledged_write).then_some(
            "no write was acknowledged, because a field such as Ok is false without an error; if \
             writes do not use that field, ignore it, as in --ignore-field put.Ok",
        )
    }
}
