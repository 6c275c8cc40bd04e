//! Parts of a suite that ran on several machines, and become one again.

use super::{SUITE, links, results, suite, tribunal};
use reports::suite::{Outcome, TestFacts};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

/// What a part found has to be the same wherever it ran; how long it took need not.
fn found(tests: &[TestFacts]) -> Vec<String> {
    let line = |test: &TestFacts| {
        let TestFacts { number, name, outcome, verdict, why, repeat_command, .. } = test;
        format!("{number} {name} {outcome:?} {verdict:?} {why:?} {repeat_command}")
    };
    tests.iter().map(line).collect()
}

fn merge(folder: &Path, parts: &[&str], out: &str) -> Option<i32> {
    let output = tribunal(folder).arg("merge").args(parts).args(["--out", out]).output().unwrap();
    output.status.code()
}

#[test]
fn five_parts_merged_say_the_same_as_one_run() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert_eq!(suite(folder, SUITE, &["--out", "whole"]).status.code(), Some(1));
    let parts = ["part-1", "part-2", "part-3", "part-4", "part-5"];
    for (at, part) in parts.iter().enumerate() {
        suite(folder, SUITE, &["--shard", &format!("{}/5", at + 1), "--out", part]);
    }
    // In any order, as a shell or a server lists them.
    let mixed = ["part-4", "part-1", "part-5", "part-3", "part-2"];
    assert_eq!(merge(folder, &mixed, "merged"), Some(1));
    let (whole, merged) = (results(&folder.join("whole")), results(&folder.join("merged")));
    assert_eq!(found(&merged.tests), found(&whole.tests));
    assert_eq!((merged.suite, merged.shard), (whole.suite, None));
    // The parts are gone, and the folder is carried elsewhere.
    parts.iter().for_each(|part| fs::remove_dir_all(folder.join(part)).unwrap());
    fs::rename(folder.join("merged"), folder.join("moved")).unwrap();
    assert_eq!(links(&folder.join("moved")), 6);
}

#[test]
fn a_part_that_is_missing_is_an_error_and_so_is_a_folder_without_results() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for part in ["1", "3"] {
        let shard = format!("{part}/3");
        let more = ["--filter", "kept | found", "--shard", &shard, "--out", part];
        assert_eq!(suite(folder, SUITE, &more).status.code(), Some(0));
    }
    assert_eq!(merge(folder, &["1", "3"], "merged"), Some(10));
    let tests = results(&folder.join("merged")).tests;
    let last = tests.last().unwrap();
    assert_eq!((last.name.as_str(), last.outcome), ("part 2/3", Outcome::Error));
    assert_eq!(merge(folder, &["1", "nothing"], "merged"), Some(64));
    assert_eq!(merge(folder, &["1", "3"], "3"), Some(64), "a part does not take the whole");
    assert_eq!(results(&folder.join("3")).tests.len(), 1);
}

#[test]
fn there_may_be_more_machines_than_tests() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for part in ["1", "2"] {
        let shard = format!("{part}/2");
        let more = ["--filter", "found", "--shard", &shard, "--out", part];
        assert_eq!(suite(folder, SUITE, &more).status.code(), Some(0));
    }
    assert_eq!(merge(folder, &["1", "2"], "merged"), Some(0));
    assert_eq!(results(&folder.join("merged")).tests.len(), 1);
}

#[test]
fn results_from_elsewhere_lead_nowhere_else() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    suite(folder, SUITE, &["--filter", "kept", "--out", "part"]);
    let path = folder.join("part/results.json");
    let text = fs::read_to_string(&path).unwrap();
    let report = results(&folder.join("part")).tests[0].report.clone().unwrap();
    fs::write(&path, text.replace(&report, "runs/../../../etc/passwd")).unwrap();
    std::os::unix::fs::symlink("/etc/hostname", folder.join("part/runs/0001/link")).unwrap();
    assert_eq!(merge(folder, &["part"], "merged"), Some(0));
    assert_eq!(results(&folder.join("merged")).tests[0].report, None);
    assert!(folder.join("merged/runs/0001/log.txt").is_file());
    assert!(!folder.join("merged/runs/0001/link").exists());
}

#[test]
fn results_that_do_not_belong_together_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("suite.toml"), SUITE).unwrap();
    let at_commit = |commit: &str, words: &str| {
        tribunal(folder).env("GITHUB_SHA", commit).args(words.split(' ')).output().unwrap()
    };
    for (commit, flags) in [
        ("new", "kept --shard 1/2 --out first"),
        ("new", "kept --shard 2/2 --out second"),
        ("old", "kept --shard 2/2 --out old"),
        ("new", "kept --shard 2/3 --out third"),
        ("new", "found --shard 2/2 --out other"),
    ] {
        assert!(at_commit(commit, &format!("suite --filter {flags}")).status.success());
    }
    for (parts, reason) in [
        ("first old", "the commits new and old"),
        ("old", "GITHUB_SHA says"),
        ("first third", "the shards 1/2 and 2/3"),
        ("first other", "different tests"),
        ("first second first", "both are the shard 1/2"),
    ] {
        let output = at_commit("new", &format!("merge {parts} --out merged"));
        assert_eq!(output.status.code(), Some(64), "{parts}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(reason), "{output:?}");
        assert!(!folder.join("merged").exists());
    }
    assert!(at_commit("new", "merge first second --out merged").status.success());

    // All tests of `old` have passed, but not on this commit.
    let output = at_commit("new", "suite --filter kept --rerun-failed --out old");
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("commit old are not kept"));
}

#[test]
fn a_running_suite_owns_its_directory_and_a_killed_one_leaves_only_its_own_results() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let with_time = |time: &str| {
        let defaults = "[defaults]\ntarget = 'raft'\non = 'sim'\nseeds = [1]\ntime = '5s'\n";
        format!("{defaults}[[test]]\nname = 'short'\n[[test]]\nname = 'long'\ntime = '{time}'\n")
    };
    assert!(suite(folder, &with_time("5s"), &[]).status.success());
    fs::write(folder.join("suite.toml"), with_time("2h")).unwrap();
    let mut running = tribunal(folder).arg("suite").stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(running.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("passed")));
    let second = suite(folder, &with_time("5s"), &[]);
    running.kill().unwrap();
    running.wait().unwrap();
    assert!(String::from_utf8_lossy(&second.stderr).contains("another process is using"));
    let outcomes = || {
        let tests = results(&folder.join("suite-results")).tests;
        Vec::from_iter(tests.iter().map(|test| test.outcome))
    };
    assert_eq!(outcomes(), [Outcome::Passed, Outcome::Skipped]);
    assert_eq!(merge(folder, &["suite-results"], "merged"), Some(10));
    assert!(suite(folder, &with_time("5s"), &["--rerun-failed"]).status.success());
    assert_eq!(outcomes(), [Outcome::Passed; 2]);
}

#[test]
fn a_suite_that_cannot_start_leaves_no_earlier_result() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for (text, filter) in [("[[test]\n", "kept"), (SUITE, "no-such-test")] {
        assert!(suite(folder, SUITE, &["--filter", "kept"]).status.success());
        assert!(!suite(folder, text, &["--filter", filter]).status.success());
        let results = results(&folder.join("suite-results"));
        assert!(results.tests.iter().all(|test| test.outcome == Outcome::Skipped));
        assert_eq!(merge(folder, &["suite-results"], "merged"), Some(10));
    }
}
