//! The parts of the manual's reference that come from the parser, the reason codes and the JSON of
//! `list` and `show`.

use crate::tour::wrapped;
use checkers_core::reason::Reason;
use clap::{Arg, Command};
use serde_json::Value;

/// Their sections only name the flags that are the same as for `run`.
const COMMANDS_LIKE_RUN: [&str; 3] = ["hunt", "exec", "up"];

/// One line of Markdown, in which only code spans are markup.
fn escaped(text: &str) -> String {
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    let parts = line.split('`').enumerate().map(|(index, part)| match index % 2 {
        0 => part.replace('<', "\\<").replace('*', "\\*"),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join("`").replace('|', "\\|")
}

/// Empty if there are no rows.
fn table<const N: usize>(header: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let line = |cells: [String; N]| format!("| {} |\n", cells.map(|it| escaped(&it)).join(" | "));
    let body = String::from_iter(rows.map(line));
    if body.is_empty() {
        return body;
    }
    format!("\n{}|{}\n{body}", line(header.map(str::to_owned)), "---|".repeat(N))
}

fn paragraph(text: &str) -> String {
    format!("\n{}\n", wrapped(&escaped(text)))
}

fn code(text: impl std::fmt::Display) -> String {
    format!("`{text}`")
}

fn text(value: &Value) -> String {
    value.as_str().expect("a string").to_owned()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().expect("a list").iter()
}

fn comma_separated(words: impl Iterator<Item = String>) -> String {
    Vec::from_iter(words).join(", ")
}

fn flag_row(flag: &Arg) -> [String; 3] {
    let short = flag.get_short().map(|it| format!("-{it}"));
    let aliases = flag.get_visible_aliases().into_iter().flatten().map(|it| format!("--{it}"));
    let names = [flag.to_string()].into_iter().chain(short).chain(aliases);
    let has_default = flag.get_action().takes_values() && !flag.is_hide_default_value_set();
    let defaults = flag.get_default_values().iter().filter(|_| has_default);
    let help = flag.get_long_help().or(flag.get_help()).map(ToString::to_string);
    let mut meaning = help.unwrap_or_default().replace("\n\n", ". ").replace(".. ", ". ");
    let values = flag.get_possible_values();
    if !values.is_empty() && !flag.is_hide_possible_values_set() {
        let visible = values.iter().filter(|it| !it.is_hide_set()).map(|it| code(it.get_name()));
        meaning = format!("{meaning} [values: {}]", comma_separated(visible));
    }
    let default = comma_separated(defaults.map(|it| code(it.to_string_lossy())));
    [comma_separated(names.map(code)), default, meaning]
}

fn flag_table<'a>(flags: impl Iterator<Item = &'a Arg>) -> String {
    table(["argument", "default", "meaning"], flags.map(flag_row))
}

fn about(command: &Command) -> String {
    command.get_about().expect("a description").to_string()
}

fn command_section(command: &Command, run: &Command) -> String {
    let is_as_for_run = |flag: &&Arg| {
        let [names, default, meaning] = flag_row(flag);
        let is_same = |row: [String; 3]| {
            row[0] == names && row[2] == meaning && (row[1] == default || default.is_empty())
        };
        COMMANDS_LIKE_RUN.contains(&command.get_name())
            && !flag.is_positional()
            && run.get_arguments().map(flag_row).any(is_same)
    };
    let is_listed = |it: &&Arg| !it.is_hide_set() && !it.is_global_set() && it.get_id() != "help";
    let (shared, own): (Vec<&Arg>, Vec<&Arg>) =
        command.get_arguments().filter(is_listed).partition(is_as_for_run);
    let mut parts = vec![
        format!("\n## {}\n", command.get_name()),
        paragraph(&format!("{}.", about(command))),
        flag_table(own.into_iter()),
    ];
    if !shared.is_empty() {
        let names = shared.iter().filter_map(|it| it.get_long()).map(|it| format!("`--{it}`"));
        let names = comma_separated(names);
        parts.push(paragraph(&format!("It also takes these flags of [run](#run): {names}.")));
    }
    parts.concat()
}

pub(crate) fn commands() -> String {
    let mut parser = harness_commands::cli::invocation::parser();
    parser.build();
    let run = parser.find_subcommand("run").expect("a command");
    let visible = parser.get_subcommands().filter(|it| !it.is_hide_set());
    let mut commands = Vec::from_iter(visible.filter(|it| it.get_name() != "help"));
    commands.sort_by_key(|it| it.get_name());
    let index = commands.iter().map(|it| [format!("[`{0}`](#{0})", it.get_name()), about(it)]);
    let mut parts = vec![
        table(["command", "purpose"], index),
        paragraph("Every command also takes:"),
        flag_table(parser.get_arguments().filter(|it| it.is_global_set() && !it.is_hide_set())),
    ];
    parts.extend(commands.iter().map(|it| command_section(it, run)));
    parts.concat()
}

/// Each code is a heading, because verdicts print a link to it.
pub(crate) fn reasons() -> String {
    let section = |reason: &Reason| {
        let remedy = reason.remedy().map(|remedy| match reason.reported() {
            same if same == *reason => paragraph(&format!("Remedy: {remedy}")),
            other => paragraph(&format!("A verdict reports it as [`{0}`](#{0}).", other.code())),
        });
        let meaning = paragraph(reason.meaning());
        format!("\n## {}\n{meaning}{}", reason.code(), remedy.unwrap_or_default())
    };
    Reason::ALL.iter().map(section).collect()
}

/// The output of `list`, whose entries have a name and a description under these keys.
pub(crate) fn listing(entries: &Value, keys: [&str; 2]) -> String {
    table(keys, items(entries).map(|it| [code(text(&it[keys[0]])), text(&it[keys[1]])]))
}

pub(crate) fn workloads(entries: &Value) -> String {
    let names = |list: &Value| comma_separated(items(list).map(text).map(code));
    let rows = items(entries).map(|entry| &entry["details"]).map(|it| {
        [
            format!("[{0}](#{0})", text(&it["name"])),
            code(text(&it["interface"])),
            names(&it["functions"]),
            names(&it["checkers"]),
            comma_separated(items(&it["options"]).map(|option| code(text(&option["name"])))),
        ]
    });
    table(["workload", "interface", "operations", "checkers", "options"], rows)
}

/// The output of `show` for a bundled system.
pub(crate) fn system(shown: &Value) -> String {
    let options = items(&shown["options"]).map(|it| {
        [code(text(&it["name"])), text(&it["takes"]), text(&it["default"]), text(&it["about"])]
    });
    let bugs = items(&shown["bugs"])
        .map(|it| [code(text(&it["name"])), text(&it["about"]), code(text(&it["exposed_by"]))]);
    [
        format!("\n## {}\n", text(&shown["name"])),
        paragraph(&text(&shown["about"])),
        table(["option", "values", "default", "meaning"], options),
        table(["planted bug", "mistake", "exposed by"], bugs),
    ]
    .concat()
}
