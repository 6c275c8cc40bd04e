//! The seam between environments and everything else: only backends and the adapters for released
//! interfaces tell Docker and SSH from the others.

use super::{assert_none, files, product_code};

/// Where code may know the environments apart.
const MAY_KNOW: &[&str] =
    &["harness/case/src/backends/", "targets/remote/docker/src/", "targets/remote/ssh/src/"];

/// What code says when it branches on an environment, or asks the released table of places.
const BRANCHES: &[&str] = &[
    "Fabric::Containers",
    "Fabric::Services",
    "Fabric::Hosts",
    "\"docker\"",
    "\"ssh\"",
    "\"ssh:",
    "\"k8s",
    "services.hosts",
    "Prepared::for_us",
    "nemesis::places",
];

#[test]
fn only_backends_branch_on_an_environment() {
    let mut complaints = Vec::new();
    for (file, text) in files() {
        let may_know = MAY_KNOW.iter().any(|at| file.starts_with(at));
        if !file.contains("/src/") || file.ends_with("tests.rs") || may_know {
            continue;
        }
        for (number, line) in product_code(&text) {
            let found = BRANCHES.iter().filter(|branch| line.contains(*branch));
            complaints
                .extend(found.map(|branch| format!("{file}:{number}: {branch}; ask the backend")));
        }
    }
    assert_none(&complaints);
}

/// These find a system by its name, which a user's description may share with a bundled one.
#[test]
fn the_program_does_not_find_systems_through_the_released_registry() {
    let lookups = [
        "Request::new(",
        "request::target(",
        "system_file::provide(",
        "Case::stored(",
        "from_words(",
    ];
    let mut complaints = Vec::new();
    for (file, text) in files() {
        if !(file.starts_with("harness/") && file.contains("/src/")) || file.ends_with("tests.rs") {
            continue;
        }
        for (number, line) in product_code(&text) {
            let found = lookups.into_iter().filter(|call| line.contains(call));
            complaints.extend(found.map(|call| format!("{file}:{number}: {call}; use CaseDraft")));
        }
    }
    assert_none(&complaints);
}
