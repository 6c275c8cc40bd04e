//! What a user sees on the terminal without `--verbose`.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::output_defaults::as_for_users;
use crate::support::{tribunal, words};
use crate::your_system::said;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

fn command(line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    as_for_users(&mut command).args(words(line));
    command
}

fn simulate(flags: &str, code: i32) -> String {
    let directory = tempfile::tempdir().unwrap();
    let line = format!("run raft --on sim --seed 1 --time 20s --rate 50 --progress none {flags}");
    let output = command(&line).current_dir(&directory).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{}", said(&output));
    said(&output)
}

#[test]
fn a_valid_run_is_summarized_with_the_current_names_of_its_faults() {
    let text = simulate("--faults jam", 0);
    for part in ["hold-packets-node", "took effect: hold-packets (", "\nVALID: ", "report.html"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(text.lines().count() <= 20 && !text.contains("jam"), "{text}");
    assert!(simulate("--faults jam --verbose", 0).contains("│ linearizable"));
}

#[test]
fn the_summary_keeps_warnings_and_a_failed_run_keeps_its_tables() {
    let flags = "--faults none --fault-length 1s --check durability=false";
    let text = simulate(flags, 0);
    assert!(text.contains("WARNING: --fault-length has no effect"), "{text}");
    assert!(text.contains("ignored  durability, which is turned off"), "{text}");
    assert!(simulate(&format!("{flags} --deny-warnings"), 2).contains("│ linearizable"));
}

#[test]
fn a_blocked_command_shows_progress_in_a_pipe() {
    let mut check = command("check - --model register");
    let mut child = check.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(child.stderr.take().unwrap()).lines().next();
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(line.unwrap().unwrap().split_once("] ").unwrap().1, "reading and checking");
}

#[test]
fn an_unknown_kind_of_progress_is_refused() {
    let output = command("list faults").env("TRIBUNAL_PROGRESS", "loud").output().unwrap();
    assert_eq!(output.status.code(), Some(64));
    assert!(said(&output).contains("TRIBUNAL_PROGRESS must be auto, plain or none"));
}

#[test]
fn verify_warns_if_different_files_have_the_identifier() {
    let directory = tempfile::tempdir().unwrap();
    for (night, contents, warns) in [("a", "# 1", false), ("b", "# 1", false), ("c", "# 2", true)] {
        fs::create_dir(directory.path().join(night)).unwrap();
        fs::write(directory.path().join(night).join("lost-1.toml"), contents).unwrap();
        let (_, text) = tribunal(directory.path(), &["verify", "lost-1"]);
        assert_eq!(text.contains("WARNING") && text.contains("a/lost-1.toml"), warns, "{text}");
    }
}
