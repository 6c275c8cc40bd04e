//! Suites from end to end: what is run, how it ends, and what a CI server is given.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

mod docker_coverage;
mod examples;
mod hunts;
mod pages;
mod parts;
mod warnings;

use reports::suite::SuiteFacts;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

const SUITE: &str = r#"
[defaults]
target = "raft"
on = "sim"
time = "20s"

[[test]]
name = "kept"
seeds = [1, 2]

[[test]]
name = "broken"
bug = "no-fsync"
faults = "kill-all"
seeds = [1]

[[test]]
name = "broken, and known to be"
bug = "no-fsync"
faults = "kill-all"
seeds = [1]
may-fail = true

[[test]]
name = "found"
bug = "no-fsync"
faults = "kill-all"
seeds = [1]
expect = "invalid"
"#;

/// The program in this folder, whatever server runs the test.
fn tribunal(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.current_dir(folder).env_remove("GITHUB_STEP_SUMMARY").env_remove("GITHUB_ACTIONS");
    command
}

fn suite(folder: &Path, text: &str, more: &[&str]) -> Output {
    fs::write(folder.join("suite.toml"), text).unwrap();
    tribunal(folder).arg("suite").args(more).output().unwrap()
}

fn results(folder: &Path) -> SuiteFacts {
    serde_json::from_slice(&fs::read(folder.join("results.json")).unwrap()).unwrap()
}

/// Every link of the page leads to a file below the folder; how many there are.
fn links(folder: &Path) -> usize {
    let page = fs::read_to_string(folder.join("index.html")).unwrap();
    let links = page.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
    let (anchors, files): (Vec<_>, Vec<_>) = links.partition(|link| link.starts_with('#'));
    anchors.iter().for_each(|it| assert!(page.contains(&format!("id=\"{}\"", &it[1..])), "{it}"));
    files.iter().inspect(|link| assert!(folder.join(link).is_file(), "{link}")).count()
}

#[test]
fn a_broken_promise_fails_the_suite_and_every_test_opens_its_report() {
    let folder = tempfile::tempdir().unwrap();
    let output = suite(folder.path(), SUITE, &[]);
    let said = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("1 failed, 1 allowed to fail, 3 passed"), "{said}");
    // The folder is carried elsewhere, as an artefact is.
    let moved = folder.path().join("elsewhere");
    fs::rename(folder.path().join("suite-results"), &moved).unwrap();
    assert_eq!(links(&moved), 6, "five reports, and the page's style");
    let junit = fs::read_to_string(moved.join("junit.xml")).unwrap();
    assert!(junit.contains("tests=\"5\" failures=\"1\" errors=\"0\" skipped=\"1\""), "{junit}");
    let summary = fs::read_to_string(moved.join("summary.md")).unwrap();
    assert!(summary.contains("| broken | failed | a read "), "{summary}");
}

#[test]
fn shards_share_the_tests_and_a_filter_picks_some() {
    let folder = tempfile::tempdir().unwrap();
    let mut lines = 0;
    for shard in ["1/2", "2/2"] {
        let output = suite(folder.path(), SUITE, &["--shard", shard, "--filter", "kept"]);
        assert_eq!(output.status.code(), Some(0));
        lines += String::from_utf8_lossy(&output.stdout).matches("kept [seed ").count();
    }
    assert_eq!(lines, 2);
    assert_eq!(suite(folder.path(), SUITE, &["--filter", "nobody"]).status.code(), Some(3));
}

#[test]
fn a_mistake_in_the_file_is_shown_before_anything_runs() {
    let folder = tempfile::tempdir().unwrap();
    for (wrong, right, wanted) in [
        ("faultz = ", "faults = ", "did you mean \"faults\"?"),
        ("\"no-fzync\"", "\"no-fsync\"", "did you mean \"no-fsync\"?"),
        ("seeds = 1", "seeds = [1]", "expected a list of numbers"),
    ] {
        let output = suite(folder.path(), &SUITE.replacen(right, wrong, 1), &[]);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(64), "{said}");
        assert!(said.contains("suite.toml") && said.contains(wanted), "{said}");
        assert!(!folder.path().join("suite-results").exists());
    }
}

#[test]
fn the_suites_that_come_with_the_program_have_every_bundled_system() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../suites");
    for (file, places) in [("quick.toml", &["sim", "local"][..]), ("docker.toml", &["docker"])] {
        let tests =
            harness_case::suite::read(&fs::read_to_string(folder.join(file)).unwrap()).unwrap();
        for target in targets_bundled::catalogue::TARGETS {
            for place in places {
                let on = format!("--on={place}");
                let is_there = |test: &harness_case::suite::Test| {
                    test.words[0] == target.name && test.words.contains(&on)
                };
                assert!(tests.iter().any(is_there), "{file}: {} on {place}", target.name);
            }
        }
    }
}

#[test]
fn the_quick_suite_is_green_and_a_planted_mistake_turns_it_red() {
    let folder = tempfile::tempdir().unwrap();
    let text = include_str!("../../../suites/quick.toml");
    // Its other tests take a minute on real processes.
    let filter = ["--filter", "on=sim & (target=raft | expect | setnx)"];
    let output = suite(folder.path(), text, &filter);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
    let output = suite(folder.path(), text, &[&filter[..], &["--profile", "planted"]].concat());
    assert_eq!(output.status.code(), Some(1));
    let summary = fs::read_to_string(folder.path().join("suite-results/summary.md")).unwrap();
    assert!(summary.contains("| raft keeps what it acknowledged | failed | a read "), "{summary}");
    let page = fs::read_to_string(folder.path().join("suite-results/index.html")).unwrap();
    assert!(page.contains("The last 2 suites"), "the first one is remembered");
    let grid = page.split("<table").nth(1).unwrap();
    let row = grid.split("<tr").find(|it| it.contains("planted bug")).unwrap();
    assert!(row.contains("linearizable register") && row.contains("class=\"failed\""), "{grid}");
}

#[test]
fn what_could_not_be_decided_is_repeated_and_a_violation_is_not() {
    let folder = tempfile::tempdir().unwrap();
    // With this seed no compare-and-set is answered in so short a time.
    let text = SUITE.replace(
        "name = \"kept\"\nseeds = [1, 2]",
        "name = \"vacuous\"\ntime = \"20ms\"\nfaults = \"none\"\nseeds = [1]",
    );
    let output = suite(folder.path(), &text, &["--retries", "2", "--filter", "vacuous | broken"]);
    assert_eq!(output.status.code(), Some(1));
    let tests = results(&folder.path().join("suite-results")).tests;
    let attempts: Vec<_> = tests.iter().map(|t| (t.name.as_str(), t.retried.len() + 1)).collect();
    assert_eq!(attempts, [("vacuous", 3), ("broken", 1), ("broken, and known to be", 1)]);
    assert!(tests[0].retried[0].starts_with("vacuous: "), "{:?}", tests[0]);
}

#[test]
fn only_what_has_not_passed_runs_again_and_the_rest_stays() {
    let folder = tempfile::tempdir().unwrap();
    let again = ["--rerun-failed"];
    assert_eq!(suite(folder.path(), SUITE, &again).status.code(), Some(64), "nothing ran before");
    assert_eq!(suite(folder.path(), SUITE, &[]).status.code(), Some(1));
    // The mistake is mended, and a test was added before all others.
    let mended = SUITE.replacen("bug = \"no-fsync\"\n", "", 1);
    let mended = mended.replacen("[[test]]", "[[test]]\nname = \"new\"\n[[test]]", 1);
    let output = suite(folder.path(), &mended, &again);
    let said = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{said}");
    assert!(said.contains("  broken\n") && !said.contains("kept"), "{said}");
    let out = folder.path().join("suite-results");
    assert_eq!(results(&out).tests.len(), 5);
    assert_eq!(links(&out), 6);
    assert_eq!(suite(folder.path(), &mended, &again).status.code(), Some(3), "all has passed");
}

#[test]
fn a_runner_of_github_is_told_what_failed_and_obeys_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let text = SUITE.replace("name = \"broken\"", "name = \"\\n::error::a, b\"");
    fs::write(folder.path().join("suite.toml"), text).unwrap();
    let mut command = tribunal(folder.path());
    command.args(["suite", "--filter", "a, b"]).env("GITHUB_ACTIONS", "true");
    let output =
        command.env("GITHUB_STEP_SUMMARY", folder.path().join("page.md")).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let (quiet, told) = said.split_once("::stop-commands::").unwrap();
    assert_eq!(quiet, "");
    let (word, told) = told.split_once('\n').unwrap();
    let (_, told) = told.split_once(&format!("\n::{word}::\n")).unwrap();
    assert!(told.starts_with("::error title=%0A%3A%3Aerror%3A%3Aa%2C b::a read "), "{told}");
    assert!(told.lines().next().unwrap().contains("%0Arepeat: tribunal run raft"), "{told}");
    let page = fs::read_to_string(folder.path().join("page.md")).unwrap();
    assert!(page.contains("1 failed"), "{page}");
}
