//! `tribunal show`: one thing explained. A name is looked for among faults, targets, workloads and
//! checkers, and then among stored runs.

use super::print_json;
use crate::cli::ShowArgs;
use harness_check::stored::{self, StoredRun};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{self, say};
use harness_config::terminal::suggest;
use harness_run::verdict::describe;
use harness_run::verdict::judge::{CHECKERS, Spend, with_article};
use harness_store::RunDir;
use nemesis::registry::{self, display_name, stored_name};
use std::fmt::Write;
use std::time::Duration;
use targets_bundled::catalogue::{Target, all};
use workloads::catalogue::{Workload, that_fit};

/// A stored run is judged again to be shown; more than this is a matter for `tribunal check`.
const CHECK_BUDGET: Duration = Duration::from_secs(60);

/// Explains.
pub(super) fn show(args: &ShowArgs) -> Result<Ending, Failure> {
    let name = args.name.as_str();
    if let Some(document) = describe::named(name).filter(|_| args.json) {
        return print_json(&document);
    }
    if let Some(target) = all().find(|target| target.name == name) {
        say(&target_text(target));
    } else if let Some(workload) =
        workloads::catalogue::all().find(|workload| workload.name == name)
    {
        say(&workload_text(workload));
    } else if let Some(text) = fault_text(name) {
        say(&text);
    } else if let Some(checker) = CHECKERS.iter().find(|checker| checker.name == name) {
        say(&format!("checker {}: decides whether {}", checker.name, checker.about));
    } else {
        return show_run(args);
    }
    Ok(Ending::Valid)
}

fn show_run(args: &ShowArgs) -> Result<Ending, Failure> {
    let Some(run) = RunDir::try_find(&args.store.store, &args.name)? else {
        let known = all()
            .map(|target| target.name)
            .chain(workloads::catalogue::all().map(|workload| workload.name))
            .chain(registry::names())
            .chain(CHECKERS.iter().map(|checker| checker.name));
        let list = "tribunal list targets|workloads|faults|checkers|runs";
        return Err(Failure::Usage(suggest::unknown("name", &args.name, known, list)));
    };
    let StoredRun { record, history, damage, judged, not_checked } =
        stored::load(&run, |_| Spend::time(CHECK_BUDGET))?;
    if args.json {
        return print_json(&describe::judged(&run, &record, &judged));
    }
    let mut text = record.describe(&run);
    for note in damage.into_iter().chain(not_checked) {
        let _ = writeln!(text, "\nNOTE: {note}");
    }
    let next = [("report", run.file("report.html").display().to_string())];
    let closing =
        screen::closing_of_run(&judged.verdict, &judged.judgements, &judged.stats, &history, &next);
    say(&format!("{text}\n{closing}"));
    Ok(Ending::Valid)
}

fn target_text(target: &Target) -> String {
    let mut text = format!("target {}: {}\n", target.name, target.about);
    for (interface, model) in target.claims {
        let _ = writeln!(text, "\nclaims {} {}", with_article(model), interface.name());
    }
    let names: Vec<&str> = that_fit(target).iter().map(|workload| workload.name).collect();
    let _ = writeln!(text, "\nworkloads (--workload NAME): {}", names.join(", "));
    if let Some(arguments) = target.breaks_claim {
        let _ = write!(
            text,
            "\nknown to violate its claim by design:\n  tribunal run {} {arguments}\n",
            target.name
        );
    }
    text.push_str("\noptions (--set NAME=VALUE):\n");
    for option in target.options {
        text.push_str(&option_text([option.name, option.takes, option.default, option.about]));
    }
    text.push_str("\nplanted bugs (--bug NAME):\n");
    for bug in target.bugs {
        let _ = write!(
            text,
            "\n  {}\n      {}\n      exposed by: tribunal run {} --bug {} {}\n      seen in: {}\n",
            bug.name, bug.about, target.name, bug.name, bug.exposed_by, bug.seen_in
        );
    }
    if let Some(run) = example_of(target.name) {
        let is_text = |line: &&str| !line.starts_with("```");
        let lines = run.trim_end().lines().filter(is_text).map(|line| format!("  {line}"));
        let lines: Vec<String> = lines.map(|line| line.trim_end().to_owned()).collect();
        let _ =
            write!(text, "\nexample violation (docs/design/systems.md):\n\n{}\n", lines.join("\n"));
    }
    text
}

/// The page that describes every bundled system.
const SYSTEMS: &str = include_str!("../../../docs/design/systems.md");

/// The run that breaks a system, and what it prints. A system that is not on the page has none.
fn example_of(name: &str) -> Option<&'static str> {
    let (_, section) = SYSTEMS.split_once(&format!("\n## {name}\n"))?;
    let section = section.split("\n## ").next()?;
    section.split_once("\n<!-- generated example -->\n\n").map(|(_, example)| example)
}

fn option_text([name, takes, default, about]: [&str; 4]) -> String {
    format!("\n  {name} = {takes} (default {default})\n      {about}\n")
}

fn workload_text(workload: &Workload) -> String {
    let mut text = format!(
        "workload {}: {}\n\nneeds the interface {}\noperations: {}\nchecked by: {}",
        workload.name,
        workload.about,
        workload.interface.name(),
        workload.functions.join(", "),
        workload.checkers.join(", ")
    );
    if !workload.options.is_empty() {
        text.push_str("\n\noptions (--set NAME=VALUE):\n");
    }
    for option in workload.options {
        text.push_str(&option_text([option.name, option.takes, option.default, option.about]));
    }
    text
}

fn fault_text(name: &str) -> Option<String> {
    let name = stored_name(name);
    let shown = display_name(name);
    let title =
        if shown == name { name.to_owned() } else { format!("{shown} (recorded as {name})") };
    let Some(fault) = registry::find(name) else {
        let group = nemesis::catalogue::GROUPS.iter().find(|group| group.name == name)?;
        let members: Vec<&str> = registry::members(name).map(|it| display_name(it.name)).collect();
        return Some(format!("faults {title}: {}\n\n{}", group.about, members.join("\n")));
    };
    let list = |words: &[&str]| if words.is_empty() { "-".to_owned() } else { words.join(", ") };
    Some(format!(
        "fault {title}: {}\n\nneeds: {} (at least {} nodes)\nincludes: {}\nobserved by: {}\n\
         undone by: {}\nfor your own system on: {}\nfor bundled systems on: {}",
        fault.about,
        list(&Vec::from_iter(fault.needs.iter().map(|need| need.name()))),
        fault.min_nodes,
        list(fault.includes),
        fault.observed_by,
        fault.undone_by,
        list(&harness_case::backends::supporting(fault, &[true])),
        list(&harness_case::backends::supporting(fault, &[false])),
    ))
}
