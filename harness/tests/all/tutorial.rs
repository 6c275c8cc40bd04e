//! Runs every command of `docs/tutorial.md`, in order and in one shell, as a reader would.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::{require_fuse, require_python_servers};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

const PAGE: &str = include_str!("../../../docs/tutorial.md");
const FIX: &str = include_str!("../../../examples/tutorial/fix.patch");

/// Printed after each command that exits as expected.
const SEPARATOR: &str = "=== end of command ===";

/// The start of each command, its exit code, and text that both its output and the page contain.
const STEPS: &[(&str, u8, &str)] = &[
    ("examples=", 0, ""),
    ("cp -r", 0, ""),
    ("cd ", 0, ""),
    ("tribunal init", 0, ""),
    ("tribunal try", 0, "read is ok: 1"),
    ("tribunal run", 1, "INVALID: quorumkv claims a linearizable kv"),
    ("grep ", 0, "slow quorum"),
    ("tribunal run --on sim", 1, "the violation is repeatable"),
    ("tribunal replay", 1, "history.jsonl is identical"),
    ("tribunal shrink", 1, "; a replay was identical"),
    ("patch ", 0, ""),
    ("tribunal run", 0, "\nVALID: quorumkv claims a linearizable kv"),
    ("tribunal hunt", 0, "VALID: nothing found in"),
    ("tribunal suite", 0, "1 passed"),
    ("mkdir ", 0, ""),
    ("cp ", 0, ""),
];

/// The lines of all code blocks in this language.
fn code_lines(language: &str) -> Vec<&'static str> {
    let blocks = PAGE.split("```").skip(1).step_by(2);
    let blocks = blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'));
    blocks.flat_map(str::lines).collect()
}

/// The page's commands as a script that stops at the first unexpected exit code.
fn script() -> String {
    let commands = code_lines("sh");
    assert_eq!(commands.len(), STEPS.len(), "{commands:#?}");
    let mut lines = vec!["exec 2>&1".to_owned()];
    for (command, (start, code, _)) in commands.iter().zip(STEPS) {
        assert!(command.starts_with(start), "expected {start}, found {command}");
        // What fits into a time depends on the machine.
        let command = command.replace("--budget 30s", "--runs 12");
        lines.push(format!("{command}\nstatus=$?"));
        lines.push(format!("[ $status = {code} ] || {{ echo \"exit code $status\"; exit 1; }}"));
        lines.push(format!("echo '{SEPARATOR}'"));
    }
    lines.join("\n")
}

#[test]
fn every_command_ends_as_the_page_says() {
    if !require_python_servers() || !require_fuse() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let clone = directory.path().join("tribunal");
    fs::create_dir(&clone).unwrap();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    assert!(Command::new("cp").arg("-r").arg(examples).arg(&clone).status().unwrap().success());

    let programs = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(script()).current_dir(&clone).env("PATH", path).stdin(Stdio::null());
    for variable in ["GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "TRIBUNAL_STORE"] {
        shell.env_remove(variable);
    }
    let output = shell.output().unwrap();
    let transcript = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{transcript}");
    for (printed, (start, _, expected)) in transcript.split(SEPARATOR).zip(STEPS) {
        assert!(printed.contains(expected), "{start} did not print {expected:?}:\n{printed}");
    }

    let project = directory.path().join("quorumkv");
    let system_file = fs::read_to_string(project.join("tribunal.toml")).unwrap();
    let suite_file = fs::read_to_string(project.join("suite.toml")).unwrap();
    for line in code_lines("toml") {
        assert!(system_file.contains(line) || suite_file.contains(line), "{line}");
    }
    for file in ["store/latest/report.html", "suite-results/index.html", "suite-results/junit.xml"]
    {
        assert!(project.join(file).is_file() && PAGE.contains(file), "{file}");
    }
}

#[test]
fn the_page_shows_the_whole_fix_and_the_expected_output() {
    let (_, hunk) = FIX.split_once(" @@\n").unwrap();
    assert_eq!(code_lines("diff"), hunk.lines().collect::<Vec<_>>());
    for (.., expected) in STEPS {
        assert!(PAGE.contains(expected), "{expected}");
    }
}
