//! Tests skip only through `test-support/src/prerequisite.rs`, where CI can forbid it.

use super::{assert_none, files, root};
use std::fs;
use std::process::Command;
use test_support::prerequisite::{Prerequisite, require_command};

/// The files that have to speak of skips.
const EXEMPT: [&str; 2] = ["test-support/src/prerequisite.rs", "harness/tests/tidy/skips.rs"];

/// The numbers of the lines on which test code prints that it skips, or ignores a test without
/// giving a reason.
fn ad_hoc_skips(name: &str, text: &str) -> Vec<usize> {
    let is_test_file = name.contains("/tests/") || name.ends_with("tests.rs");
    let lines: Vec<&str> = text.lines().collect();
    let unit_tests = lines.iter().position(|line| line.trim() == "#[cfg(test)]");
    let first = if is_test_file { 0 } else { unit_tests.unwrap_or(lines.len()) };
    let prints_skip = |at: usize| {
        // rustfmt moves the arguments of a long call to the next line.
        let next = lines.get(at + 1).filter(|_| lines[at].ends_with('(')).unwrap_or(&"");
        let call = format!("{}{next}", lines[at]).to_lowercase();
        let message = call.split_once("println!(").map_or("", |(_, message)| message);
        ["skip", "not installed", "not there"].iter().any(|words| message.contains(words))
    };
    let is_skip = |at: &usize| prints_skip(*at) || lines[*at].trim() == "#[ignore]";
    (first..lines.len()).filter(is_skip).map(|at| at + 1).collect()
}

#[test]
fn no_test_skips_by_itself() {
    let mut complaints = Vec::new();
    for (name, text) in files().iter().filter(|(name, _)| !EXEMPT.contains(&name.as_str())) {
        for line in ad_hoc_skips(name, text) {
            complaints.push(format!(
                "{name}:{line}: an ad-hoc skip; use `test_support::prerequisite::require`"
            ));
        }
    }
    assert_none(&complaints);
}

#[test]
fn ad_hoc_skips_are_found_in_test_code_only() {
    let text = "println!(\"skipped 3 lines\");\n#[cfg(test)]\neprintln!(\n\"Skipping: no Go\");\n\
                #[ignore]\n#[ignore = \"a measurement\"]\nassert_eq!(state, \"skipped\");";
    assert_eq!(ad_hoc_skips("a/src/b.rs", text), [3, 5]);
    assert_eq!(ad_hoc_skips("a/tests/b.rs", text), [1, 3, 5]);
}

#[test]
fn contributors_can_look_up_every_prerequisite() {
    let page = fs::read_to_string(root().join("CONTRIBUTING.md")).unwrap();
    let names = Prerequisite::ALL.iter().map(|prerequisite| format!("`{}`", prerequisite.name()));
    let absent = names.filter(|name| !page.contains(name));
    assert_none(&absent.map(|name| format!("CONTRIBUTING.md lacks {name}")).collect::<Vec<_>>());
}

#[test]
#[ignore = "run by the next test, with an environment of its own"]
fn needs_a_program_that_fails() {
    assert!(require_command(Prerequisite::Python, &["true"]));
    assert!(!require_command(Prerequisite::Go, &["false"]));
}

#[test]
fn a_skip_is_logged_if_it_is_allowed_and_fails_otherwise() {
    let test = "skips::needs_a_program_that_fails";
    for (allowed, passes) in
        [(None, true), (Some("corpus,go"), true), (Some("python,golang"), false), (Some(""), false)]
    {
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--ignored", "--exact", test]).env("TRIBUNAL_SKIP_LOG", log.path());
        command.env_remove("TRIBUNAL_ALLOWED_SKIPS");
        command.envs(allowed.map(|names| ("TRIBUNAL_ALLOWED_SKIPS", names)));
        let output = command.output().unwrap();
        assert_eq!(output.status.success(), passes, "{allowed:?}: {output:?}");
        let line = format!("go\t`false` failed, exit status: 1\ttribunal: {test}\n");
        assert_eq!(fs::read_to_string(log.path()).unwrap(), if passes { &line } else { "" });
        let shown = String::from_utf8_lossy(&output.stderr).contains("skipped for lack of go");
        assert_eq!(shown, passes, "{allowed:?}: {output:?}");
    }
}
