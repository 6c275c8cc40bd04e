//! Assertions reach the verdict however programs open and write their files.

use super::output::{FALLBACK_FILE, OUTPUT_FILE, SDK_FILE};
use super::records::Findings;
use super::spool::{Collector, send_writers_to_new_file};
use super::sys;
use super::tail::Tail;
use checkers_core::assertions::Finding;
use serde_json::json;
use std::fs::{self, File};
use std::io::Write;
use std::process::Command;
use test_support::prerequisite::{Prerequisite, require_command};

fn record(kind: &str, hit: bool, must_hit: bool, condition: bool, message: &str) -> String {
    let assertion = json!({
        "assert_type": kind, "hit": hit, "must_hit": must_hit, "condition": condition,
        "message": message, "details": "DETAILS",
    });
    json!({ "antithesis_assert": assertion }).to_string()
}

fn always(condition: bool, message: &str) -> String {
    record("always", true, true, condition, message)
}

fn failures(findings: &[Finding]) -> Vec<&str> {
    let mut failures: Vec<&str> = findings.iter().map(|one| one.failure().unwrap_or("?")).collect();
    failures.sort_unstable();
    failures
}

#[test]
fn only_satisfied_sometimes_and_reachable_assertions_are_feedback() {
    for (line, satisfied) in [
        (record("sometimes", true, true, true, "a"), 1),
        (record("sometimes", true, true, false, "a"), 0),
        (record("reachability", true, true, true, "a"), 1),
        (record("reachability", false, true, true, "a"), 0),
        (always(true, "a"), 0),
    ] {
        let mut findings = Findings::new("n1");
        findings.read_line(&line);
        assert_eq!(findings.satisfied.lock().len(), satisfied, "{line}");
    }
}

#[test]
fn only_assertions_that_were_reached_and_must_always_hold_fail() {
    let with_details = |details: &str| always(false, "details").replace("\"DETAILS\"", details);
    let nested = format!("{}{}", "[".repeat(500), "]".repeat(500));
    for (line, wanted) in [
        (always(true, "holds"), vec![]),
        (always(false, "no row is lost"), vec!["no row is lost"]),
        (record("always", false, true, false, "only declared"), vec![]),
        (record("sometimes", true, true, false, "a failover"), vec![]),
        (record("reachability", true, true, true, "reachable"), vec![]),
        (record("reachability", true, false, false, "unreachable"), vec!["unreachable"]),
        (format!("50% done{}{}", always(false, "a"), always(false, "b")), vec!["a", "b"]),
        (with_details("[NaN, -Infinity]"), vec!["details"]),
        (with_details(&nested), vec!["details"]),
        (always(false, "torn")[..60].to_owned(), vec!["?"]),
        ("{\"antithesis_setup\":{\"status\":\"complete\"}}".to_owned(), vec![]),
    ] {
        let mut findings = Findings::new("n1");
        findings.read_line(&line);
        assert_eq!(failures(&findings.take()), wanted, "{line:.200}");
    }
}

#[test]
fn a_program_that_truncates_the_file_erases_no_failure_of_another() {
    let directory = tempfile::tempdir().unwrap();
    let (file, fallback) = (directory.path().join(SDK_FILE), directory.path().join(FALLBACK_FILE));
    fs::write(&file, always(false, "before the run") + "\n").unwrap();
    let collector = Collector::in_directory("n1", File::open(directory.path()).unwrap()).unwrap();
    let mut long_lived = File::create(&file).unwrap();
    for (condition, message) in [(false, "first"), (false, "second"), (true, "holds")] {
        fs::write(&file, always(condition, message) + "\n").unwrap();
    }
    writeln!(long_lived, "{}", always(false, "late")).unwrap();
    let large = always(false, "large").replace("DETAILS", &"x".repeat(200_000));
    fs::write(&fallback, large).unwrap();
    assert_eq!(
        failures(&collector.finish()),
        ["before the run", "first", "large", "late", "second"]
    );
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
}

/// Only `scripts/test --slow` installs Go.
mod slow {
    use super::*;

    #[test]
    fn go_programs_that_start_together_get_a_file_each() {
        if !require_command(Prerequisite::Go, &["go", "version"]) {
            return;
        }
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("writer");
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/assertions/writer.go");
        assert!(
            Command::new("go")
                .arg("build")
                .arg("-o")
                .arg(&program)
                .arg(source)
                .status()
                .unwrap()
                .success()
        );
        // With a lease of this thread, the writers are sure to wait together.
        let (file, fresh) = (directory.path().join(SDK_FILE), directory.path().join("fresh"));
        for path in [&file, &fresh] {
            fs::write(path, "").unwrap();
        }
        let leased = File::open(&file).unwrap();
        assert!(sys::lease(&leased));
        let start = |message| Command::new(&program).arg(message).env(OUTPUT_FILE, &file).spawn();
        let writers = ["one", "two"].map(|message| start(message).unwrap());
        while sys::waiting_writers(&leased).len() < 2 {
            std::thread::yield_now();
        }
        fs::rename(&fresh, &file).unwrap();
        assert!(send_writers_to_new_file(&leased));
        sys::release(&leased);
        assert!(writers.map(|mut writer| writer.wait().unwrap().success()) == [true; 2]);
        let mut texts =
            [std::io::read_to_string(leased).unwrap(), fs::read_to_string(file).unwrap()];
        texts.sort();
        assert_eq!(texts, ["one\n", "two\n"]);
    }
}

#[test]
fn a_file_that_is_moved_into_place_is_read() {
    let directory = tempfile::tempdir().unwrap();
    let collector = Collector::in_directory("n1", File::open(directory.path()).unwrap()).unwrap();
    fs::write(directory.path().join("draft"), always(false, "moved")).unwrap();
    fs::rename(directory.path().join("draft"), directory.path().join(FALLBACK_FILE)).unwrap();
    assert_eq!(failures(&collector.finish()), ["moved"]);
}

#[test]
fn a_file_whose_text_was_replaced_is_read_again() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let (mut tail, mut findings) = (Tail::default(), Findings::new("db"));
    for text in [always(true, "holds"), always(false, "lost"), always(false, "x")] {
        fs::write(file.path(), text + "\n").unwrap();
        tail.read(file.as_file(), &mut findings);
    }
    assert_eq!(failures(&findings.take()), ["lost", "x"]);
}
