//! Warnings and failed expectations reach every output of a run, a suite and a merge.

use super::{suite, tribunal};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Output;

const SUITE: &str = r#"
[defaults]
target = "raft"
on = "sim"
time = "8s"
rate = 30
faults = "pause-one"
seeds = [2]

[[test]]
name = "whole"

[[test]]
name = "hurried"
fault-length = "7s"
"#;

const SHORTENED: &str = "a --fault-length of 7.0 s needs --time 13s or more";

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn assert_everywhere(output: &Output, results: &Path, wanted: &str) {
    assert!(stdout(output).contains(wanted), "{}", stdout(output));
    for file in ["junit.xml", "summary.md", "index.html", "results.json"] {
        let text = fs::read_to_string(results.join(file)).unwrap();
        assert!(text.contains(wanted), "{file}: {text}");
    }
}

#[test]
fn a_shortened_fault_is_a_warning_that_fails_a_run_only_when_denied() {
    let folder = tempfile::tempdir().unwrap();
    let run = |flags: &str| {
        let words = format!("run raft --on sim --rate 30 --faults pause-one --seed 2 {flags}");
        tribunal(folder.path()).args(words.split(' ')).output().unwrap()
    };
    let output = run("--time 8s --fault-length 7s");
    assert_eq!(output.status.code(), Some(0));
    assert!(stdout(&output).contains("WARNING: faults are shortened to "), "{}", stdout(&output));
    let output = run("--time 8s --fault-length 7s --deny-warnings --json");
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((output.status.code(), &document["exit_code"]), (Some(2), &2.into()));
    assert_eq!(document["verdict"], "valid");
    assert_eq!(document["codes"][0]["code"], "faults-shortened");
    assert!(document["warnings"][0].as_str().unwrap().ends_with(SHORTENED), "{document}");
    assert_eq!(run("--time 13s --fault-length 7s --deny-warnings").status.code(), Some(0));
}

#[test]
fn a_file_accepts_the_warnings_that_it_names_and_no_others() {
    let folder = tempfile::tempdir().unwrap();
    let (path, out) = (folder.path(), folder.path().join("suite-results"));
    let accepting = |codes: &str| {
        suite(path, &format!("{SUITE}accept-warnings = [{codes}]\n"), &["--deny-warnings"])
    };
    for codes in ["", "'late-exit'"] {
        let output = accepting(codes);
        assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
        assert_everywhere(&output, &out, "faults-shortened");
    }
    let output = accepting("'late-exit', 'faults-shortened'");
    assert_eq!(output.status.code(), Some(0), "{}", stdout(&output));
    assert!(stdout(&output).contains("ACCEPTED WARNING: faults are"), "{}", stdout(&output));
    assert_everywhere(&output, &out, SHORTENED);

    let output = accepting("'fault-shortened'");
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(64), "{error}");
    assert!(error.contains("did you mean \"faults-shortened\"?"), "{error}");
}

#[test]
fn a_warning_reaches_every_output_of_a_suite_and_of_its_merged_shards() {
    let folder = tempfile::tempdir().unwrap();
    let (path, out) = (folder.path(), folder.path().join("suite-results"));
    assert_eq!(suite(path, SUITE, &["--shard", "1/2", "--out", "a"]).status.code(), Some(0));
    let output = suite(path, SUITE, &["--shard", "2/2", "--out", "b"]);
    assert_eq!(output.status.code(), Some(0));
    assert_everywhere(&output, &path.join("b"), SHORTENED);

    let output = tribunal(path).args(["merge", "a", "b"]).output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert!(stdout(&output).contains("2 passed; 1 with warnings"), "{}", stdout(&output));
    assert_everywhere(&output, &out, SHORTENED);

    let merged = tribunal(path).args(["merge", "a", "b", "--deny-warnings"]).output().unwrap();
    for output in [merged, suite(path, SUITE, &["--deny-warnings"])] {
        assert_eq!(output.status.code(), Some(1));
        assert!(stdout(&output).contains("1 failed, 1 passed"), "{}", stdout(&output));
        assert_everywhere(&output, &out, "--deny-warnings");
    }
}

#[test]
fn dropped_faults_are_denied_and_a_limit_that_drops_none_is_listed_as_not_tested() {
    let folder = tempfile::tempdir().unwrap();
    let text = r#"
        [defaults]
        target = "raft"
        fabric = "loopback"
        nodes = 3
        time = "3s"
        rate = 50
        seeds = [2]
        [[test]]
        name = "dropped"
        faults = ["pause-one", "partition-node"]
        allow-missing-faults = true
        [[test]]
        name = "noted"
        faults = "none"
    "#;
    let output = suite(folder.path(), text, &["--deny-warnings", "--retries", "3"]);
    let out = folder.path().join("suite-results");
    assert_everywhere(&output, &out, "partition-node");
    assert_everywhere(&output, &out, "not injected for that reason");
    let results: Value =
        serde_json::from_slice(&fs::read(out.join("results.json")).unwrap()).unwrap();
    let (dropped, noted) = (&results["tests"][0], &results["tests"][1]);
    assert_eq!((&dropped["verdict"], &dropped["outcome"]), (&"valid".into(), &"failed".into()));
    assert_eq!((&noted["outcome"], &noted["warnings"]), (&"passed".into(), &Value::Null));
    let limit = noted["not_tested"][0].as_str().unwrap();
    assert!(limit.contains("loopback was requested"), "{noted}");
    assert!(stdout(&output).contains("NOT TESTED: only kill and pause"), "{}", stdout(&output));
    assert_everywhere(&output, &out, "loopback was requested");
    let report = fs::read_to_string(out.join(noted["report"].as_str().unwrap())).unwrap();
    let (_, not_tested) = report.split_once("<h3>Not tested</h3>").unwrap();
    assert!(not_tested.split("</ul>").next().unwrap().contains("loopback was requested"));
}

#[test]
fn a_failed_expectation_says_what_was_expected_everywhere() {
    let folder = tempfile::tempdir().unwrap();
    let text = SUITE.replace("name = \"whole\"", "name = \"whole\"\nexpect = \"invalid\"");
    let output = suite(folder.path(), &text, &["--filter", "whole"]);
    assert_eq!(output.status.code(), Some(1));
    let out = folder.path().join("suite-results");
    assert_everywhere(&output, &out, "expected invalid, was valid");
    let junit = fs::read_to_string(out.join("junit.xml")).unwrap();
    assert!(junit.contains("<failure message=\"expected invalid, was valid\""), "{junit}");
    assert!(junit.contains(">expected invalid, was valid\nreport: runs/0"), "{junit}");
    assert!(junit.contains("/report.html\nrepeat: tribunal run"), "{junit}");
}

#[test]
fn a_suites_results_have_the_codes_of_warnings_and_of_unknown_verdicts() {
    let folder = tempfile::tempdir().unwrap();
    let crowded = format!("{SUITE}faults = 'pause-one,pause-leader,pause-majority'\n");
    suite(folder.path(), &crowded, &[]);
    let results = fs::read(folder.path().join("suite-results/results.json")).unwrap();
    let test = &serde_json::from_slice::<Value>(&results).unwrap()["tests"][1];
    assert_eq!(test["reasons"][0], "out-of-time", "{test}");
    assert_eq!(test["codes"][0]["code"], "faults-shortened", "{test}");
}
