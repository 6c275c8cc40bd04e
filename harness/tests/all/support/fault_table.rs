//! The table of faults in the manual.

use nemesis::registry::display_name;
use serde_json::Value;

/// One row per fault of `tribunal list faults --json`, and one column per environment. That list
/// gives what an environment supports at best, so the table is the same on every machine.
pub(crate) fn render(listing: &Value) -> String {
    let parser = harness_commands::cli::invocation::parser();
    let mut flags = parser.find_subcommand("run").expect("a command").get_arguments();
    let environments =
        flags.find(|it| it.get_long() == Some("on")).expect("a flag").get_possible_values();
    let environments = || environments.iter().map(clap::builder::PossibleValue::get_name);
    let entries = || listing.as_array().expect("a list").iter().map(|entry| &entry["details"]);
    let mixed = entries().find(|entry| entry["name"] == "mixed").expect("the default group");
    let has = |list: &Value, name: &str| list.as_array().expect("a list").contains(&name.into());
    let row = |cells: &[&str]| format!("| {} |\n", cells.join(" | "));

    let mut header = vec!["fault", "class", "in `mixed`"];
    header.extend(environments().chain(["nodes", "effect"]));
    let mut lines = vec![row(&header), format!("|{}\n", "---|".repeat(header.len()))];
    for fault in entries().filter(|entry| entry["kind"] == "fault") {
        let [name, shown, class, about] = ["name", "display_name", "class", "about"]
            .map(|field| fault[field].as_str().expect("a string"));
        let title =
            if shown == name { format!("`{name}`") } else { format!("`{shown}` (`{name}`)") };
        let nodes = fault["min_nodes"].to_string();
        let support = |on| match ["places_for_bundled_systems", "places_for_own_systems"]
            .map(|it| has(&fault[it], on))
        {
            [true, true] => "yes",
            [true, false] => "bundled",
            [false, true] => "own",
            [false, false] => "no",
        };
        let mut cells = vec![
            title.as_str(),
            display_name(class),
            if has(&mixed["faults"], name) { "yes" } else { "no" },
        ];
        cells.extend(environments().map(support));
        cells.extend([nodes.as_str(), about]);
        lines.push(row(&cells));
    }
    lines.concat()
}
