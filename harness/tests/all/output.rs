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
