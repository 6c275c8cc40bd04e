//! Conventions of other tools: absent keys, function names, completed values, stores and flags.

use crate::support::tribunal;

/// A `history.txt` of sequential operations, each `type|f|argument|result`, separated by `;`.
fn text_of(operations: &str) -> String {
    let lines = operations.split(';').enumerate().map(|(process, operation)| {
        let [end, f, argument, result] = operation.trim().split('|').collect::<Vec<_>>()[..] else {
            panic!("{operation}")
        };
        format!("{process}\t:invoke\t:{f}\t{argument}\n{process}\t:{end}\t:{f}\t{result}\n")
    });
    lines.collect()
}

#[track_caller]
fn assert_command(files: &[(&str, &str)], command: &str, code: i32, phrase: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    for (name, text) in files {
        std::fs::write(directory.path().join(name), text).expect("a file");
    }
    let (found, output) =
        tribunal(directory.path(), &command.split_whitespace().collect::<Vec<_>>());
    let unwrapped = output.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(found == code && unwrapped.contains(phrase), "{command}: {files:?}\n{output}");
}

#[track_caller]
fn assert_check(operations: &str, model: &str, code: i32, phrase: &str) {
    assert_command(
        &[("h", &text_of(operations))],
        &format!("check h --model {model}"),
        code,
        phrase,
    );
}

#[test]
fn a_read_that_fails_on_an_absent_key_is_a_nil_read() {
    let history = |error| format!("ok|write|1|1; ok|read|nil|1; fail|read|nil|nil {error}");
    for model in ["register", "kv", "max-register", "register --stream"] {
        let strict = format!("{model} --nil-read found");
        assert_check(&history("[:key-does-not-exist nil]"), model, 0, "--nil-read found");
        assert_check(&history("[:key-does-not-exist nil]"), &strict, 1, "INVALID");
        assert_check(&history(":timeout"), &strict, 0, "VALID");
    }
    let native = r#"{"index":0,"time":0,"process":0,"type":"invoke","f":"write","value":1}
{"index":1,"time":1,"process":0,"type":"ok","f":"write","value":1}
{"index":2,"time":2,"process":0,"type":"invoke","f":"read"}
{"index":3,"time":3,"process":0,"type":"fail","f":"read","error":"key-does-not-exist"}
"#;
    let intervals = r#"{"f":"write","value":1,"start":1,"end":2}
{"f":"read","start":3,"end":4,"type":"fail","error":"key-does-not-exist"}"#;
    for text in [native, intervals] {
        assert_command(&[("h", text)], "check h --nil-read found", 1, "absent key");
    }
    assert_command(&[("h", native)], "check h", 2, "--nil-read found");
    let set = "ok|add|1|1; ok|read|nil|[1]; fail|read|nil|:key-does-not-exist";
    assert_check(set, "set-full", 2, "does not exist");
    assert_check(&format!("{set}; ok|read|nil|[1]"), "set-full", 0, "VALID");
}

#[test]
fn a_history_that_observes_no_write_is_unknown() {
    for (model, write, read, result) in [
        ("register", "write", "read", "2"),
        ("register --stream", "write", "read", "2"),
        ("register --consistency sequential", "write", "read", "2"),
        ("kv", "put", "get", "2"),
        ("set", "add", "read", "[1 2]"),
        ("counter", "add", "read", "3"),
        ("stack", "push", "pop", "2"),
        ("fifo-queue", "enqueue", "dequeue", "1"),
        ("monotonic", "write", "read", "2"),
        ("fifo-order", "enqueue", "drain", "[1 2]"),
    ] {
        let writes = format!("ok|{write}|1|1; ok|{write}|2|2");
        assert_check(&format!("{writes}; fail|{read}|nil|nil"), model, 2, "vacuous");
        assert_check(&format!("{writes}; ok|{read}|nil|{result}"), model, 0, "VALID");
    }
    assert_check("ok|read|nil|0; ok|add|1|1", "counter", 2, "vacuous");
    assert_check(
        "ok|write|[1 5]|[1 5]; ok|read|[2 nil]|[2 0]",
        "register --initial 0",
        2,
        "vacuous",
    );
    let appends = "ok|txn|[[:append 1 1]]|[[:append 1 1]]; ok|txn|[[:append 1 2]]|[[:append 1 2]]";
    assert_check(appends, "list-append", 2, "UNKNOWN");
    assert_check("ok|insert|nil|1; ok|insert|nil|2", "monotonic", 0, "VALID");
}

#[test]
fn functions_are_translated_by_synonyms_and_flags() {
    let set = |last| format!("ok|add|1|1; ok|read|nil|[1]; {last}");
    for model in ["set", "set-full", "set --consistency invariant"] {
        assert_check(&set("ok|final-read|nil|[]"), model, 1, "checked as read");
        assert_check(&set("ok|final-read|nil|[1]"), model, 0, "checked as read");
    }
    let scan = set("ok|scan|nil|[]");
    assert_check(&scan, "set-full", 2, "scan (1 operation)");
    assert_check(&scan, "set-full --map-function scan=read", 1, "checked as read");
    assert_check(&scan, "set-full --ignore-function scan", 0, "scan was ignored");
    assert_check(&scan, "set --ignore-function scan", 0, "scan was ignored");
    assert_check(&scan, "set-full --ignore-function scna", 2, "no operation has the function");
    assert_check(&scan, "set-full --map-function scan", 64, "two function names");
    assert_check(&set("fail|scan|nil|nil"), "set-full", 0, "VALID");
}

#[test]
fn a_violation_stands_only_if_no_unsupported_operation_may_explain_it() {
    for (rest, code) in [
        ("ok|evict|1|1; ok|read|nil|[]", 2),
        ("info|evict|1|1; ok|read|nil|[]", 2),
        ("fail|evict|1|1; ok|read|nil|[]", 1),
        ("ok|read|nil|[]; ok|evict|1|1", 1),
        ("ok|evict|1|1; ok|read|nil|[1 1]", 1),
    ] {
        assert_check(&format!("ok|add|1|1; {rest}"), "set-full", code, "evict");
    }
    let other_key = "ok|add|[7 1]|[7 1]; ok|evict|[8 1]|[8 1]; ok|read|[7 nil]|[7 []]";
    assert_check(other_key, "set-full", 1, "evict");
}

#[test]
fn a_write_has_the_value_that_the_server_completed() {
    let first = "ok|write|{:v 8}|{:v 8 :n 1}";
    assert_check(&format!("{first}; ok|read|nil|{{:v 8}}"), "cas-register --ignore-field n", 0, "");
    for (rest, code) in [
        ("ok|read|nil|{:v 8 :n 1}", 0),
        ("ok|read|nil|{:v 8}", 64),
        ("ok|read|nil|{:v 8 :n 2}", 1),
        ("ok|write|{:v 9}|{:v 9 :n 2}; ok|read|nil|{:v 8 :n 1}", 1),
        ("info|write|{:v 9}|nil; ok|read|nil|{:v 9 :n 2}", 0),
        ("fail|write|{:v 9}|nil; ok|read|nil|{:v 9 :n 2}", 1),
        ("ok|cas|[8 9]|[8 9]; ok|read|nil|{:v 8 :n 1}", 64),
    ] {
        assert_check(&format!("{first}; {rest}"), "cas-register", code, "");
    }
    assert_check(
        &format!("{first}; ok|read|nil|{{:v 8 :n 1}}"),
        "register --stream",
        64,
        "ambiguous",
    );
    assert_check(
        "ok|write|1|2; ok|read|nil|2",
        "register",
        64,
        "with 1, but the system returned 2",
    );
    for model in ["total-queue", "fifo-order", "fifo-queue"] {
        assert_check("ok|enqueue|5|[70 5]; ok|dequeue|nil|[70 5]", model, 0, "server completed");
    }
    for model in ["set", "set-full", "causal-reverse"] {
        assert_check("ok|add|5|[70 5]; ok|read|nil|[[70 5]]", model, 0, "server completed");
    }
}

#[test]
fn balances_may_be_listed_and_an_assumed_total_is_stated() {
    let transfer = "ok|transfer|{:from 0 :to 1 :amount 2}|nil";
    for [before, right, wrong] in
        [["[5 5]", "[3 7]", "[3 5]"], ["[[0 5] [1 5]]", "[[1 7] [0 3]]", "[[0 3]]"]]
    {
        let history = |after| format!("ok|read|nil|{before}; {transfer}; ok|read|nil|{after}");
        assert_check(&history(right), "bank", 0, "VALID");
        assert_check(&history(wrong), "bank", 1, "--total-amount");
    }
}

#[test]
fn a_store_falls_back_to_its_log() {
    let [stale, current] =
        [1, 2].map(|read| text_of(&format!("ok|write|1|1; ok|write|2|2; ok|read|nil|{read}")));
    let log: String = stale.lines().flat_map(|line| ["INFO  jepsen.util - ", line, "\n"]).collect();
    let log = ("jepsen.log", log.as_str());
    assert_command(&[log], "check .", 1, "jepsen.log was checked");
    assert_command(&[log, ("history.edn", "")], "check .", 1, "jepsen.log was checked");
    assert_command(&[log, ("history.txt", &current)], "check .", 0, "VALID");
}

#[test]
fn a_wrapped_history_is_refused_with_the_field_that_holds_it() {
    for text in [
        r#"{"nodes": ["a"], "trace": [ {"f": "read"}]}"#,
        r#"{"type": "nightly", "trace": [{"f": "read"}]}"#,
        "{:name :x, :trace [#jepsen.history.Op{:f :read}]}",
    ] {
        assert_command(&[("h", text)], "check h", 64, "in the field trace,");
    }
}

#[test]
fn jepsens_flags_take_jepsens_values() {
    let run = "run raft --on sim --seed 1 --faults none --rate 50 --node-count 3";
    for flags in ["--time-limit 2 --concurrency 2n", "--time-limit=2.5 --concurrency=2n"] {
        assert_command(&[], &format!("{run} {flags}"), 0, "6 clients");
    }
    assert_command(&[], &format!("{run} --concurrency 400n"), 64, "1200 clients");
    assert_command(&[], "hunt raft --concurrency 2n", 64, "--node-count");
    assert_command(&[], "hunt raft --concurrency 400n --node-count 3", 64, "1200");
}

#[test]
fn a_key_is_left_out_only_if_nothing_has_tested_it() {
    let operation = |key: u32, f: &str, argument: &str, result: &str| {
        let event = |kind, value| {
            format!("{{:process 0 :type :{kind} :f :{f} :topic {key} :value {value}}}\n")
        };
        event("invoke", argument) + &event("ok", result)
    };
    let unread = operation(10, "broadcast", "3", "3")
        + &operation(10, "read", "nil", "[3]")
        + &operation(20, "broadcast", "4", "4");
    let check = "check h --model broadcast --key-field topic";
    assert_command(&[("h", &unread)], check, 0, "VALID");
    let polled = unread + &operation(20, "peek", "nil", "[]");
    assert_command(&[("h", &polled)], check, 2, "not checked");
    assert_command(&[("h", &polled)], &format!("{check} --map-function peek=read"), 1, "INVALID");
}

#[test]
fn a_history_that_tests_nothing_has_one_reason_under_every_model() {
    for (model, operation) in [
        ("cas-register", "fail|write|1|1"),
        ("cas-register --stream", "fail|write|1|1"),
        ("set-full", "fail|add|1|1"),
        ("broadcast", "fail|broadcast|1|1"),
        ("list-append", "fail|txn|[[:append 1 1]]|[[:append 1 1]]"),
    ] {
        assert_check(operation, model, 2, "too-few-operations");
    }
}
