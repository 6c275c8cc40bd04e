//! Probes for what several end-to-end tests need of the machine. Each returns whether the test can
//! go on.

use super::tribunal;
use std::fs::OpenOptions;
use test_support::prerequisite::{Prerequisite, require, require_command, why_command_fails};

pub(crate) fn require_namespaces() -> bool {
    let (code, text) = tribunal(&std::env::temp_dir(), &["doctor"]);
    let refusal = text.lines().find(|line| line.contains("REFUSED"));
    let why_missing = match (code, refusal) {
        (0, _) => None,
        (2, Some(refusal)) => Some(refusal.to_owned()),
        _ => panic!("`tribunal doctor` ended with {code}: {text}"),
    };
    require(Prerequisite::Namespaces, why_missing)
}

pub(crate) fn require_fuse() -> bool {
    let device = OpenOptions::new().read(true).write(true).open("/dev/fuse");
    require(Prerequisite::Fuse, device.err().map(|error| format!("/dev/fuse: {error}")))
}

pub(crate) fn require_clocks() -> bool {
    require(Prerequisite::Clocks, targets_linux::clock::missing())
}

pub(crate) fn require_root() -> bool {
    let is_root = nix::unistd::geteuid().is_root();
    require(Prerequisite::Root, (!is_root).then(|| "the tests do not run as root".to_owned()))
}

pub(crate) fn require_python() -> bool {
    require_command(Prerequisite::Python, &["python3", "--version"])
}

/// The servers in `tests/own` all listen on one port, so each needs a network namespace.
pub(crate) fn require_python_servers() -> bool {
    require_python() && require_namespaces()
}

pub(crate) fn require_compose() -> bool {
    let plugin = why_command_fails(&["docker", "compose", "version"]);
    let neither = plugin.and_then(|_| why_command_fails(&["docker-compose", "version"]));
    require(Prerequisite::Compose, neither)
}
