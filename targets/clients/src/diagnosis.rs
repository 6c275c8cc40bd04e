//! What is wrong where a server answers something else than its description says, in one sentence
//! that says what to change. Pure, and only for people: no verdict rests on it.

use super::answer::{Heard, Meaning, Table};
use super::description::Request;
use checkers_core::history::{Op, Outcome};
use serde_json::Value;
use targets_core::interfaces::Interface;

/// Why an answer gives no result, and what to do about it; nothing if the description covers it.
/// `wanted` is what the operation should have returned, if anybody knows.
pub fn of_answer(
    interface: Interface,
    request: &Request,
    op: &Op,
    heard: Heard<'_>,
    wanted: Option<i64>,
) -> Option<String> {
    let table = Table::new(request).ok()?;
    match table.meaning(heard) {
        Meaning::NeverDone => None,
        Meaning::Open => Some(of_status(request, op, heard.status)),
        Meaning::Unreadable => {
            Some("the response is not the JSON that the conditions under ok expect".to_owned())
        }
        Meaning::Done(_) => match table.outcome(interface, op, heard) {
            Outcome::Ok(_) => None,
            _ => Some(of_body(heard, wanted)),
        },
    }
}

/// A status that no list has.
fn of_status(request: &Request, op: &Op, status: u16) -> String {
    let (f, send) = (op.f, &request.send);
    match status {
        202 => format!(
            "{f} returned 202, which means the work is still pending: make the server respond when \
             it is done, or list 202 under ok if reads see the result immediately"
        ),
        200..=299 => {
            format!("{f} returned {status}: list it under ok if it means that {f} completed")
        }
        300..=399 => format!(
            "{f} was redirected with {status}: clients follow only 307 and 308, and only to a \
             node; change {send:?} to the final location"
        ),
        401 | 403 | 407 => format!(
            "{f} was rejected with {status} as unauthorized: add credentials: `sigv4` for S3, \
             [client.login], or [client.headers], such as Authorization = \"Bearer {{env:TOKEN}}\""
        ),
        404 if f == "read" => {
            "read returned 404: use ok = { 200 = \"{body}\", 404 = \"nil\" } if that means the key \
             is absent"
                .to_owned()
        }
        404 => format!(
            "{f} returned 404: the server does not support {send:?}, or what it refers to does not \
             exist yet; `setup` and `ready` in [cluster] can create and await that"
        ),
        405 | 501 => {
            format!("{f} returned {status}: the server does not support {send:?}")
        }
        400 | 406 | 411 | 415 | 422 => format!(
            "{f} returned {status}: the server rejected the request as invalid; check its `send` \
             and `body`, and Content-Type in [client.headers]"
        ),
        500..=599 => format!(
            "{f} returned the server error {status}: its response and its log should say why. If \
             the server needs more time or a command before it serves, add `ready`, `setup` or \
             `after-start` to [cluster]"
        ),
        _ => format!(
            "{f} returned {status}, which is not listed: add it under fail if it guarantees that \
             {f} did not take effect"
        ),
    }
}

/// A body in which the result was looked for and not found.
fn of_body(heard: Heard<'_>, wanted: Option<i64>) -> String {
    let text = String::from_utf8_lossy(heard.body);
    let (text, status) = (text.trim(), heard.status);
    let json = serde_json::from_str::<Value>(text).ok();
    if text.is_empty() {
        return format!(
            "the {status} response is empty, but a value was expected: make the server return 404 \
             for an absent key, and list 404 = \"nil\" under ok"
        );
    }
    if text.starts_with('<') {
        return "the response is an HTML page, not a value: another server is listening on that \
                port, or `send` points to a web page"
            .to_owned();
    }
    match json {
        Some(Value::Number(_)) if !text.contains(['.', 'e', 'E']) => {
            "the value is a number, but not a valid result of this operation: it is out of range, \
             or a list or an object is expected"
                .to_owned()
        }
        Some(Value::Number(_)) => {
            "the value is returned as a float: the server stores integers as floating point, which \
             loses precision for large values"
                .to_owned()
        }
        Some(Value::String(inner)) if serde_json::from_str::<Value>(&inner).is_ok() => {
            "the value is returned in quotes: the server JSON-encodes it twice; encode it once"
                .to_owned()
        }
        Some(json @ (Value::Object(_) | Value::Array(_))) => match place(&json, wanted) {
            Some(place) => format!(
                "the value is nested in JSON: use ok = {{ {status} = \"{{body:{place}}}\" }}"
            ),
            None => "the response is JSON, but the value is not at the configured location: set \
                     its JSON Pointer with {body:/POINTER} under ok"
                .to_owned(),
        },
        _ => "the response is not an integer: the server modifies the written value, or adds to it"
            .to_owned(),
    }
}

/// Where a number stands in JSON, as a pointer.
fn place(json: &Value, wanted: Option<i64>) -> Option<String> {
    let is_wanted = |value: &Value| {
        let number = value.as_i64().or_else(|| value.as_str()?.trim().parse().ok());
        number.is_some() && (wanted.is_none() || number == wanted)
    };
    if is_wanted(json) {
        return Some(String::new());
    }
    let step = |name: &str, value| {
        let name = name.replace('~', "~0").replace('/', "~1");
        Some(format!("/{name}{}", place(value, wanted)?))
    };
    match json {
        Value::Object(fields) => fields.iter().find_map(|(name, value)| step(name, value)),
        Value::Array(values) => {
            values.iter().enumerate().find_map(|(at, value)| step(&at.to_string(), value))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::of_answer;
    use crate::answer::Heard;
    use crate::description::Request;
    use checkers_core::history::{Datum, Op};
    use serde_json::json;
    use targets_core::interfaces::Interface;

    fn said(f: &'static str, status: u16, body: &str) -> Option<String> {
        let ok = if f == "read" { json!({"200": "{body}"}) } else { json!([204]) };
        let request = json!({"send": "PUT /kv/{key}", "ok": ok, "fail": [421]});
        let request: Request = serde_json::from_value(request).unwrap();
        let value = if f == "read" { Datum::Nil } else { Datum::Int(5) };
        let op = Op { f, key: Some(1), value };
        of_answer(Interface::Kv, &request, &op, Heard { status, body: body.as_bytes() }, Some(5))
    }

    #[test]
    fn what_the_description_covers_is_no_mistake() {
        assert_eq!(said("read", 200, "5"), None);
        assert_eq!(said("write", 204, ""), None);
        assert_eq!(said("write", 421, ""), None);
    }

    #[test]
    fn each_unexpected_answer_has_its_cause_and_what_to_change() {
        for (f, status, body, wanted) in [
            ("read", 200, "<!DOCTYPE html>", "web page"),
            ("read", 200, "5.0", "floating point"),
            ("read", 200, r#""\"5\"""#, "encode it once"),
            ("read", 200, r#"{"version":7,"node":{"a/b":"5"}}"#, "{body:/node/a~1b}"),
            ("read", 200, r#"{"version":7}"#, "{body:/POINTER}"),
            ("read", 200, "[[],[5]]", "{body:/1/0}"),
            ("read", 200, "\n", "404 = \"nil\""),
            ("read", 200, "value=5", "not an integer"),
            ("read", 404, "", "404 = \"nil\""),
            ("write", 200, "", "list it under ok"),
            ("write", 202, "", "still pending"),
            ("write", 301, "", "was redirected"),
            ("write", 401, "", "[client.headers]"),
            ("write", 405, "", "does not support \"PUT /kv/{key}\""),
            ("write", 415, "", "Content-Type"),
            ("write", 500, "", "`setup`"),
            ("write", 409, "", "under fail"),
        ] {
            let said = said(f, status, body).unwrap_or_default();
            assert!(said.contains(wanted), "{f} {status} {body}: {said}");
        }
    }

    /// What a system on trial sends is bounded, and so is how deep it may be nested.
    #[test]
    fn deep_json_is_no_place_to_look_in() {
        assert!(said("read", 200, &"[".repeat(1 << 20)).is_some());
        assert!(said("read", 200, &format!("{}5{}", "[".repeat(100), "]".repeat(100))).is_some());
    }
}
