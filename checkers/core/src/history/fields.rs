//! The law of every format and model: each recorded argument and result is checked, refused, or
//! ignored on request.

use crate::history::quote::quote;
use serde_json::Value as Json;

/// The name of an operation's whole argument.
pub const ARGUMENT: &str = "argument";
/// The name of its whole result.
pub const RESULT: &str = "result";

/// What becomes of the fields of arguments and results.
#[derive(Clone, Debug, Default)]
pub struct FieldPolicy {
    /// Each is `NAME`, or `FUNCTION.NAME`.
    pub ignored: Vec<String>,
    /// Recorded functions, each with the model's name for it.
    pub mapped_functions: Vec<(String, String)>,
    /// The fields that the user has declared keys or arguments, in `Input` or beside it.
    pub declared: Vec<String>,
    /// Whether the caller sorts the events by their times, which may then go back by any amount.
    pub is_sorted_later: bool,
    /// Whether `Input` and `Output` stay as they are, for a model program.
    pub is_verbatim: bool,
    /// Whether an `Output` that equals its argument may be a result, such as the sum after an add.
    pub distrusts_echoes: bool,
    /// Whether the model checks the argument of a read and the result of an update.
    pub uses_arguments_and_results: bool,
    /// Whether the caller accounts for every field afterwards. The reader then keeps the values of
    /// other fields, and notes the unchecked ones instead of refusing the first.
    pub is_accounted_later: bool,
}

impl FieldPolicy {
    /// Whether the user has asked to ignore a field of this function, under either of its names.
    pub fn ignores(&self, f: &str, name: &str) -> bool {
        self.ignored.iter().any(|pattern| {
            let is_function = |named| self.mapped(named).eq_ignore_ascii_case(self.mapped(f));
            let of_function = pattern.split_once('.').filter(|it| is_function(it.0));
            of_function.map_or(&**pattern, |it| it.1).eq_ignore_ascii_case(name)
        })
    }

    pub(super) fn is_declared(&self, name: &str) -> bool {
        self.declared.iter().any(|it| it.eq_ignore_ascii_case(name))
    }

    /// The name under which the model will get a function.
    pub(super) fn mapped<'a>(&'a self, f: &'a str) -> &'a str {
        self.mapped_functions.iter().find(|(from, _)| from == f).map_or(f, |(_, to)| to)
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

    /// The argument of `--ignore-field` for it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its place and its value, for a list of several.
    pub fn describe(&self) -> String {
        format!("{}{} is {}", self.place, self.name, self.found)
    }
}
