//! The seam between systems, workloads and everything else: a system or a workload is a folder and
//! a line of a table, and no other file names it.

use super::{assert_none, files, product_code, root};
use std::collections::BTreeSet;
use std::fs;
use targets_bundled::catalogue::TARGETS;
use workloads::catalogue::WORKLOADS;

const SYSTEMS: &str = "targets/systems/src/bundled";
const WORKLOADS_FOLDER: &str = "workloads/src/bundled";

/// A name as a Rust module has it.
fn module(name: &str) -> String {
    name.replace('-', "_")
}

/// The folders in a folder.
fn folders(place: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(root().join(place)).expect("the folder is there");
    let folders = entries.filter_map(Result::ok).filter(|entry| entry.path().is_dir());
    folders.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

/// Whether the code takes something out of this module: `raft::`, not `craft::`.
fn takes_from(line: &str, module: &str) -> bool {
    let path = format!("{module}::");
    let is_part = |before: char| before.is_alphanumeric() || before == '_';
    line.match_indices(&path).any(|(at, _)| !line[..at].ends_with(is_part))
}

#[test]
fn every_system_and_workload_is_one_folder_of_its_name() {
    let systems: BTreeSet<String> = TARGETS.iter().map(|target| module(target.name)).collect();
    assert_eq!(folders(SYSTEMS), systems);
    let workloads: BTreeSet<String> = WORKLOADS.iter().map(|work| module(work.name)).collect();
    assert_eq!(folders(WORKLOADS_FOLDER), workloads);
    let reserved = ["all", "auto"];
    assert!(WORKLOADS.iter().all(|workload| !reserved.contains(&workload.name)));
}

#[test]
fn a_table_has_one_line_for_each_folder() {
    for (place, macro_name) in [(SYSTEMS, "systems! {"), (WORKLOADS_FOLDER, "workloads! {")] {
        let text = fs::read_to_string(root().join(place).join("mod.rs")).expect("it is there");
        let table = text.split(macro_name).nth(1).expect("the file has the table");
        let lines = table.split('}').next().unwrap_or_default().lines().map(str::trim);
        let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
        let named: BTreeSet<String> = lines.iter().map(|line| (*line).to_owned()).collect();
        assert_eq!((lines.len(), named), (folders(place).len(), folders(place)), "{place}");
    }
}

#[test]
fn no_other_file_names_a_system_or_a_workload() {
    let mut complaints = Vec::new();
    for (file, text) in files() {
        if !file.contains("/src/") || file.ends_with("tests.rs") || file.starts_with("checkers/") {
            continue;
        }

        let mentions = |name| text.contains(name) || text.contains(&module(name));
        let targets: Vec<_> = TARGETS.iter().filter(|target| mentions(target.name)).collect();
        let workloads: Vec<_> = WORKLOADS.iter().filter(|work| mentions(work.name)).collect();
        for (number, line) in product_code(&text) {
            let mut complain = |kind, name| {
                complaints.push(format!("{file}:{number}: names the {kind} {name}"));
            };
            for target in &targets {
                let own = file.starts_with(&format!("{SYSTEMS}/{}/", module(target.name)));
                let says = line.contains(&format!("\"{}\"", target.name))
                    || takes_from(line, &module(target.name));
                if says && !own && !file.starts_with(SYSTEMS) {
                    complain("system", target.name);
                }
            }
            for workload in &workloads {
                // Most of their names are ordinary words, so a word alone proves nothing.
                let says = takes_from(line, &format!("bundled::{}", module(workload.name)))
                    || takes_from(line, &format!("workloads::{}", module(workload.name)))
                    || line.contains(&format!("workload(\"{}\")", workload.name));
                if says && !file.starts_with(WORKLOADS_FOLDER) {
                    complain("workload", workload.name);
                }
            }
        }
    }
    assert_none(&complaints);
}

#[test]
fn a_module_is_known_by_its_whole_name() {
    assert!(takes_from("use targets_bundled::bundled::raft::Raft;", "raft"));
    assert!(!takes_from("craft::x()", "raft") && !takes_from("a raft: wood", "raft"));
}
