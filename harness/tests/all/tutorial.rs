//! Runs every command of the tutorial and of each quickstart in `docs/start`, in order and in one
//! shell, as a reader would.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::require_redis;
use crate::support::machine::{require_fuse, require_python_servers};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

const PAGE: &str = include_str!("../../../docs/start/tutorial.md");
const FIX: &str = include_str!("../../../examples/tutorial/fix.patch");

/// Printed after each command that exits as expected.
const SEPARATOR: &str = "=== end of command ===";

/// The start of a command, its exit code, and text that both its output and the page contain.
type Step = (&'static str, u8, &'static str);

const STEPS: &[Step] = &[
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
pub(crate) fn code_lines(page: &'static str, language: &str) -> Vec<&'static str> {
    let blocks = page.split("```").skip(1).step_by(2);
    let blocks = blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'));
    blocks.flat_map(str::lines).collect()
}

/// The page's commands as a script that stops at the first unexpected exit code.
fn script(page: &'static str, steps: &[Step]) -> String {
    let commands = code_lines(page, "sh");
    assert_eq!(commands.len(), steps.len(), "{commands:#?}");
    let mut lines = vec!["exec 2>&1".to_owned()];
    for (command, (start, code, _)) in commands.iter().zip(steps) {
        assert!(command.starts_with(start), "expected {start}, found {command}");
        // What fits into a time depends on the machine.
        let command = command.replace("--budget 30s", "--runs 12");
        lines.push(format!("{command}\nstatus=$?"));
        lines.push(format!("[ $status = {code} ] || {{ echo \"exit code $status\"; exit 1; }}"));
        lines.push(format!("echo '{SEPARATOR}'"));
    }
    lines.join("\n")
}

/// Runs the page's commands in `tribunal`, a stand-in for a clone, below the returned directory.
fn follow(page: &'static str, steps: &[Step]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let clone = directory.path().join("tribunal");
    fs::create_dir(&clone).unwrap();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    assert!(Command::new("cp").arg("-r").arg(examples).arg(&clone).status().unwrap().success());

    let programs = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell
        .arg("-c")
        .arg(script(page, steps))
        .current_dir(&clone)
        .env("PATH", path)
        .stdin(Stdio::null());
    for variable in ["GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "TRIBUNAL_STORE"] {
        shell.env_remove(variable);
    }
    let output = crate::support::output_defaults::as_for_users(&mut shell).output().unwrap();
    let transcript = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{transcript}");
    for (printed, (start, _, expected)) in transcript.split(SEPARATOR).zip(steps) {
        assert!(printed.contains(expected), "{start} did not print {expected:?}:\n{printed}");
        assert!(page.contains(expected), "the page does not show {expected:?}");
    }
    directory
}

/// The page also has to show the whole example file, in a code block of this language.
fn follow_quickstart(page: &'static str, example: &str, language: &str, steps: &[Step]) {
    let directory = follow(page, steps);
    let file =
        fs::read_to_string(directory.path().join("tribunal/examples").join(example)).unwrap();
    let lines = file.lines().skip_while(|line| line.is_empty() || line.starts_with('#'));
    assert_eq!(code_lines(page, language), Vec::from_iter(lines));
}

#[test]
fn the_quickstart_for_a_database_finds_a_lost_write() {
    let steps = [
        ("cd ", 0, ""),
        ("tribunal try", 0, "the responses match the system file"),
        ("tribunal run", 0, "\nVALID: redis claims a linearizable kv"),
        ("tribunal run", 1, "INVALID: redis claims a linearizable kv"),
    ];
    if require_redis() && require_fuse() {
        let page = include_str!("../../../docs/start/database.md");
        follow_quickstart(page, "database/tribunal.toml", "toml", &steps);
    }
}

#[test]
fn the_quickstart_for_a_service_finds_a_double_charge() {
    let steps = [
        ("cd ", 0, ""),
        ("tribunal try", 0, "[effects] works"),
        ("tribunal run", 0, "\nVALID: the requests to shop have the expected effects"),
        ("tribunal run", 1, "INVALID: a request's effect was lost, duplicated or out of place"),
    ];
    if require_redis() && require_python_servers() {
        let page = include_str!("../../../docs/start/service.md");
        follow_quickstart(page, "service/tribunal.toml", "toml", &steps);
    }
}

#[test]
fn the_quickstart_for_a_history_finds_a_stale_read() {
    let steps = [
        ("cd ", 0, ""),
        ("tribunal check", 1, "after write 2 had completed at 0.300 s, but returned the older"),
        ("tribunal check", 0, "\nVALID: stale-read.jsonl claims a sequential register"),
        ("tribunal report", 0, "report.html"),
    ];
    let page = include_str!("../../../docs/start/history.md");
    follow_quickstart(page, "history/stale-read.jsonl", "json", &steps);
}

#[test]
fn every_command_ends_as_the_page_says() {
    if !require_python_servers() || !require_fuse() {
        return;
    }
    let directory = follow(PAGE, STEPS);
    let project = directory.path().join("quorumkv");
    let system_file = fs::read_to_string(project.join("tribunal.toml")).unwrap();
    let suite_file = fs::read_to_string(project.join("suite.toml")).unwrap();
    for line in code_lines(PAGE, "toml") {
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
    assert_eq!(code_lines(PAGE, "diff"), hunk.lines().collect::<Vec<_>>());
    for (.., expected) in STEPS {
        assert!(PAGE.contains(expected), "{expected}");
    }
}
