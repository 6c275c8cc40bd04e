//! `tribunal list`: what there is, as a table or as JSON.

use super::print_json;
use crate::cli::{ListArgs, Listing};
use checkers::consistency::Consistency;
use checkers_transactions::lattice::{self, Model};
use harness_case::backends;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{listing, listing_within, say};
use harness_run::verdict::describe;
use harness_run::verdict::judge::CHECKERS;
use harness_store::RunDir;
use nemesis::catalogue::{GROUPS, Group};
use nemesis::registry::{self, FaultType, display_name};
use serde_json::{Map, Value, json};
use std::path::Path;
use targets_bundled::catalogue::{all, example};

const COMMON_GROUPS: [&str; 6] = ["partition", "kill", "pause", "clock", "power", "disk"];

/// Lists.
pub(super) fn list(args: &ListArgs) -> Result<Ending, Failure> {
    match args.what {
        Listing::Targets => {
            let typed = all().map(describe::target).collect();
            typed_table(args.json, ["target", "claims", "about"], &targets(), typed)
        }
        Listing::Workloads => {
            let typed = workloads::catalogue::all().map(describe::workload).collect();
            typed_table(args.json, ["workload", "needs", "about"], &workloads(), typed)
        }
        Listing::Faults => faults(args.json),
        Listing::Checkers => {
            let rows: Vec<_> =
                CHECKERS.iter().map(|c| [c.name.to_owned(), c.about.to_owned()]).collect();
            table(args.json, ["checker", "decides whether"], &rows)
        }
        Listing::Models => {
            let rows: Vec<[String; 2]> = harness_check::known_models()
                .map(|(name, about, how)| [name.to_owned(), format!("{about}{how}")])
                .collect();
            table(args.json, ["model", "about"], &rows)
        }
        Listing::Consistency => table(args.json, ["consistency", "of", "also"], &consistency()),
        Listing::Runs => runs(&args.store.store, args.json),
    }
}

fn consistency() -> Vec<[String; 3]> {
    let objects = [("linearizable", "an object"), ("invariant", "a workload")];
    let objects =
        objects.into_iter().chain(Consistency::ALL.iter().map(|(n, _)| (*n, "registers")));
    let mut rows: Vec<_> = objects.map(|(name, of)| [name, of, ""].map(str::to_owned)).collect();
    let deliveries = checkers::invariants::DeliveryClaim::names();
    rows.extend(deliveries.map(|name| [name, "queues and logs", ""].map(str::to_owned)));
    // Of the others no anomaly speaks, so nothing can be held against them.
    for model in Model::ALL.iter().filter(|model| lattice::is_judged(**model)) {
        let also = match model {
            Model::StrictSerializable => "strict-serializable, PL-SS",
            model if model.canonical() == model.name() => "",
            model => model.canonical(),
        };
        rows.push([model.name(), "transactions", also].map(str::to_owned));
    }
    rows
}

fn targets() -> Vec<[String; 3]> {
    let claims = |target: &targets_bundled::catalogue::Target| {
        let claim = |(interface, model): &(targets_bundled::catalogue::Interface, &str)| {
            format!("{model} {}", interface.name())
        };
        target.claims.iter().map(claim).collect::<Vec<_>>().join(", ")
    };
    all().map(|t| [t.name.to_owned(), claims(t), t.about.to_owned()]).collect()
}

/// A reader sees below the places what a fault needs there; a program gets a field for it.
fn faults(as_json: bool) -> Result<Ending, Failure> {
    let text = |words: Vec<&str>| words.join(", ");
    let fault = |f: &FaultType| {
        let (on, needs) =
            (text(backends::supporting(f, &[false, true])), text(backends::requirements(f)));
        [f.name, f.class, &on, &needs, f.about].map(str::to_owned)
    };
    let group = |g: &Group| [g.name, "(a group)", "", "", g.about].map(str::to_owned);
    let rows = registry::all().iter().map(fault).chain(GROUPS.iter().map(group));
    if as_json {
        let rows: Vec<_> = rows.collect();
        let typed = rows.iter().filter_map(|[name, ..]| describe::fault(name)).collect();
        return typed_table(true, ["fault", "in", "on", "needs", "about"], &rows, typed);
    }
    let rows: Vec<[String; 4]> = rows
        .map(|[name, class, mut places, takes, about]| {
            if !takes.is_empty() {
                places = format!("{places}\nneeds {takes}");
            }
            let shown = display_name(&name).to_owned();
            let alias = if shown == name { String::new() } else { format!(" Alias: {name}.") };
            [shown, display_name(&class).to_owned(), places, about + &alias]
        })
        .collect();
    let common = GROUPS.iter().filter(|group| COMMON_GROUPS.contains(&group.name));
    let common = Vec::from_iter(common.map(|it| [it.name, it.about].map(str::to_owned)));
    say("Most tests need only these groups, as in --faults partition,kill,power:");
    say(&listing(["group", "about"], &common));
    say("\nAll faults and groups:");
    say(&listing_within(["fault", "in", "on", "about"], &rows, 60));
    Ok(Ending::Valid)
}

fn workloads() -> Vec<[String; 3]> {
    workloads::catalogue::all()
        .map(|w| [w.name.to_owned(), w.interface.name().to_owned(), w.about.to_owned()])
        .collect()
}

fn runs(store: &Path, json: bool) -> Result<Ending, Failure> {
    let (mut rows, mut typed) = (Vec::new(), Vec::new());
    for run in RunDir::all(store) {
        // One unreadable record must not hide the others.
        let row = match run.record() {
            Ok(record) => {
                typed.push(describe::run(&run, &record));
                let verdict = record.verdict.unwrap_or_else(|| "unfinished".to_owned());
                let bug = record.facts.bug.map_or(String::new(), |bug| format!(" +{bug}"));
                let what = format!("{}{bug}: {}", record.facts.target, record.facts.workload);
                [run.name(), verdict, what, record.facts.seed.to_string()]
            }
            Err(failure) => {
                typed.push(json!({ "kind": "run", "name": run.name() }));
                [run.name(), "unreadable".into(), failure.to_string(), "-".into()]
            }
        };
        rows.push(row);
    }
    if rows.is_empty() {
        return Err(Failure::Nothing(format!(
            "no stored runs in {}\nto create one: tribunal run {}",
            store.display(),
            example().name
        )));
    }
    typed_table(json, ["run", "verdict", "what", "seed"], &rows, typed)
}

fn table<const N: usize>(
    as_json: bool,
    headings: [&str; N],
    rows: &[[String; N]],
) -> Result<Ending, Failure> {
    typed_table(as_json, headings, rows, vec![json!({}); rows.len()])
}

/// As JSON a row has its cells as they stand in the table, and below `details` the same with types.
fn typed_table<const N: usize>(
    as_json: bool,
    headings: [&str; N],
    rows: &[[String; N]],
    details: Vec<Value>,
) -> Result<Ending, Failure> {
    if as_json {
        let objects = rows.iter().zip(details).map(|(row, details)| {
            let cells = headings.iter().zip(row);
            let mut object: Map<String, Value> =
                cells.map(|(name, cell)| ((*name).to_owned(), json!(cell))).collect();
            if details != json!({}) {
                object.insert("details".to_owned(), details);
            }
            object
        });
        return print_json(&json!(objects.collect::<Vec<_>>()));
    }
    say(&listing(headings, rows));
    Ok(Ending::Valid)
}
