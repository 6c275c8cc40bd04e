//! Steps around the start of a node, on a server that has to be unsealed after each start.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::support::tribunal;
use crate::your_system::SERVERS;
use std::fs;
use std::path::Path;
use tempfile::TempDir;

const FILE: &str = r#"
[system]
name = "sealed"

[roles.db]
start = "python3 -S SERVERS/sealed.py {ip} {data}"
ready = "GET /health"

[cluster]
setup = { request = "PUT /init", saves = { key = "{body:/key}" }, before-ready = true }
after-start = { request = "PUT /unseal", body = '{"key": "{saved:key}"}', timeout = "20s" }

[client]
http    = "http://{ip}:8080"
headers = { X-Key = "{saved:key}" }
read    = { send = "GET /{key}", ok = { 200 = "{body}", 404 = "nil" } }
write   = { send = "PUT /{key}", body = "{value}", ok = [204] }

[test]
clients    = 2
rate       = 100
op-timeout = "5s"
settle     = "0s"
scenario   = "wait 1s; kill db; heal; wait 2s; end"
"#;

fn describe(file: &str) -> Option<TempDir> {
    let directory = require_python_servers().then(|| tempfile::tempdir().unwrap())?;
    fs::write(directory.path().join("tribunal.toml"), file.replace("SERVERS", SERVERS)).unwrap();
    Some(directory)
}

fn assert_has_no_key(directory: &Path) {
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        match path.is_dir() {
            true => assert_has_no_key(&path),
            false => {
                let text = String::from_utf8_lossy(&fs::read(&path).unwrap()).into_owned();
                assert!(!text.contains("issued\"") && !text.contains("issued\\\""), "{path:?}");
            }
        }
    }
}

#[test]
fn a_saved_key_unseals_a_node_after_each_start_and_stays_secret() {
    let Some(directory) = describe(FILE) else { return };
    let (code, text) = tribunal(directory.path(), &["run"]);
    assert_eq!(code, 0, "{text}");
    let log = fs::read_to_string(directory.path().join("store/latest/commands.log")).unwrap();
    assert_eq!(log.matches("PUT /unseal: succeeded").count(), 2, "{log}");
    assert_has_no_key(&directory.path().join("store"));
}

#[test]
#[cfg(target_arch = "x86_64")]
fn the_steps_of_a_start_also_run_in_the_simulator() {
    let Some(directory) = describe(FILE) else { return };
    let (code, text) = tribunal(directory.path(), &["run", "--on", "sim"]);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_node_that_starts_after_the_setup_gets_a_saved_value() {
    let agent = r#"
[roles.agent]
after   = "setup"
clients = false
start   = ["sh", "-c", 'test ${#1} = 23 && exec sleep 600', "agent", "{saved:key}"]
[cluster]"#;
    let file = FILE.replace("[cluster]", agent);
    let Some(directory) = describe(&file) else { return };
    let (code, text) = tribunal(directory.path(), &["run"]);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn each_node_keeps_the_value_that_it_has_saved() {
    let steps = r#"[roles.agent]
count   = 2
clients = false
start   = "sleep 600"
[cluster]
ready = [
    { run = "echo token-of-{name}", on = "agent", saves = { own = "{body}" } },
    { run = "test {saved:own} = token-of-{name}", on = "agent", timeout = "2s" },
]"#;
    let Some(directory) = describe(&FILE.replace("[cluster]", steps)) else { return };
    let (code, text) = tribunal(directory.path(), &["try"]);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_step_that_fails_after_printing_its_value_does_not_show_it() {
    let step = r#"
        setup.run = ["sh", "-c", "echo key=$((6 * 7))issued; false"]
        setup.retry = false
        setup.saves.key.pattern = 'key=(\S+)'
        # "#;
    let file = FILE.replace("setup = ", step).replace("ready = \"GET /health\"", "");
    let Some(directory) = describe(&file) else { return };
    let (code, text) = tribunal(directory.path(), &["run"]);
    assert!(code == 10 && text.contains("withheld") && !text.contains("42issued"), "{text}");
}

#[test]
fn a_step_that_never_succeeds_is_named_with_its_last_output() {
    let file =
        FILE.replace("\"{saved:key}\"}', timeout = \"20s\"", "\"guess\"}', timeout = \"2s\"");
    let Some(directory) = describe(&file.replace("ready = \"GET /health\"", "")) else { return };
    let (code, text) = tribunal(directory.path(), &["try"]);
    assert_eq!(code, 10, "{text}");
    for part in ["`PUT /unseal` on db: status 400 after", "| wrong key"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let logs = Path::new(text.trim_end().rsplit_once("the logs are in ").unwrap().1);
    assert!(logs.join("nodes/db/stderr.log").exists(), "{text}");
    assert_has_no_key(logs);
    fs::remove_dir_all(logs).unwrap();
}
