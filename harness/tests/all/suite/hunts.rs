//! A nightly hunt in a suite: its first night, and what it prints to a CI log.

use crate::support::output_defaults::as_for_users;
use crate::support::tribunal;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

#[test]
fn the_directory_of_known_findings_may_be_missing_but_not_mistyped() {
    let Some(directory) = crate::events::crash_store("none") else { return };
    let path = directory.path();
    // The time suffices for no case, so the verdict is certain.
    let suite = "[[test]]\nname = 'nightly'\ntarget = 'tribunal.toml'\nhunt = '1s'\n\
                 known = 'findings/known'\nexpect = 'unknown'\n";
    fs::write(path.join("suite.toml"), suite).unwrap();
    let (code, text) = tribunal(path, &["suite", "suite.toml", "--deny-warnings"]);
    let note = "findings/known does not exist, so every finding is reported as new";
    assert!(code == 0 && text.contains(note), "{text}");
    assert!(fs::read_to_string(path.join("suite-results/results.json")).unwrap().contains(note));

    fs::create_dir_all(path.join("findings/known")).unwrap();
    fs::write(path.join("suite.toml"), suite.replace("/known", "/knwon")).unwrap();
    let (code, text) = tribunal(path, &["suite", "suite.toml"]);
    assert!(code == 64 && text.contains("did you mean findings/known?"), "{text}");
}

#[test]
fn a_log_shows_the_cases_and_findings_of_a_running_hunt() {
    let directory = tempfile::tempdir().unwrap();
    let suite = "[[test]]\nname = 'nightly'\ntarget = 'raft'\non = 'sim'\nhunt = '2m'\n";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    as_for_users(&mut command).args(["suite", "suite.toml"]).current_dir(&directory);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let progress = lines.find(|line| line.contains("running nightly: "));
    kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM).unwrap();
    child.wait().unwrap();
    let progress = progress.expect("a line of progress");
    assert!(progress.contains(" case") && progress.contains("0 findings"), "{progress}");
}
