//! Converts a `run.json` of format 1, as releases up to 0.4.0 wrote it. That format kept the
//! warnings in one text, and the checks, limits and notes among the options.

use checkers_core::reason::Reason;
use harness_config::checks::REMOVED_CHECK;
use harness_config::{CaseSpec, PartialSpec};
use reports::{Statement, StatementKind};
use serde::Deserialize;
use serde_json::{Value, json};

/// Leaves what is malformed to the reader of the current format, which names the field.
pub(crate) fn upgrade_record(record: &mut Value) {
    record["format"] = crate::FORMAT.into();
    upgrade_case(record);
    // The current checks need probes and doubts, which releases before 0.3.0 did not record.
    let version = record["facts"]["version"].as_str().unwrap_or_default();
    if ["0.1.", "0.2."].iter().any(|release| version.starts_with(release)) {
        record["keeps_stored_verdict"] = true.into();
    }
    let Some(facts) = record["facts"].as_object_mut() else { return };
    let Some(Ok(mut options)) = facts.get("options").map(Vec::<(String, String)>::deserialize)
    else {
        return;
    };
    let mut take =
        |name: &str| Vec::from_iter(options.extract_if(.., |it| it.0 == name).map(|it| it.1));

    let warnings = facts.remove("environment_warning").unwrap_or_default();
    let mut statements = parse_warnings(warnings.as_str().unwrap_or_default());
    for kind in [StatementKind::AcceptedWarning, StatementKind::NotTested, StatementKind::Note] {
        statements.extend(take(kind.label()).into_iter().map(|text| without_code(kind, text)));
    }
    facts.insert("statements".into(), json!(statements));
    for (field, option) in [("enforced_checks", "checks"), ("own_checkers", "own checkers")] {
        let names = take(option).pop();
        let names =
            names.as_ref().map(|it| Vec::from_iter(it.split(", ").filter(|it| *it != "none")));
        facts.insert(field.into(), json!(names));
    }
    facts.insert("options".into(), json!(options));
}

/// Release 0.1.0 stored a case only as its command line, and its earliest builds not even that.
fn upgrade_case(record: &mut Value) {
    let of_arguments = || {
        let arguments = Vec::<String>::deserialize(&record["arguments"]).ok()?;
        Some(PartialSpec::parse_stored(arguments.get(2..)?).ok()?.complete())
    };
    if let Some(mut case) = CaseSpec::deserialize(&record["case"]).ok().or_else(of_arguments) {
        case.checks.retain(|setting| setting.switch(REMOVED_CHECK).is_none());
        record["case"] = json!(case);
    }
}

/// A warning may have several lines. The last ends with its code, unless it is older than codes.
fn parse_warnings(lines: &str) -> Vec<Statement> {
    let kind = StatementKind::Warning;
    let (mut statements, mut pending) = (Vec::new(), Vec::new());
    for line in lines.lines() {
        let with_code = line.strip_suffix(']').and_then(|it| it.rsplit_once(" ["));
        match with_code.and_then(|(text, code)| Some((text, Reason::with_code(code)?))) {
            Some((last, code)) => {
                pending.push(last);
                statements.push(Statement {
                    kind,
                    code,
                    text: std::mem::take(&mut pending).join("\n"),
                });
            }
            None => pending.push(line),
        }
    }
    statements.extend((!pending.is_empty()).then(|| without_code(kind, pending.join("\n"))));
    statements
}

fn without_code(kind: StatementKind, text: String) -> Statement {
    Statement { kind, code: checkers_core::history::format_1::reason_of_warning(&text), text }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn warnings_and_options_become_statements_and_checks() {
        let options = json!([["reads", "lease"], ["checks", "durability, audit"], ["note", "c"]]);
        let warnings = "a\nand [b] [late-exit]\nthe run was stopped early: b";
        let facts = json!({ "environment_warning": warnings, "options": options });
        let mut record = json!({ "format": 1, "facts": facts });
        super::upgrade_record(&mut record);
        let statements = json!([
            { "kind": "warning", "code": "late-exit", "text": "a\nand [b]" },
            { "kind": "warning", "code": "stopped-early", "text": "the run was stopped early: b" },
            { "kind": "note", "code": "other", "text": "c" },
        ]);
        let facts = json!({
            "statements": statements, "options": [["reads", "lease"]],
            "enforced_checks": ["durability", "audit"], "own_checkers": null,
        });
        assert_eq!(record, json!({ "format": 2, "facts": facts }));
    }
}
