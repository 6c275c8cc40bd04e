//! Searches whole stores for each kind of secret, after a system has spilled them everywhere.

use crate::support::machine::{require_fuse, require_python_servers};
use crate::support::{tribunal_with_variables, words};
use flate2::read::DeflateDecoder;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// Every secret ends with this, and so do the tokens that the server issues.
const MARK: &str = "7f3k9x";

const SECRETS: &str = "declared-7f3k9x part-of-a-url-7f3k9x header-7f3k9x login-7f3k9x \
    signing-7f3k9x postgres://shop:unknown-7f3k9x@db/shop";

const VARIABLES: [(&str, &str); 2] =
    [("DECLARED", "declared-7f3k9x"), ("DECLARED_URL", "amqp://ann:part-of-a-url-7f3k9x@queue")];

const SYSTEM: &str = r#"
[system]
name = "spilling"
environment = { A = "{env:DECLARED}", B = "{env:DECLARED_URL}" }

[roles.api]
start = "python3 -S spilling.py serve {ip} {data}"
port  = 8080

[cluster]
prepare  = "python3 -S spilling.py prepare {data}"
setup    = "python3 -S spilling.py print"
version  = "python3 -S spilling.py print"
verify   = { run = "python3 -S spilling.py print", contains = "{env:DECLARED}" }
teardown = "python3 -S spilling.py print"

[client]
http    = "http://{ip}:8080"
headers = { X-Access = "header-7f3k9x" }
sigv4   = { access-key = "ann", secret-key = "signing-7f3k9x" }
read    = { send = "GET /kv/{key}", ok = { 200 = "{body}", 404 = "nil" } }
write   = { send = "PUT /kv/{key}", body = "{value}", ok = 204 }

[client.login]
send    = "POST /login"
body    = '{"user": "ann", "password": "login-7f3k9x"}'
session = { X-Session = "{body:/token}" }

[checks]
converge-within = "1s"

[test]
rate   = 100
settle = "100ms"
"#;

/// The store loses every write when its power fails.
const POWER_FAILURE: &str = "wait 1s; power-one for 50ms; wait 1s; end";

fn system(more: &str) -> Option<TempDir> {
    (require_python_servers() && require_fuse()).then_some(())?;
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("spilling.py"), include_str!("../../own/spilling.py")).unwrap();
    fs::write(directory.path().join("secrets.txt"), SECRETS).unwrap();
    fs::write(directory.path().join("tribunal.toml"), format!("{SYSTEM}{more}")).unwrap();
    Some(directory)
}

fn run(system: &TempDir, arguments: &[&str], expected: i32) -> String {
    let (code, text) = tribunal_with_variables(system.path(), arguments, &VARIABLES);
    assert_eq!(code, expected, "{text}");
    text
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(Result::unwrap);
    let files = entries.flat_map(|entry| match entry.file_type().unwrap() {
        kind if kind.is_dir() => files_below(&entry.path()),
        kind => Vec::from_iter(kind.is_file().then(|| entry.path())),
    });
    files.collect()
}

/// The operations of a report, which it has deflated and in base64.
fn timeline(page: &str) -> Option<Vec<u8>> {
    let payload = page.split_once("<template id=\"payload\">")?.1.split_once('<')?.0;
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, payload).unwrap();
    let packed = Command::new("base64").arg("-d").arg(file.path()).output().unwrap().stdout;
    let mut unpacked = Vec::new();
    DeflateDecoder::new(&packed[..]).read_to_end(&mut unpacked).unwrap();
    Some(unpacked)
}

/// Also asserts that the evidence without secrets is still there, below each of `copies`.
fn assert_no_secret_in(store: &Path, copies: &[&str]) {
    let (files, mut leaks, mut reports) = (files_below(store), Vec::new(), Vec::new());
    for path in &files {
        let (name, bytes) = (path.to_string_lossy(), fs::read(path).unwrap());
        let mut text = String::from_utf8_lossy(&bytes).into_owned();
        if let Some(timeline) = timeline(&text) {
            text += &String::from_utf8_lossy(&timeline);
            reports.push(text.clone());
        }
        // Some of the spilled files are compressed.
        if name.contains(MARK) || name.contains("/spilled-") || text.contains(MARK) {
            leaks.push(name);
        }
    }
    assert!(leaks.is_empty(), "{leaks:#?}");
    for copy in copies {
        let is_evidence =
            |path: &PathBuf| path.ends_with("harmless") && path.iter().any(|part| part == *copy);
        assert!(files.iter().any(is_evidence), "nothing is kept in {copy}: {files:#?}");
    }
    for part in ["spilling *** *** *** *** *** postgres:", "withheld because they hold secrets"] {
        assert!(reports.iter().any(|page| page.contains(part)), "no report has {part:?}");
    }
}

#[test]
fn a_real_or_simulated_run_stores_no_secret() {
    for on in ["local"].into_iter().chain(cfg!(target_arch = "x86_64").then_some("sim")) {
        let Some(system) = system("") else { return };
        let flags = ["run", "--mark-values", "--on", on, "--scenario", POWER_FAILURE];
        let text = run(&system, &flags, 1);
        assert!(text.contains("files withheld") && !text.contains(MARK), "{text}");
        assert_no_secret_in(&system.path().join("store"), &["data", "crash-images"]);
        if on == "sim" {
            // The stored description has no literal secrets, so a replay knows only the others.
            run(&system, &words("replay latest"), 1);
            let image = system.path().join("store/latest/crash-images/api-1");
            assert!(image.join("harmless").exists());
            assert!(!image.join("named-declared-7f3k9x").exists());
        }
    }
}

#[test]
fn masking_does_not_change_the_verdict_of_a_correct_run() {
    let Some(system) = system("") else { return };
    run(&system, &words("run --faults none --time 2s"), 0);
    let history = fs::read_to_string(system.path().join("store/latest/history.jsonl")).unwrap();
    assert!(history.contains("*** *** ***") && !history.contains(MARK), "{history}");
}

#[test]
fn a_hunt_stores_no_secret() {
    let Some(system) = system("") else { return };
    run(&system, &words("hunt --threads 1 --faults power --time 3m --stop-on violation"), 1);
    assert_no_secret_in(&system.path().join("store"), &["data"]);
}

#[test]
fn a_suite_stores_no_secret() {
    let Some(system) = system("") else { return };
    let suite = format!(
        "[[test]]\nname = 'a'\ntarget = 'tribunal.toml'\nmark-values = true\n\
         scenario = '{POWER_FAILURE}'\n"
    );
    fs::write(system.path().join("suite.toml"), suite).unwrap();
    run(&system, &["suite"], 1);
    assert_no_secret_in(&system.path().join("suite-results"), &["data", "crash-images"]);
}

#[test]
fn an_exploration_stores_no_secret() {
    let tables = "[effects]\nrequest = 'GET /orders'\n\
                  [client.submit]\nsend = 'POST /orders/{value}'\nok = 201\n";
    let Some(system) = system(tables) else { return };
    let line = "exec --explore --threads 2 --faults lost-replies -- python3 -S spilling.py order";
    assert!(run(&system, &words(line), 1).contains("took effect 2 times"));
    assert_no_secret_in(&system.path().join("store"), &["data"]);
}
