//! The house rules that a machine can check: the arrows between the rooms, no circles of imports
//! inside them, a purpose at the head of every file, and no clock or random-state map in pure
//! crates. What holds of the manual is in `tidy/pages.rs`, and what
//! holds of systems and workloads in `tidy/seam.rs`.
//!
//! No rule counts the lines of files and functions. A file has one job, and is split when it
//! outgrows it; no number can tell when that is.

#[path = "tidy/backends.rs"]
mod backends;
#[path = "tidy/circles.rs"]
mod circles;
#[path = "tidy/crates.rs"]
mod crates;
#[path = "tidy/pages.rs"]
mod pages;
#[path = "tidy/seam.rs"]
mod seam;
#[path = "tidy/skips.rs"]
mod skips;
#[path = "tidy/typed_facts.rs"]
mod typed_facts;

use circles::circles;
use crates::{ARROWS, crate_directories};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

// The parser of commands needs the version, which the library defines.
use tribunal as _;

const COLUMNS_MAX: usize = 100;

/// Crates, and folders of other crates, whose code sees neither clock nor random state.
const PURE: &[&str] = &[
    "checkers/src",
    "checkers/core/src",
    "checkers/linearizable/src",
    "checkers/transactions/src",
    "reports/src",
    "workloads/src",
    "nemesis/src/plan.rs",
    "targets/core/src/interfaces",
    "targets/core/src/replica_history.rs",
    "targets/systems/src",
    "targets/core/src/links",
    "targets/core/src/sim",
    "targets/core/src/node_clock.rs",
    "targets/core/src/protocol.rs",
    "targets/core/src/seed.rs",
    "harness/run/src/runner/scheduler.rs",
    "harness/run/src/runner/script.rs",
    "harness/search/src/shrink/ddmin.rs",
];

/// What pure code must not say, and what to say instead.
const BANNED_IN_PURE: &[(&str, &str)] = &[
    ("Instant::now", "take the time as an argument"),
    ("SystemTime", "take the time as an argument"),
    ("std::collections::HashMap", "rustc_hash::FxHashMap or BTreeMap"),
    ("std::collections::HashSet", "rustc_hash::FxHashSet or BTreeSet"),
    ("RandomState", "a fixed hasher"),
    ("thread_rng", "a named stream of the seed"),
    ("std::fs::", "leave files to the caller"),
    ("std::net::", "leave sockets to the caller"),
];

/// The only files with `unsafe` in them: the system-call modules.
const UNSAFE_ALLOWED: &[&str] = &["/sys.rs", "/sys/"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("a crate lies in the workspace").into()
}

fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    for entry in entries.filter_map(Result::ok) {
        let path = entry.path();
        if path.is_dir() && !path.ends_with("target") {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Every Rust file of the workspace, as (path below the root, text).
fn files() -> Vec<(String, String)> {
    let root = root();
    let mut paths = Vec::new();
    for (room, _) in ARROWS {
        sources(&root.join(room), &mut paths);
    }
    paths.sort();
    assert!(paths.len() > 20, "the sources were not found below {}", root.display());
    let name = |path: &Path| {
        path.strip_prefix(&root).expect("below the root").to_string_lossy().into_owned()
    };
    let text = |path: &Path| fs::read_to_string(path).expect("sources are UTF-8");
    paths.iter().map(|path| (name(path), text(path))).collect()
}

fn assert_none(complaints: &[String]) {
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn every_dependency_says_why_it_is_there() {
    let mut complaints = Vec::new();
    for room in &crate_directories() {
        let text = fs::read_to_string(root().join(room).join("Cargo.toml")).unwrap();
        let mut reasons: BTreeMap<&str, bool> = BTreeMap::new();
        let section = text.split("[dependencies]").nth(1).unwrap_or_default();
        let section = section.split("\n[").next().unwrap_or_default();
        let mut before = "";
        for line in section.lines() {
            if line.contains('=') && !line.starts_with('#') {
                let name = line.split(['=', '.']).next().unwrap_or_default().trim();
                reasons.insert(name, line.contains('#') || before.starts_with('#'));
            }
            before = line;
        }
        for (name, reason) in reasons {
            let own = ARROWS.iter().any(|(room, _)| name.split('-').next() == Some(room));
            let plain = ["rand_core", "serde", "thiserror"].contains(&name);
            if !reason && !own && !plain {
                complaints.push(format!("{room}/Cargo.toml: {name} has no reason beside it"));
            }
        }
    }
    assert_none(&complaints);
}

#[test]
fn files_say_their_purpose_in_lines_that_fit() {
    let mut complaints = Vec::new();
    for (name, text) in files() {
        if !text.starts_with("//!") {
            complaints.push(format!("{name}: does not open with its purpose (//!)"));
        }
        // Drawings keep their shape, and rustfmt breaks no string.
        let mut drawing = false;
        for (number, line) in text.lines().enumerate() {
            drawing ^= line.contains("// ```") || line.contains("//! ```");
            let columns = line.chars().count();
            if columns > COLUMNS_MAX && !drawing && !line.contains('"') {
                complaints.push(format!("{name}:{}: {columns} columns", number + 1));
            }
        }
    }
    assert_none(&complaints);
}

/// The compiler passes over a file that no `mod` names, and its tests with it.
#[test]
fn files_of_tests_that_share_a_program_are_named_by_it() {
    let files = files();
    let mut complaints = Vec::new();
    for (program, text) in files.iter().filter(|(name, _)| name.ends_with("/main.rs")) {
        let Some(folder) = program.strip_suffix("main.rs").filter(|at| at.contains("/tests/"))
        else {
            continue;
        };
        for (name, _) in &files {
            let Some(module) = name.strip_prefix(folder).and_then(|file| file.strip_suffix(".rs"))
            else {
                continue;
            };
            if module != "main"
                && !module.contains('/')
                && !text.contains(&format!("mod {module};"))
            {
                complaints.push(format!("{program} does not name {module}, which never runs"));
            }
        }
    }
    assert_none(&complaints);
}

/// The part of a file before its unit tests, without comments.
fn product_code(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.lines()
        .take_while(|line| line.trim() != "#[cfg(test)]")
        .enumerate()
        .filter(|(_, line)| !line.trim_start().starts_with("//"))
        .map(|(number, line)| (number + 1, line))
}

#[test]
fn pure_code_sees_no_clock_no_files_and_no_random_state() {
    let moved = PURE.iter().filter(|place| !root().join(place).exists());
    let mut complaints: Vec<String> = moved.map(|place| format!("{place} is gone")).collect();
    for (name, text) in files() {
        let pure = PURE.iter().any(|place| name.starts_with(place));
        if !pure || name.ends_with("tests.rs") {
            continue;
        }
        for (number, line) in product_code(&text) {
            for (banned, instead) in BANNED_IN_PURE {
                if line.contains(banned) {
                    complaints.push(format!("{name}:{number}: {banned}; {instead}"));
                }
            }
        }
    }
    assert_none(&complaints);
}

#[test]
fn unsafe_and_unwrap_keep_to_their_places() {
    let mut complaints = Vec::new();
    for (name, text) in files() {
        if !name.contains("/src/") {
            continue;
        }
        let system_calls = UNSAFE_ALLOWED.iter().any(|place| name.contains(place));
        for (number, line) in product_code(&text) {
            if !system_calls && line.contains("unsafe ") && !line.contains("\"unsafe ") {
                complaints.push(format!("{name}:{number}: unsafe outside a system-call module"));
            }
            let of_tests = name.ends_with("tests.rs") || name.contains("/tests/");
            if line.contains(".unwrap()") && !of_tests {
                complaints.push(format!("{name}:{number}: unwrap outside tests"));
            }
        }
    }
    assert_none(&complaints);
}

#[test]
fn product_code_is_what_stands_before_the_tests() {
    let commented = "// Instant::now\nlet x = Instant::now();\n#[cfg(test)]\nInstant::now()";
    let hits = product_code(commented).filter(|(_, line)| line.contains("Instant::now")).count();
    assert_eq!(hits, 1);
}

#[test]
fn the_parts_of_a_module_use_each_other_in_one_direction() {
    let files = files();
    let mut complaints = Vec::new();
    for room in crate_directories() {
        let sources = format!("{room}/src/");
        let of_room = files
            .iter()
            .filter_map(|(name, text)| Some((name.strip_prefix(&sources)?, text.as_str())));
        complaints.extend(circles(of_room).into_iter().map(|circle| format!("{room}: {circle}")));
    }
    assert_none(&complaints);
}

#[test]
fn a_circle_is_told_with_the_names_that_make_it() {
    let said = |files: &[(&str, &str)]| -> Vec<String> {
        circles(files.iter().copied()).into_iter().collect()
    };
    let plain = [
        ("lib.rs", "mod a; mod b;"),
        ("a.rs", "use crate::b::B; pub struct A;"),
        ("b.rs", "fn b(_: crate::a::A) {} struct B;"),
    ];
    assert_eq!(said(&plain), ["crate: a takes B from b; b takes A from a"]);

    // One step lies in a macro, one leads through a re-export, one begins inside of a part.
    let winding = [
        ("lib.rs", "mod a; mod b; mod c; pub use c::C;"),
        ("a.rs", "fn a() { println!(\"{}\", crate::b::X); }  pub fn go() {}"),
        ("b/mod.rs", "mod inner; pub const X: u8 = 1;"),
        ("b/inner.rs", "use crate::C;"),
        ("c.rs", "use super::a; pub struct C; fn c() { a::go() }"),
    ];
    assert_eq!(said(&winding), ["crate: a takes X from b; b takes C from c; c takes go from a"]);

    // A module and its inside know each other, and tests know whatever they test.
    let fine = [
        ("lib.rs", "mod a; mod b; mod c; mod d;"),
        ("a.rs", "mod inner; use inner::I; pub struct A;"),
        ("a/inner.rs", "use super::A; pub struct I;"),
        ("b.rs", "use crate::a::A; pub fn go() {} #[cfg(test)] mod tests { use crate::c::C; }"),
        ("c.rs", "use crate::b; #[cfg(test)] mod fixture; pub struct C; fn c() { b::go() }"),
        ("c/fixture.rs", "use crate::d::D;"),
        ("d.rs", "use crate::c::C; pub struct D;"),
    ];
    assert_eq!(said(&fine), [""; 0]);
}
