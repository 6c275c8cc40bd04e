//! The whole response of a Maelstrom node is checked, and a backlog is told from a loss.

use crate::support::machine::require_python_servers;
use crate::your_system::{SERVERS, said, tribunal};

const RUN: &str = "run --on sim --faults none --time 2s --rate 60 --settle 100ms --seed 2";

#[track_caller]
fn expect(serves: &str, defect: &str, command: &str, code: i32, phrase: &str) {
    let directory = tempfile::tempdir().expect("a directory");
    let start = format!("python3 {SERVERS}/maelstrom_responses.py {defect}");
    let system = format!(
        "[system]\nname = 'node'\nspeaks = 'maelstrom'\nnodes = 1\nserves = {serves:?}\n\
         start = {start:?}\n"
    );
    std::fs::write(directory.path().join("tribunal.toml"), system).expect("it can be written");
    let output = tribunal(directory.path(), &command.split(' ').collect::<Vec<_>>());
    let text = said(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(output.status.code() == Some(code) && text.contains(phrase), "{defect}: {text}");
}

#[test]
fn every_key_of_a_poll_and_every_element_of_a_read_is_checked() {
    if require_python_servers() {
        expect("log", "none", RUN, 0, "VALID");
        expect("log", "shares-offset", RUN, 1, "the poll began at");
        expect("broadcast", "none", RUN, 0, "VALID");
        expect("broadcast", "invents", RUN, 1, "999999999 was read, but never added");
    }
}

#[test]
fn a_run_waits_for_a_backlog_and_still_finds_a_loss() {
    if require_python_servers() {
        let within = |time| format!("{RUN} --check converge-within={time}");
        expect("broadcast", "lags", &within("3s"), 0, "VALID");
        expect("broadcast", "lags-and-loses", &within("3s"), 1, "INVALID");
        expect("broadcast", "lags", &within("500ms"), 2, "converge-within");
    }
}

#[test]
fn a_response_that_names_no_request_is_explained() {
    if require_python_servers() {
        expect("broadcast", "omits-id", "try", 10, "without in_reply_to");
    }
}
