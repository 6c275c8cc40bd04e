//! What people do with runs that are stored, and with histories of others: pages, comparisons,
//! exports, a browser, programs that read.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::tribunal;
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

/// Holds a simulated run; gives the document that it prints.
fn run(folder: &Path, more: &str) -> Value {
    let mut arguments = vec!["run", "raft", "--on", "sim", "--time", "20s", "--json"];
    arguments.extend(more.split_whitespace());
    let (_, text) = tribunal(folder, &arguments);
    serde_json::from_str(text.trim()).unwrap_or_else(|error| panic!("{error}: {text}"))
}

const BROKEN: &str = "--bug no-fsync --faults kill-all --seed 1";

#[test]
fn programs_read_runs_with_types() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let ran = run(folder, BROKEN);
    assert_eq!((&ran["verdict"], &ran["exit_code"]), (&"invalid".into(), &1.into()), "{ran:#}");
    assert_eq!((&ran["seed"], &ran["bug"]), (&1.into(), &"no-fsync".into()));
    assert!(ran["judgements"][0]["evidence"].is_object(), "{ran:#}");
    let (_, shown) = tribunal(folder, &["show", "latest", "--json"]);
    let shown: Value = serde_json::from_str(&shown).unwrap();
    assert_eq!((&shown["name"], &shown["verdict"]), (&ran["name"], &ran["verdict"]));
    let (_, listed) = tribunal(folder, &["list", "runs", "--json"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    assert_eq!(listed[0]["seed"], "1", "old fields stay as they are");
    assert_eq!(listed[0]["details"]["seed"], 1);
    for (name, field, wanted) in [
        ("raft", "/claims/0/interface", "kv"),
        ("register", "/interface", "kv"),
        ("kill-all", "/kind", "fault"),
        ("mixed", "/kind", "group"),
        ("vacuity", "/kind", "checker"),
    ] {
        let (_, text) = tribunal(folder, &["show", name, "--json"]);
        let document: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(document.pointer(field), Some(&wanted.into()), "{text}");
    }
}

#[test]
fn two_runs_are_compared_and_a_history_leaves_in_every_format() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (good, bad) = (run(folder, "--seed 1"), run(folder, BROKEN));
    let names = [good["name"].as_str().unwrap(), bad["name"].as_str().unwrap()];
    let (code, text) = tribunal(folder, &["compare", names[0], names[1], "-o", "both.html"]);
    assert_eq!(code, 0, "{text}");
    let verdicts = text.lines().find(|line| line.contains("verdict")).unwrap();
    assert!(verdicts.contains("valid") && verdicts.contains("invalid"), "{text}");
    let page = fs::read_to_string(folder.join("both.html")).unwrap();
    assert!(page.matches("class=\"line one").count() == 3, "{}", page.len());
    for format in ["edn", "jsonl", "csv"] {
        let file = format!("history.{format}");
        let (code, text) = tribunal(folder, &["export", names[1], "-f", format, "-o", &file]);
        assert_eq!(code, 0, "{text}");
    }
    // What is exported is as wrong as what was recorded.
    for file in ["history.edn", "history.jsonl"] {
        let (code, text) = tribunal(folder, &["check", file, "--semantics", "strict"]);
        assert_eq!(code, 1, "{file}: {text}");
    }
    let table = fs::read_to_string(folder.join("history.csv")).unwrap();
    assert!(table.starts_with("index,time_ns,process,type,f,key,value,node,error\r\n"));
    let (code, text) = tribunal(folder, &["export", "nothing", "-f", "csv"]);
    assert_eq!(code, 64, "{text}");
}

#[test]
fn any_history_file_has_a_page() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let history = "{:process 0, :type :invoke, :f :write, :value 1}\n\
                   {:process 0, :type :ok, :f :write, :value 1}\n\
                   {:process 1, :type :invoke, :f :read, :value nil}\n\
                   {:process 1, :type :ok, :f :read, :value 2}\n";
    fs::write(folder.join("history.edn"), history).unwrap();
    let (code, text) = tribunal(folder, &["report", "history.edn", "--model", "register"]);
    assert_eq!((code, text.trim()), (0, "history.report.html"));
    let page = fs::read_to_string(folder.join("history.report.html")).unwrap();
    assert!(page.contains("<h1>invalid</h1>") && page.contains("history.edn"), "{}", page.len());
    assert!(
        !page.contains("Seed") && !page.contains("Repeat the run"),
        "nothing is known of a run"
    );
    let (code, text) = tribunal(folder, &["report", "history.edn", "--model", "registr"]);
    assert!(code == 64 && text.contains("did you mean \"register\"?"), "{text}");
}

#[test]
fn a_browser_of_this_machine_sees_the_store_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let name = run(folder, BROKEN)["name"].as_str().unwrap().to_owned();
    fs::write(folder.join("secret"), "secret").unwrap();
    std::os::unix::fs::symlink(folder.join("secret"), folder.join("store/link")).unwrap();
    let evil = folder.join("store").join(&name).join("nodes/report.html");
    fs::write(evil, "<script>alert(1)</script>").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(["serve", "--port", "0"]).current_dir(folder).stdout(Stdio::piped());
    let mut server = command.spawn().unwrap();
    let mut first = String::new();
    BufReader::new(server.stdout.take().unwrap()).read_line(&mut first).unwrap();
    let address = first.split('/').nth(2).unwrap().to_owned();
    assert!(address.starts_with("127.0.0.1:"), "{first}");
    let get = |path: &str, host: &str| {
        let mut client = TcpStream::connect(&address).unwrap();
        write!(client, "GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n").unwrap();
        let mut answer = String::new();
        client.read_to_string(&mut answer).unwrap();
        answer
    };
    let seen = std::panic::catch_unwind(|| {
        let page = get("/", &address);
        assert!(page.contains(&format!("href=\"{name}/report.html\"")), "{page}");
        let report = get(&format!("/{name}/report.html"), &address);
        assert!(report.contains("<h1>invalid</h1>") && report.contains("sandbox allow-scripts"));
        let evil = get(&format!("/{name}/nodes/report.html"), &address);
        assert!(evil.contains("Content-Type: text/plain"), "{evil}");
        for (path, host, status) in [
            ("/link", address.as_str(), "404"),
            ("/../secret", &address, "400"),
            ("/%2e%2e/secret", &address, "400"),
            ("/", "example.org", "421"),
        ] {
            let answer = get(path, host);
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{path}: {answer}");
            assert!(!answer.contains("secret"), "{answer}");
        }
    });
    server.kill().unwrap();
    server.wait().unwrap();
    seen.unwrap();
}

#[test]
fn a_test_of_ones_own_says_why_it_failed_and_where_the_report_is() {
    let (test, store) = (::tribunal::Test::new("stored", "register"), tempfile::tempdir().unwrap());
    let run = |words: &str| test.run(&format!("{words} --store {}", store.path().display()));
    run("raft --time 10s --seed 1").unwrap().assert_valid();
    let why = run(&format!("raft {BROKEN} --time 20s")).unwrap().to_string();
    let report = why.lines().find_map(|line| line.strip_prefix("report: ")).unwrap();
    assert!(why.starts_with("invalid: a read ") && Path::new(report).is_file(), "{why}");
    assert!(run("raft --on local").is_err());
    assert!(run("rafd").unwrap_err().to_string().contains("did you mean \"raft\"?"));
}

#[test]
fn verdicts_have_colours_where_they_are_wanted() {
    let folder = tempfile::tempdir().unwrap();
    let run = ["run", "raft", "--on", "sim", "--time", "5s", "--faults", "none"];
    let red_or_green = |more: &[&str]| {
        let (_, text) = tribunal(folder.path(), &[&run[..], more].concat());
        text.contains("\u{1b}[1;3")
    };
    assert!(red_or_green(&["--color", "always"]));
    assert!(!red_or_green(&[]) && !red_or_green(&["--color", "never"]));
}

#[test]
fn every_command_has_a_man_page() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(tribunal(folder.path(), &["manual", "man"]).0, 0);
    for command in ["tribunal", "tribunal-run", "tribunal-suite", "tribunal-merge"] {
        let page = fs::read_to_string(folder.path().join(format!("man/{command}.1"))).unwrap();
        assert!(page.contains(".SH SYNOPSIS") || page.contains(".SH NAME"), "{page}");
    }
}

#[test]
fn a_missing_or_unknown_record_makes_the_checks_that_need_it_unknown() {
    let directory = tempfile::tempdir().unwrap();
    let run = |line| tribunal(directory.path(), &crate::support::words(line));
    assert_eq!(run("run raft --on sim --time 10s --faults kill-one --rate 20").0, 0);
    let file = directory.path().join("store/latest/history.jsonl");
    let whole = fs::read_to_string(&file).unwrap();
    for (old, new, check, why) in [
        ("probes", "read-every-node", "recovery", "lacks a `probes` record"),
        ("requests", "other", "recovery", "a `probes` record that this version cannot read"),
        ("roll-call", "read-every-node", "convergence", "lacks a `roll-call` record"),
        ("healed", "installed", "recovery", "lacks a `fault` record"),
        ("healed", "postponed", "crashes", "a `fault` record that"),
        ("leader", "resignation", "evidence", "a `resignation` record that"),
    ] {
        fs::write(&file, whole.replace(&format!("{old:?}"), &format!("{new:?}"))).unwrap();
        let (code, text) = run("check latest --json");
        let document: Value = serde_json::from_str(&text).unwrap();
        let results = document[0]["judgements"].as_array().unwrap();
        let result = results.iter().find(|it| it["checker"] == check).unwrap();
        assert!(code == 2 && result["why"].as_str().is_some_and(|it| it.contains(why)), "{text}");
        assert_eq!(results[0]["verdict"], "valid", "the consistency model needs no record");
    }
}
