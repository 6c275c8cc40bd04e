//! Whole runs of the real thing: five processes, real faults, verdict and report. Where namespaces
//! are refused the runs fall back to loopback, and what needs links is skipped.

use crate::support::machine::{require_clocks, require_fuse, require_namespaces};
use crate::support::{UNTIL_VIOLATION, words};
use nix::sys::signal::{SigHandler, Signal, kill, signal};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

fn tribunal(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(arguments).current_dir(folder).stdin(Stdio::null());
    command.env("XDG_STATE_HOME", folder.join("state"));
    command
}

fn text(output: &Output) -> String {
    let (out, error) = (&output.stdout, &output.stderr);
    format!("{}\n{}", String::from_utf8_lossy(out), String::from_utf8_lossy(error))
}

fn run(folder: &Path, arguments: &[&str]) -> (i32, String) {
    let output = tribunal(folder, arguments).output().expect("the program starts");
    (output.status.code().expect("it exits by itself"), text(&output))
}

/// The folder of the latest run.
fn latest(folder: &Path) -> PathBuf {
    fs::canonicalize(folder.join("store/latest")).expect("a run was stored")
}

fn json(path: &Path) -> serde_json::Value {
    serde_json::from_slice(&fs::read(path).expect("a file")).expect("JSON")
}

/// The processes that carry this run's tag.
fn nodes_alive(tag: &str) -> usize {
    let processes = fs::read_dir("/proc").expect("Linux has /proc").filter_map(Result::ok);
    let tagged = |path: PathBuf| {
        let environment = fs::read(path.join("environ")).unwrap_or_default();
        let needle = format!("TRIBUNAL_RUN={tag}");
        environment.split(|byte| *byte == 0).any(|variable| variable.starts_with(needle.as_bytes()))
    };
    processes.filter(|entry| tagged(entry.path())).count()
}

fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !condition() {
        assert!(Instant::now() < deadline, "waited in vain until {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Starts a long run and waits until it records operations.
fn start(folder: &Path, arguments: &[&str]) -> (Child, PathBuf, String) {
    let child = tribunal(folder, arguments)
        .arg("--rate=300")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program starts");
    wait_until("operations are recorded", || {
        fs::metadata(folder.join("store/latest/history.jsonl"))
            .is_ok_and(|file| file.len() > 100_000)
    });
    let path = latest(folder);
    let time = path.file_name().expect("a name").to_string_lossy().into_owned();
    // Another test may have begun a run in the same millisecond.
    let tag = format!("raft-register/{time}:{}:", child.id());
    // On a busy machine the first kill may come before so much is recorded.
    wait_until("all five nodes carry the tag", || nodes_alive(&tag) == 5);
    (child, path, tag)
}

#[test]
fn a_correct_cluster_is_valid_and_its_history_gives_the_same_verdict_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = words("run raft --seed 1 --time 4s --rate 200 --settle 500ms");
    let (code, out) = run(folder.path(), &arguments);
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("VALID") && out.contains("--seed 1 "), "{out}");
    let path = latest(folder.path());
    for file in ["run.json", "history.jsonl", "verdict.json", "report.html", "faults.jsonl"] {
        assert!(path.join(file).is_file(), "{file} is missing");
    }
    assert_eq!(json(&path.join("run.json"))["verdict"], "valid");
    let (code, out) = run(folder.path(), &["check", "latest"]);
    assert_eq!(code, 0, "{out}");

    // A file that was cut off in the middle of a line is reported, and checked all the same.
    let history = fs::read(path.join("history.jsonl")).expect("a history");
    fs::write(folder.path().join("torn.jsonl"), &history[..history.len() - 7]).expect("a file");
    let (code, out) = run(folder.path(), &["check", "torn.jsonl"]);
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("NOTE: torn.jsonl"), "{out}");

    fs::remove_file(path.join("report.html")).expect("it is there");
    let (code, out) = run(folder.path(), &["report"]);
    assert_eq!(code, 0, "{out}");
    assert!(path.join("report.html").is_file());
}

#[test]
fn a_planted_bug_is_found_with_few_operations_as_evidence() {
    let folder = tempfile::tempdir().expect("a folder");
    let line = format!("run raft --bug stale-read --faults none --settle 100ms {UNTIL_VIOLATION}");
    let (code, out) = run(folder.path(), &words(&line));
    assert_eq!(code, 1, "{out}");
    let verdict = json(&latest(folder.path()).join("verdict.json"));
    let evidence = &verdict["judgements"][0]["evidence"];
    let ops = evidence["ops"].as_array().expect("operations");
    assert!((2..=12).contains(&ops.len()), "{evidence}");
    assert!(out.contains("INVALID") && out.contains("have no legal order"), "{out}");
}

#[test]
fn kill_nine_of_the_controller_leaves_no_node_and_a_history_that_can_be_checked() {
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = ["run", "raft", "--time", "5m", "--faults", "mixed"];
    let (mut child, path, tag) = start(folder.path(), &arguments);
    assert!(nodes_alive(&tag) > 0, "nodes carry the run's tag");
    child.kill().expect("it runs");
    let status = child.wait().expect("it ended");
    assert_eq!(status.signal(), Some(9));
    wait_until("every node is gone", || nodes_alive(&tag) == 0);
    let (code, out) = run(folder.path(), &["check", &path.join("history.jsonl").to_string_lossy()]);
    assert_eq!(code, 0, "{out}");
    let (code, out) = run(folder.path(), &["check", "latest"]);
    assert_eq!(code, 2, "a run that was cut off did not test what it set out to: {out}");
    let (code, out) = run(folder.path(), &["heal"]);
    assert_eq!(code, 0, "{out}");
}

#[test]
fn an_interrupt_heals_saves_and_analyses() {
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = ["run", "raft", "--time", "5m", "--faults", "mixed"];
    let (child, path, tag) = start(folder.path(), &arguments);
    let pid = nix::unistd::Pid::from_raw(child.id() as i32);
    kill(pid, Signal::SIGINT).expect("it runs");
    let output = child.wait_with_output().expect("it ended");
    let said = text(&output);
    assert_eq!(output.status.code(), Some(13), "{said}");
    assert!(said.contains("UNKNOWN") && said.contains("ended early"), "{said}");
    assert!(path.join("report.html").is_file() && path.join("verdict.json").is_file());
    assert_eq!(nodes_alive(&tag), 0);
}

#[test]
fn a_closed_terminal_ends_a_run_as_an_interrupt_does() {
    // Under `nohup` the signal is ignored, and a run respects that.
    // SAFETY: no handler is installed.
    unsafe { signal(Signal::SIGHUP, SigHandler::SigDfl) }.expect("it is a signal");
    let folder = tempfile::tempdir().expect("a folder");
    let (mut child, path, tag) = start(folder.path(), &["run", "raft", "--time", "5m"]);
    // Nothing can be printed any more; the shell and the kernel may both send a signal for that.
    drop((child.stdout.take(), child.stderr.take()));
    let pid = nix::unistd::Pid::from_raw(child.id() as i32);
    kill(pid, Signal::SIGHUP).expect("it runs");
    let status = child.wait().expect("it ended");
    assert_eq!(status.code(), Some(13));
    assert_eq!(json(&path.join("run.json"))["exit_code"], 13);
    assert!(path.join("report.html").is_file() && path.join("verdict.json").is_file());
    assert_eq!(nodes_alive(&tag), 0);
}

#[test]
fn an_interrupt_is_heard_before_there_is_anything_to_interrupt() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut child = tribunal(folder.path(), &["run", "raft", "--time", "5m"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("the program starts");
    wait_until("the run has a folder", || folder.path().join("store/raft-register").exists());
    let pid = nix::unistd::Pid::from_raw(child.id() as i32);
    kill(pid, Signal::SIGTERM).expect("it runs");
    assert_eq!(child.wait().expect("it ended").code(), Some(13));
}

#[test]
fn every_scheduled_fault_is_observed_and_undone() {
    let folder = tempfile::tempdir().expect("a folder");
    if !require_namespaces() {
        return;
    }
    let faults = "partition,kill-one,pause-one,slow-node,lossy-node";
    let arguments = ["run", "raft", "--time", "8s", "--faults", faults, "--fault-interval", "1s"];
    // With a random seed the plan, and so whether each fault can be observed, would vary.
    let arguments = [&arguments[..], &["--seed", "1", "--rate", "100"]].concat();
    let (code, out) = run(folder.path(), &arguments);
    let history = fs::read_to_string(latest(folder.path()).join("history.jsonl")).expect("text");
    let bad = ["heal-failed", "skipped", "indeterminate"];
    let unseen: Vec<&str> =
        history.lines().filter(|line| bad.iter().any(|step| line.contains(step))).collect();
    assert_eq!(code, 0, "{out}\n{unseen:#?}");
    let line = out.lines().find(|line| line.starts_with("faults: ")).expect("a count of faults");
    let counts: Vec<u32> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
    assert!(counts[0] >= 5 && counts[0] == counts[1] && counts[1] == counts[2], "{line}");
}

#[test]
fn a_missing_sync_is_found_when_the_power_fails() {
    let folder = tempfile::tempdir().expect("a folder");
    if !require_namespaces() || !require_fuse() {
        return;
    }
    let run = |flags: &str| {
        let line = format!("run raft --faults power-all --rate 200 --keys 20 {flags}");
        run(folder.path(), &words(&line))
    };
    let (code, out) = run(&format!("--bug no-fsync {UNTIL_VIOLATION}"));
    assert_eq!(code, 1, "{out}");
    let (code, out) = run("--time 8s");
    assert_eq!(code, 0, "{out}");
}

#[test]
fn members_change_and_clocks_are_set_while_real_processes_serve() {
    let folder = tempfile::tempdir().expect("a folder");
    if !require_namespaces() || !require_fuse() || !require_clocks() {
        return;
    }
    let faults = ["--faults", "membership,clock-step,disk-full", "--time", "8s", "--rate", "100"];
    let (code, out) = run(folder.path(), &[&["run", "raft", "--seed", "4"], &faults[..]].concat());
    assert_eq!(code, 0, "{out}");
}

#[test]
fn without_namespaces_runs_fall_back_to_loopback_and_say_so_loudly() {
    let folder = tempfile::tempdir().expect("a folder");
    let with_faults = |faults| {
        let command = format!("run raft --fabric loopback --rate=100 --time=4s --faults {faults}");
        run(folder.path(), &words(&command))
    };
    let (code, out) = with_faults("mixed --seed 3");
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("NOT TESTED: only kill and pause faults are available"), "{out}");
    assert!(out.contains("not injected for that reason: partition-halves"), "{out}");
    let (code, out) = with_faults("partition");
    assert_eq!(code, 3, "nothing that was asked for can be had: {out}");
    // A class that is named is a claim, and half of what was claimed is not enough.
    let (code, out) = with_faults("partition,kill");
    assert_eq!(code, 10, "{out}");
    assert!(out.contains("--faults partition is not available"), "{out}");
    let (code, out) = with_faults("partition,kill --allow-missing-faults");
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("not injected for that reason: partition-halves"), "{out}");
}

#[test]
fn a_run_takes_place_in_a_folder_whose_name_is_no_text() {
    let above = tempfile::tempdir().expect("a folder");
    let folder = above.path().join(OsStr::from_bytes(b"caf\xe9 \"1\""));
    fs::create_dir(&folder).expect("Linux takes any name");
    let arguments = words("run raft --faults none --time 2s --rate 50 --settle 100ms");
    let (code, out) = run(&folder, &arguments);
    assert_eq!(code, 0, "{out}");
    let (code, out) = run(&folder, &["check", "latest"]);
    assert_eq!(code, 0, "{out}");
}
