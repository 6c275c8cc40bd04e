//! The readers of crash reports, on the output of real programs.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::Descriptions;
use crate::support::machine::require_python;
use checkers_core::crashes::FailureKind::{
    self, Assertion, InRequest, MemoryFault, Sanitizer, Uncaught,
};
use harness_run::verdict::crash_reports::ReportReader;
use std::process::Command;
use test_support::prerequisite::{Prerequisite, require_command};

/// Each case has a mode, and the kind, a part of the message and the top frame of its one report.
fn expect(build: &str, program: &str, cases: &[(&str, Option<FailureKind>, &str, &str)]) {
    let sources = Descriptions::of("../harness/tests/own/crashes");
    let shell = |line: &str| {
        Command::new("sh").args(["-c", line]).current_dir(&sources.0).output().unwrap()
    };
    let built = shell(build);
    assert!(built.status.success(), "{built:?}");
    for (mode, kind, message, frame) in cases {
        let output = String::from_utf8(shell(&format!("{program} {mode}")).stderr).unwrap();
        let log = format!("started\n{output}").repeat(2);
        let reports = ReportReader::read(log.lines().map(|line| ((), line.as_bytes())));
        let [(_, report), (_, repeated)] = &reports[..] else { panic!("{log}{reports:?}") };
        let top = report.frames.first().map_or("", String::as_str);
        assert_eq!((report.kind, top, report), (*kind, *frame, repeated), "{log}");
        assert!(report.message.concat().contains(message), "{log}{report:?}");
    }
}

#[test]
fn c_and_its_sanitizers() {
    let build = |sanitizer| format!("cc -w -g -pthread -fsanitize={sanitizer} crash.c");
    expect(
        &build("address"),
        "./a.out",
        &[
            ("overflow", Some(Sanitizer), "heap-buffer-overflow", "read_past_end"),
            ("freed", Some(Sanitizer), "heap-use-after-free", "read_after_free"),
            ("assert", Some(Assertion), "strcmp", ""),
        ],
    );
    expect(
        &build("address"),
        "ASAN_OPTIONS=color=always:log_exe_name=1 ./a.out",
        &[("overflow", Some(Sanitizer), "heap-buffer-overflow", "read_past_end")],
    );
    expect(
        "cc -w -pthread crash.c",
        "./a.out",
        &[
            ("twice", Some(Assertion), "double free", ""),
            ("null; true", Some(MemoryFault), "Segmentation fault", ""),
        ],
    );
    expect(&build("thread"), "./a.out", &[("race", Some(Sanitizer), "data race", "bump_term")]);
    expect(
        &build("undefined"),
        "./a.out",
        &[("signed", Some(Sanitizer), "overflow", "crash.c:12")],
    );
}

#[test]
fn rust() {
    expect(
        "rustc crash.rs",
        "env",
        &[
            ("RUST_BACKTRACE=0 ./crash panic", Some(Uncaught), "no term", "crash.rs:5"),
            ("RUST_BACKTRACE=1 ./crash assert", Some(Assertion), "left != right", "crash::apply"),
        ],
    );
}

#[test]
fn python() {
    if require_python() {
        let cases = [
            ("thread", Some(Uncaught), "KeyError"),
            ("child", Some(Uncaught), "KeyError"),
            ("task", Some(Uncaught), "KeyError"),
            ("handler", Some(InRequest), "KeyError"),
            ("hangup", None, "BrokenPipeError"),
            ("assert", Some(Assertion), "no term"),
            ("handled", None, "no term"),
        ];
        expect("", "python3 crash.py", &cases.map(|it| (it.0, it.1, it.2, "crash.py:apply")));
    }
}

mod slow {
    use super::{Assertion, Prerequisite, Sanitizer, Uncaught, expect, require_command};

    #[test]
    fn go_and_its_race_detector() {
        if require_command(Prerequisite::Go, &["go", "version"]) {
            expect(
                "go build -race crash.go",
                "./crash",
                &[
                    ("panic", Some(Uncaught), "nil map", "main.storeTerm"),
                    ("race", Some(Sanitizer), "DATA RACE", "main.bumpTerm"),
                    ("handled", None, "retrying", "main.main"),
                ],
            );
        }
    }

    #[test]
    fn java() {
        if require_command(Prerequisite::Java, &["javac", "-version"]) {
            expect(
                "javac Crash.java",
                "java Crash",
                &[
                    ("thread", Some(Uncaught), "IndexOutOfBounds", "Crash.apply"),
                    ("assert", Some(Assertion), "no term", "Crash.apply"),
                    ("handled", None, "no term", "Crash.apply"),
                ],
            );
        }
    }

    #[test]
    fn node() {
        if require_command(Prerequisite::Node, &["node", "--version"]) {
            expect(
                "",
                "node crash.js",
                &[
                    ("throw", Some(Uncaught), "RangeError", "apply"),
                    ("string", Some(Uncaught), "no term", ""),
                    ("assert", Some(Assertion), "no term", "apply"),
                    ("handled", None, "no term", "apply"),
                ],
            );
        }
    }
}
