//! What `tribunal check` makes of keys, clients, errors and fields that other people record.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python;
use crate::support::{tribunal, words};
use crate::unchecked_fields::{check, events};
use serde_json::{Value, json};

/// The serial operations of one client, each with its input and its output. One without an output
/// never returns.
fn serial(operations: &Value) -> Value {
    Value::from_iter((0..).zip(operations.as_array().unwrap()).map(|(at, op)| {
        let end = op.get(1).map(|_| 2 * at + 1);
        json!({ "ClientId": 0, "Input": op[0], "Output": op[1], "Call": 2 * at, "Return": end })
    }))
}

fn python_model(step: &str, options: &str) -> String {
    format!(
        "--model=python3 -c \"import tribunal_model\ndef step(state, op):\n{step}\ntribunal_model.serve(step{options})\""
    )
}

/// The history is refused, and the commands in the message give these exit codes in turn.
#[track_caller]
fn assert_is_settled_by_its_commands(history: &Value, flags: &str, expected: &[i32]) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("history.json"), history.to_string()).unwrap();
    let (code, text) = tribunal(directory.path(), &words(&format!("check history.json {flags}")));
    assert_eq!(code, 64, "{text}");
    let commands = text.lines().filter_map(|line| line.strip_prefix("    tribunal "));
    let codes = commands.map(|command| {
        let words = shlex::split(command).unwrap();
        tribunal(directory.path(), &Vec::from_iter(words.iter().map(String::as_str))).0
    });
    assert_eq!(Vec::from_iter(codes), expected, "{text}");
}

#[test]
fn an_error_is_asked_about_only_if_its_meaning_decides_the_verdict() {
    let history = |error: &str, found: u8| {
        serial(&json!([
            [{ "Op": "put", "Value": 1 }, null],
            [{ "Op": "put", "Value": 2 }, { "Err": error }],
            [{ "Op": "get" }, found],
        ]))
    };
    assert_is_settled_by_its_commands(&history("wrong version", 2), "--model kv", &[1, 0]);
    for (error, found, expected) in
        [("wrong version", 1, 0), ("wrong version", 3, 1), ("i/o timeout", 2, 0)]
    {
        assert_eq!(check(&history(error, found), &["--model=kv"]).0, expected, "{error} {found}");
    }
    assert!(check(&history("i/o timeout", 2), &["--model=kv"]).1.contains("error: i/o timeout"));
    assert_is_settled_by_its_commands(&history("wrong version", 2), "--model kv --stream", &[1, 0]);
    assert_eq!(check(&history("wrong version", 1), &words("--model kv --stream")).0, 0);
    let missed = json!([
        [{ "Op": "put", "Value": 1 }, null],
        [{ "Op": "delete" }, { "Err": "not found" }],
        [{ "Op": "get" }, 1],
    ]);
    assert_is_settled_by_its_commands(&serial(&missed), "--model kv", &[1, 0]);
}

#[test]
fn true_may_say_that_an_update_has_changed_something() {
    let once = "add 5 true; remove 5 true; contains 5 false";
    assert_eq!(check(&events(once), &["--model=set"]).0, 0);
    let twice = once.replace("remove", "remove 5 true; remove");
    assert_is_settled_by_its_commands(&events(&twice), "--model set", &[0]);
    for (f, output) in [("add", json!({ "Value": true })), ("insert", json!(true))] {
        let add = json!([{ "Op": f, "Value": 1 }, output]);
        let history = serial(&json!([add, add, [{ "Op": "contains", "Value": 1 }, true]]));
        assert_is_settled_by_its_commands(&history, "--model set --map-function insert=add", &[0]);
        let flags = words("--model set --map-function insert=add --ignore-field insert.result");
        assert_eq!(check(&history, &flags).0, 0);
    }
}

#[test]
fn a_read_without_a_value_may_have_found_nothing() {
    let (put, get) = (json!([{ "Op": "put", "Value": 1 }, null]), json!({ "Op": "get" }));
    let (found, empty) = (json!([get, { "Value": 1 }]), json!([get, { "Status": "ok" }]));
    assert_eq!(check(&serial(&json!([empty, put, found])), &["--model=kv"]).0, 0);
    assert_is_settled_by_its_commands(&serial(&json!([put, found, empty])), "--model kv", &[0, 1]);
}

#[test]
fn times_that_contradict_the_order_of_the_file_are_tried_too() {
    let history = |began: u8| {
        let mut history = events("read null 2; write 2 2");
        for (index, time) in [3, 5, began, 9].into_iter().enumerate() {
            (history[index]["time"], history[index]["process"]) = (time.into(), (index / 2).into());
        }
        history
    };
    assert_is_settled_by_its_commands(&history(2), "--model register", &[0, 1]);
    assert_eq!(check(&history(6), &["--model=register"]).0, 1);
    let mut one_log_after_another = events("write 1 1; read null 1; write 2 2");
    for (index, second) in [1_u64, 2, 70, 80, 3, 4].into_iter().enumerate() {
        one_log_after_another[index]["time"] = second.into();
        one_log_after_another[index]["process"] = (index / 4).into();
    }
    assert_is_settled_by_its_commands(&one_log_after_another, "--model register", &[1, 0]);
}

#[test]
fn a_write_that_fails_after_a_read_is_not_blamed_for_it() {
    let mut history = events("read null 7; write 7 7");
    history[3]["type"] = "fail".into();
    let (code, text) = check(&history, &["--model=register"]);
    assert!(code == 1 && text.contains("--initial 7") && !text.contains("as info"), "{text}");
}

#[test]
fn an_indented_line_of_a_log_continues_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let log = "0\t:invoke\t:write\t1\n0\t:info\t:write\t1\texpected\n{:type T,\n :value [V]}\n\
               1\t:invoke\t:read\tnil\n1\t:ok\t:read\t2\n";
    std::fs::write(directory.path().join("history.txt"), log).unwrap();
    assert_eq!(tribunal(directory.path(), &["check", "history.txt"]).0, 1);
}

#[test]
fn a_field_beside_the_value_is_asked_about_only_if_it_explains_a_violation() {
    let with_field = |script, name: &str, values: [Value; 3]| {
        let mut history = events(script);
        for (event, position) in history.as_array_mut().unwrap().iter_mut().zip(0..) {
            event[name] = values[position / 2].clone();
        }
        history
    };
    let stale = "write 1 1; write 2 2; read null 1";
    let tables = with_field(stale, "table", [7, 8, 7].map(Value::from));
    assert_is_settled_by_its_commands(&tables, "--model register", &[0, 1]);
    let denied = with_field(stale, "applied", [true, false, true].map(Value::from));
    assert_eq!(check(&denied, &["--model=register"]).0, 64);
    let (code, text) =
        check(&with_field(stale, "trace", [1, 2, 3].map(Value::from)), &["--model=register"]);
    assert!(code == 1 && text.contains("metadata: trace"), "{text}");
    let amounts = [json!(4), json!(3), Value::Null];
    let counted =
        with_field("increment null null; increment null null; read null 7", "by", amounts);
    assert_is_settled_by_its_commands(&counted, "--model counter", &[0, 1]);
}

#[test]
fn a_client_in_the_input_may_be_the_owner() {
    let acquire = |owner| json!([{ "Op": "acquire", "Client": owner }, null]);
    let history = serial(&json!([acquire("x"), acquire("y")]));
    assert_is_settled_by_its_commands(&history, "--model reentrant-mutex", &[1, 0]);
}

#[test]
fn one_refusal_names_all_unchecked_fields() {
    let history = serial(&json!([
        [{ "Op": "put", "Value": 1, "Span": 4, "Attempt": 1 }, { "Term": 2 }],
        [{ "Op": "get", "Replica": 3 }, { "Value": 1, "Lease": 9 }],
    ]));
    assert_is_settled_by_its_commands(&history, "--model kv", &[0]);
    let members = r#"write 1 {"rows":1,"lsn":8}; read {"hint":2} 1"#;
    assert_is_settled_by_its_commands(&events(members), "--model register", &[0]);
}

#[test]
fn a_client_keeps_its_session_and_its_lock_after_a_timeout() {
    let write = |value| json!({ "Op": "write", "Value": value });
    // The write that timed out may take effect at any later time.
    for (found, expected) in [(1, 1), (3, 0), (4, 0)] {
        let operations = json!([[write(1), null], [write(2), null], [write(3)], [write(4), null], [write(5)], [{ "Op": "read" }, found]]);
        let (code, text) = check(&serial(&operations), &words("--model register -c sequential"));
        assert_eq!(code, expected, "{found}: {text}");
    }
    let released =
        json!([[{ "Op": "acquire" }], [{ "Op": "release" }, null], [{ "Op": "acquire" }, null]]);
    assert_eq!(check(&serial(&released), &["--model=reentrant-mutex"]).0, 0);
}

#[test]
fn a_program_gets_other_fields_large_numbers_absent_reads_and_independent_keys() {
    if !require_python() {
        return;
    }
    let rising = |part| {
        python_model(
            &format!("    if state is None or {part} > state: yield {part}"),
            ", with_fields=True",
        )
    };
    for (last, expected) in [(1, 1), (3, 0)] {
        let mut history = events("next null 0; next null 0");
        (history[1]["position"], history[3]["position"]) = (2.into(), last.into());
        assert_eq!(check(&history, &[&rising("op.fields['position']")]).0, expected);

        let directory = tempfile::tempdir().unwrap();
        let line = |at, id| {
            format!("{{\"f\":\"next\",\"output\":1{id:030},\"start\":{at},\"end\":{at}}}\n")
        };
        std::fs::write(directory.path().join("ids.json"), line(0, 2) + &line(1, last)).unwrap();
        let (code, text) =
            tribunal(directory.path(), &["check", "ids.json", &rising("op.result - 1")]);
        assert_eq!(code, expected, "{text}");
    }
    let register =
        python_model("    if op.f == 'write' or op.returned(state): yield op.value or state", "");
    let mut lost = events("write 1 1; read null null");
    (lost[3]["type"], lost[3]["error"]) = ("fail".into(), "key not found".into());
    assert_eq!(check(&lost, &[&register]).0, 1);
    for (found, expected) in [(5, 0), (6, 1)] {
        let keyed =
            events(&format!("write [1,5] [1,5]; write [2,6] [2,6]; read [1,null] [1,{found}]"));
        assert_eq!(check(&keyed, &[&register, "--independent"]).0, expected);
        let flat = events(&format!("write 5 5; write 6 6; read null {found}"));
        let tables = with_field(flat, "table", &json!([1, 2, 1]));
        assert_eq!(check(&tables, &[&register, "--key-field=table"]).0, expected);
    }
}

#[test]
fn porcupines_events_are_paired_by_their_ids() {
    let event = |is_return: bool, id: u8, value: Value| json!({ "ClientId": id, "Kind": is_return, "Id": id, "Value": value });
    let (put, get) = (json!({ "Op": "put", "Value": 2 }), json!({ "Op": "get" }));
    let overlapping = [
        event(false, 1, get.clone()),
        event(false, 2, put.clone()),
        event(true, 1, json!(2)),
        event(true, 2, Value::Null),
    ];
    assert_eq!(check(&json!(overlapping), &["--model=kv"]).0, 0);
    let early = [
        event(false, 1, get),
        event(true, 1, json!(2)),
        event(false, 2, put),
        event(true, 2, Value::Null),
    ];
    assert_eq!(check(&json!(early), &["--model=kv"]).0, 1);
    let (code, text) = check(&json!(early[1..]), &["--model=kv"]);
    assert!(code == 64 && text.contains("a call before the return"), "{text}");
}

#[test]
fn a_register_transaction_can_delete() {
    let script = |delete: &str, found: &str| {
        let steps = [r#"[["w",0,1]]"#, delete].map(|it| format!("txn {it} {it}")).join("; ");
        events(&format!(r#"{steps}; txn [["r",0,null]] [["r",0,{found}]]"#))
    };
    for delete in [r#"[["delete",0]]"#, r#"[["w",0,null]]"#] {
        assert_eq!(check(&script(delete, "null"), &["--model=rw-register"]).0, 0);
        assert_eq!(check(&script(delete, "1"), &["--model=rw-register"]).0, 1);
        assert_eq!(check(&script(delete, "1"), &words("--model rw-register -c serializable")).0, 2);
    }
}

#[test]
fn the_invariant_of_a_counter_has_an_initial_value() {
    let flags = "--model counter -c invariant";
    assert_eq!(check(&events("read null null; add 2 2; read null 2"), &words(flags)).0, 0);
    let vanished = events("add 2 2; read null 2; read null null");
    assert_is_settled_by_its_commands(&vanished, flags, &[0, 1]);
    for (initial, expected) in [(10, 0), (9, 1)] {
        let flags = format!("{flags} --initial {initial}");
        assert_eq!(check(&events("add 2 2; read null 12"), &words(&flags)).0, expected);
    }
}

#[test]
fn an_initial_value_of_an_invariant_is_expected_and_must_not_be_lost() {
    let fork =
        r#"write [["w",0,1]] [["w",0,1]]; read [["r",0,null],["r",1,null]] [["r",0,1],["r",1,9]]"#;
    let transfer = r#"{"from":0,"to":1,"amount":1}"#;
    let bank = &format!("transfer {transfer} {transfer}; read null [4,6]");
    for (model, script, right, wrong) in [
        ("set -c invariant", "add 1 1; read null [1,7]", "[7]", "[7,8]"),
        ("set-full", "add 1 1; read null [1,7]", "[7]", "[7,8]"),
        ("causal-reverse", "write 1 1; read null [1,7]", "[7]", "[7,8]"),
        ("total-queue", "enqueue 1 1; drain null [7,1]", "[7]", "[7,8]"),
        ("fifo-order", "enqueue 1 1; drain null [7,8,1]", "[7,8]", "[8,7]"),
        ("monotonic", "read null 5; write 6 6; read null 6", "5", "6"),
        ("monotonic", "inc null 5; read null 7", "5", "6"),
        ("long-fork", fork, "9", "8"),
        ("long-fork", &fork.replace("read", "txn").replace(",9]", ",null]"), "null", "0"),
        ("bank", bank, "[5,5]", "[5,6]"),
    ] {
        for (initial, expected) in [(right, 0), (wrong, 1), ("[", 64)] {
            let flags = format!("--model {model} --initial {initial}");
            let (code, text) = check(&events(script), &words(&flags));
            assert_eq!(code, expected, "{flags}: {text}");
        }
    }
}

#[test]
fn a_topic_under_one_key_knows_no_message_of_another() {
    let send = r#"send [["send",0,1]] [["send",0,[0,1]]]"#;
    let poll = r#"poll [["poll"]] [["poll",{"0":[[0,1]]}]]"#;
    let mut history = events(&[send, poll, poll].join("; "));
    for (event, key) in history.as_array_mut().unwrap().iter_mut().zip([1, 1, 1, 1, 2, 2]) {
        (event["key"], event["process"]) = (key.into(), key.into());
    }
    assert_is_settled_by_its_commands(&history, "--model kafka", &[1, 0]);
    let (code, text) = check(&history, &words("--model kafka --key-field key"));
    assert!(code == 1 && text.contains("the key 2") && text.contains("events 4 .. 5"), "{text}");
}

/// Each operation gets one of these values in the field.
fn with_field(mut history: Value, name: &str, values: &Value) -> Value {
    for (event, position) in history.as_array_mut().unwrap().iter_mut().zip(0..) {
        event[name] = values[position / 2].clone();
    }
    history
}

#[test]
fn the_key_of_a_transaction_may_only_have_routed_it() {
    let (append, read) =
        (r#"txn [["append",0,1]] [["append",0,1]]"#, r#"txn [["r",0,null]] [["r",0,"#);
    let history = events(&format!("{append}; {read}[1]]]; {read}[]]]"));
    let routed = with_field(history, "key", &json!([1, 1, 2]));
    assert_is_settled_by_its_commands(&routed, "--model list-append", &[0, 1]);
}

#[test]
fn a_key_can_be_made_of_several_fields_of_any_kind() {
    let history = || events("write 1 1; write 2 2; write 3 3; read null 1");
    let both = with_field(
        with_field(history(), "table", &json!([1, 1, 2, 1])),
        "row",
        &json!([1, 2, 1, 1]),
    );
    assert_is_settled_by_its_commands(&both, "--model register", &[0, 1]);
    for (name, values) in
        [("path", json!([[1], [2], [2], [1]])), ("node", json!(["a", "b", "b", "a"]))]
    {
        let flags = ["--model=register", "--key-field", name];
        assert_eq!(check(&with_field(history(), name, &values), &flags).0, 0, "{name}");
        assert_eq!(check(&history(), &flags).0, 64);
    }
    let put = |table| json!([{ "Op": "put", "Table": table, "Key": "k", "Value": table }, null]);
    for (found, expected) in [("a", 0), ("b", 1)] {
        let scan =
            json!([{ "Op": "scan", "Table": "a", "Key": "" }, [{ "Key": "k", "Value": found }]]);
        let tables = serial(&json!([put("a"), put("b"), scan]));
        assert_eq!(check(&tables, &words("--model ranges --key-field Table")).0, expected);
    }
}

#[test]
fn the_command_for_long_or_many_errors_matches_them_all() {
    let rejected = |error: String| json!([{ "Op": "put", "Value": 2 }, { "Err": error }]);
    let long = vec![rejected("no ".repeat(50)), rejected("two\nlines".to_owned())];
    for mut operations in [long, (0..30).map(|id| rejected(format!("conflict {id}"))).collect()] {
        operations
            .extend([json!([{ "Op": "get" }, 2]), json!([{ "Op": "put", "Value": 3 }, null])]);
        assert_is_settled_by_its_commands(&serial(&operations.into()), "--model kv", &[1, 0]);
    }
}

#[test]
fn two_meanings_are_also_tried_together() {
    let history = serial(&json!([
        [{ "Op": "put", "Value": 1 }, null],
        [{ "Op": "get" }, 1],
        [{ "Op": "delete" }, { "Err": "denied" }],
        [{ "Op": "get" }, null],
    ]));
    // Either strict meaning still leaves the other question.
    assert_is_settled_by_its_commands(&history, "--model kv", &[64, 0, 0, 64]);
}

#[test]
fn ranges_pass_only_on_evidence() {
    let keyed = |script, keys| with_field(events(script), "key", &keys);
    for (history, expected) in [
        (keyed("write 1 1; read null null", json!([1, 2])), 2),
        (keyed("write 1 1; scan [5,9] []", json!([1, null])), 2),
        (keyed("write 1 1; delete null null; scan [0,9] []", json!([1, 1, null])), 0),
        (keyed(r#"write 2 2; scan {"limit":1} [[1,null]]"#, json!([2, null])), 1),
        (keyed("write 1 1; delete null true; read null 1", json!([1, 2, 1])), 64),
    ] {
        assert_eq!(check(&history, &["--model=ranges"]).0, expected, "{history}");
    }
    let flat = keyed("write 1 1; write 2 2; scan [0,9] [[1,1]]", json!([1, 2, null]));
    assert_eq!(
        check(&with_field(flat, "limit", &json!([null, null, 1])), &["--model=ranges"]).0,
        0
    );
}

#[test]
fn a_scan_can_be_an_operation_with_a_start_and_an_end() {
    let put = |key| json!([{ "Op": "put", "Key": key, "Value": "v" }, null]);
    for (found, expected) in [(json!([["b", "v"]]), 0), (json!([["a", "v"]]), 1), (Value::Null, 1)]
    {
        let scan =
            json!([{ "Op": "scan", "Start": "a", "End": "", "Limit": 1, "Reverse": true }, found]);
        let (code, text) = check(&serial(&json!([put("a"), put("b"), scan])), &["--model=ranges"]);
        assert_eq!(code, expected, "{text}");
    }
    let mut unread = serial(&json!([put("a"), [{ "Op": "scan" }]]));
    assert_eq!(check(&unread, &["--model=ranges"]).0, 2);
    unread[0]["Output"] = json!({ "Replaced": 1 });
    assert_eq!(check(&unread, &["--model=ranges"]).0, 64);
}

#[test]
fn endless_input_is_refused_at_either_limit() {
    for (flag, expected) in [("--mem=100MiB", "exceeds --mem"), ("--budget=1ms", "within --budget")]
    {
        let script = r#"yes '{"f":"write","value":1,"start":1,"end":2}' | "$0" check - "$1""#;
        let mut command = std::process::Command::new("sh");
        let output =
            command.args(["-c", script, env!("CARGO_BIN_EXE_tribunal"), flag]).output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(64) && text.contains(expected), "{text}");
    }
}
