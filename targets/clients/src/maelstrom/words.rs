//! Maelstrom's workloads: which messages an operation and its answer are.
//!
//! Its sets and counters have no keys, and tests use many keys. Elements of a set therefore say
//! which key they belong to; of a counter there is one, which the flags of a run say.
//!
//! Source: <https://github.com/jepsen-io/maelstrom/blob/main/doc/workloads.md>

use super::polls::Polls;
use crate::answer::{result, silence, success, unreadable};
use crate::workload::Workload;
use checkers_core::history::{Datum, Op, Outcome};
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use targets_core::interfaces::Interface;
use targets_core::secrets::mask;

/// Elements of one key lie so far from those of the next. JavaScript's numbers are exact up to
/// 2^53, so there is room for thousands of millions of keys.
const KEY_ROOM: i64 = 1_000_000;

/// Errors after which the operation may have taken place: a timeout and a crash. Those that the
/// protocol does not define are no different.
const DEFINITE: [i64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/// A key that does not exist.
const NO_SUCH_KEY: i64 = 20;

/// The words of one workload.
#[derive(Debug)]
pub(super) struct Words {
    workload: Workload,
    interface: Interface,
    /// Whether a counter that can only grow stands for one that falls.
    falls: AtomicBool,
    /// The elements that were sent, as nodes see them.
    elements: Mutex<BTreeSet<i64>>,
    polls: Mutex<Polls>,
}

impl Words {
    pub(super) fn new(workload: Workload, interface: Interface) -> Self {
        Self {
            workload,
            interface,
            falls: AtomicBool::new(false),
            elements: Mutex::default(),
            polls: Mutex::default(),
        }
    }

    /// The operation as the body of a message; nothing if there is none for it. `unique` is a text
    /// that no other message of the run has.
    pub(super) fn body(&self, op: &Op, unique: &str) -> Option<Map<String, Value>> {
        use Workload as W;
        let key = op.key;
        let body = match (self.workload, op.f, &op.value) {
            (W::Kv, "read", _) => json!({"type": "read", "key": key}),
            (W::Kv, "write", value) => {
                json!({"type": "write", "key": key, "value": value.to_json()})
            }
            (W::Kv, "cas", Datum::Pair(from, to)) => {
                json!({"type": "cas", "key": key, "from": from, "to": to})
            }
            (W::Txn, "txn", steps) => json!({"type": "txn", "txn": steps.to_json()}),
            (W::Ids, "generate", _) => json!({"type": "generate"}),
            (W::Echo, "generate", _) => json!({"type": "echo", "echo": unique}),
            (W::Broadcast, "add", Datum::Int(value)) => {
                json!({"type": "broadcast", "message": self.new_element(key?, *value)})
            }
            (W::Set, "add", Datum::Int(value)) => {
                json!({"type": "add", "element": self.new_element(key?, *value)})
            }
            (W::Counter, "add", Datum::Int(by)) => json!({"type": "add", "delta": by}),
            (W::GrowingCounter, "add", Datum::Int(by)) => {
                // Only with `--set deltas=any`. One number is added all the time,
                // so the sign of a sum is known.
                self.falls.store(*by < 0, Ordering::Relaxed);
                json!({"type": "add", "delta": by.unsigned_abs()})
            }
            (W::Broadcast | W::Set | W::Counter | W::GrowingCounter, "read", _) => {
                json!({"type": "read"})
            }
            (W::Kafka, "append", Datum::Int(message)) => {
                lock(&self.polls).note_send(key?, *message);
                json!({"type": "send", "key": key?.to_string(), "msg": message})
            }
            (W::Kafka, "poll", Datum::Int(from)) => {
                json!({"type": "poll", "offsets": lock(&self.polls).offsets(key?, *from)})
            }
            _ => return None,
        };
        match body {
            Value::Object(body) => Some(body),
            _ => None,
        }
    }

    /// What the body of an answer means.
    pub(super) fn outcome(&self, op: &Op, asked: &Map<String, Value>, body: &Value) -> Outcome {
        use Workload as W;
        let interface = self.interface;
        let kind = body["type"].as_str().unwrap_or_default();
        if kind == "error" {
            let code = body["code"].as_i64().unwrap_or_default();
            let text = format!("error {code}: {}", body["text"].as_str().unwrap_or_default());
            return match code {
                NO_SUCH_KEY if self.workload == W::Kv && op.f == "read" => Outcome::Ok(Datum::Nil),
                code if DEFINITE.contains(&code) => Outcome::Fail(text.into()),
                _ => silence(interface, op, text),
            };
        }
        if kind.strip_suffix("_ok") != asked.get("type").and_then(Value::as_str) {
            return unreadable(interface, op, &body.to_string());
        }
        let key = op.key.unwrap_or_default();
        let given = match (self.workload, op.f) {
            (_, "write" | "cas" | "add") => return Outcome::Ok(op.value.clone()),
            (W::Ids, _) => body.get("id").cloned(),
            (W::Echo, _) => match wrong_echo(asked, body) {
                Some(wrong) => Some(wrong.into()),
                None => body.get("echo").cloned(),
            },
            (W::Txn, _) => body.get("txn").cloned(),
            (W::Broadcast, _) => body.get("messages").map(|all| self.of_key(key, all)),
            (W::Set, _) => body.get("value").map(|all| self.of_key(key, all)),
            (W::GrowingCounter, _) if self.falls.load(Ordering::Relaxed) => {
                body["value"].as_i64().map(|sum| (-sum).into())
            }
            (W::Kafka, "append") => body.get("offset").cloned(),
            (W::Kafka, _) if body.get("msgs").is_some_and(Value::is_null) => Some(json!([])),
            (W::Kafka, _) => body["msgs"]
                .as_object()
                .map(|logs| logs.get(&key.to_string()).cloned().unwrap_or_else(|| json!([]))),
            (W::Kv | W::Counter | W::GrowingCounter, _) => body.get("value").cloned(),
        };
        let outcome = success(interface, op, given.as_ref(), &body.to_string());
        if let ("append", Datum::Int(message), Outcome::Ok(Datum::Int(offset))) =
            (op.f, &op.value, &outcome)
        {
            lock(&self.polls).note_offset(key, *message, *offset);
        }
        outcome
    }

    /// What is wrong with the parts of a response that the history does not record.
    pub(super) fn violation(
        &self,
        op: &Op,
        asked: &Map<String, Value>,
        body: &Value,
    ) -> Option<String> {
        if body["type"] != "poll_ok" {
            return wrong_echo(asked, body);
        }
        let (own, offsets) = (op.key?.to_string(), asked.get("offsets")?);
        body["msgs"].as_object()?.iter().find_map(|(key, found)| {
            let from = offsets[key].as_i64().unwrap_or(0);
            let problem = match records(found) {
                // The checkers see the messages of the operation's own key.
                records if *key == own => lock(&self.polls).check_offsets(key, from, &records?)?,
                Some(records) => lock(&self.polls).check(key, from, &records)?,
                None => format!("{:.100}, which is no list of records", mask(&found.to_string())),
            };
            let key = Value::from(key.as_str()).to_string();
            Some(format!("a poll of {offsets} returned for key {:.40} {problem}", mask(&key)))
        })
    }

    fn new_element(&self, key: i64, value: i64) -> i64 {
        let element = key * KEY_ROOM + value;
        lock(&self.elements).insert(element);
        element
    }

    /// The elements of one key, and every element that no client sent.
    fn of_key(&self, key: i64, all: &Value) -> Value {
        let Value::Array(all) = all else { return all.clone() };
        let sent = lock(&self.elements);
        let own = all.iter().filter_map(|one| match one.as_i64() {
            Some(number) if number.div_euclid(KEY_ROOM) == key => {
                Some(number.rem_euclid(KEY_ROOM).into())
            }
            Some(number) if sent.contains(&number) => None,
            // Unchanged, it could pass for an element of this key.
            Some(number @ 0..KEY_ROOM) => Some((number - key * KEY_ROOM).into()),
            _ => Some(one.clone()),
        });
        own.collect()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

/// The offsets and messages that a poll returned for one key.
pub(super) fn records(found: &Value) -> Option<Vec<(i64, i64)>> {
    if found.is_null() {
        return Some(Vec::new());
    }
    serde_json::from_value(result(Interface::Log, "poll", found)?.to_json()).ok()
}

/// Why a response answers none of the requests up to `last_id`, if it does not.
pub(super) fn unmatched(body: &Value, last_id: u64) -> Option<&'static str> {
    match &body["in_reply_to"] {
        Value::Null => Some("a response arrived without in_reply_to, which must repeat msg_id"),
        id if id.as_u64().is_some_and(|id| (1..=last_id).contains(&id)) => None,
        _ => Some("a response arrived whose in_reply_to is not the msg_id of a request"),
    }
}

/// What is wrong with the body of an `echo_ok`, if anything.
fn wrong_echo(asked: &Map<String, Value>, body: &Value) -> Option<String> {
    let sent =
        asked.get("echo").filter(|sent| body["type"] == "echo_ok" && body["echo"] != **sent)?;
    Some(format!("the echo of {sent} is {:.100}", mask(&body["echo"].to_string())))
}

#[cfg(test)]
mod tests {
    use super::{Words, Workload};
    use checkers_core::client_error::ErrorCode;
    use checkers_core::history::{Datum, Op, Outcome};
    use serde_json::{Value, json};

    #[test]
    fn an_operation_becomes_a_message_and_its_answer_an_outcome() {
        let cas = ("cas", "[1,2]", json!({"type": "cas", "key": 3, "from": 1, "to": 2}));
        let read = ("read", "null", json!({"type": "read", "key": 3}));
        let look = ("read", "null", json!({"type": "read"}));
        let add = |name: &str, what: &str| ("add", "7", json!({"type": name, what: 3_000_007}));
        let send = ("append", "7", json!({"type": "send", "key": "3", "msg": 7}));
        let poll = ("poll", "5", json!({"type": "poll", "offsets": {"3": 5}}));
        let echo = ("generate", "null", json!({"type": "echo", "echo": "one"}));
        for (serves, (f, value, wanted), answer, outcome) in [
            ("kv", &read, json!({"type": "read_ok", "value": 7}), "ok 7"),
            ("lin-kv", &read, json!({"type": "error", "code": 20}), "ok nil"),
            ("g-counter", &look, json!({"type": "error", "code": 20}), "fail"),
            ("g-set", &look, json!({"type": "error", "code": 20}), "fail"),
            ("kv", &read, json!({"type": "error", "code": 13}), "fail"),
            ("kv", &cas, json!({"type": "cas_ok"}), "ok [1 2]"),
            ("kv", &cas, json!({"type": "error", "code": 22}), "fail"),
            ("kv", &cas, json!({"type": "error", "code": 13}), "info"),
            ("kv", &cas, json!({"type": "error", "code": 1000}), "info"),
            ("kv", &cas, json!({"type": "write_ok"}), "unreadable"),
            ("broadcast", &add("broadcast", "message"), json!({"type": "broadcast_ok"}), "ok 7"),
            ("g-set", &add("add", "element"), json!({"type": "add_ok"}), "ok 7"),
            (
                "broadcast",
                &look,
                json!({"type": "read_ok", "messages": [3_000_007, 4_000_001]}),
                "ok [7]",
            ),
            ("broadcast", &look, json!({"type": "read_ok", "messages": [7, "odd"]}), "unreadable"),
            ("broadcast", &look, json!({"type": "read_ok", "messages": [-1]}), "ok [-1]"),
            ("g-set", &look, json!({"type": "read_ok", "value": [4_000_002]}), "ok [4000002]"),
            ("g-set", &look, json!({"type": "read_ok", "value": [7]}), "ok [-2999993]"),
            ("kv", &read, json!({"type": "read_ok", "value": "7x"}), "unreadable"),
            ("kv", &read, json!({"type": "read_ok"}), "unreadable"),
            ("kafka", &send, json!({"type": "send_ok", "offset": 9}), "ok 9"),
            ("kafka", &poll, json!({"type": "poll_ok", "msgs": {"3": [[9, 7]]}}), "ok [[9,7]]"),
            ("kafka", &poll, json!({"type": "poll_ok", "msgs": {}}), "ok []"),
            ("echo", &echo, json!({"type": "echo_ok", "echo": "one"}), "ok \"one\""),
            (
                "echo",
                &echo,
                json!({"type": "echo_ok", "echo": "two"}),
                r#"ok "the echo of \"one\" is \"two\"""#,
            ),
        ] {
            let (workload, interface) = Workload::named(Some(serves)).unwrap();
            let words = Words::new(workload, interface);
            words.new_element(4, 1);
            let op = Op { f, key: Some(3), value: Datum::from_json_text(value) };
            let asked = words.body(&op, "one").unwrap();
            assert_eq!(Value::Object(asked.clone()), *wanted);
            let said = match words.outcome(&op, &asked, &answer) {
                Outcome::Ok(value) => format!("ok {value}"),
                Outcome::Fail(error) | Outcome::Info(error)
                    if ErrorCode::of(&error) == ErrorCode::Unreadable =>
                {
                    "unreadable".to_owned()
                }
                Outcome::Fail(_) => "fail".to_owned(),
                Outcome::Info(_) => "info".to_owned(),
            };
            assert_eq!(said, outcome, "{answer}");
        }
    }

    #[test]
    fn only_the_definite_errors_of_the_protocol_fail_a_write() {
        let (workload, interface) = Workload::named(None).unwrap();
        let words = Words::new(workload, interface);
        let write = Op { f: "write", key: Some(0), value: Datum::Int(1) };
        let asked = words.body(&write, "").unwrap();
        let fails = |code: Value| {
            let error = json!({"type": "error", "code": code});
            matches!(words.outcome(&write, &asked, &error), Outcome::Fail(_))
        };
        let definite: Vec<i64> = (-1..1100).filter(|code| fails((*code).into())).collect();
        assert_eq!(definite, [1, 10, 11, 12, 14, 20, 21, 22, 30]);
        assert!(!fails(Value::Null) && !fails("11".into()));
    }

    #[test]
    fn a_counter_that_only_grows_stands_for_one_that_falls() {
        let (workload, interface) = Workload::named(Some("g-counter")).unwrap();
        let words = Words::new(workload, interface);
        let add = Op { f: "add", key: Some(0), value: Datum::Int(-4) };
        assert_eq!(words.body(&add, "").unwrap()["delta"], 4);
        let read = Op { f: "read", key: Some(0), value: Datum::Nil };
        let asked = words.body(&read, "").unwrap();
        let outcome = words.outcome(&read, &asked, &json!({"type": "read_ok", "value": 8}));
        assert_eq!(outcome, Outcome::Ok(Datum::Int(-8)));
    }
}
