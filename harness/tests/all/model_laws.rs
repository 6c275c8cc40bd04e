//! Laws of `tribunal check` that hold for every model and in every format.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python;
use crate::support::{tribunal, words};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const REGISTER: &str = "write 1 1; write 2 2; read null 2";
const SET: &str = "add 1 1; add 2 2; read null [1,2]";
const QUEUE: &str = "enqueue 1 1; enqueue 2 2; dequeue null 1; dequeue null 2; dequeue null null";
const COUNTER: &str = "add 1 1; add 2 2; read null 3";
const MUTEX: &str = "acquire null null; release null null; acquire null null";
const FENCED: &str = "acquire null 1; release 1 1; acquire null 2";
const REGISTERS: &str = r#"txn [["w",0,1]] [["w",0,1]]; txn [["r",0,null]] [["r",0,1]]"#;
const LISTS: &str = r#"txn [["append",0,1]] [["append",0,1]]; txn [["r",0,null]] [["r",0,[1]]]"#;
const TOPIC: &str = concat!(
    r#"txn [["send",0,1]] [["send",0,[0,1]]]; txn [["poll"]] [["poll",{"0":[[0,1]]}]]; "#,
    r#"poll [["poll"]] [["poll",{"0":[[0,1]]}]]"#
);
const COMMIT: &str = r#"vote [7,"yes"] [7,"yes"]; decide 7 [7,"commit"]"#;
const IDS: &str = "generate null 1; generate null 2";

/// The flags of a model, a valid history as for [`operations`], and a replacement that breaks it.
const MODELS: &[(&str, &str, [&str; 2])] = &[
    ("register", REGISTER, ["null 2", "null 1"]),
    ("register -c sequential", REGISTER, ["null 2", "null 1"]),
    ("register -c read-your-writes", REGISTER, ["null 2", "null 1"]),
    ("cas-register", REGISTER, ["null 2", "null 1"]),
    ("max-register", REGISTER, ["null 2", "null 1"]),
    ("monotonic", REGISTER, ["null 2", "null 1"]),
    ("kv", "put 1 1; put 2 2; get null 2", ["null 2", "null 1"]),
    ("set", SET, ["[1,2]", "[2]"]),
    ("set -c invariant", SET, ["[1,2]", "[2]"]),
    ("set-full", SET, ["[1,2]", "[2]"]),
    ("multiset", SET, ["[1,2]", "[2]"]),
    ("causal-reverse", "write 1 1; write 2 2; read null [1,2]", ["[1,2]", "[2]"]),
    ("broadcast", "broadcast 1 1; broadcast 2 2; read null [1,2]", ["[1,2]", "[1,3]"]),
    ("fifo-queue", QUEUE, ["null 2", "null 1"]),
    ("unordered-queue", QUEUE, ["null 2", "null 1"]),
    ("total-queue", QUEUE, ["null 2", "null 3"]),
    ("fifo-order", QUEUE, ["null 2", "null 3"]),
    ("queue", QUEUE, ["null 2", "null 1"]),
    ("queue -c exactly-once", QUEUE, ["null 2", "null 1"]),
    ("stack", "push 1 1; push 2 2; pop null 2", ["null 2", "null 1"]),
    ("priority-queue", "insert 1 1; insert 2 2; poll null 1", ["null 1", "null 2"]),
    ("max-priority-queue", "insert 1 1; insert 2 2; poll null 2", ["null 2", "null 1"]),
    ("counter", COUNTER, ["null 3", "null 1"]),
    ("counter -c invariant", COUNTER, ["null 3", "null 1"]),
    ("mutex", MUTEX, ["release", "acquire"]),
    ("semaphore", MUTEX, ["release", "acquire"]),
    ("reentrant-mutex", MUTEX, ["release null null; acquire", "release null null; release"]),
    ("fenced-lock", FENCED, ["null 2", "null 1"]),
    ("fenced-locks", FENCED, ["null 2", "null 1"]),
    ("lock -c fenced", FENCED, ["null 2", "null 1"]),
    ("leader", "lead [1,1] [1,1]; lead [2,2] [2,2]", ["[2,2]", "[1,2]"]),
    ("log", "append 5 0; append 6 1; read 0 [5,6]", ["[5,6]", "[6,5]"]),
    ("consensus", "propose 1 1; learn null 1", ["null 1", "null 2"]),
    ("list-append", LISTS, ["[1]]]", "[2]]]"]),
    ("rw-register", REGISTERS, [r#""r",0,1"#, r#""r",0,2"#]),
    (
        "write-skew",
        r#"txn [["append",0,1]] [["append",0,1]]; txn [["r",0,null]] [["r",0,[1]]]"#,
        ["[1]]]", "[2]]]"],
    ),
    (
        "closed-predicate",
        r#"txn [["insert",0,1]] [["insert",0,1]]; txn [["r",0,null]] [["r",0,1]]"#,
        [r#""r",0,1"#, r#""r",0,2"#],
    ),
    (
        "long-fork",
        r#"write [["w",0,1]] [["w",0,1]]; read [["r",0,null],["r",1,null]] [["r",0,1],["r",1,null]]"#,
        [r#""r",0,1"#, r#""r",0,2"#],
    ),
    (
        "bank --total-amount 2",
        r#"transfer {"from":0,"to":1,"amount":1} {"from":0,"to":1,"amount":1}; read null {"0":0,"1":2}"#,
        [r#""1":2"#, r#""1":3"#],
    ),
    ("unique-ids", IDS, ["null 2", "null 1"]),
    ("ids", IDS, ["null 2", "null 1"]),
    (
        "kafka",
        r#"send [["send",0,1]] [["send",0,[0,1]]]; poll [["poll"]] [["poll",{"0":[[0,1]]}]]"#,
        ["[[0,1]]}", "[[0,2]]}"],
    ),
    ("exactly-once", TOPIC, ["[[0,1]]}", "[[0,2]]}"]),
    ("atomic-commit", COMMIT, ["yes", "no"]),
    ("commit", COMMIT, ["yes", "no"]),
    ("ranges", REGISTER, ["null 2", "null 1"]),
    ("watch", "put 5 1; put 6 2; watch 1 [[1,5],[2,6]]; get null [2,6]", ["[[1,5],", "["]),
    ("commands", r#"run "a" 0; run "b" 0"#, [r#""b" 0"#, r#""b" 1"#]),
    ("custom", REGISTER, ["null 2", "null 1"]),
    ("effects", "submit 1 1; submit 2 2", ["2 2", "1 1"]),
];

/// Their verdicts rest on records that only a run writes, so no history of operations passes.
const OF_RUNS: [&str; 2] = ["custom", "effects"];

#[derive(Clone)]
struct Operation {
    f: String,
    key: i64,
    argument: Value,
    /// Nothing if it is indeterminate.
    result: Option<Value>,
}

/// The serial operations of one client, each as `F ARGUMENT RESULT`.
fn operations(script: &str, key: i64) -> Vec<Operation> {
    let parse = |op: Vec<&str>| Operation {
        f: op[0].to_owned(),
        key,
        argument: op[1].parse().unwrap(),
        result: Some(op[2].parse().unwrap()),
    };
    script.split("; ").map(words).map(parse).collect()
}

/// A process ends with its indeterminate operation, so that one gets a process of its own.
fn events(all: &[Operation]) -> Vec<Value> {
    let halves = (0..).zip(all).flat_map(|(position, op)| {
        let process = if op.result.is_some() { op.key } else { 100 + position };
        let end = op.result.as_ref().map_or(("info", &op.argument), |result| ("ok", result));
        [("invoke", &op.argument), end].map(|(kind, value)| {
            json!({ "process": process, "type": kind, "f": op.f, "key": op.key, "value": value })
        })
    });
    halves.collect()
}

fn edn(value: &Value) -> String {
    let joined = |parts: Vec<String>| parts.join(" ");
    match value {
        Value::Null => "nil".to_owned(),
        Value::Array(items) => format!("[{}]", joined(items.iter().map(edn).collect())),
        Value::Object(members) => {
            let member = |(name, it): (&String, &Value)| match name.parse::<i64>() {
                Ok(_) => format!("{name} {}", edn(it)),
                Err(_) => format!(":{name} {}", edn(it)),
            };
            format!("{{{}}}", joined(members.iter().map(member).collect()))
        }
        scalar => scalar.to_string(),
    }
}

/// The history in each format, by its file's extension. `extra` are further fields of every map.
fn in_formats(all: &[Operation], extra: &Value) -> [(&'static str, String); 4] {
    let extended = |mut map: Value| {
        map.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
        map
    };
    let events = Vec::from_iter(events(all).into_iter().map(extended));
    let native = (0..).zip(&events).map(|(index, event)| {
        format!("{{\"index\":{index},\"time\":{index},{}\n", &event.to_string()[1..])
    });
    let intervals = (0..).zip(all).map(|(position, op)| {
        let end = op.result.as_ref().map(|_| 2 * position + 1);
        // The output of a counter's add could be the new sum.
        let result = op.result.as_ref().filter(|_| op.f != "add");
        extended(json!({
            "client": op.key, "f": op.f, "key": op.key, "input": { "value": op.argument },
            "output": { "value": result }, "start": 2 * position, "end": end,
        }))
    });
    [
        ("json", Value::from(events.clone()).to_string()),
        ("edn", events.iter().map(|event| edn(event) + "\n").collect()),
        ("jsonl", native.collect()),
        ("intervals.json", Value::from_iter(intervals).to_string()),
    ]
}

/// Returns the breaches of the laws.
fn check_laws(flags: &[&str], script: &str, [old, new]: [&str; 2]) -> Vec<String> {
    let broken = script.replace(old, new);
    let [valid, invalid] = [script, &broken].map(|script| operations(script, 1));
    let copy = operations(script, 2);
    let timed_out = |op: &Operation| Operation { result: None, ..op.clone() };
    // What times out on another key cannot explain anything.
    let (before, last) = invalid.split_at(invalid.len() - 1);
    let in_between = Operation { key: 3, ..timed_out(&valid[0]) };
    let cases = [
        ("one", valid.clone(), "valid"),
        ("broken", invalid.clone(), "invalid"),
        ("two-copies", [&valid[..], &copy].concat(), "valid"),
        ("broken-copy", [&copy[..], &invalid].concat(), "invalid"),
        ("timeout", [before, &[in_between], last].concat(), "invalid"),
        ("no-evidence", valid.iter().map(timed_out).collect(), "unknown"),
        ("field", valid.clone(), "valid"),
    ];
    let (directory, mut expected) = (tempfile::tempdir().unwrap(), Vec::new());
    for (name, all, verdict) in cases {
        let extra = if name == "field" { json!({ "shard": 7 }) } else { json!({}) };
        for (extension, text) in in_formats(&all, &extra) {
            let file = format!("{name}.{extension}");
            std::fs::write(directory.path().join(&file), text).unwrap();
            expected.push((file, verdict));
        }
    }
    let files = expected.iter().map(|(file, _)| file.as_str());
    let arguments = Vec::from_iter(
        ["check", "--json", "--key-field=key"]
            .into_iter()
            .chain(files)
            .chain(flags.iter().copied()),
    );
    let (_, output) = tribunal(directory.path(), &arguments);
    let answers = serde_json::Deserializer::from_str(&output).into_iter::<Vec<Value>>().next();
    let answers = answers.and_then(Result::ok).unwrap_or_else(|| panic!("{flags:?}: {output}"));
    assert_eq!(answers.len(), expected.len());
    let is_breach = |((file, verdict), answer): &(&(String, &str), &Value)| {
        let is_unnamed =
            file.starts_with("field") && !answer["notes"].to_string().contains("shard");
        let is_of_runs = flags.iter().any(|flag| OF_RUNS.contains(flag));
        answer["verdict"] != if is_of_runs { "unknown" } else { *verdict } || is_unnamed
    };
    let breaches = expected.iter().zip(&answers).filter(is_breach);
    breaches
        .map(|((file, verdict), answer)| {
            format!("{flags:?} {file}: not {verdict}: {:.400}", answer.to_string())
        })
        .collect()
}

#[test]
fn every_model_obeys_the_laws_in_every_format() {
    let listed = tribunal(std::path::Path::new("."), &["list", "models", "--json"]).1;
    let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
    let listed = BTreeSet::from_iter(listed.iter().map(|row| row["model"].as_str().unwrap()));
    let covered = MODELS.iter().map(|(flags, ..)| words(flags)[0]);
    assert_eq!(listed, BTreeSet::from_iter(covered));

    let breaches = MODELS.iter().flat_map(|(flags, script, replacement)| {
        check_laws(&[vec!["--model"], words(flags)].concat(), script, *replacement)
    });
    let breaches = Vec::from_iter(breaches);
    assert!(breaches.is_empty(), "{}", breaches.join("\n"));
}

#[test]
fn a_program_obeys_the_laws_in_every_format() {
    if !require_python() {
        return;
    }
    let source = "from tribunal_model import serve
def bare(it): return it['value'] if isinstance(it, dict) else it
def step(held, op):
    if op.f == 'write': yield bare(op.value)
    elif op.type == 'info' or bare(op.result) == held: yield held
serve(step, partition=lambda op: op.key)";
    let model = format!("--model=python3 -c \"{source}\"");
    assert_eq!(check_laws(&[&model], REGISTER, ["null 2", "null 1"]), [""; 0]);
}
