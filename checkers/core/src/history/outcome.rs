//! How an operation with a start and an end ended, from its `Output` and the fields beside it.
//!
//! ```text
//!   {"Value": "a", "Err": ""}        ok, with a result
//!   {"Err": "timed out"}             indeterminate
//!   {"Exists": false, "Value": 0}    ok, and found nothing
//!   {"Applied": false}               refused: a dropped field could change the verdict
//! ```

use super::fields::UncheckedField;
use crate::history::absent::names_absent_key;
use crate::history::{EventType, NilAnswer};
use serde_json::Value as Json;

/// What a field says about the outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// The value that was read.
    Value,
    /// A value for reads; for writes often a status.
    Result,
    /// An error, unless it is a spelling of "no error".
    Error,
    /// A word or a code for success or failure.
    Status,
    /// Whether it was done.
    Done,
    /// Whether a compare-and-set has matched.
    Swapped,
    /// Whether the outcome is unknown.
    Unknown,
    /// Whether the key exists.
    Exists,
    /// Whether the key does not exist.
    Absent,
    /// A version, which no built-in model checks.
    Version,
    /// Who has sent or served it.
    Metadata,
    /// When that was.
    Time,
}

fn role(name: &str) -> Option<Role> {
    Some(match normalized(name).as_str() {
        "value" | "val" | "v" | "arg" | "argument" | "element" | "values" | "elements" => {
            Role::Value
        }
        "result" | "res" | "ret" => Role::Result,
        "err" | "error" | "errors" | "errmsg" | "errormsg" | "errormessage" | "errcode"
        | "errorcode" | "errno" | "exception" => Role::Error,
        "status" | "statuscode" | "outcome" => Role::Status,
        "ok" | "success" | "succeeded" => Role::Done,
        "swapped" => Role::Swapped,
        "unknown" | "timeout" | "timedout" | "failed" => Role::Unknown,
        "exists" | "exist" | "found" | "present" => Role::Exists,
        "notfound" | "missing" | "absent" | "empty" => Role::Absent,
        "revision" | "modrevision" | "createrevision" | "version" => Role::Version,
        "time" | "timestamp" => Role::Time,
        "node" | "nodeid" | "server" | "client" | "clientid" | "process" => Role::Metadata,
        _ => return None,
    })
}

/// Whether a field of this name, beside `start` and `end`, says how the operation ended.
pub(super) fn is_outcome_field(name: &str) -> bool {
    role(name).is_some_and(|role| {
        !matches!(role, Role::Value | Role::Result | Role::Metadata | Role::Time)
    })
}

/// Whether a field says who has sent or served an operation, or when.
pub fn is_metadata(name: &str) -> bool {
    matches!(role(name), Some(Role::Metadata | Role::Time))
}

pub(super) fn is_time(name: &str) -> bool {
    role(name) == Some(Role::Time)
}

/// Whether a field says whether the key exists.
pub(super) fn is_presence(name: &str) -> bool {
    matches!(role(name), Some(Role::Exists | Role::Absent))
}

/// Whether a result says no more than that its operation has succeeded.
pub fn is_acknowledgement(result: &Json) -> bool {
    *result == true || (result.is_string() || result.is_null()) && report(result) == Report::Success
}

/// Whether an error says by itself that its client has lost track of the operation. Any other one
/// may also be a rejection, so a check tries both meanings.
pub(super) fn reports_lost_contact(error: &str) -> bool {
    const PHRASES: [&str; 10] = [
        " timeout ",
        " timed out ",
        " timedout ",
        " etimedout ",
        " deadline ",
        " eof ",
        " connection ",
        " context canceled ",
        " maybe ",
        " indeterminate ",
    ];
    let words = spaced_words(error);
    PHRASES.iter().any(|phrase| words.contains(phrase))
        || [" unknown ", " unknown outcome ", " unknown result "]
            .iter()
            .any(|it| words.ends_with(it))
}

/// The words of a text in lower case, each between spaces. `ErrTimedOut` has three.
fn spaced_words(text: &str) -> String {
    let characters = Vec::from_iter([' '].into_iter().chain(text.chars()).chain([' ', ' ']));
    let mut words = String::from(" ");
    for window in characters.windows(3) {
        let &[before, character, after] = window else { continue };
        let begins_word =
            character.is_uppercase() && (before.is_lowercase() || after.is_lowercase());
        if (begins_word || !character.is_alphanumeric()) && !words.ends_with(' ') {
            words.push(' ');
        }
        words.extend(character.to_lowercase().filter(|it| it.is_alphanumeric()));
    }
    words
}

/// Whether an error says that the key does not exist.
pub fn reports_absence(error: &str) -> bool {
    report(&error.into()) == Report::NoSuchKey
}

/// Whether a field may name the owner of a lock.
pub fn is_owner(name: &str) -> bool {
    matches!(normalized(name).as_str(), "client" | "clientid" | "process" | "owner")
}

/// Lower-case letters and digits only, so that `Timed-Out` and `timed_out` are one word.
fn normalized(text: &str) -> String {
    text.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// What an error or a status says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Report {
    Success,
    NoSuchKey,
    Failure,
    Unrecognized,
}

fn report(json: &Json) -> Report {
    let text = match json {
        Json::Null => return Report::Success,
        Json::Array(errors) if errors.is_empty() => return Report::Success,
        // Go writes most values of the type `error` as `{}`.
        Json::Array(_) | Json::Object(_) => return Report::Unrecognized,
        Json::Number(number) if number.as_f64() == Some(0.0) => return Report::Success,
        Json::String(text) if text.trim() == "{}" => return Report::Unrecognized,
        Json::String(text) => normalized(text),
        other => other.to_string(),
    };
    match text.strip_prefix("err").filter(|rest| !rest.starts_with("or")).unwrap_or(&text) {
        "" | "0" | "false" | "nil" | "null" | "none" | "undefined" | "ok" | "okay" | "success"
        | "succeeded" | "successful" | "noerror" | "noerr" | "errornone"
            if text != "err" =>
        {
            Report::Success
        }
        name if names_absent_key(name) => Report::NoSuchKey,
        "fail" | "failed" | "failure" | "error" | "timeout" | "timedout" | "unknown" | "info"
        | "maybe" | "indeterminate" | "aborted" | "unavailable" => Report::Failure,
        _ => Report::Unrecognized,
    }
}

/// Whether Go may have written this for a field that was never set.
pub(super) fn is_zero(json: &Json) -> bool {
    match json {
        Json::Null => true,
        Json::Bool(flag) => !flag,
        Json::Number(number) => number.as_f64() == Some(0.0),
        Json::String(text) => text.is_empty(),
        Json::Array(_) | Json::Object(_) => false,
    }
}

/// What kind of answer a function has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expects {
    /// What was read.
    Reading,
    /// Some other result.
    Result,
    /// Whether a compare-and-set swapped.
    Swap,
    /// Only an acknowledgement.
    Acknowledgement,
}

/// The fields of an answer, collected one by one.
#[derive(Debug)]
pub(super) struct Answer {
    expects: Expects,
    value: Json,
    error: Option<String>,
    done: Option<bool>,
    swapped: Option<bool>,
    exists: Option<bool>,
    unknown: bool,
}

/// How an operation ended.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    pub(super) kind: EventType,
    pub(super) value: Json,
    pub(super) error: Option<String>,
    pub(super) nil: Option<NilAnswer>,
    /// Whether only a false `Ok` has made it indeterminate.
    pub(super) is_unconfirmed: bool,
}

impl Answer {
    pub(super) fn new(expects: Expects) -> Self {
        Self {
            expects,
            value: Json::Null,
            error: None,
            done: None,
            swapped: None,
            exists: None,
            unknown: false,
        }
    }

    /// Reads `Output`, and returns the fields that it does not understand.
    pub(super) fn add_output(&mut self, output: &Json) -> Vec<UncheckedField> {
        let Json::Object(fields) = output else {
            let is_understood = self.add(Role::Result, output).is_some();
            return Vec::from_iter(
                (!is_understood).then(|| UncheckedField::new("", "Output", output)),
            );
        };
        let set = fields.iter().filter(|(_, value)| !value.is_null());
        set.filter(|(name, value)| role(name).and_then(|role| self.add(role, value)).is_none())
            .map(|(name, value)| UncheckedField::new("Output.", name, value))
            .collect()
    }

    /// Uses this value if `Output` had none.
    pub(super) fn default_to(&mut self, value: &Json) {
        if self.value.is_null() {
            self.value = value.clone();
        }
    }

    /// Reads a field that stands beside `Output`.
    pub(super) fn add_field(&mut self, name: &str, value: &Json) -> Result<(), UncheckedField> {
        // A number here is the time limit of the request.
        if value.is_number() && normalized(name) == "timeout" {
            return Ok(());
        }
        let understood = role(name).and_then(|role| self.add(role, value));
        understood.ok_or_else(|| UncheckedField::new("", name, value))
    }

    /// Returns nothing if the value does not fit the role.
    fn add(&mut self, role: Role, value: &Json) -> Option<()> {
        let has_result = matches!(self.expects, Expects::Reading | Expects::Result);
        match (role, value) {
            (Role::Metadata | Role::Time, _) | (_, Json::Null) => {}
            (Role::Swapped, Json::Bool(swapped)) if self.expects == Expects::Swap => {
                self.swapped = Some(*swapped);
            }
            // Go also writes the fields that a function does not use.
            (Role::Swapped | Role::Version, _) => is_zero(value).then_some(())?,
            (Role::Exists | Role::Absent, _) if self.expects != Expects::Reading => {
                is_zero(value).then_some(())?;
            }
            (Role::Value, Json::Bool(done)) if self.expects == Expects::Swap => {
                self.set_done(*done);
            }
            (Role::Result, Json::Bool(done)) if !has_result => self.set_done(*done),
            (Role::Result, Json::String(_) | Json::Object(_)) if !has_result => {
                return self.add(Role::Status, value);
            }
            // An answer inside of an answer.
            (Role::Result, Json::Object(inner))
                if inner.keys().any(|name| self::role(name).is_some()) =>
            {
                return None;
            }
            (Role::Value | Role::Result, _) if self.value.is_null() => self.value = value.clone(),
            (Role::Value | Role::Result, _) => (self.value == *value).then_some(())?,
            (Role::Status | Role::Done, Json::Bool(done)) => self.set_done(*done),
            (Role::Status, _) if value.as_u64().is_some_and(|code| code / 100 == 2) => {}
            (Role::Error | Role::Status, _) => match report(value) {
                Report::Success => {}
                Report::NoSuchKey if self.expects == Expects::Reading => self.exists = Some(false),
                Report::Unrecognized if role == Role::Status => return None,
                _ => {
                    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                    self.error.get_or_insert(text);
                }
            },
            (Role::Unknown, Json::Bool(unknown)) => self.unknown |= unknown,
            (Role::Exists, Json::Bool(exists)) => self.exists = Some(*exists),
            (Role::Absent, Json::Bool(absent)) => self.exists = Some(!absent),
            (Role::Done | Role::Unknown | Role::Exists | Role::Absent, _) => return None,
        }
        Some(())
    }

    fn set_done(&mut self, done: bool) {
        self.done = Some(done && self.done != Some(false));
    }

    /// What the fields say together.
    pub(super) fn finish(self) -> Outcome {
        let Self { expects, mut value, error, done, swapped, exists, unknown } = self;
        let kind = match (expects, done) {
            _ if unknown || error.is_some() => EventType::Info,
            (Expects::Swap, _) if swapped == Some(true) => EventType::Ok,
            // Beside `Swapped`, `Ok` is about the request.
            (Expects::Swap, Some(false)) if swapped.is_some() => EventType::Info,
            (Expects::Swap, _) if swapped.or(done) == Some(false) => EventType::Fail,
            (Expects::Result | Expects::Acknowledgement, Some(false)) => EventType::Info,
            _ => EventType::Ok,
        };
        let mut nil = None;
        match (expects, exists) {
            (Expects::Reading, Some(false)) => (value, nil) = (Json::Null, Some(NilAnswer::Found)),
            // `Ok: false` may mean absent or failed; either way the zero beside it was not read.
            (Expects::Reading, None) if done == Some(false) && is_zero(&value) => {
                (value, nil) = (Json::Null, Some(NilAnswer::Unknown));
            }
            _ => {}
        }
        let is_unconfirmed = kind == EventType::Info && !unknown && error.is_none();
        Outcome { kind, value, error, nil, is_unconfirmed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn outcome(expects: Expects, output: &Json) -> Result<Outcome, UncheckedField> {
        let mut answer = Answer::new(expects);
        answer.add_output(output).pop().map_or(Ok(answer.finish()), Err)
    }

    #[test]
    fn what_came_back_says_whether_it_happened() {
        let kind = |output: Json, expects| outcome(expects, &output).unwrap().kind;
        assert_eq!(kind(json!({"Ok": false}), Expects::Swap), EventType::Fail);
        assert_eq!(kind(json!(false), Expects::Swap), EventType::Fail);
        assert_eq!(kind(json!({"Result": false}), Expects::Swap), EventType::Fail);
        assert_eq!(kind(json!({"Ok": false, "Err": "EOF"}), Expects::Swap), EventType::Info);
        assert_eq!(kind(json!({"ok": false}), Expects::Acknowledgement), EventType::Info);
        assert_eq!(kind(json!("timeout"), Expects::Acknowledgement), EventType::Info);
        assert_eq!(kind(json!({"ok": false, "value": ""}), Expects::Reading), EventType::Ok);
        assert_eq!(kind(json!({"Unknown": true}), Expects::Reading), EventType::Info);
        assert_eq!(kind(json!(null), Expects::Acknowledgement), EventType::Ok);
    }

    #[test]
    fn only_whole_words_report_a_lost_contact() {
        for error in ["i/o timeout", "ErrTimedOut", "EOFError", "DEADLINE_EXCEEDED", "ErrUnknown"] {
            assert!(reports_lost_contact(error), "{error}");
        }
        for error in ["because of a conflict", "unknown column", "TransactionCanceledException"] {
            assert!(!reports_lost_contact(error), "{error}");
        }
    }

    #[test]
    fn only_a_real_error_makes_a_write_indeterminate() {
        let kind = |error| outcome(Expects::Acknowledgement, &json!({"Err": error})).unwrap().kind;
        let none =
            json!(["", " ", "OK", "<nil>", "None", "no error", "ErrNone", 0, false, null, []]);
        for error in none.as_array().unwrap() {
            assert_eq!(kind(error), EventType::Ok, "{error}");
        }
        let real = json!(["ErrMaybe", "ErrNoKey", "err", "i/o timeout", 14, true, {}, ["EOF"]]);
        for error in real.as_array().unwrap() {
            assert_eq!(kind(error), EventType::Info, "{error}");
        }
    }

    #[test]
    fn the_zero_beside_an_absent_key_was_not_read() {
        let read = |output: Json| {
            let Outcome { value, nil, .. } = outcome(Expects::Reading, &output).unwrap();
            (value, nil)
        };
        let found = (Json::Null, Some(NilAnswer::Found));
        assert_eq!(read(json!({"Exists": false, "Value": 0})), found);
        assert_eq!(read(json!({"not_found": true, "Value": ""})), found);
        assert_eq!(read(json!({"Err": "ErrNoKey", "Value": ""})), found);
        assert_eq!(read(json!({"Ok": false, "Value": 0})), (Json::Null, Some(NilAnswer::Unknown)));
        assert_eq!(read(json!({"Ok": false, "Exists": true, "Value": 0})), (json!(0), None));
        assert_eq!(read(json!({"Result": 7, "Revision": 0})), (json!(7), None));
    }

    #[test]
    fn a_field_that_is_not_understood_is_named() {
        for (output, field) in [
            (json!({"Result": 7, "Revision": 2}), "Output.Revision"),
            (json!({"Payload": 7}), "Output.Payload"),
            (json!({"Value": 7, "Stale": false}), "Output.Stale"),
            (json!({"Result": 7, "Value": 0}), "Output.Value"),
            (json!({"Result": {"Value": 7}}), "Output.Result"),
            (json!({"Status": "queued"}), "Output.Status"),
            (json!({"Exists": "no"}), "Output.Exists"),
        ] {
            let message = outcome(Expects::Reading, &output).unwrap_err().to_string();
            assert!(message.starts_with(&format!("{field} is ")), "{message}");
        }
    }
}
