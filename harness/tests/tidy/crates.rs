//! Which crate may depend on which, and which ones an installed build may leave unoptimized.

use super::{assert_none, files, root};
use std::fs;

/// The top-level directories, and the others whose crates each may use.
pub(super) const ARROWS: &[(&str, &[&str])] = &[
    ("checkers", &[]),
    ("reports", &["checkers"]),
    ("targets", &["checkers"]),
    ("nemesis", &["targets"]),
    ("workloads", &["checkers", "targets"]),
    ("harness", &["checkers", "reports", "targets", "nemesis", "workloads"]),
];

/// The inner crates, each with those that it builds on. It may also use what they build on.
const LAYERS: &[(&str, &[&str])] = &[
    ("checkers-core", &[]),
    ("checkers-linearizable", &["checkers-core"]),
    ("checkers-transactions", &["checkers-core"]),
    ("targets-core", &["checkers-core"]),
    ("targets-bundled", &["targets-core"]),
    ("targets-code", &[]),
    ("targets-linux", &["targets-code", "targets-core"]),
    ("targets-virtual-time", &["targets-linux"]),
    ("targets-docker", &["targets-linux"]),
    ("targets-ssh", &["targets-linux"]),
    ("targets-kubernetes", &["targets-ssh"]),
    ("targets-clients", &["targets-virtual-time"]),
    ("targets-system-file", &["targets-clients", "targets-docker", "targets-kubernetes"]),
    ("harness-config", &[]),
    ("harness-store", &["harness-config"]),
    ("harness-case", &["harness-store"]),
    ("harness-run", &["harness-case"]),
    ("harness-search", &["harness-run"]),
    ("harness-check", &["harness-run"]),
    ("harness-commands", &["harness-check", "harness-search"]),
];

/// Our crates whose code runs once or waits. Checkers, simulators, clients, and the paths of
/// packets and disks never belong here. Nor does `harness-store`, since the record of a long run
/// has megabytes.
const COLD: &[&str] = &[
    "harness-case",
    "harness-commands",
    "harness-config",
    "targets-docker",
    "targets-system-file",
    "targets-kubernetes",
];

/// The directory of every crate, below the root.
pub(super) fn crate_directories() -> Vec<String> {
    files().iter().filter_map(|it| it.0.strip_suffix("/src/lib.rs")).map(str::to_owned).collect()
}

fn manifest(directory: &str) -> toml::Table {
    let text = fs::read_to_string(root().join(directory).join("Cargo.toml"));
    text.expect("a crate has a manifest").parse().expect("cargo reads it")
}

/// The row of [`ARROWS`] that a package belongs to, if it is one of ours.
fn arrows_of(package: &str) -> Option<&'static (&'static str, &'static [&'static str])> {
    let prefix = if package == "tribunal" { "harness" } else { package.split('-').next()? };
    ARROWS.iter().find(|it| it.0 == prefix)
}

fn builds_on(package: &str, other: &str) -> bool {
    let mut below = LAYERS.iter().filter(|it| it.0 == package).flat_map(|it| it.1);
    below.any(|it| *it == other || builds_on(it, other))
}

fn may_depend_on(package: &str, dependency: &str) -> bool {
    let (directory, allowed) = arrows_of(package).expect("a crate is named after its directory");
    let Some((other, _)) = arrows_of(dependency) else {
        let is_pure = ["checkers", "reports", "workloads"].contains(directory);
        return !(is_pure && dependency == "tokio");
    };
    let is_public = !package.contains('-');
    allowed.contains(other) || builds_on(package, dependency) || is_public && other == directory
}

#[test]
fn crates_depend_on_one_another_only_along_the_arrows() {
    let mut complaints = Vec::new();
    let mut directories = crate_directories();
    directories.retain(|it| it != "test-support");
    assert_eq!(directories.len(), ARROWS.len() + LAYERS.len(), "each crate has a row");
    for manifest in directories.iter().map(|it| manifest(it)) {
        let package = manifest["package"]["name"].as_str().unwrap();
        let shipped = manifest.get("dependencies");
        assert!(
            shipped.is_none_or(|it| it.get("test-support").is_none()),
            "{package} would ship it"
        );
        let tables = ["dependencies", "dev-dependencies", "build-dependencies"];
        for (name, entry) in tables.iter().filter_map(|it| manifest.get(*it)?.as_table()).flatten()
        {
            let dependency = entry.get("package").and_then(toml::Value::as_str).unwrap_or(name);
            if !may_depend_on(package, dependency) {
                complaints.push(format!("{package} must not depend on {dependency}"));
            }
        }
    }
    assert_none(&complaints);
}

#[test]
fn a_dependency_against_the_arrows_is_refused() {
    for (package, dependency) in [
        ("targets-bundled", "targets-linux"),
        ("targets-core", "targets"),
        ("harness-run", "harness-search"),
        ("nemesis", "checkers-core"),
        ("nemesis", "tribunal"),
        ("checkers-core", "tokio"),
    ] {
        assert!(!may_depend_on(package, dependency), "{package} -> {dependency}");
    }
}

#[test]
fn installed_builds_optimize_all_but_the_cold_crates() {
    let profiles = &manifest(".")["profile"];
    assert_eq!(profiles["release"]["opt-level"].as_integer(), Some(3));
    assert_eq!(profiles["dist"]["inherits"].as_str(), Some("release"));
    assert!(profiles["dist"].get("opt-level").is_none());
    assert!(profiles.get("bench").is_none(), "benchmarks measure the release profile");
    for package in profiles["release"]["package"].as_table().unwrap().keys() {
        let is_named_dependency = arrows_of(package).is_none() && package != "*";
        assert!(is_named_dependency || COLD.contains(&package.as_str()), "{package} is not cold");
        let shipped = profiles["dist"]["package"].get(package).map(|it| &it["opt-level"]);
        assert_eq!(shipped, Some(&3.into()), "{package} in the profile dist");
    }
}
