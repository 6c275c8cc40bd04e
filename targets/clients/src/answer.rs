//! What an answer of somebody's own system means for the operation. Pure.
//!
//! ```text
//!   status, body --rules--> ok with a result | fail | not listed
//!                                                        '--> as silence: nobody knows
//! ```
//!
//! No answer may lead to a false accusation: what is not listed is taken for silence. Only a read,
//! which changes nothing, then fails. A successful response without a readable result completes in
//! the same way, with an error that [`checkers_core::integrity`] reports.

use super::description::{Request, Rule};
use super::{exact_json, shape, template};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use checkers_core::client_error::{TOO_LONG, with_retry_after};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::integrity;
use checkers_core::ranges::{DELETE, SCAN};
use serde_json::Value;
use targets_core::interfaces::{Answer, Interface};
use targets_core::secrets;

/// The unreadable part of a longer body is recorded first, so that it is not cut off.
const SHORT_BODY_BYTES_MAX: usize = 160;

/// How much of a client program's error is recorded.
const ERROR_CHARS_MAX: usize = 1000;

/// The same for the body of a server error, which every request of an outage has.
const QUOTED_CHARS_MAX: usize = 200;

/// An answer as it came.
#[derive(Clone, Copy, Debug)]
pub struct Heard<'a> {
    /// The status.
    pub status: u16,
    /// What came with it.
    pub body: &'a [u8],
}

/// Gives the value of `{header:NAME}` or `{saved:NAME}`, from the two parts of the placeholder.
pub(super) type LookUp<'a> = &'a dyn Fn(&str, &str) -> Option<String>;

/// The rules of one operation.
#[derive(Clone, Debug)]
pub struct Table {
    ok: Vec<Rule>,
    fail: Vec<Rule>,
}

impl Table {
    /// The table of a request that was checked.
    ///
    /// # Errors
    /// It was not.
    pub fn new(request: &Request) -> Result<Self, String> {
        Ok(Self { ok: request.ok.rules()?, fail: request.fail.rules()? })
    }

    /// What an answer means.
    pub fn outcome(&self, interface: Interface, op: &Op, heard: Heard<'_>) -> Outcome {
        self.outcome_with(interface, op, heard, &|_, _| None, &|text| text)
    }

    /// The same, given the values of other placeholders and what decodes a result.
    pub(super) fn outcome_with(
        &self,
        interface: Interface,
        op: &Op,
        heard: Heard<'_>,
        look_up: LookUp<'_>,
        decode: &dyn Fn(String) -> String,
    ) -> Outcome {
        let status = heard.status;
        let text = match interface {
            Interface::Commands => text_of_bytes(heard.body).into(),
            _ => String::from_utf8_lossy(heard.body),
        };
        let json = exact_json::parse(&text).ok();
        let rule = match self.classify(status, &text, json.as_ref()) {
            Meaning::Done(rule) => rule,
            Meaning::NeverDone if op.f == "cas" && is_success(status) => {
                return Outcome::Fail("mismatch".into());
            }
            // Checkers recognize a conflict by the exact text of its error.
            Meaning::NeverDone if status < 500 => {
                return Outcome::Fail(describe_status(status, "").into());
            }
            Meaning::NeverDone => return Outcome::Fail(describe_status(status, &text).into()),
            Meaning::Open => return silence(interface, op, describe_status(status, &text)),
            Meaning::Unreadable => return unreadable(interface, op, &text),
        };
        if (!shape::has_result(op.f) || op.f == DELETE) && interface != Interface::Commands {
            return Outcome::Ok(op.value.clone());
        }
        let given = extract(
            rule.result.as_deref().unwrap_or("{body}"),
            op,
            (&text, json.as_ref()),
            look_up,
        );
        let decoded = given.clone().map(decode);
        // Padding would push the damage out of the evidence.
        let shown = decoded.as_deref().filter(|_| decoded != given).unwrap_or(&text);
        success(interface, op, decoded.as_deref().map(value).as_ref(), shown)
    }

    /// What the lists say of an answer.
    pub(super) fn meaning(&self, heard: Heard<'_>) -> Meaning<'_> {
        let text = String::from_utf8_lossy(heard.body);
        self.classify(heard.status, &text, exact_json::parse(&text).ok().as_ref())
    }

    /// Whether the entry that lists an answer has a condition; nothing if it is not listed.
    pub(super) fn weight(&self, heard: Heard<'_>) -> Option<bool> {
        let listed = [&self.ok, &self.fail].into_iter().filter_map(|it| best_rule(it, heard));
        listed.map(|rule| rule.holds.is_some()).max()
    }

    fn classify(&self, status: u16, text: &str, json: Option<&Value>) -> Meaning<'_> {
        let [ok, fail] = [&self.ok, &self.fail].map(|it| best_match(it, status, text, json));
        let weight = |rule: Option<&Rule>| rule.map(|rule| rule.holds.is_some());
        // A damaged body meets no condition. It must not pass as the case that has none.
        let is_decided = weight(ok).max(weight(fail)) == Some(true)
            || ok.is_some_and(|rule| text.trim().is_empty() || uses_body(rule));
        if !is_decided && self.defeats_conditions(status, json) {
            return Meaning::Unreadable;
        }
        match ok {
            _ if weight(fail) > weight(ok) => Meaning::NeverDone,
            Some(rule) if weight(fail) < weight(ok) => Meaning::Done(rule),
            // Listed under both, or under none.
            _ => Meaning::Open,
        }
    }

    /// Whether `ok` has a condition for this successful status that the body cannot answer: it is
    /// not a JSON document, or the field has another type than the condition's boolean or integer.
    fn defeats_conditions(&self, status: u16, json: Option<&Value>) -> bool {
        let rules = self.ok.iter().filter(|rule| is_success(status) && has_status(rule, status));
        let conditions = rules.filter_map(|rule| rule.holds.as_ref());
        conditions.filter(|(place, _)| !place.is_empty()).any(|(place, wanted)| match json {
            Some(json @ (Value::Object(_) | Value::Array(_))) => {
                let kind = |text: &str| (text.parse::<bool>().is_ok(), text.parse::<i64>().is_ok());
                let field = found("", Some(json), place).filter(|field| field != "null");
                kind(wanted) != (false, false) && field.is_some_and(|it| kind(&it) != kind(wanted))
            }
            Some(Value::Null) => false,
            _ => true,
        })
    }
}

/// The most specific of these rules that matches an answer.
pub(super) fn best_rule<'a>(rules: &'a [Rule], heard: Heard<'_>) -> Option<&'a Rule> {
    // Most requests have no such rules, and their body need not be parsed.
    rules.first()?;
    let text = String::from_utf8_lossy(heard.body);
    best_match(rules, heard.status, &text, exact_json::parse(&text).ok().as_ref())
}

/// A condition tells more than a status alone.
fn best_match<'a>(
    rules: &'a [Rule],
    status: u16,
    text: &str,
    json: Option<&Value>,
) -> Option<&'a Rule> {
    let holds = |rule: &&Rule| {
        has_status(rule, status)
            && rule.holds.as_ref().is_none_or(|(place, wanted)| {
                found(text, json, place).is_some_and(|found| is_equal(&found, wanted))
            })
    };
    rules.iter().filter(holds).max_by_key(|rule| (rule.holds.is_some(), rule.status.is_some()))
}

/// Fills in a text such as `{body:/value}` or `{header:ETag}` from a response.
pub(super) fn extract(
    wanted: &str,
    op: &Op,
    (text, json): (&str, Option<&Value>),
    look_up: LookUp<'_>,
) -> Option<String> {
    let filled = template::fill(wanted, &[], &|name, place| match (name, place) {
        ("body", place) => found(text, json, place.unwrap_or_default()),
        ("decode", Some(place)) => {
            let bytes = BASE64.decode(found(text, json, place)?).ok()?;
            Some(String::from_utf8_lossy(&bytes).into_owned())
        }
        ("header" | "saved", Some(argument)) => look_up(name, argument),
        ("value", None) => Some(op.value.to_json().to_string()),
        _ => None,
    });
    filled.ok()
}

/// The body of an unexpected response usually has its cause.
fn describe_status(status: u16, body: &str) -> String {
    if body.trim().is_empty() {
        return format!("answered {status}");
    }
    let line = Vec::from_iter(body.split_whitespace().take(QUOTED_CHARS_MAX)).join(" ");
    format!("answered {status}: {}", secrets::shorten_error(&line, QUOTED_CHARS_MAX))
}

fn is_success(status: u16) -> bool {
    (200..300).contains(&status)
}

fn has_status(rule: &Rule, status: u16) -> bool {
    rule.status.map_or(is_success(status), |listed| listed == status)
}

/// Whether the result is taken from the body, which is then checked as a value.
fn uses_body(rule: &Rule) -> bool {
    rule.result.as_deref().is_none_or(|text| text.contains("{body") || text.contains("{decode:"))
}

/// Fields keep their digits, but a condition on `1.5` also holds for `1.50`.
fn is_equal(found: &str, wanted: &str) -> bool {
    let fraction = |text: &str| text.parse::<f64>().ok().filter(|_| text.contains('.'));
    found == wanted || fraction(wanted).is_some_and(|wanted| fraction(found) == Some(wanted))
}

/// What the lists of a request say of an answer.
pub(super) enum Meaning<'a> {
    /// The operation took place, and this is its result.
    Done(&'a Rule),
    /// It did not, and will not.
    NeverDone,
    /// Nobody knows.
    Open,
    /// The status is a success, and the body is too damaged to say more.
    Unreadable,
}

/// What stands at a place of the body's JSON, or the whole body.
pub(super) fn found(text: &str, json: Option<&Value>, place: &str) -> Option<String> {
    if place.is_empty() {
        return Some(text.trim().to_owned());
    }
    json?.pointer(place).map(|value| match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    })
}

/// A text as the value that it spells.
fn value(text: &str) -> Value {
    match text.trim() {
        "nil" | "null" => Value::Null,
        text => exact_json::parse(text).unwrap_or_else(|_| Value::String(text.to_owned())),
    }
}

/// The result of a function, if this can be one. Tests write whole numbers, and many servers send
/// them back as text.
pub fn result(interface: Interface, f: &str, value: &Value) -> Option<Datum> {
    shape::check(interface, f, value).ok().map(Datum::from_json)
}

/// The outcome of a successful response. `given` is the result that the client found in `body`.
pub(super) fn success(interface: Interface, op: &Op, given: Option<&Value>, body: &str) -> Outcome {
    // Only the user's checker knows what an operation of `[workload]` may return.
    if interface == Interface::Commands {
        let result = given.filter(|given| *given != "").cloned().unwrap_or_default();
        return Outcome::Ok(Datum::from_json(result));
    }
    if !shape::has_result(op.f) {
        return Outcome::Ok(op.value.clone());
    }
    match given.map(|given| shape::check(interface, op.f, given)) {
        Some(Ok(result)) if shape::matches_argument(op.f, &op.value.to_json(), &result) => {
            Outcome::Ok(Datum::from_json(result))
        }
        Some(Err(part)) if body.len() > SHORT_BODY_BYTES_MAX && Some(part) != given => {
            unreadable(interface, op, &format!("{part} in {body}"))
        }
        _ => unreadable(interface, op, body),
    }
}

/// The command or the statement that an operation of `[workload]` stands for.
pub(super) fn user_text(interface: Interface, op: &Op) -> Option<&str> {
    let Datum::Json(argument) = &op.value else { return None };
    argument.as_str().filter(|_| interface == Interface::Commands)
}

/// Unlike a lossy conversion, it keeps different binary values apart.
pub(super) fn text_of_bytes(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned)
}

/// The outcome of an operation of `[workload]` with this result.
pub(super) fn user_result(op: &Op, result: &Value) -> Outcome {
    match result {
        // It differs from an absent value, unlike an empty body.
        Value::String(text) if text.is_empty() => Outcome::Ok(Datum::from_json(result.clone())),
        _ => success(Interface::Commands, op, Some(result), ""),
    }
}

/// The outcome of a successful response that has no readable result. It fails the integrity check,
/// and tells the other checkers no more than a timeout does.
pub fn unreadable(interface: Interface, op: &Op, body: &str) -> Outcome {
    silence(interface, op, integrity::unreadable(&secrets::mask_quoted(body.trim())))
}

/// The outcome of a successful response that exceeds the client's limit, given its beginning. Only
/// a collection can be that long and correct.
pub(super) fn oversized(interface: Interface, op: &Op, beginning: &str) -> Outcome {
    if shape::has_result(op.f)
        && !shape::is_collection(interface, op.f)
        && interface != Interface::Commands
    {
        return unreadable(interface, op, beginning);
    }
    silence(interface, op, TOO_LONG.to_owned())
}

/// What it means that nobody knows whether the operation took place.
pub fn silence(interface: Interface, op: &Op, why: String) -> Outcome {
    match interface.request(op) {
        Some(request) => request.silence(why),
        None if interface == Interface::Kv
            && (op.f == SCAN || checkers_core::watch::READS.contains(&op.f)) =>
        {
            Outcome::Fail(why.into())
        }
        None => Outcome::Info(why.into()),
    }
}

/// Notes in the error of an indeterminate outcome how long its server wants a retry to wait.
pub fn add_retry_after(outcome: &mut Outcome, seconds: Option<u64>) {
    if let (Outcome::Info(error), Some(seconds)) = (outcome, seconds) {
        *error = with_retry_after(error, seconds).into();
    }
}

/// What a client program says of an operation.
pub fn told(interface: Interface, op: &Op, said: &Value) -> Answer {
    Answer::Settled(program_outcome(interface, op, said, &said.to_string()))
}

/// As [`told`], with the line that the program wrote.
pub(super) fn program_outcome(interface: Interface, op: &Op, said: &Value, line: &str) -> Outcome {
    let error = || -> String {
        let error = said["error"].as_str().unwrap_or("the client program gave no error message");
        secrets::shorten_error(error, ERROR_CHARS_MAX).into_owned()
    };
    match said["type"].as_str() {
        Some("ok") => success(interface, op, said.get("value"), line),
        Some("fail") => Outcome::Fail(error().into()),
        Some("info") => {
            let mut outcome = silence(interface, op, error());
            add_retry_after(&mut outcome, said["retry_after"].as_u64());
            outcome
        }
        Some("wrong") => silence(interface, op, integrity::wrong_answer(&error())),
        _ => silence(
            interface,
            op,
            "the client program's response type is not ok, fail, info or wrong".into(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::{Heard, Table, exact_json, told};
    use crate::description::Request;
    use checkers_core::client_error::ErrorCode;
    use checkers_core::history::{Datum, Op, Outcome};
    use serde_json::json;
    use targets_core::interfaces::{Answer, Interface};

    fn outcome(f: &'static str, table: &serde_json::Value, status: u16, body: &str) -> String {
        let value = if f == "write" { Datum::Int(5) } else { Datum::Nil };
        let op = Op { f, key: Some(1), value };
        let mut request = json!({"send": "GET /"});
        request.as_object_mut().unwrap().extend(table.as_object().unwrap().clone());
        let request: Request = serde_json::from_value(request).unwrap();
        let heard = Heard { status, body: body.as_bytes() };
        match Table::new(&request).unwrap().outcome(Interface::Kv, &op, heard) {
            Outcome::Ok(value) => format!("ok {value}"),
            Outcome::Fail(error) | Outcome::Info(error)
                if ErrorCode::of(&error) == ErrorCode::Unreadable =>
            {
                "unreadable".to_owned()
            }
            Outcome::Fail(_) => "fail".to_owned(),
            Outcome::Info(_) => "info".to_owned(),
        }
    }

    #[test]
    fn an_unexpected_response_quotes_the_start_of_its_body() {
        assert_eq!(super::describe_status(503, " no\n  table\n"), "answered 503: no table");
        assert_eq!(super::describe_status(500, &"é".repeat(999)).chars().count(), 217);
        assert_eq!(super::describe_status(409, "taken"), "answered 409: taken");
    }

    #[test]
    fn what_is_listed_means_what_the_table_says_and_all_else_is_silence() {
        let table = || json!({"ok": {"200": "{body}", "404": "nil"}, "fail": [421]});
        for (f, status, body, wanted) in [
            ("read", 200, "12\n", "ok 12"),
            ("read", 200, "\"12\"", "ok 12"),
            ("read", 404, "no such key", "ok nil"),
            ("read", 200, "<html>", "unreadable"),
            ("read", 200, "", "unreadable"),
            ("read", 200, "12.0", "unreadable"),
            ("read", 200, "9223372036854775808", "unreadable"),
            ("read", 503, "", "fail"),
            ("write", 200, "", "ok 5"),
            ("write", 421, "", "fail"),
            ("write", 500, "", "info"),
            ("write", 204, "", "info"),
        ] {
            assert_eq!(outcome(f, &table(), status, body), wanted, "{f} {status} {body}");
        }
    }

    #[test]
    fn a_result_may_be_encoded() {
        let table = || json!({"ok": {"200 /count=1": "{decode:/kvs/0/value}", "200": "nil"}});
        let found = r#"{"count":"1","kvs":[{"value":"MTI="}]}"#;
        assert_eq!(outcome("read", &table(), 200, found), "ok 12");
        assert_eq!(outcome("read", &table(), 200, "{}"), "ok nil");
        let broken = r#"{"count":"1","kvs":[{"value":"?"}]}"#;
        assert_eq!(outcome("read", &table(), 200, broken), "unreadable");
    }

    #[test]
    fn a_condition_tells_apart_what_has_one_status() {
        let table = || json!({"ok": ["200 /done=true"], "fail": ["200 /done=false"]});
        assert_eq!(outcome("write", &table(), 200, r#"{"done":true}"#), "ok 5");
        assert_eq!(outcome("write", &table(), 200, r#"{"done":false}"#), "fail");
        assert_eq!(outcome("write", &table(), 200, "{}"), "info");
        let found = || json!({"ok": {"2xx": "{body:/node/value}"}});
        assert_eq!(outcome("read", &found(), 201, r#"{"node":{"value":"7"}}"#), "ok 7");
    }

    #[test]
    fn a_damaged_body_does_not_fall_through_to_the_rule_without_a_condition() {
        let read = json!({"ok": {"200 /count=1": "{body:/value}", "200": "nil"}});
        let write = json!({"ok": ["200 /done=true"], "fail": [200]});
        for (f, table, body, wanted) in [
            ("read", &read, r#"{"count":1,"val"#, "unreadable"),
            ("read", &read, r#"{"count":"1?","value":3}"#, "unreadable"),
            ("read", &read, r#"{"count":1}"#, "unreadable"),
            ("read", &read, r#"{"count":0}"#, "ok nil"),
            ("read", &read, "", "ok nil"),
            ("write", &write, "<html>", "unreadable"),
            ("write", &write, "", "unreadable"),
            ("write", &write, r#"{"done":"tru"}"#, "unreadable"),
            ("write", &write, "{}", "fail"),
        ] {
            assert_eq!(outcome(f, table, 200, body), wanted, "{f} {body}");
        }
    }

    #[test]
    fn ids_are_compared_by_their_exact_text() {
        let (whole, field) = (json!({"ok": 200}), json!({"ok": {"200": "{body:/id}"}}));
        for id in ["18446744073709551617", "0.10000000000000000001", "12e3"] {
            let wanted = format!("ok \"{id}\"");
            assert_eq!(outcome("generate", &whole, 200, id), wanted);
            assert_eq!(outcome("generate", &field, 200, &format!("{{\"id\":{id}}}")), wanted);
        }
        assert_eq!(outcome("generate", &whole, 200, "007"), "ok \"007\"");
        assert_eq!(outcome("generate", &whole, 200, ""), "unreadable");
    }

    fn program_says(interface: Interface, f: &'static str, argument: &str, value: &str) -> Outcome {
        let op = Op { f, key: Some(1), value: Datum::from_json_text(argument) };
        let said = exact_json::parse(&format!(r#"{{"type":"ok","value":{value}}}"#)).unwrap();
        let Answer::Settled(outcome) = told(interface, &op, &said) else { panic!("{said}") };
        outcome
    }

    #[test]
    fn junk_at_any_depth_is_unreadable_in_every_interface() {
        use Interface as I;
        let txn = r#"[["append",1,5],["r",2,null]]"#;
        let topic = r#"[["poll"],["send",1,5]]"#;
        // Each result is readable with 5 in place of the X.
        for (interface, f, argument, result) in [
            (I::Kv, "read", "null", "X"),
            (I::Counter, "read", "null", "X"),
            (I::Queue, "dequeue", "null", "X"),
            (I::Consensus, "propose", "5", "X"),
            (I::Consensus, "learn", "null", "X"),
            (I::Lock, "acquire", "1", "[X,100]"),
            (I::Set, "read", "null", "[1,X,2]"),
            (I::Broadcast, "read", "null", "[X]"),
            (I::Bank, "read", "null", r#"{"0":95,"1":X}"#),
            (I::Log, "append", "7", "X"),
            (I::Log, "poll", "0", "[[0,1],[1,X]]"),
            (I::Commit, "decide", "5", r#"[X,"commit"]"#),
            (I::Txn, "txn", txn, r#"[["append",1,5],["r",2,[1,X]]]"#),
            (I::Txn, "txn", txn, r#"[["append",1,X],["r",2,null]]"#),
            (I::Topic, "txn", topic, r#"[["poll",{"1":[[0,X]]}],["send",1,[1,5]]]"#),
            (I::Topic, "txn", topic, r#"[["poll",{}],["send",1,[X,5]]]"#),
        ] {
            let says = |part| program_says(interface, f, argument, &result.replace('X', part));
            let clean = Outcome::Ok(Datum::from_json_text(&result.replace('X', "5")));
            assert_eq!((says("5"), says("\"5\"")), (clean.clone(), clean), "{result}");
            for junk in ["\"5x\"", "5.5", "1e400", "99999999999999999999", "true", "{}", "[[]]"] {
                let (Outcome::Fail(error) | Outcome::Info(error)) = says(junk) else {
                    panic!("{junk} is accepted in {result}");
                };
                assert!(
                    ErrorCode::of(&error) == ErrorCode::Unreadable && error.contains(junk),
                    "{error}"
                );
            }
        }
    }

    #[test]
    fn a_transaction_that_returns_other_steps_is_unreadable_and_may_have_committed() {
        for result in ["null", "[]", r#"[["w",1,6]]"#, r#"[["w",2,5]]"#, r#"[["r",1,5]]"#] {
            let outcome = program_says(Interface::Txn, "txn", r#"[["w",1,5]]"#, result);
            assert!(
                matches!(&outcome, Outcome::Info(error)
                    if ErrorCode::of(error) == ErrorCode::Unreadable),
                "{result}"
            );
        }
    }

    #[test]
    fn null_is_an_empty_collection_and_junk_late_in_a_long_one_is_shown() {
        let read = |value: &str| program_says(Interface::Set, "read", "null", value);
        assert_eq!(read("null"), Outcome::Ok(Datum::from_json_text("[]")));
        let outcome = read(&format!("[{}\"odd\"]", "1,".repeat(500)));
        assert!(matches!(&outcome, Outcome::Fail(error) if error.contains("odd")), "{outcome:?}");
    }

    #[test]
    fn a_program_that_says_nothing_useful_accuses_nobody() {
        let op = Op { f: "write", key: Some(1), value: Datum::Int(5) };
        for said in [json!({}), json!({"type": "okay"}), json!(7), json!({"type": "info"})] {
            let answer = told(Interface::Kv, &op, &said);
            assert!(matches!(answer, Answer::Settled(Outcome::Info(_))), "{said}");
        }
        let read = Op { f: "read", key: Some(1), value: Datum::Nil };
        let answer = told(Interface::Kv, &read, &json!({"type": "ok", "value": "x"}));
        assert!(matches!(answer, Answer::Settled(Outcome::Fail(_))), "{answer:?}");
    }
}
