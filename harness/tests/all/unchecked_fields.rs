//! Each recorded argument and result is checked, refused, or ignored on request.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::{tribunal, words};
use serde_json::{Value, json};
use targets_core::seed::Seed;

/// Serial operations, each as `F ARGUMENT RESULT`.
pub(crate) fn events(script: &str) -> Value {
    let halves = script.split("; ").map(words).flat_map(|op| {
        [("invoke", op[1]), ("ok", op[2])].map(|(kind, text)| {
            json!({ "process": 0, "type": kind, "f": op[0], "value": text.parse::<Value>().unwrap() })
        })
    });
    halves.collect()
}

/// The exit code, and the output on one line.
pub(crate) fn check(history: &Value, flags: &[&str]) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("history.json"), history.to_string()).unwrap();
    let (code, text) = tribunal(directory.path(), &[&["check", "history.json"], flags].concat());
    (code, Vec::from_iter(text.split_whitespace()).join(" "))
}

#[test]
fn no_argument_or_result_of_a_valid_history_can_be_changed() {
    let mut stream = Seed(1).stream("values");
    let (queue, lock) = ("enqueue 1 1; dequeue null 1", "acquire null null; release null null");
    for (flags, script) in [
        ("cas-register", "write 1 1; cas [1,2] [1,2]; read null 2"),
        ("kv", "put 1 1; get null 1; delete null null"),
        ("kv --stream", "put 1 1; get null 1; delete null null"),
        ("set", "add 1 1; read null [1]"),
        ("fifo-queue", queue),
        ("stack", "push 1 1; pop null 1"),
        ("priority-queue", "insert 1 1; poll null 1"),
        ("counter", "add 2 2; increment null null; read null 3"),
        ("max-register", "write 1 1; read null 1"),
        ("mutex", lock),
        ("semaphore", lock),
        ("reentrant-mutex", "acquire 1 1; release 1 1"),
        ("fenced-lock", "acquire null 1; release 1 1"),
        ("consensus", "propose 1 1; learn null 1"),
        ("log", "append 5 0; read 0 [5]"),
        ("set-full", "add 1 1; read null [1]"),
        ("counter -c invariant", "add 2 2; read null 2"),
        ("total-queue", queue),
        ("causal-reverse", "write 1 1; read null [1]"),
        (
            "rw-register",
            r#"txn [["w",0,1]] [["w",0,1]]; sync null null; txn [["r",0,null]] [["r",0,1]]"#,
        ),
    ] {
        let (valid, flags) = (events(script), [vec!["--model"], words(flags)].concat());
        assert_eq!(check(&valid, &flags).0, 0, "{flags:?}");
        for position in 0..valid.as_array().unwrap().len() {
            let mut changed = valid.clone();
            changed[position]["value"] = stream.between(10, 1 << 20).into();
            assert_ne!(check(&changed, &flags).0, 0, "{flags:?} {changed}");
        }
    }
}

/// As a Go program writes it, with every field of its structs.
fn porcupine_history() -> Value {
    let ops = [("put", "a", "", ""), ("cas", "b", "a", ""), ("get", "", "", "b")];
    Value::from_iter((0..).zip(ops).map(|(at, (f, value, old, found))| {
        let input = json!({ "Op": f, "Key": "x", "Value": value, "Old": old });
        let output = json!({ "OK": true, "Swapped": f == "cas", "Found": f == "get", "Value": found, "Key": "x", "Version": 0 });
        json!({ "ClientId": 0, "Input": input, "Call": 2 * at, "Output": output, "Return": 2 * at + 1 })
    }))
}

#[test]
fn no_field_of_an_input_or_output_can_be_changed_or_added_except_metadata() {
    let (valid, flags) = (porcupine_history(), words("--model=kv --semantics=porcupine"));
    for (position, half) in (0..3).flat_map(|at| [(at, "Input"), (at, "Output")]) {
        let fields = valid[position][half].as_object().unwrap().keys().map(String::as_str);
        // A false `OK` leaves the outcome open, which is still valid.
        for name in fields.filter(|it| *it != "OK").chain(["Tenant", "Node"]) {
            let mut changed = valid.clone();
            let field = &mut changed[position][half][name];
            *field = field.as_bool().map_or(json!("other"), |it| json!(!it));
            let (code, text) = check(&changed, &flags);
            assert_eq!(code == 0, name == "Node", "{changed}: {text}");
            if name == "Tenant" {
                assert!(
                    text.contains("--ignore-field Tenant") && text.contains("model.py"),
                    "{text}"
                );
                assert_eq!(
                    check(&changed, &[&flags[..], &["--ignore-field=tenant"]].concat()).0,
                    0
                );
            }
        }
    }
}

#[test]
fn a_history_whose_writes_the_import_has_left_open_does_not_pass() {
    let mut history = porcupine_history();
    history[0]["Output"]["OK"] = false.into();
    assert_eq!(check(&history, &["--model=kv"]).0, 2);
    assert_eq!(check(&history, &["--model=kv", "--ignore-field=put.Ok"]).0, 0);
}

#[test]
fn transactions_with_repeated_values_are_decided_with_and_without_keys() {
    for (last, expected) in [(3, 0), (4, 1)] {
        let writes = [3, 4, 3, 4, 3].map(|it| json!([["w", "x", it], ["w", "y", it]]));
        let steps = writes.into_iter().chain([json!([["r", "x", 3], ["r", "y", last]])]);
        for wrap in [|it| it, |it: Value| json!([9, it])] {
            let script = Vec::from_iter(steps.clone().map(wrap).map(|it| format!("txn {it} {it}")));
            let (code, text) = check(&events(&script.join("; ")), &["--model=rw-register"]);
            assert_eq!(code, expected, "{text}");
        }
    }
}

/// Without its flag the history is refused, and with it the verdict is the expected one.
fn assert_needs_flag(history: &Value, model: &str, field: &str, expected: i32) {
    let flags = [vec!["--model"], words(model)].concat();
    let (code, text) = check(history, &flags);
    assert!(code == 64 && text.contains(&format!("--ignore-field {field} ")), "{history}: {text}");
    let (code, text) = check(history, &[&flags[..], &["--ignore-field", field]].concat());
    assert_eq!(code, expected, "{history}: {text}");
}

#[test]
fn further_members_and_results_of_events_are_refused_whatever_the_verdict() {
    let transfer = r#"{"from":0,"to":1,"amount":1,"fee":1}"#;
    let bank = format!(r#"transfer {transfer} {transfer}; read null {{"0":1,"1":1}}"#);
    let write = |asked, done| {
        format!(
            r#"txn {{"txn":[["w",0,1]]{asked}}} {{"txn":[["w",0,1]]{done}}}; txn [["r",0,null]] [["r",0,1]]"#
        )
    };
    let rejected = r#"write 1 1; write 2 {"applied":false}; read null 1"#;
    for (model, script, field, expected) in [
        ("bank", &*bank, "transfer.fee", 0),
        ("rw-register", &write(r#","table":2"#, ""), "txn.table", 0),
        ("rw-register", &write("", r#","rows":0"#), "txn.rows", 0),
        ("counter -c invariant", "increment null 7; read null 1", "increment.result", 0),
        ("max-register", rejected, "write.applied", 1),
        ("max-register --stream", rejected, "write.applied", 1),
    ] {
        assert_needs_flag(&events(script), model, field, expected);
    }
}

#[test]
fn a_result_beside_the_value_is_refused_by_every_reader() {
    let transactions = r#"txn [["w",0,1]] [["w",0,1]]; txn [["r",0,null]] [["r",0,1]]"#;
    let register = "write 1 1; read null 1";
    for (model, script) in
        [("register", register), ("register --stream", register), ("rw-register", transactions)]
    {
        let mut history = events(script);
        history[3]["result"] = 2.into();
        assert_needs_flag(&history, model, "result", 0);
        let lines = (0..4).map(|at| {
            format!("{{\"index\":{at},\"time\":{at},{}\n", &history[at].to_string()[1..])
        });
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("own.jsonl"), String::from_iter(lines)).unwrap();
        let (code, text) =
            tribunal(directory.path(), &words(&format!("check own.jsonl --model {model}")));
        assert!(code == 64 && text.contains("beside"), "{model}: {text}");
    }
}

#[test]
fn a_zero_that_may_be_a_result_and_a_time_that_may_be_an_argument_are_refused() {
    let serial = |ops: Value| {
        Value::from_iter((0..).zip(ops.as_array().unwrap()).map(|(at, op)| {
            json!({ "Input": op[0], "Output": op[1], "Call": 2 * at, "Return": 2 * at + 1 })
        }))
    };
    let add = json!([[{ "Op": "add", "Value": 2 }, 0], [{ "Op": "read" }, 2]]);
    assert_needs_flag(&serial(add), "counter", "add.result", 0);
    let (put, get) = (json!([{ "Op": "put", "Value": 1 }]), json!([{ "Op": "get" }, 1]));
    for (output, field) in
        [(json!(false), "delete.result"), (json!({ "Found": false }), "delete.Found")]
    {
        assert_needs_flag(&serial(json!([put, get, [{ "Op": "delete" }, output]])), "kv", field, 0);
    }
    let late = json!([{ "Op": "put", "Value": 2, "Timestamp": 1 }]);
    assert_needs_flag(&serial(json!([put, late, get])), "kv", "Timestamp", 1);
    assert_eq!(check(&serial(json!([late, put, get])), &["--model=kv"]).0, 0);
}
