//! The law of secrets: declaring any value of a run as a secret leaves its verdict unchanged.

use crate::support::machine::require_python_servers;
use crate::support::{tribunal, tribunal_with_variables};
use std::collections::BTreeSet;
use std::fs;

/// A counter that begins at 1000. A broken node counts twice, and names itself in its links.
const SERVER: &str = r#"
import itertools, json, sys, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
ip, name, is_broken = sys.argv[1], sys.argv[2], sys.argv[3] == "broken"
lock, total, takes = threading.Lock(), 1000, itertools.count()
class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1
    def answer(self):
        global total
        with lock:
            total += (self.path == "/next") * (1 + is_broken)
            if is_broken and self.path == "/next": print("ALARM wrong total", flush=True)
            link = f"/more?page_token=after-{name if is_broken and total > 1000 else 'first'}"
            body = json.dumps({"link": link, "used": total > 1000} if self.path == "/link" else {"total": total}).encode()
            is_refused = self.path == "/take" and next(takes) % 2
            if is_refused: body = b"never opened" if is_broken else b"sold out"
            if self.path == "/next": print("thread 'main' panicked at src/main.rs:1:2:\nharmless", flush=True)
        self.send_response(500 if is_refused else 200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
    do_GET = do_POST = answer
    def log_message(self, *_): pass
ThreadingHTTPServer((ip, 8080), Handler).serve_forever()
"#;

const MODEL: &str = r#"
from tribunal_model import serve
def step(total, op):
    total += op.f == "next"
    if op.returned({"total": total}):
        yield total
serve(step, 1000)
"#;

const CHECKER: &str = r#"
import json, sys
totals = {it["result"]["total"] for it in map(json.loads, sys.stdin) if it["type"] == "ok"}
print(json.dumps({"valid": 1001 in totals, "message": f"the first total is {min(totals)}"}))
"#;

const CHECKER_OF_ERRORS: &str = r#"
import json, sys
errors = {it["error"] for it in map(json.loads, sys.stdin) if it["f"] == "take" and it["type"] != "ok"}
print(json.dumps({"valid": errors == {"answered 500: sold out"}, "message": str(errors)}))
"#;

const NEXT: &str = "operations.next = { send = 'POST /next', ok = { 200 = '{body}' } }\n";

/// For each way to check: the number of nodes, and the rest of `[workload]`.
const CHECKS: [(u8, &str); 5] = [
    (
        1,
        "checker = 'python3 errors.py'\noperations.take = { send = 'GET /take', ok = 200, read-only = true }",
    ),
    (
        1,
        "model = 'python3 model.py'\noperations.get = { send = 'GET /get', ok = { 200 = '{body}' }, read-only = true }",
    ),
    (1, "checker = 'python3 checker.py'"),
    (2, "operations.link = { send = 'GET /link', read-only = true }"),
    (1, "checker = ['echo', '{\"valid\": true}']\n[checks]\nlog-pattern = 'ALARM'"),
];

#[test]
fn no_secret_changes_a_verdict_and_check_keeps_that_of_a_masked_run() {
    if !require_python_servers() {
        return;
    }
    for ((nodes, workload), (mode, expected)) in
        CHECKS.into_iter().flat_map(|it| [(it, ("correct", 0)), (it, ("broken", 1))])
    {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        for (name, text) in [
            ("server.py", SERVER),
            ("model.py", MODEL),
            ("checker.py", CHECKER),
            ("errors.py", CHECKER_OF_ERRORS),
        ] {
            fs::write(directory.join(name), text).unwrap();
        }
        let run = |secrets: &[&str]| {
            let names = Vec::from_iter((0..secrets.len()).map(|number| format!("VALUE_{number}")));
            let declared =
                String::from_iter(names.iter().map(|it| format!("{it} = '{{env:{it}}}'\n")));
            let file = format!(
                "[system]\nname = 'counter'\nnodes = {nodes}\nstart = 'python3 server.py {{ip}} {{name}} {mode}'\n\
                 [system.environment]\n{declared}[client]\nhttp = 'http://{{ip}}:8080'\n[workload]\n{NEXT}{workload}"
            );
            fs::write(directory.join("tribunal.toml"), file).unwrap();
            let variables =
                Vec::from_iter(names.iter().map(String::as_str).zip(secrets.iter().copied()));
            let flags =
                "run --faults none --time 1s --rate 50 --settle 10ms --check converge-within=1s";
            let mut flags = crate::support::words(flags);
            flags.push("--check=ignore-panic=harmless");
            flags.extend((nodes > 1).then_some("--set=across=none"));
            let (code, text) = tribunal_with_variables(directory, &flags, &variables);
            assert_eq!(code, expected, "{mode}, {workload}, with the secrets {secrets:?}: {text}");
        };
        run(&[]);
        let read =
            |name: &str| fs::read_to_string(directory.join("store/latest").join(name)).unwrap();
        let recorded = read("history.jsonl") + &read("nodes/n1/stderr.log");
        // Every word and every short number; the long numbers are times.
        let values = recorded.split(|c: char| !c.is_ascii_alphanumeric());
        let values = values.filter(|it| {
            it.len() == 4 || it.len() > 4 && it.bytes().all(|c| c.is_ascii_alphabetic())
        });
        run(&Vec::from_iter(BTreeSet::from_iter(values)));
        assert!(!read("history.jsonl").contains("\"total\""), "{workload}");
        let (code, text) = tribunal(directory, &["check", "latest"]);
        assert!(code == expected && text.contains("this is the stored verdict"), "{text}");
    }
}
