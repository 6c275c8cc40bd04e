//! Nodes that read their requests from standard input.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::tutorial::code_lines;
use crate::support::machine::{require_fuse, require_python_servers};
use crate::support::{tribunal, words};
use std::fs;
use tempfile::TempDir;

const LOAD: &str =
    "--rate=40 --clients=3 --keys=20 --settle=0s --op-timeout=20s --check=converge-within=2s";

/// The example of the manual, with a change to its node; nothing if it cannot run here.
pub(super) fn example(change: impl FnOnce(String) -> String) -> Option<TempDir> {
    (require_python_servers() && require_fuse()).then_some(())?;
    let mut sections = include_str!("../../../docs/reference/clients.md").split("\n## ");
    let section = sections.find(|it| it.starts_with("Libraries")).unwrap();
    let [system, node] = ["toml", "python"].map(|it| code_lines(section, it).join("\n"));
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    fs::write(directory.path().join("node.py"), change(node)).unwrap();
    Some(directory)
}

#[test]
fn a_node_on_standard_input_has_the_faults_and_the_verdicts_of_a_server() {
    let crash = "request['id'] < 20 or __import__('os').abort(); row =";
    let log_line = "print(json.dumps({'id': request['id'], 'type': 'info', 'msg': 'hi'})); row =";
    for (old, new, expected, phrase) in [
        ("row =", log_line, 0, "VALID"),
        ("row =", "print('{\"id\": 1}', 'no line break', sep='\\n', end=''); row =", 0, "VALID"),
        ("= extra", "= off", 1, "lost"),
        ("row =", crash, 1, "signal 6"),
    ] {
        let Some(directory) = example(|node| node.replace(old, new)) else { return };
        for on in ["--on=local", "--on=sim"] {
            let steps =
                "--scenario=wait 2s; kill n1; heal; wait 1s; power-off n1; heal; wait 1s; end";
            let (code, text) =
                tribunal(directory.path(), &[vec!["run", on, steps], words(LOAD)].concat());
            assert!(code == expected && text.contains(phrase), "{new} {on}: {text}");
        }
    }
}

#[test]
fn a_heal_lets_a_node_act_on_an_error_during_its_start() {
    let start = "try: open(sys.argv[1] + '/lock', 'wb', 0).write(b'x')\n\
        except OSError: __import__('time').sleep(0.3); db.execute('delete from kv')\nfor request";
    let Some(directory) = example(|node| node.replace("for request", start)) else { return };
    let steps = "--scenario=meanwhile before write lock while starting: fail for 1s; wait 1s; \
        kill n1; heal; end";
    let (code, text) =
        tribunal(directory.path(), &[vec!["run", "--on=sim", steps], words(LOAD)].concat());
    assert!(code == 1 && text.contains("missing from the final reads"), "{text}");
}

#[test]
fn the_crash_states_of_a_log_are_read_to_its_end() {
    for (mode, expected) in [("extra", 0), ("off", 1)] {
        let node = include_str!("../own/log_node.py").replace("extra", mode);
        let Some(directory) = example(|_| node) else { return };
        let file = directory.path().join("tribunal.toml");
        let system = fs::read_to_string(&file).unwrap().replace("nodes", "serves = 'log'\nnodes");
        fs::write(&file, system + "\nfunctions = ['append', 'poll']").unwrap();
        let flags = LOAD.replace("keys=20", "keys=1");
        let command = format!("run --time=1s --crash-states=30 --check=first-start=false {flags}");
        let (code, text) = tribunal(directory.path(), &words(&command));
        assert_eq!(code, expected, "{mode}: {text}");
    }
}

#[test]
fn each_planted_bug_of_deletes_scans_and_batches_is_found() {
    let restart = ["--scenario=wait 8s; kill n1; heal; end", "--on=sim"];
    let crash_states = ["--crash-states=300", "--time=1s", "--on=sim"];
    for (bug, flags, expected, phrase) in [
        ("none", &restart[..], 0, "VALID"),
        ("none", &crash_states, 0, "VALID"),
        ("resurrection", &restart, 1, "ok   write nil ("),
        ("skip", &restart, 1, "(scan ["),
        ("torn", &crash_states, 1, "a batch took effect only in part"),
    ] {
        let Some(directory) = example(|_| include_str!("../own/log_store.py").into()) else {
            return;
        };
        let file = directory.path().join("tribunal.toml");
        let system =
            fs::read_to_string(&file).unwrap().replace("{data}", &format!("{{data}} {bug}"));
        fs::write(&file, system + "\nfunctions = ['read', 'write', 'delete', 'scan', 'batch']")
            .unwrap();
        let command =
            [&["run", "--seed=1", "--check=atomic-scans=true"], flags, &words(LOAD)].concat();
        let (code, text) = tribunal(directory.path(), &command);
        assert!(code == expected && text.contains(phrase), "{bug}: {text}");
    }
}

#[test]
fn the_model_of_the_guide_checks_runs_and_crash_states_but_no_stored_run() {
    let guide = include_str!("../../../docs/guides/write-a-model.md");
    let [workload, model] = ["toml", "python"].map(|it| code_lines(guide, it).join("\n"));
    for (old, new, flag, expected) in [
        ("extra", "extra", "--crash-states=30", 0),
        ("extra", "off", "--crash-states=100", 1),
        ("!= version", "> version", "--faults=none", 1),
    ] {
        let node = include_str!("../own/versioned_node.py").replace(old, new);
        let Some(directory) = example(|_| node) else { return };
        let [system, program] = ["tribunal.toml", "model.py"].map(|it| directory.path().join(it));
        fs::write(&system, fs::read_to_string(&system).unwrap() + "\n" + &workload).unwrap();
        fs::write(&program, &model).unwrap();
        let command =
            format!("run --on=sim --seed=1 --time=2s --check=first-start=false {flag} {LOAD}");
        let (code, text) = tribunal(directory.path(), &words(&command));
        assert!(
            code == expected && (code == 0 || text.contains("in the state {")),
            "{new}: {text}"
        );
        fs::write(&program, "open('executed', 'w')").unwrap();
        assert_eq!(tribunal(directory.path(), &["check", "latest"]).0, expected);
        assert_eq!(tribunal(directory.path(), &["report", "latest"]).0, 0);
        assert!(!directory.path().join("executed").exists());
    }
}

#[test]
fn a_crash_state_knows_the_last_updates_of_the_run_and_no_result_after_the_crash() {
    let node = r#"import json, sqlite3, sys
db = sqlite3.connect(sys.argv[1] + '/db', isolation_level=None)
db.executescript('pragma synchronous = extra; create table if not exists t (n)')
for request in map(json.loads, sys.stdin):
    if request['f'] == 'add': db.execute('insert into t values (1)')
    count = db.execute('select count(*) from t').fetchone()[0]
    value = count if request['f'] == 'add' else request['value'] <= count
    print(json.dumps({'id': request['id'], 'type': 'ok', 'value': value}), flush=True)"#;
    let model = "import tribunal_model
def step(count, op):
    if op.f == 'add' and op.returned(count + 1): yield count + 1
    if op.f == 'has' and op.returned(True): yield count
tribunal_model.serve(step, 0)";
    let workload = "\n[workload]\nmodel = 'python3 model.py'\n[workload.operations]
        add = { final = true, saves = { row = '' } }
        has = { read-only = true, value = { saved = 'row' } }";
    let Some(directory) = example(|_| node.into()) else { return };
    let system = directory.path().join("tribunal.toml");
    fs::write(&system, fs::read_to_string(&system).unwrap() + workload).unwrap();
    fs::write(directory.path().join("model.py"), model).unwrap();
    let command = format!("run --on=sim --seed=1 --time=1s --crash-states=60 {LOAD}");
    let (code, text) = tribunal(directory.path(), &words(&command));
    assert_eq!(code, 0, "{text}");
}
