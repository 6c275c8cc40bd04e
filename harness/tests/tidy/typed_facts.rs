//! No decision depends on the wording of a message, and checks read the model of a run.

use super::{assert_none, files};
use regex::Regex;

/// A search in a value whose name says that it is a message, or its comparison with a sentence.
const MATCH_ON_MESSAGE: &str = r#"(?x)
    \b( why | error | message | sentence | reason | how | cause | failure | warning | note | claim
      | (sentence | error\.to_string)\(\) )
    \s* \. (starts_with | ends_with | contains | strip_prefix | strip_suffix | r?split_once) \(
    | \b (why | error | message | sentence) (\.as_\w+\(\))? \s [=!]= \s (Some\()?
      ("\w+\s | ([a-z_]+::)* [A-Z_]{4,}\b)"#;

/// A parameter through which a function could change the result of a check.
const MUTABLE_RESULT: &str =
    r"mut \w+: (Box<)?(Judgement|HistoryVerdict)\b|&mut (Judgement|Verdict)\b";

/// These turn the words of other programs, or those that older formats stored, into typed facts.
const READERS: &[&str] = &[
    // Stored formats.
    "checkers/core/src/history/format_1/",
    "harness/store/src/format_1.rs",
    "reports/src/suite/mod.rs",
    // The errors in histories.
    "checkers/core/src/client_error.rs",
    "checkers/core/src/history/absent.rs",
    // The errors of parsers.
    "checkers/core/src/history/jsonl/read.rs",
    "harness/config/src/toml_error.rs",
    // The errors of servers, Kubernetes and remote shells.
    "targets/clients/src/drivers/",
    "targets/remote/kubernetes/src/probes.rs",
    "targets/remote/ssh/src/bootstrap.rs",
    // The replies that the nodes of a bundled system send each other.
    "targets/systems/src/bundled/sharded_kv/",
];

/// Only the module that builds the model of a run decodes its notes.
const DECODING: &[&str] = &["Note::from_event", "seen[\"", "seen.get(\"", ".evidence["];

const CHECKS_AND_REPORTS: &[&str] = &[
    "checkers/",
    "reports/",
    "workloads/",
    "harness/check/",
    "harness/config/",
    "harness/search/",
    "harness/run/src/verdict/",
    "harness/run/src/trial/",
];

const MODEL: &[&str] =
    &["checkers/core/src/history/model/build.rs", "checkers/core/src/history/notes.rs"];

/// The Rust files that are not tests, each without its tests.
fn product_code() -> Vec<(String, String)> {
    let is_product = |name: &str| {
        name.ends_with(".rs")
            && !["tests", "benches/", "test-support/"].iter().any(|it| name.contains(it))
    };
    let files = files().into_iter().filter(|(name, _)| is_product(name));
    files
        .map(|(name, text)| {
            (name, text.split("\nmod tests {").next().unwrap_or_default().to_owned())
        })
        .collect()
}

fn is_in(name: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

#[test]
fn only_readers_match_on_the_text_of_a_message() {
    let pattern = Regex::new(MATCH_ON_MESSAGE).unwrap();
    assert!(
        pattern.is_match("why\n    .starts_with(VACUOUS)")
            && pattern.is_match("why == summary::VARYING_EFFECTS")
            && !pattern.is_match("path.starts_with(dir)")
    );
    let files = product_code();
    for reader in READERS {
        assert!(files.iter().any(|(name, _)| name.starts_with(reader)), "{reader} has moved");
    }
    let others = files.iter().filter(|(name, _)| !is_in(name, READERS));
    let complaints = others.flat_map(|(name, code)| {
        pattern
            .find_iter(code)
            .map(move |it| format!("{name} has `{}`: pass a typed fact", it.as_str()))
    });
    assert_none(&Vec::from_iter(complaints));
}

#[test]
fn no_function_takes_a_result_to_change_it() {
    let pattern = Regex::new(MUTABLE_RESULT).unwrap();
    assert!(pattern.is_match("fn qualify(mut found: Judgement)"));
    let files = product_code();
    let complaints = files.iter().filter_map(|(name, code)| {
        let parameter = pattern.find(code)?.as_str();
        Some(format!("{name} has `{parameter}`: make the excuse an input of the check"))
    });
    assert_none(&Vec::from_iter(complaints));
}

#[test]
fn only_the_model_decodes_notes() {
    let mut complaints = Vec::new();
    for (name, code) in product_code() {
        if is_in(&name, CHECKS_AND_REPORTS) && !is_in(&name, MODEL) {
            let found = DECODING.iter().filter(|it| code.contains(*it));
            complaints
                .extend(found.map(|it| format!("{name} has `{it}`: add the fact to RunModel")));
        }
    }
    assert_none(&complaints);
}
