//! `tribunal check` with a model that is a program.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python;
use crate::unchecked_fields::{check, events};
use serde_json::json;

#[test]
fn each_example_accepts_a_history_and_rejects_its_mutant() {
    if !require_python() {
        return;
    }
    for (name, script, old, new) in [
        ("cas_register", "write 1 1; cas [1,2] [1,2]; read null 2", "null 2", "null 1"),
        ("kv", r#"put "a" "a"; append "b" "b"; get null "ab""#, "ab", "ba"),
        (
            "multi_register",
            r#"txn [["w",0,1]] [["w",0,1]]; txn [["r",0,null]] [["r",0,1]]"#,
            r#""r",0,1"#,
            r#""r",0,2"#,
        ),
        ("mutex", "acquire null null; release null null", "release", "acquire"),
        ("unordered_queue", "enqueue 1 1; enqueue 2 2; dequeue null 2", "null 2", "null 3"),
    ] {
        let model = format!(
            "--model=python3 '{}/../examples/models/{name}.py'",
            env!("CARGO_MANIFEST_DIR")
        );
        for (script, expected) in [(script.to_owned(), 0), (script.replace(old, new), 1)] {
            let (code, text) = check(&events(&script), &[&model]);
            assert!(code == expected && !text.contains("changed results"), "{name}: {text}");
        }
    }
}

#[test]
fn a_view_refutes_a_history_whose_indeterminate_writes_defeat_the_whole_search() {
    if !require_python() {
        return;
    }
    let guide = include_str!("../../../docs/guides/write-a-model.md");
    let source = guide.split("```").find_map(|it| it.strip_prefix("py\n")).unwrap();
    let model = format!("--model=python3 -c 'from tribunal_model import serve\n{source}'");
    for (found, expected) in [(2, 0), (1, 1)] {
        let put = |key, value, end: Option<u8>| json!({ "f": "put", "value": { "key": key, "value": value }, "start": 2 * value, "end": end });
        let scan = json!({ "f": "scan", "input": [-1, 2], "output": { "0": found, "1": 0 }, "start": 6, "end": 7 });
        let open = (1..40).map(|key| put(key, 0, None));
        let history = open.chain([put(0, 1, Some(3)), put(0, 2, Some(5)), scan]).collect();
        let (code, text) = check(&history, &[&model]);
        assert_eq!(code, expected, "{text}");
    }
}

#[test]
fn a_broken_model_is_named_with_its_operation_and_its_error_output() {
    if !require_python() {
        return;
    }
    for (body, expected, phrases) in [
        ("yield {}['seat']", 2, &["exit status: 1", "`write 1", "KeyError: 'seat'"][..]),
        ("yield time.sleep(600)", 2, &["did not answer"]),
        ("yield time.time()", 2, &["different answers"]),
        ("yield 'x' * 5_000_000", 2, &["more than 4 MiB"]),
        ("yield {1: 2}", 2, &["only strings as keys"]),
        ("return state", 2, &["has to yield"]),
        ("yield print('noise' * 99999) or 1", 2, &["no result depends on the state"]),
        ("yield from [1] * (state or op.f == 'write')", 0, &["accepts changed results of read"]),
        ("yield from [2] * (op.f == 'write'); return 'no read fits'", 1, &["says: no read fits"]),
    ] {
        let source = format!(
            "import time, tribunal_model\ndef step(state, op): {body}\ntribunal_model.serve(step)"
        );
        let model = format!("--model=python3 -c \"{source}\"");
        let budget = if body.contains("sleep") { "--budget=1s" } else { "--budget=5m" };
        let (code, text) = check(&events("write 1 1; read null 1"), &[&model, budget]);
        assert!(code == expected && phrases.iter().all(|it| text.contains(it)), "{body}: {text}");
    }
    for (model, phrase) in
        [("--model=echo hello", "printed `hello`"), ("--model=./absent", "cannot be started")]
    {
        let (code, text) = check(&events("write 1 1"), &[model]);
        assert!(code == 2 && text.contains(phrase), "{text}");
    }
}
