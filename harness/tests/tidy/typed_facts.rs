//! Checks, findings and reports read the model of a run. Only its adapter decodes notes.

use super::{assert_none, files};

const READERS: &[&str] = &[
    "checkers/",
    "reports/",
    "workloads/",
    "harness/check/",
    "harness/config/",
    "harness/search/",
    "harness/run/src/verdict/",
    "harness/run/src/trial/",
];

const ADAPTER: &[&str] =
    &["checkers/core/src/history/model/adapter/", "checkers/core/src/history/notes.rs"];

const DECODING: &[&str] = &[
    "Note::from_event",
    "seen[\"",
    "seen.get(\"",
    ".evidence[",
    "get(\"fault\")",
    "get(\"died\")",
    "(\"signal",
    "== \"signal",
    "== \"exit code",
    "_prefix(\"exit code",
    "_with(\"exit code",
];

/// The rules for runs, which have no reason to take any text apart.
const RULES: &[&str] = &[
    "checkers/core/src/crashes/",
    "checkers/core/src/service/supervision.rs",
    "checkers/core/src/still_answering.rs",
    "checkers/core/src/timeline.rs",
    "checkers/src/audit.rs",
    "checkers/src/elections.rs",
    "checkers/src/liveness.rs",
    "checkers/src/logins.rs",
    "checkers/src/majority.rs",
    "checkers/src/recovery/",
    "harness/run/src/verdict/checks/",
    "harness/run/src/verdict/judge.rs",
    "harness/run/src/verdict/recovery.rs",
    "reports/src/cluster.rs",
    "reports/src/effects.rs",
    "reports/src/happenings.rs",
];

const PARSING: &[&str] =
    &["starts_with(", "ends_with(", "strip_", ".contains(\"", ".split", ".lines()", "of_uncoded"];

#[test]
fn only_the_adapter_decodes_notes_and_messages() {
    let (files, mut complaints) = (files(), Vec::new());
    for prefix in [READERS, ADAPTER, RULES].concat() {
        assert!(files.iter().any(|(name, _)| name.starts_with(prefix)), "{prefix} has moved");
    }
    for (name, text) in files.iter().filter(|(name, _)| !name.contains("tests")) {
        let is_in = |prefixes: &[&str]| prefixes.iter().any(|it| name.starts_with(it));
        let code = text.split("\nmod tests {").next().unwrap();
        let banned = DECODING
            .iter()
            .filter(|_| is_in(READERS) && !is_in(ADAPTER))
            .chain(PARSING.iter().filter(|_| is_in(RULES)));
        complaints.extend(
            banned
                .filter(|it| code.contains(*it))
                .map(|it| format!("{name} has `{it}`: add the fact to RunModel")),
        );
    }
    assert_none(&complaints);
}
