//! Versions and settings that differ between nodes, and procedures that change them.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::libraries::example;
use super::tutorial::code_lines;
use crate::support::{tribunal, words};
use std::fs;
use tempfile::TempDir;

const LOAD: &str = "--rate=40 --clients=3 --settle=0s --op-timeout=20s";

/// With compression, the current version writes a file that the release cannot open.
const START: &str = "\
if sys.argv[2] == 'release' and db.execute('pragma user_version').fetchone()[0]:
    __import__('os').abort()
if (sys.argv[2], open(sys.argv[3]).read()) == ('current', 'zstd'):
    db.execute('pragma user_version = 1')
for request";

fn system(change: impl FnOnce(String) -> String) -> Option<TempDir> {
    let directory = example(|node| node.replace("for request", START))?;
    let file = directory.path().join("tribunal.toml");
    let parts = [
        &fs::read_to_string(&file).unwrap().replace("{data}", "{data} {vary:version} {file:conf}"),
        &code_lines(include_str!("../../../docs/guides/upgrades.md"), "toml").join("\n"),
        "compression = { values = ['none', 'zstd'], per-node = true }",
    ];
    fs::write(file, change(parts.join("\n"))).unwrap();
    fs::write(directory.path().join("conf"), "{vary:compression}").unwrap();
    Some(directory)
}

#[test]
fn a_rollback_fails_only_after_the_new_version_has_changed_the_format() {
    let Some(directory) = system(|file| file) else { return };
    for (steps, expected) in [
        ("upgrade n1", 0),
        ("restart with compression zstd; heal; upgrade n1", 1),
        ("stop all; upgrade all; restart n1 with compression zstd; heal", 1),
    ] {
        for on in ["--on=local", "--on=sim"] {
            let scenario = format!(
                "--scenario=wait 1s; {steps}; wait 2s; restart n1 with version release; wait 2s; end"
            );
            let command = [vec!["run", on, &scenario, "--stop-on=violation"], words(LOAD)].concat();
            let (code, text) = tribunal(directory.path(), &command);
            assert!(
                code == expected && (code == 0 || text.contains("signal 6")),
                "{steps} {on}: {text}"
            );
            assert_eq!(tribunal(directory.path(), &["check", "latest"]).0, expected);
            let page =
                fs::read_to_string(directory.path().join("store/latest/report.html")).unwrap();
            assert!(page.contains("n1 version") && page.contains("segment changed"));
        }
    }
}

const PROCEDURE: &str = r#"
[faults]
save    = { run = "mv {data} {shared}/backup", when = "stopped" }
load    = { run = "mv {shared}/backup {data}", when = "stopped" }
migrate = { steps = "stop all; save {name}; upgrade all; load {name}" }
"#;

#[test]
fn a_procedure_that_loses_data_is_blamed_only_if_all_its_steps_succeed() {
    let load = "mv {shared}/backup {data}";
    for (command, expected, phrase) in
        [(load, 0, "VALID"), ("true", 1, "INVALID"), ("false", 2, "migrate did not finish")]
    {
        let Some(directory) = system(|file| file + &PROCEDURE.replace(load, command)) else {
            return;
        };
        let scenario = "--scenario=wait 2s; migrate; power-off n1; heal; wait 1s; end";
        let words = [vec!["run", "--keys=100", "--time=5m", scenario], words(LOAD)].concat();
        let (code, text) = tribunal(directory.path(), &words);
        assert!(code == expected && text.contains(phrase), "{command}: {text}");
        assert_eq!(tribunal(directory.path(), &["check", "latest"]).0, expected);
        assert!(!directory.path().join("store/latest/nodes/.shared").exists());
    }
}

#[test]
fn a_mistake_is_named_before_anything_starts() {
    for (old, new, steps, phrase) in [
        ("always", "never", "upgrade n1; restart n1 with version release", "allows no rollback"),
        ("", "", "restart n1 with version curent", "current"),
        ("", "", "kill n1; upgrade n1", "`kill n1` lasts until a `heal`"),
        ("stop all; ", "", "end", "`save n1` can never begin"),
        ("stop all", "migrate", "end", "a procedure has only"),
        ("steps =", "run = 'true', steps =", "end", "either `run` or `steps`"),
        ("always", "often", "end", "while-mixed"),
        ("\"current\"", "3.10", "end", "expected a string"),
        ("current", "release", "end", "different values"),
        ("'zstd'", "'zstd -9'", "end", "only letters"),
        ("python3", "bin/{vary:version}", "end", "bin/current, which a node starts"),
    ] {
        let Some(directory) = system(|file| (file + PROCEDURE).replace(old, new)) else { return };
        let (code, text) = tribunal(directory.path(), &["run", "--dry-run", "--scenario", steps]);
        assert!(code > 2 && text.contains(phrase), "{new} {steps}: {text}");
        assert!(!directory.path().join("store/latest").exists());
    }
}
