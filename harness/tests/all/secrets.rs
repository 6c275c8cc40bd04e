//! What a system prints reaches no file or screen with a secret, a CI command or an escape in it.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

mod verdicts;
mod whole_stores;

use crate::support::machine::require_python_servers;
use crate::your_system::{HTTP, SERVERS, said};
use std::fs;
use std::path::Path;
use std::process::Command;

const SECRET: &str = "plum/\"tart\"+0451 crumbs";

/// Parts of the secret as it is, percent-encoded, and in base64 behind `me:`.
const LEAKS: [&str; 4] = ["+0451", "crumbs", "%22tart", "bWU6cGx1bS8i"];

/// Runs the program with the secret, and checks everything that it prints and stores.
fn run_without_leaks(folder: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(arguments).current_dir(folder).env("PANTRY_KEY", SECRET).env("TMPDIR", folder);
    command.env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY");
    // Escape sequences are not stripped on the way then.
    let output = command.arg("--color=always").env_remove("TRIBUNAL_STORE").output().unwrap();
    let text = said(&output);
    assert_no_leak("the terminal", &text);
    assert_no_file_leaks(folder);
    (output.status.code(), text)
}

fn assert_no_leak(place: &str, text: &str) {
    let line = text.lines().find(|line| LEAKS.iter().any(|leak| line.contains(leak)));
    assert_eq!(line, None, "{place}");
}

fn assert_no_file_leaks(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let (path, kind) = (entry.path(), entry.file_type().unwrap());
        if kind.is_dir() {
            assert_no_file_leaks(&path);
        } else if kind.is_file() {
            let text = fs::read(&path).unwrap();
            assert_no_leak(&path.display().to_string(), &String::from_utf8_lossy(&text));
        }
    }
}

fn describe(folder: &Path, start: &str, client: &str) {
    let system = format!("[system]\nname = \"pantry\"\nnodes = 1\nstart = {start:?}\n");
    let test = "[test]\ntime = \"2s\"\nsettle = \"100ms\"\nrate = 20\nfaults = \"none\"\n";
    fs::write(folder.join("tribunal.toml"), format!("{system}{test}[client]\n{client}")).unwrap();
}

#[test]
fn a_node_that_does_not_start_leaks_nothing_and_commands_nobody() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let script = r###"
        printf '::warning::a\n  ::add-mask::b\r::error::c\n##[group]d ##vso[task.complete]\n'
        printf '##teamcity[buildStop] \033]0;title\007\n'
        echo "refused: $1" >&2
        printf 'me:%s' "$1" | base64
        exit 3"###;
    fs::write(path.join("start.sh"), script).unwrap();
    describe(path, "sh start.sh {env:PANTRY_KEY}", HTTP);
    fs::write(path.join("suite.toml"), "[[test]]\nname = \"a\"\ntarget = \"tribunal.toml\"\n")
        .unwrap();
    for command in ["run", "try", "suite"] {
        let (code, text) = run_without_leaks(path, &[command]);
        assert_eq!(code, Some(10), "{text}");
        assert!(text.contains("n1 did not start") && text.contains("refused: ***"), "{text}");
        assert!(text.lines().all(|line| !line.trim_start().starts_with("::")), "{text}");
        for obeyed in ["\r", "\u{1b}]", "\u{7}", "##[", "##vso[", "##teamcity["] {
            assert!(!text.contains(obeyed), "{command} prints {obeyed:?}: {text}");
        }
    }
    let summary = fs::read_to_string(path.join("suite-results/summary.md")).unwrap();
    assert!(summary.contains(r"refused&#58; \*\*\*"), "{summary}");
}

#[test]
fn a_server_that_logs_and_echoes_its_secret_leaks_nothing() {
    if !require_python_servers() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let start = format!("python3 {SERVERS}/leaky.py {{ip}}:8080 {{env:PANTRY_KEY}}");
    describe(path, &start, &format!("headers = {{ X-Key = \"{{env:PANTRY_KEY}}\" }}{HTTP}"));
    let (_, text) = run_without_leaks(path, &["try"]);
    assert!(text.contains("<-- 404 <***> <***> <\"***\"> <Basic bWU6***"), "{text}");
    let (_, text) = run_without_leaks(path, &["run"]);
    let log = fs::read_to_string(path.join("store/latest/nodes/n1/stderr.log")).expect(&text);
    for line in ["started with", "request"] {
        assert!(log.contains(&format!("{line} <***> <***> <\"***\"> <Basic bWU6***")), "{log}");
    }
}

#[test]
fn a_client_program_leaks_nothing_into_its_log_or_the_history() {
    if !require_python_servers() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path();
    let client = r#"
import json, sys
print("logging in with", sys.argv[2], file=sys.stderr, flush=True)
for line in sys.stdin:
    request = json.loads(line)
    refused = {"type": "fail", "error": "wrong key " + sys.argv[2]}
    answer = {"type": "ok", "value": None} if request["f"] == "read" else refused
    print(json.dumps({"id": request["id"], **answer}), flush=True)
"#;
    fs::write(path.join("client.py"), client).unwrap();
    let start = format!("python3 {SERVERS}/leaky.py {{ip}}:8080 none");
    let program = r#"program = ["python3", "client.py", "{ip}:8080", "{env:PANTRY_KEY}"]"#;
    describe(path, &start, program);
    let flags = ["run", "--clients", "1", "--op-timeout", "30s", "--seed", "1", "--mix", "1,9,1"];
    let (_, text) = run_without_leaks(path, &flags);
    let stored =
        |file: &str| fs::read_to_string(path.join("store/latest").join(file)).expect(&text);
    assert!(stored("clients.log").contains("logging in with ***"), "{text}");
    assert!(stored("history.jsonl").contains("wrong key ***"), "{text}");
}
