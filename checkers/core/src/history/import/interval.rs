//! One operation with its start and its end, in the words of whoever recorded it.
//!
//! ```text
//!   {"process":0, "f":"write", "value":1, "start":10, "end":20}
//!   {"ClientId":0, "Input":{"Op":"get","Key":"k","Value":""}, "Call":10,
//!    "Output":{"Value":"a"}, "Return":20}
//! ```
//!
//! Porcupine leaves the types of input and output to its user, so their fields are known by usual
//! names, in any letter case. A Go program also writes the fields that a function does not use, as
//! zeros. Any other field that would be dropped is refused.

use super::draft::{Draft, NEVER_NS};
use super::pieces::{Moment, Piece, UNIT, moment};
use super::rules::Rules;
use crate::history::assumptions::MEMBERSHIP_UPDATES;
use crate::history::edn::{Fallible, Fault};
use crate::history::fields::{FieldPolicy, RESULT, UncheckedField};
use crate::history::outcome::{
    Answer, Expects, Outcome, is_acknowledgement, is_metadata, is_outcome_field, is_owner,
    is_presence, is_time, is_zero, reports_lost_contact,
};
use crate::history::quote::quote;
use crate::history::{EventType, Process};
use serde_json::Value as Json;

const FUNCTION: &[&str] = &["type", "op", "f", "operation", "function", "kind", "method"];
const KEY: &[&str] = &["key", "k"];
const VALUE: &[&str] = &["value", "val", "v", "arg", "argument", "element"];
const FROM: &[&str] = &["from", "old", "expected", "oldvalue"];
const TO: &[&str] = &["to", "new", "newvalue", "value"];

/// The function whose `Input` holds the bounds of a range.
const SCAN: &str = "scan";

/// Functions whose arguments are several fields of `Input`.
const WITH_NAMED_ARGUMENTS: &[&str] = &[SCAN, "transfer"];
/// The other fields of a scan, which Go also writes for other functions.
const OF_SCANS: &[&str] = &["start", "end", "limit", "reverse"];

/// Functions that cannot do without a value.
const WRITES: &[&str] = &["write", "put", "append", "enqueue", "push", "insert"];

/// Fields of the requests in the reports of etcd's robustness tests.
const ETCD_REQUESTS: &[&str] = &["range", "txn", "leasegrant", "leaserevoke", "defragment"];

/// Functions whose result is not what they were asked.
const READS: &[&str] = &["read", "get", "dequeue", "pop", "poll", "drain"];

/// The field of one of these names, in any letter case.
fn field<'a>(json: &'a Json, names: &[&str]) -> Option<&'a Json> {
    let map = json.as_object()?;
    let named = |name: &&str| map.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
    names.iter().find_map(named).map(|(_, value)| value).filter(|value| !value.is_null())
}

fn parsed(text: Option<&String>) -> Json {
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// What was asked.
#[derive(Debug)]
struct Asked {
    f: Option<String>,
    key: Option<String>,
    value: Json,
}

impl Asked {
    fn of(input: &Json, f: Option<&str>) -> Self {
        let f = f.map(str::to_ascii_lowercase);
        let f = match f.as_deref() {
            Some("compareandset" | "compareandswap" | "compare-and-set") => Some("cas".to_owned()),
            _ => f,
        };
        let pair =
            || Some(Json::from(vec![field(input, FROM)?.clone(), field(input, TO)?.clone()]));
        let value = match (input, f.as_deref()) {
            (Json::Object(_), Some("cas")) => pair().or_else(|| field(input, VALUE).cloned()),
            (Json::Object(members), Some(f)) if WITH_NAMED_ARGUMENTS.contains(&f) => {
                let is_argument = |(name, value): &(&String, &Json)| {
                    let is_among =
                        |all: &[&str]| all.iter().any(|it| it.eq_ignore_ascii_case(name));
                    let is_unset =
                        value.is_null() || is_zero(value) && [KEY, VALUE].into_iter().any(is_among);
                    !(is_among(FUNCTION) || is_metadata(name) || is_unset)
                };
                let named = members.iter().filter(is_argument);
                let named = named.map(|(name, it)| (name.to_ascii_lowercase(), it.clone()));
                let value = field(input, VALUE).filter(|it| !is_zero(it));
                value.cloned().or_else(|| Some(Json::Object(named.collect())))
            }
            (Json::Object(_), _) => field(input, VALUE).cloned(),
            _ => Some(input.clone()),
        };
        let key = field(input, KEY).filter(|key| f.as_deref() != Some(SCAN) || !is_zero(key));
        let key = key.map(Json::to_string);
        Self { f, key, value: value.unwrap_or_default() }
    }
}

/// Refuses an `Input` whose meaning cannot be told from its fields.
fn check_layout(input: &Json) -> Result<(), String> {
    let Json::Object(fields) = input else { return Ok(()) };
    let is_among = |name: &str, names: &[&str]| names.iter().any(|n| n.eq_ignore_ascii_case(name));
    let is_request = |name: &&str| field(input, &[name]).is_some_and(Json::is_object);
    if ETCD_REQUESTS.iter().any(is_request) {
        return Err("Input holds a nested request, as in the reports of etcd's robustness tests. \
                    This layout is not supported: convert each operation to Op, Key and Value, or \
                    pass a program as --model"
            .to_owned());
    }
    let function = fields.iter().find(|(name, _)| is_among(name, FUNCTION));
    match function {
        Some((name, Json::Number(number)))
            if !field(input, FUNCTION).is_some_and(Json::is_string) =>
        {
            Err(format!(
                "Input.{name} is the number {number}, whose meaning is specific to the recording \
                 program. Pass a program as --model, or replace the numbers with names in that \
                 program's order, such as: jq -c \
                 '(.. | objects | select(.Input) | .Input.{name}) |= \
                 [\"get\",\"put\",\"append\"][.]'"
            ))
        }
        _ => Ok(()),
    }
}

/// The field of a write's `Input` that may hold its value under a name that is not known.
fn unknown_input_field(input: &Json) -> Option<&String> {
    let known = || [FUNCTION, KEY, VALUE].into_iter().flatten();
    input.as_object()?.keys().find(|name| !known().any(|known| known.eq_ignore_ascii_case(name)))
}

/// The fields of an `Input` that are not in use, and are no unused zeros.
fn unused_input_fields(input: &Json, f: &str, used: &Json) -> Vec<UncheckedField> {
    let is_unused = |(name, value): &(&String, &Json)| {
        let is_among = |names: &[&str]| names.iter().any(|it| it.eq_ignore_ascii_case(name));
        let is_first_of = |names| field(input, names).is_some_and(|it| std::ptr::eq(it, *value));
        let is_used = is_first_of(FUNCTION)
            || is_first_of(KEY)
            || is_among(VALUE) && used == *value
            || WITH_NAMED_ARGUMENTS.contains(&f) && used.get(name.to_ascii_lowercase()).is_some()
            || f == "cas" && (is_first_of(FROM) || is_first_of(TO));
        let is_unset = is_zero(value) && [VALUE, FROM, TO, OF_SCANS].into_iter().any(is_among);
        !(is_used || is_unset || value.is_null() || is_metadata(name))
    };
    let unused = input.as_object().into_iter().flatten().filter(is_unused);
    unused.map(|(name, value)| UncheckedField::new("Input.", name, value)).collect()
}

/// A zero is an unused field only where it cannot be a result: it may also be a sum, or say that a
/// delete has found nothing.
fn meaningful_zero(f: &str, recorded_f: &str, output: &Json) -> Option<UncheckedField> {
    match output {
        _ if WRITES.contains(&f) => None,
        Json::Bool(_) | Json::Number(_) => is_zero(output)
            .then(|| UncheckedField::new("", &format!("{recorded_f}.{RESULT}"), output)),
        Json::Object(fields) if f == "delete" => {
            let (name, value) = fields.iter().find(|it| is_presence(it.0) && !it.1.is_null())?;
            Some(UncheckedField::new("", &format!("{recorded_f}.{name}"), value))
        }
        _ => None,
    }
}

/// The member of an `Output` that holds its result, or else all of it.
fn result_in(output: &Json) -> &Json {
    field(output, VALUE).or_else(|| field(output, &["result"])).unwrap_or(output)
}

/// Whether an `Output` says no more than how its operation has ended.
fn is_status(output: &Json) -> bool {
    let result = result_in(output);
    result.is_boolean() || result.is_string() || result.is_null()
}

/// An operation as it was recorded.
struct Recorded<'a> {
    f: Option<String>,
    input: Json,
    /// Nothing if the record has no such field.
    output: Option<Json>,
    /// Beside those: the result of a read that has no other, or else the argument.
    value: Json,
    outcome_fields: Vec<(&'a str, Json)>,
}

impl Recorded<'_> {
    fn finish(&self, mut answer: Answer, unchecked: &mut Vec<UncheckedField>) -> Outcome {
        let fields = self.outcome_fields.iter();
        unchecked.extend(fields.filter_map(|(name, value)| answer.add_field(name, value).err()));
        answer.finish()
    }

    /// For a model program, which interprets `Input`, `Output` and the other fields itself.
    fn verbatim(self) -> (Asked, Outcome) {
        let outcome = self.finish(Answer::new(Expects::Acknowledgement), &mut Vec::new());
        let (key, f) = (field(&self.input, KEY).map(Json::to_string), self.f);
        let asked = Asked { f: f.or(Some("call".to_owned())), key, value: Json::Null };
        (asked, Outcome { is_unconfirmed: false, ..outcome })
    }

    /// For the built-in models, by the usual names of fields.
    fn interpret(
        mut self,
        policy: &FieldPolicy,
        unchecked: &mut Vec<UncheckedField>,
    ) -> Result<(Asked, Outcome), String> {
        let name = self.f.as_deref().unwrap_or("txn");
        let mut output =
            self.output.clone().filter(|_| !policy.ignores(name, "Output")).unwrap_or_default();
        policy.remove_ignored(name, &mut self.input);
        policy.remove_ignored(name, &mut output);
        let mut asked = Asked::of(&self.input, self.f.as_deref());
        if !self.value.is_null() {
            asked.value = self.value.clone();
        }
        let (f, argument) = (asked.f.as_deref().map(|f| policy.mapped(f)), &asked.value);
        if argument.is_null()
            && f.is_some_and(|f| WRITES.contains(&f))
            && let Some(name) = unknown_input_field(&self.input)
        {
            let name = quote(name);
            return Err(format!("expected Input.Value in a write, found Input.{name}: rename it"));
        }
        let expects = match f {
            Some(f) if READS.contains(&f) => Expects::Reading,
            Some("cas") => Expects::Swap,
            // An independent key with nil has no argument.
            _ if argument.as_array().is_some_and(|it| it.len() == 2 && it[1].is_null())
                && f.is_some_and(|f| !WRITES.contains(&f))
                && result_in(&output).is_array() =>
            {
                Expects::Result
            }
            _ if policy.uses_arguments_and_results && !is_status(&output) => Expects::Result,
            Some(f) if WRITES.contains(&f) || f == "delete" => Expects::Acknowledgement,
            None | Some("txn" | SCAN | "contains" | "count" | "propose" | "learn") => {
                Expects::Result
            }
            Some(_) if output.is_boolean() || !argument.is_null() => Expects::Acknowledgement,
            Some(_) => Expects::Result,
        };
        let reads = expects == Expects::Reading && self.output.is_some();
        let mut answer = Answer::new(expects);
        if expects != Expects::Acknowledgement || output != *argument || policy.distrusts_echoes {
            let is_own_key =
                |key: &Json| is_zero(key) || asked.key.iter().all(|it| *it == format!("{key}"));
            if let Json::Object(fields) = &mut output {
                fields
                    .retain(|name, value| !(name.eq_ignore_ascii_case("key") && is_own_key(value)));
            }
            unchecked.extend(answer.add_output(&output));
        }
        if expects == Expects::Reading {
            answer.default_to(if reads { &self.value } else { argument });
        }
        let mut outcome = self.finish(answer, unchecked);
        let result = &outcome.value;
        let has_result = match f {
            _ if expects == Expects::Reading || f == Some(SCAN) => true,
            _ if argument.is_null() => expects == Expects::Result,
            None | Some("txn") => result.is_array(),
            Some(_) => expects == Expects::Result && !result.is_null(),
        };
        let is_accounted_for = has_result
            || outcome.kind == EventType::Info
            || is_zero(result) && !(policy.distrusts_echoes && result.is_number())
            || is_acknowledgement(result)
            || result == argument && !policy.distrusts_echoes
            || policy.ignores(name, RESULT);
        let drops_argument = reads && !(policy.uses_arguments_and_results && self.value.is_null());
        let used = if drops_argument { result } else { argument };
        unchecked.extend(unused_input_fields(&self.input, f.unwrap_or_default(), used));
        let of_result = (!is_accounted_for)
            .then(|| UncheckedField::new("", &format!("{name}.{RESULT}"), result));
        unchecked.extend(of_result.or_else(|| {
            let is_echo = output == *argument && !policy.distrusts_echoes;
            let has_returned = outcome.kind == EventType::Ok || outcome.is_unconfirmed;
            let is_dropped = expects == Expects::Acknowledgement
                && has_returned
                && !is_echo
                && !policy.ignores(name, RESULT);
            is_dropped.then(|| meaningful_zero(f?, asked.f.as_deref()?, &output))?
        }));
        let may_report_change = policy.is_accounted_later
            && *result_in(&output) == true
            && f.is_some_and(|f| MEMBERSHIP_UPDATES.contains(&f));
        if drops_argument && (self.input.is_object() || asked.value == self.value) {
            asked.value = Json::Null;
        }
        if !has_result {
            outcome.value = if may_report_change { true.into() } else { asked.value.clone() };
        }
        Ok((asked, outcome))
    }
}

/// The operation of this map.
pub(super) fn piece_of_interval(draft: &mut Draft, rules: &mut Rules) -> Fallible<Piece> {
    let place = draft.place;
    let wrong = |problem: String| Fault::wrong(place, problem);
    let extra = draft.extra.take().unwrap_or_default();
    let time = |text: &str| moment(text.trim_matches('"'));
    let start = extra.start.as_deref().and_then(time);
    let start =
        start.ok_or_else(|| wrong("expected an operation with a numeric start time".into()))?;
    let end = match extra.end.as_deref() {
        None | Some("null" | "\"##Inf\"") => None,
        Some(text) => {
            let end = time(text).ok_or_else(|| {
                wrong(format!("expected a numeric end time, found {}", quote(text)))
            })?;
            Some(end).filter(|&end| end < Moment::from(NEVER_NS) * UNIT)
        }
    };
    let mut input = parsed(extra.input.as_ref());
    let is_verbatim = rules.fields.is_verbatim;
    if draft.f.is_none() && !is_verbatim {
        check_layout(&input).map_err(wrong)?;
    }
    let operation = match parsed(extra.operation.as_ref()) {
        Json::Null => field(&input, FUNCTION).cloned().unwrap_or_default(),
        operation => operation,
    };
    let named = match operation {
        Json::Null => draft.f.map(|f| rules.symbols.text(f).to_owned()),
        Json::String(name) => Some(draft.f.map_or(name, |f| rules.symbols.text(f).to_owned())),
        other if is_verbatim => Some(other.to_string()),
        other => {
            let found = quote(&other.to_string());
            return Err(wrong(format!(
                "expected the name of the operation, such as \"read\" or \"write\", found {found}: \
                 replace it with a name"
            )));
        }
    };
    if let (Json::Object(fields), None, false) =
        (&input, &rules.assumptions.time_in_input, is_verbatim)
    {
        let f = named.as_deref().unwrap_or_default();
        let time = fields
            .iter()
            .find(|(name, it)| is_time(name) && !is_zero(it) && !rules.fields.ignores(f, name));
        rules.assumptions.time_in_input =
            time.map(|(name, it)| UncheckedField::new("Input.", name, it));
    }
    let (mut outcome_fields, mut other_fields) = (Vec::new(), Vec::new());
    for (name, text) in &extra.others {
        if rules.fields.ignores(named.as_deref().unwrap_or_default(), name) {
            continue;
        }
        if is_outcome_field(name) {
            outcome_fields.push((&**name, parsed(text.as_ref())));
        }
        if is_verbatim || !is_outcome_field(name) {
            other_fields.push((name.clone(), text.clone()));
        }
    }
    if let (Json::Object(fields), false) = (&mut input, is_verbatim) {
        fields.retain(|name, value| {
            let is_declared = rules.fields.is_declared(name) && !name.eq_ignore_ascii_case("key");
            other_fields.extend(is_declared.then(|| (name.clone(), Some(value.to_string()))));
            !is_declared
        });
    }
    let owners =
        input.as_object().into_iter().flatten().filter(|it| !is_verbatim && is_owner(it.0));
    other_fields.extend(owners.map(|(name, it)| (name.clone(), Some(it.to_string()))));
    // An error that is no text was stored as its JSON text.
    let as_json = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| Json::from(text));
    outcome_fields.extend(draft.error.map(|error| ("error", as_json(rules.symbols.text(error)))));
    let (output, value) =
        (extra.output.as_ref().map(|it| parsed(Some(it))), draft.value_json(&rules.symbols));
    let recorded = Recorded { f: named, input, output, value, outcome_fields };
    let mut unchecked = Vec::new();
    let (Asked { f, key, value: argument }, outcome) = match is_verbatim {
        true => recorded.verbatim(),
        false => recorded.interpret(&rules.fields, &mut unchecked).map_err(wrong)?,
    };
    for field in unchecked {
        if !rules.fields.is_accounted_later {
            return Err(wrong(field.to_string()));
        }
        rules.assumptions.note_unchecked(place.line, field);
    }
    // The recorded texts keep the digits of large numbers.
    let [argument, result] = match is_verbatim {
        true => [&extra.input, &extra.output]
            .map(|text| text.clone().unwrap_or_else(|| draft.value_as_text(&rules.symbols))),
        false => [argument.to_string(), outcome.value.to_string()],
    };
    rules.assumptions.has_intervals = true;
    let (f, recorded_f) = (f.as_deref().map(|f| rules.fields.mapped(f)), f.as_deref());
    let kind = draft.kind.map_or(outcome.kind, |kind| kind.is);
    if f.is_some_and(|f| f != "cas" && !READS.contains(&f)) {
        rules.assumptions.has_acknowledged_write |= kind == EventType::Ok;
        rules.assumptions.has_unconfirmed_write |= outcome.is_unconfirmed && draft.kind.is_none();
    }
    let error =
        outcome.error.map(|error| (reports_lost_contact(&error), rules.symbols.intern(&error)));
    let may_be_rejected =
        draft.kind.is_none() && f.is_none_or(|f| !READS.contains(&f) && f != SCAN);
    if let Some((is_lost_contact, error)) = error.filter(|_| may_be_rejected) {
        let errors = match is_lost_contact {
            true => &mut rules.assumptions.errors_of_lost_contact,
            false => &mut rules.assumptions.ambiguous_errors,
        };
        if errors.last() != Some(&error) {
            errors.push(error);
        }
    }
    // A read that is recorded as failed keeps the error that says its key is absent.
    let stated_error = draft.error.filter(|_| kind == EventType::Fail && outcome.nil.is_some());
    Ok(Piece {
        place,
        kind,
        process: client(draft, &parsed(extra.client.as_ref()), rules)?,
        f: recorded_f.map(|f| rules.symbols.intern(f)),
        key: draft.key.or_else(|| key.map(|key| rules.symbols.intern(&key))),
        node: draft.node,
        error: error.map(|(_, error)| error).or(stated_error),
        nil: draft.nil.or(outcome.nil),
        is_final: draft.is_final,
        argument: argument.into(),
        result: result.into(),
        other_fields: other_fields.into(),
        start: Some(start),
        end,
    })
}

/// Who acted; nobody that is known, if the file does not say.
fn client(draft: &Draft, client: &Json, rules: &mut Rules) -> Fallible<Option<Process>> {
    let process = match (draft.process, client) {
        (Some(process), _) => return Ok(Some(process.is)),
        (None, Json::Null) => return Ok(None),
        (None, Json::Number(number)) => {
            // Tools that know only fractions write 3 as 3.0.
            let whole = || number.as_f64().filter(|n| (0.0..4e9).contains(n) && n.fract() == 0.0);
            let number = number.as_u64().or_else(|| whole().map(|number| number as u64));
            let number = number.and_then(|number| u32::try_from(number).ok());
            number.and_then(|number| rules.names.number(number))
        }
        (None, Json::String(name)) => rules.names.name(name),
        (None, other) => rules.names.name(&other.to_string()),
    };
    let expected = "expected a client: a number below 2^31, or a name";
    process.map(Some).ok_or_else(|| Fault::wrong(draft.place, expected))
}

/// The completion of an operation whose invocation the file does not have.
pub(super) fn piece_of_completion(draft: &Draft, rules: &mut Rules) -> Fallible<Piece> {
    let Some(kind) = draft.kind else {
        return Err(Fault::wrong(draft.place, "expected an event with a type, found none"));
    };
    let value: Box<str> = draft.value_as_text(&rules.symbols).into();
    Ok(Piece {
        place: draft.place,
        kind: kind.is,
        process: draft.process.map(|process| process.is),
        f: draft.f,
        key: draft.key,
        node: draft.node,
        error: draft.error,
        argument: value.clone(),
        result: value,
        other_fields: draft
            .other_fields()
            .map(|(name, it)| (name.to_owned(), it.map(str::to_owned)))
            .collect(),
        nil: draft.nil,
        // Its invocation is made up and early, so a mark would make other reads final too.
        is_final: false,
        start: None,
        end: draft.time_ns.map(|time| Moment::from(time.is) * UNIT),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn asked(f: &str, input: &Json) -> (Option<String>, Option<String>, Json) {
        let Asked { f, key, value } = Asked::of(input, Some(f));
        (f, key, value)
    }

    #[test]
    fn what_was_asked_is_found_under_its_usual_names() {
        let put = json!({"Op": "Put", "Key": "k", "Value": "a", "Old": "", "New": ""});
        assert_eq!(asked("Put", &put), (Some("put".into()), Some("\"k\"".into()), "a".into()));
        let cas = json!({"type": "cas", "from": 1, "to": 2, "value": 0});
        assert_eq!(asked("compareAndSet", &cas), (Some("cas".into()), None, json!([1, 2])));
        assert_eq!(asked("write", &json!(7)), (Some("write".into()), None, json!(7)));
    }

    #[test]
    fn an_unsupported_input_is_named() {
        let numbered = check_layout(&json!({"Op": 2, "Key": "k"})).unwrap_err();
        assert!(numbered.starts_with("Input.Op is the number 2") && numbered.contains("jq"));
        let etcd = json!({"Type": "txn", "Range": null, "Txn": {"Conditions": null}});
        assert!(check_layout(&etcd).unwrap_err().contains("layout is not supported"));
        assert_eq!(check_layout(&json!({"Op": "put", "Key": "k"})), Ok(()));
    }
}
