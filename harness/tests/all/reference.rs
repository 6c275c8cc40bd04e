//! The reference pages agree with the code: keys, faults, exit codes, commands, messages and flag
//! aliases. A table is found by the first cell of its header.
//!
//! `UPDATE_GOLDENFILES=1` regenerates the part of each page that is between the two markers.

use super::support::{reference_pages, tribunal};
use clap::{Arg, Command};
use harness_config::exit::{Ending, Failure};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use targets_bundled::catalogue::TARGETS;
use targets_clients::drivers::operation_names;

const CRATES: [&str; 6] = ["checkers", "harness", "nemesis", "reports", "targets", "workloads"];

const TABLE_BEGINS: &str = "<!-- begin generated table -->\n";
const TABLE_ENDS: &str = "<!-- end generated table -->\n";

/// Replaces the variable parts of a quoted message.
const ELLIPSIS: &str = "...";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn page(name: &str) -> String {
    fs::read_to_string(root().join("docs").join(name)).expect("the page exists")
}

/// A row of a Markdown table, with the first cell of that table's header.
struct Row<'a> {
    header: &'a str,
    cells: Vec<&'a str>,
}

fn rows(page: &str) -> Vec<Row<'_>> {
    let mut found = Vec::new();
    let mut current = None;
    for line in page.lines().filter(|line| !line.starts_with("|---")) {
        let Some(inner) = line.strip_prefix('|').and_then(|rest| rest.strip_suffix('|')) else {
            current = None;
            continue;
        };
        let cells: Vec<&str> = inner.split('|').map(str::trim).collect();
        match current {
            Some(header) => found.push(Row { header, cells }),
            None => current = Some(cells[0]),
        }
    }
    found
}

/// The rows of every table whose header begins with this cell. There must be some.
fn rows_under<'a>(page: &'a str, header: &str) -> Vec<Row<'a>> {
    let found: Vec<Row<'a>> = rows(page).into_iter().filter(|row| row.header == header).collect();
    assert!(!found.is_empty(), "no table begins with {header:?}");
    found
}

/// The text of each code span.
fn spans(cell: &str) -> impl Iterator<Item = &str> {
    cell.split('`').skip(1).step_by(2)
}

fn assert_same(page: &str, documented: &BTreeSet<String>, actual: &BTreeSet<String>) {
    let missing: Vec<&String> = actual.difference(documented).collect();
    let extra: Vec<&String> = documented.difference(actual).collect();
    assert!(
        missing.is_empty() && extra.is_empty(),
        "docs/{page} lacks {missing:?}, and has {extra:?}, which the code does not"
    );
}

fn json_output(arguments: &[&str]) -> Value {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let (code, text) = tribunal(directory.path(), arguments);
    assert_eq!(code, 0, "{text}");
    serde_json::from_str(&text).expect("the output is JSON")
}

fn flag_of_run(name: &str) -> Option<Arg> {
    let parser = harness_commands::cli::invocation::parser();
    let run = parser.find_subcommand("run")?;
    run.get_arguments().find(|flag| flag.get_long() == Some(name)).cloned()
}

/// Adds the dotted path of every key below `path`. As on the page, `NAME` is a key that the user
/// chooses, and `OPERATION` is any operation in `[client]`.
fn add_schema_keys(schema: &Value, path: &str, keys: &mut BTreeSet<String>) {
    for (key, child) in schema["properties"].as_object().into_iter().flatten() {
        let full = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
        if path == "client" && operation_names().contains(&key.as_str()) {
            add_schema_keys(child, "client.OPERATION", keys);
        } else if full != "leader.client"
            && !["saves", "needs"].contains(&key.as_str())
            && full != "client.OPERATION.version"
        {
            // `leader.client` has the keys of `[client]`. The others are forms of a value.
            add_schema_keys(child, &full, keys);
        }
        keys.insert(full);
    }
    if let Some(child) = schema.get("additionalProperties") {
        add_schema_keys(child, &format!("{path}.NAME"), keys);
    }
    for alternative in schema["anyOf"].as_array().into_iter().flatten() {
        add_schema_keys(alternative, path, keys);
    }
}

#[test]
fn the_system_file_reference_has_exactly_the_keys_of_the_schema() {
    let mut actual = BTreeSet::new();
    add_schema_keys(&json_output(&["schema", "system"]), "", &mut actual);

    let page = page("reference/system-file.md");
    let mut documented = BTreeSet::new();
    for row in rows_under(&page, "table") {
        let tables = spans(row.cells[0]).map(|table| table.trim_matches(['[', ']']));
        documented.extend(tables.map(|table| table.trim_end_matches(".NAME").to_owned()));
    }
    for row in rows(&page).iter().filter(|row| row.header.starts_with("key of ")) {
        for table in spans(row.header).map(|table| table.trim_matches(['[', ']'])) {
            documented.extend(spans(row.cells[0]).map(|key| format!("{table}.{key}")));
        }
    }
    assert_same("reference/system-file.md", &documented, &actual);
}

#[test]
fn the_documented_defaults_of_the_test_table_are_those_of_the_flags() {
    let page = page("reference/system-file.md");
    for row in rows_under(&page, "key of `[test]`") {
        // Other defaults are computed, and described in words.
        let Some(literal) = row.cells[2].strip_prefix('`') else { continue };
        for key in spans(row.cells[0]) {
            let flag = flag_of_run(key).expect("each key is a flag");
            let default = flag.get_default_values().first().and_then(|value| value.to_str());
            assert_eq!(default, literal.strip_suffix('`'), "the default of {key}");
        }
    }
}

#[test]
fn the_fault_table_is_what_list_faults_prints() {
    assert_generated(
        "reference/faults.md",
        &super::support::fault_table::render(&json_output(&["list", "faults", "--json"])),
    );
}

#[test]
#[cfg(target_arch = "x86_64")]
fn the_feature_table_is_what_runs_accept() {
    assert_generated("reference/features.md", &super::support::feature_table::render());
}

#[test]
fn the_table_of_exits_is_that_of_the_check() {
    use checkers_core::crashes::{RULES, Ruling};
    let rows = RULES.iter().map(|rule| {
        let result = match rule.ruling {
            Ruling::Note(_) => "a note",
            Ruling::Warning => "a warning",
            Ruling::Doubt(_) => "`unknown`",
            Ruling::Violation => "invalid",
        };
        format!("| {} | {result} |\n", rule.condition)
    });
    assert_generated(
        "reference/recovery.md",
        &format!("\n| if | then |\n|---|---|\n{}", String::from_iter(rows)),
    );
}

fn assert_generated(name: &str, actual: &str) {
    let page = page(name);
    let (before, rest) = page.split_once(TABLE_BEGINS).expect("the first marker");
    let (documented, after) = rest.split_once(TABLE_ENDS).expect("the second marker");
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        let updated = [before, TABLE_BEGINS, actual, TABLE_ENDS, after].concat();
        fs::write(root().join("docs").join(name), updated).expect("the page is writable");
        return;
    }
    assert!(
        documented == actual,
        "docs/{name} is out of date: set UPDATE_GOLDENFILES=1. Expected:\n{actual}"
    );
}

#[test]
fn the_reference_and_the_help_have_exactly_the_exit_codes() {
    let endings = [
        Ending::Valid,
        Ending::Invalid,
        Ending::Unknown,
        Ending::FaultsRemain,
        Ending::Interrupted,
    ];
    let failures: [fn(String) -> Failure; 5] =
        [Failure::Nothing, Failure::SetUp, Failure::ControlLost, Failure::Usage, Failure::Internal];
    let codes = [endings.map(Ending::code), failures.map(|failure| failure(String::new()).code())];
    let actual: BTreeSet<String> = codes.iter().flatten().map(u8::to_string).collect();

    let page = page("reference/exit-codes.md");
    let documented: BTreeSet<String> =
        rows_under(&page, "code").iter().map(|row| row.cells[0].to_owned()).collect();
    assert_same("reference/exit-codes.md", &documented, &actual);

    let help = harness_commands::cli::invocation::parser()
        .get_after_help()
        .expect("the help lists them")
        .to_string();
    let numbers = help.split(|c: char| !c.is_ascii_digit()).filter(|number| !number.is_empty());
    assert_eq!(numbers.map(str::to_owned).collect::<BTreeSet<_>>(), actual, "{help}");
}

#[test]
fn the_reference_has_exactly_the_visible_commands() {
    let parser = harness_commands::cli::invocation::parser();
    let visible = parser.get_subcommands().filter(|command| !command.is_hide_set());
    let actual: BTreeSet<String> = visible.map(Command::get_name).map(str::to_owned).collect();

    let page = page("reference/commands.md");
    let table = rows_under(&page, "command");
    let documented: BTreeSet<String> =
        table.iter().flat_map(|row| spans(row.cells[0])).map(str::to_owned).collect();
    assert_same("reference/commands.md", &documented, &actual);
}

/// A source file without comment lines and unit tests, and with continued string literals joined.
fn product_code(source: &str) -> String {
    let source = source.split_once("#[cfg(test)]\nmod tests {").map_or(source, |(code, _)| code);
    let lines: Vec<&str> =
        source.lines().map(str::trim_start).filter(|line| !line.starts_with("//")).collect();
    lines.join("\n").replace("\\\n", "")
}

fn add_sources(directory: &Path, sources: &mut Vec<String>) {
    for entry in fs::read_dir(directory).expect("the directory exists") {
        let path = entry.expect("the directory is readable").path();
        let is_test = path.file_stem().and_then(|stem| stem.to_str()?.strip_suffix("tests"));
        if is_test.is_some() || path.ends_with("benches") || path.ends_with("examples") {
            continue;
        }
        if path.is_dir() {
            add_sources(&path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.push(product_code(&fs::read_to_string(&path).expect("sources are UTF-8")));
        }
    }
}

/// Whether one line of the code has the fixed parts of the message, in order.
fn has_message(code: &str, message: &str) -> bool {
    let has_parts = |line: &str| {
        let mut parts = message.split(ELLIPSIS);
        parts.try_fold(line, |rest, part| rest.split_once(part).map(|(_, after)| after)).is_some()
    };
    // The first test is the fast one, and rules out most files.
    message.split(ELLIPSIS).all(|part| code.contains(part)) && code.lines().any(has_parts)
}

#[test]
fn every_message_in_the_troubleshooting_guide_is_in_the_source() {
    let mut sources = Vec::new();
    for name in CRATES {
        add_sources(&root().join(name), &mut sources);
    }
    let page = ["reference/troubleshooting.md", "guides/fix-unknown.md"].map(page).concat();
    let table = rows_under(&page, "message");
    let quoted = table.iter().flat_map(|row| spans(row.cells[0]));
    let missing: Vec<&str> =
        quoted.filter(|message| !sources.iter().any(|code| has_message(code, message))).collect();
    assert!(missing.is_empty(), "the manual quotes unknown messages: {missing:#?}");
}

#[test]
fn messages_are_found_in_product_code_only() {
    let code = product_code(concat!(
        "// node is in a comment\n",
        "fail(\"node {name} did \\\n     not start\");\n",
        "#[cfg(test)]\nmod tests { \"node is in a test\" }",
    ));
    assert!(has_message(&code, "node ... did not start"));
    for absent in ["not ... did", "in a comment", "in a test", "node ... did not stop"] {
        assert!(!has_message(&code, absent), "{absent}");
    }
}

#[test]
fn each_jepsen_alias_parses_as_its_flag() {
    let page = page("guides/jepsen.md");
    for row in rows_under(&page, "alias") {
        let example = row.cells[0].trim_matches('`');
        let (alias, value) = example.split_once(' ').expect("an alias with an example value");
        for command in spans(row.cells[2]) {
            let parse = |flag: &str| {
                let words = ["tribunal", command, "argument", flag, value];
                let matches =
                    harness_commands::cli::invocation::parser().try_get_matches_from(words);
                matches.unwrap_or_else(|error| panic!("{}: {error}", words.join(" ")))
            };
            assert_eq!(parse(alias), parse(row.cells[1].trim_matches('`')), "{command} {example}");
        }
    }
}

#[test]
fn every_reason_code_is_documented_with_its_meaning() {
    assert_generated("reference/reasons.md", &reference_pages::reasons());
}

#[test]
fn the_commands_and_flags_are_those_of_the_parser() {
    assert_generated("reference/commands.md", &reference_pages::commands());
}

#[test]
fn the_workloads_checkers_and_models_are_what_list_prints() {
    let list = |what| json_output(&["list", what, "--json"]);
    assert_generated("reference/workloads.md", &reference_pages::workloads(&list("workloads")));
    let checkers = reference_pages::listing(&list("checkers"), ["checker", "decides whether"]);
    assert_generated("reference/checks.md", &checkers);
    let models = reference_pages::listing(&list("models"), ["model", "about"]);
    assert_generated("reference/models.md", &models);
}

#[test]
fn the_bundled_systems_are_what_show_prints() {
    let shown = TARGETS.iter().map(|target| json_output(&["show", target.name, "--json"]));
    let sections = String::from_iter(shown.map(|it| reference_pages::system(&it)));
    assert_generated("reference/bundled-systems.md", &sections);
}
