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
#[path = "tidy/pages.rs"]
mod pages;
#[path = "tidy/seam.rs"]
mod seam;
#[path = "tidy/skips.rs"]
mod skips;

use circles::circles;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

const COLUMNS_MAX: usize = 100;

/// The only arrows that are allowed.
const ARROWS: &[(&str, &[&str])] = &[
    ("checkers", &[]),
    ("reports", &["checkers"]),
    ("targets", &["checkers"]),
    ("nemesis", &["targets"]),
    ("workloads", &["checkers", "targets"]),
    ("harness", &["checkers", "reports", "targets", "nemesis", "workloads"]),
];

/// Crates, and folders of other crates, whose code sees neither clock nor random state.
const PURE: &[&str] = &[
    "checkers/src",
    "reports/src",
    "workloads/src",
    "nemesis/src/plan.rs",
    "targets/src/core/interfaces",
    "targets/src/core/parts",
    "targets/src/systems",
    "targets/src/core/links",
    "targets/src/environments/sim",
    "targets/src/core/node_clock.rs",
    "targets/src/core/protocol.rs",
    "targets/src/core/seed.rs",
    "harness/src/run/runner/scheduler.rs",
    "harness/src/run/runner/script.rs",
    "harness/src/search/shrink/ddmin.rs",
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
fn rooms_depend_on_one_another_only_along_the_arrows() {
    let mut complaints = Vec::new();
    let mut rooms: Vec<&str> = ARROWS.iter().map(|(room, _)| *room).collect();
    rooms.push("tribunal"); // the package in harness/
    for (room, allowed) in ARROWS {
        let text = fs::read_to_string(root().join(room).join("Cargo.toml")).unwrap();
        let manifest: toml::Table = text.parse().unwrap();
        for table in ["dependencies", "dev-dependencies", "build-dependencies"] {
            let Some(table) = manifest.get(table).and_then(toml::Value::as_table) else { continue };
            for name in table.keys().filter(|name| rooms.contains(&name.as_str())) {
                if !allowed.contains(&name.as_str()) {
                    complaints.push(format!("{room} must not depend on {name}"));
                }
            }
            let pure = ["checkers", "reports", "workloads"].contains(room);
            if pure && table.contains_key("tokio") {
                complaints.push(format!("{room} is pure and must not see tokio"));
            }
        }
    }
    assert_none(&complaints);
}

#[test]
fn every_dependency_says_why_it_is_there() {
    let mut complaints = Vec::new();
    for (room, _) in ARROWS {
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
            let own = ARROWS.iter().any(|(room, _)| *room == name);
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

/// An unoptimised crate also slows the crates that reuse its copies of generic code.
#[test]
fn installed_builds_optimise_every_crate_for_speed() {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).expect("the workspace has one");
    let manifest: toml::Table = manifest.parse().expect("cargo reads it");
    let profiles = &manifest["profile"];
    assert_eq!(profiles["release"]["opt-level"].as_integer(), Some(3));
    assert_eq!(profiles["dist"]["inherits"].as_str(), Some("release"));
    assert!(profiles["dist"].get("opt-level").is_none());
    assert!(profiles.get("bench").is_none(), "benchmarks measure the release profile");
    for profile in ["release", "dist"] {
        assert!(profiles[profile].get("package").is_none(), "{profile} has per-crate overrides");
    }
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
    for (room, _) in ARROWS {
        let sources = format!("{room}/src/");
        let of_room = files
            .iter()
            .filter_map(|(name, text)| Some((name.strip_prefix(&sources)?, text.as_str())));
        // In the harness, adapters use every module, so that importing one makes a cycle.
        let of_room = of_room.filter(|it| *room == "harness" || !it.0.starts_with("compat/"));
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
