//! The command line as its users meet it: bad input is named, with what to do and an exit code.

use std::fs::File;
use std::path::Path;
use std::process::{Command, Output, Stdio};

fn tribunal(folder: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_tribunal"))
        .args(arguments)
        .current_dir(folder)
        .output()
        .expect("the program starts")
}

/// The exit code, standard output and standard error.
fn said(folder: &Path, arguments: &[&str]) -> (i32, String, String) {
    let output = tribunal(folder, arguments);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let code = output.status.code().expect("it exits by itself");
    (code, text(&output.stdout), text(&output.stderr))
}

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a folder")
}

#[test]
fn names_that_do_not_exist_are_named_with_the_nearest_one_and_the_list() {
    let folder = folder();
    for (arguments, parts) in [
        (&["run", "rafft"][..], ["\"rafft\"", "\"raft\"", "tribunal list targets"]),
        (
            &["run", "raft", "-f", "partition-leadr"],
            ["\"partition-leadr\"", "\"partition-leader\"", "tribunal list faults"],
        ),
        (
            &["run", "raft", "-w", "registers"],
            ["\"registers\"", "\"register\"", "tribunal list workloads"],
        ),
        (
            &["run", "raft", "--bug", "stale-reads"],
            ["\"stale-reads\"", "\"stale-read\"", "tribunal show raft"],
        ),
        (&["run", "raft", "--set", "red=lease"], ["\"red\"", "\"reads\"", "tribunal show raft"]),
        (&["run", "raft", "--ask", "leadr"], ["\"leadr\"", "\"leader\"", "tribunal run --help"]),
        (&["run", "raft", "--fualts", "kill"], ["--fualts", "--faults", "--help"]),
        (&["show", "rafd"], ["\"rafd\"", "\"raft\"", "tribunal list"]),
        (&["check", "nothing-here"], ["\"nothing-here\"", "store", "tribunal list runs"]),
    ] {
        let (code, _, error) = said(folder.path(), arguments);
        assert_eq!(code, 64, "{arguments:?}: {error}");
        for part in parts {
            assert!(error.contains(part), "{arguments:?} does not say {part}: {error}");
        }
    }
    let left = std::fs::read_dir(folder.path()).expect("it is there").count();
    assert_eq!(left, 0, "a run that was never tried leaves nothing behind");
}

#[test]
fn numbers_and_durations_out_of_range_are_refused() {
    let folder = folder();
    for arguments in [
        &["run", "raft", "--time", "0s"][..],
        &["run", "raft", "--time", "30"],
        &["run", "raft", "--nodes", "0"],
        &["run", "raft", "--clients", "0"],
        &["run", "raft", "--seed", "x"],
        &["run", "raft", "--ask", "weighted:1,2"],
        &["run", "raft", "--set", "heartbeat=soon"],
        &["run", "raft", "--nodes", "2", "--faults", "partition-ring"],
        &["run", "raft", "--nodes", "1", "--faults", "partition"],
        &["run", "raft", "--on", "sim", "--nodes", "1", "--faults", "kill,membership"],
        &["run"],
        &["frobnicate"],
    ] {
        let (code, _, error) = said(folder.path(), arguments);
        assert_eq!(code, 64, "{arguments:?}: {error}");
        assert!(!error.is_empty());
    }
}

#[test]
fn a_file_that_is_no_history_is_refused_with_its_line_and_column() {
    let folder = folder();
    let write = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("a file");
        path.to_string_lossy().into_owned()
    };
    let first = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"read","key":1}"#;
    let bad = write("bad.jsonl", &format!("{first}\n{{\"index\":1,\"time\":oops}}\n{first}\n"));
    let (code, _, error) = said(folder.path(), &["check", &bad]);
    assert_eq!(code, 64, "{error}");
    assert!(error.contains("bad.jsonl:2:"), "{error}");

    let empty = write("empty.jsonl", "");
    let (code, _, error) = said(folder.path(), &["check", &empty]);
    assert_eq!(code, 64, "{error}");
    assert!(error.contains("empty.jsonl"), "{error}");
}

#[test]
fn a_bare_history_is_judged_and_a_violation_dominates_a_file_that_cannot_be_read() {
    let folder = folder();
    let lines = [
        r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"write","key":1,"value":1}"#,
        r#"{"index":1,"time":2,"process":0,"type":"ok","f":"write","key":1,"value":1}"#,
        r#"{"index":2,"time":3,"process":1,"type":"invoke","f":"read","key":1}"#,
        r#"{"index":3,"time":4,"process":1,"type":"ok","f":"read","key":1,"value":2}"#,
    ];
    let history = folder.path().join("history.jsonl");
    std::fs::write(&history, lines.join("\n") + "\n").expect("a file");
    let history = history.to_string_lossy().into_owned();
    let (code, out, _) = said(folder.path(), &["check", &history]);
    assert_eq!(code, 1, "{out}");
    assert!(out.contains("INVALID"), "{out}");
    let (code, _, _) = said(folder.path(), &["check", "missing", &history]);
    assert_eq!(code, 1, "the violation dominates");
    let (code, out, _) = said(folder.path(), &["check", "--json", &history]);
    assert_eq!(code, 1);
    let document: serde_json::Value = serde_json::from_str(&out).expect("one JSON document");
    assert_eq!(document[0]["verdict"], "invalid");

    let good = lines.join("\n").replace(r#""value":2"#, r#""value":1"#);
    std::fs::write(folder.path().join("good.jsonl"), good).expect("a file");
    let (code, out, _) = said(folder.path(), &["check", "good.jsonl"]);
    assert_eq!(code, 0, "{out}");
}

#[test]
fn lists_and_explanations_are_there_and_a_closed_pipe_is_no_failure() {
    let folder = folder();
    for what in ["targets", "workloads", "faults", "checkers"] {
        let (code, out, error) = said(folder.path(), &["list", what]);
        assert_eq!((code, error.as_str()), (0, ""), "{what}");
        assert!(out.lines().count() > 3);
        let (code, out, _) = said(folder.path(), &["list", what, "--json"]);
        assert_eq!(code, 0);
        let rows: Vec<serde_json::Value> = serde_json::from_str(&out).expect("a list");
        assert!(!rows.is_empty());
    }
    let (code, _, error) = said(folder.path(), &["list", "runs"]);
    assert_eq!(code, 3, "nothing to list: {error}");
    for name in ["raft", "register", "partition-leader", "mixed", "linearizable"] {
        let (code, out, _) = said(folder.path(), &["show", name]);
        assert_eq!(code, 0);
        assert!(out.contains(name));
    }
    let (code, out, _) = said(folder.path(), &["completions", "bash"]);
    assert!(code == 0 && out.contains("_tribunal"));
    assert_eq!(said(folder.path(), &["--version"]).0, 0);
    assert_eq!(said(folder.path(), &["--help"]).0, 0);
}

#[test]
fn of_a_run_whose_record_is_torn_the_history_can_be_judged() {
    let folder = folder();
    let run = folder.path().join("store/raft-register/1");
    std::fs::create_dir_all(&run).expect("a run's folder");
    std::fs::write(run.join("run.json"), "{\"format\":").expect("a record");
    let lines =
        "{\"index\":0,\"time\":1,\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}\n";
    std::fs::write(run.join("history.jsonl"), lines).expect("a history");
    let (code, _, error) = said(folder.path(), &["check", "store/raft-register/1"]);
    assert_eq!(code, 64, "{error}");
    let advice = error.split("tribunal check ").nth(1).expect("what can be done");
    let words: Vec<&str> = ["check"].into_iter().chain(advice.split_whitespace()).collect();
    let (code, out, error) = said(folder.path(), &words);
    assert_eq!(code, 2, "{words:?}: {out}{error}");
    assert!(out.contains("nothing was acknowledged"), "{words:?}: {out}{error}");
}

/// Whether a 64-bit ELF file asks for a dynamic loader (a program header of type INTERP).
fn asks_for_a_loader(program: &[u8]) -> bool {
    let number = |at: usize, bytes: usize| {
        program[at..at + bytes].iter().rev().fold(0, |sum, byte| sum << 8 | usize::from(*byte))
    };
    let (first, size, count) = (number(32, 8), number(54, 2), number(56, 2));
    (0..count).any(|index| number(first + index * size, 4) == 3)
}

#[test]
fn doctor_says_whether_a_copy_of_the_program_runs_elsewhere() {
    let (_, out, error) = said(folder().path(), &["doctor"]);
    let program = std::fs::read(env!("CARGO_BIN_EXE_tribunal")).expect("the program");
    let word = if asks_for_a_loader(&program) { "dynamically" } else { "statically" };
    assert!(out.contains(&format!("this executable is {word} linked")), "{out}{error}");
}

/// Runs the command that stands behind this name in an output, as a shell reads it.
fn as_printed(folder: &Path, output: &str, name: &str) -> Output {
    let line = output.lines().find_map(|line| line.trim_start().strip_prefix(name));
    let line = line.unwrap_or_else(|| panic!("{name} is not in {output}"));
    let program = env!("CARGO_BIN_EXE_tribunal");
    let script = format!("tribunal() {{ '{program}' \"$@\"; }}\n{line}");
    Command::new("bash").args(["-c", &script]).current_dir(folder).output().expect("bash is here")
}

#[test]
fn printed_commands_work_as_they_are_whatever_the_store_is_called() {
    let folder = folder();
    let store = "it's $HOME, \"mine\"";
    let bug = ["--bug", "stale-read", "--seed", "5", "--time", "4s", "--store", store];
    let (code, out, _) = said(folder.path(), &[&["run", "raft", "--on", "sim"], &bug[..]].concat());
    assert_eq!(code, 1, "{out}");
    for name in ["check ", "repeat "] {
        let output = as_printed(folder.path(), &out, name);
        assert_eq!(output.status.code(), Some(1), "{name}: {output:?}");
    }
    let shrink = ["shrink", "latest", "--runs", "20", "--store", store];
    let (code, out, error) = said(folder.path(), &shrink);
    assert_eq!(code, 1, "{error}");
    let output = as_printed(folder.path(), &out, "replay ");
    assert_eq!(output.status.code(), Some(1), "{output:?}");

    let (_, _, error) = said(folder.path(), &["check", "nothing", "--store", store]);
    let output = as_printed(folder.path(), &error, "see: ");
    assert!(String::from_utf8_lossy(&output.stdout).contains("invalid"), "{output:?}");
}

#[test]
fn a_run_that_is_refused_leaves_the_latest_one_where_it_was() {
    let folder = folder();
    let (code, out, _) = said(folder.path(), &["run", "raft", "--on", "sim", "--time", "2s"]);
    assert_eq!(code, 0, "{out}");
    let latest = || std::fs::canonicalize(folder.path().join("store/latest")).expect("a run");
    let before = latest();
    let refused = ["run", "raft", "--fabric", "loopback", "--faults", "partition"];
    let (code, _, error) = said(folder.path(), &refused);
    assert_eq!(code, 3, "{error}");
    assert_eq!(latest(), before);
    assert_eq!(said(folder.path(), &["check", "latest"]).0, 0);
}

#[test]
fn a_run_without_a_history_is_said_to_be_one() {
    let folder = folder();
    let (code, out, _) = said(folder.path(), &["run", "raft", "--on", "sim", "--time", "2s"]);
    assert_eq!(code, 0, "{out}");
    let history = folder.path().join("store/latest/history.jsonl");
    std::fs::write(&history, "").expect("it is there");
    for command in ["check", "show", "report"] {
        let (code, _, error) = said(folder.path(), &[command, "latest"]);
        assert_eq!(code, 64, "{error}");
        assert!(error.contains("killed before its first event"), "{error}");
    }
    std::fs::remove_file(&history).expect("it is there");
    let (code, _, error) = said(folder.path(), &["report"]);
    assert!(code == 64 && error.contains("history.jsonl cannot be read"), "{error}");
}

#[test]
fn an_output_that_cannot_be_written_is_an_error_and_a_closed_one_is_none() {
    let folder = folder();
    let start = |arguments: &[&str], out: Stdio, error: Stdio| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        let command = command.args(arguments).current_dir(folder.path());
        command.stdout(out).stderr(error).spawn().expect("the program starts")
    };
    let full = || Stdio::from(File::options().write(true).open("/dev/full").expect("Linux"));
    for arguments in
        [&["list", "faults", "--json"][..], &["show", "raft"], &["run", "raft", "--on", "sim"]]
    {
        let output = start(arguments, full(), Stdio::piped()).wait_with_output().expect("it ends");
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(11), "{arguments:?}: {said}");
        assert!(said.contains("standard output cannot be written"), "{arguments:?}: {said}");
    }
    // Both ends of these pipes are closed before anything is written.
    for (arguments, code) in [
        (&["list", "faults"][..], 0),
        (&["show", "nothing"], 64),
        (&["run", "raft", "--on", "sim", "--progress", "plain"], 0),
        // Three random cases may all be inconclusive.
        (&["hunt", "raft", "--seed", "1", "--seeds", "3", "--progress", "plain"], 0),
    ] {
        let mut child = start(arguments, Stdio::piped(), Stdio::piped());
        drop((child.stdout.take(), child.stderr.take()));
        let status = child.wait().expect("it ends");
        assert_eq!(status.code(), Some(code), "{arguments:?}");
    }
}

/// The values that a command line gives to the arguments of its command.
fn parsed(line: &str) -> Vec<(String, Vec<std::ffi::OsString>)> {
    let matches = harness_commands::cli::invocation::parser().try_get_matches_from(line.split(' '));
    let matches = matches.unwrap_or_else(|error| panic!("{line}: {error}"));
    let (_, flags) = matches.subcommand().expect("there is a command");
    let values = |id: &str| -> Vec<std::ffi::OsString> {
        flags.get_raw(id).into_iter().flatten().map(std::ffi::OsStr::to_os_string).collect()
    };
    flags.ids().map(|id| (id.to_string(), values(id.as_str()))).collect()
}

#[test]
fn aliases_set_the_same_values_as_their_flags_and_the_help_shows_one_spelling() {
    let folder = folder();
    for (command, flag, alias, value) in [
        ("run", "faults", "nemesis", "partition,kill"),
        ("run", "fault-interval", "nemesis-interval", "4s"),
        ("run", "clients", "concurrency", "7"),
        ("run", "time", "time-limit", "60s"),
        ("run", "nodes", "node-count", "3"),
        ("run", "keys", "key-count", "4"),
        ("run", "claim", "consistency", "sequential"),
        ("run", "claim", "consistency-models", "sequential"),
        ("hunt", "faults", "nemesis", "partition,kill"),
        ("hunt", "clients", "concurrency", "7"),
        ("hunt", "run-time", "time-limit", "5s"),
        ("hunt", "nodes", "node-count", "3"),
        ("hunt", "seeds", "test-count", "20"),
        ("check", "consistency", "claim", "sequential"),
        ("check", "consistency", "consistency-models", "serializable,snapshot-isolation"),
        ("report", "consistency", "claim", "sequential"),
        ("report", "consistency", "consistency-models", "sequential"),
    ] {
        let with = |name: &str| parsed(&format!("tribunal {command} x --{name} {value}"));
        assert_eq!(with(alias), with(flag), "{command} --{alias}");
        let (_, help, _) = said(folder.path(), &[command, "--help"]);
        assert!(!help.contains("[alias"), "{command}: {help}");
    }
}

#[test]
fn values_in_jepsens_notation_are_refused_with_what_to_write() {
    let folder = folder();
    for command in ["run", "hunt"] {
        for (flag, value, hint) in [("--time", "60", "write 60s"), ("--clients", "2n", "write 10")]
        {
            let (code, _, error) = said(folder.path(), &[command, "raft", flag, value]);
            assert!(code == 64 && error.contains(hint), "{command} {flag} {value}: {error}");
        }
    }
}

#[test]
fn the_examples_in_the_help_are_accepted() {
    let folder = folder();
    for command in ["run", "check", "hunt", "suite", "init", "try", "replay", "shrink"] {
        let (_, help, _) = said(folder.path(), &[command, "--help"]);
        let (_, examples) = help.split_once("\nExamples:\n").expect("the help has examples");
        let lines = examples.lines().map(str::trim).filter(|line| line.starts_with("tribunal "));
        let accepted: Vec<_> = lines.map(parsed).collect();
        assert!(accepted.len() >= 2, "{help}");
    }
}
