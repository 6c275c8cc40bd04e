//! What a dry run checks of a Compose project, and what a temporary project leaves behind.

use super::{docker, require_compose, require_docker};
use crate::support::tribunal;
use std::fs;
use std::path::Path;
use std::process::Command;

fn describe(directory: &Path, node: &str, service: &str) {
    let system = format!(
        "[system]\nname = 'kv'\ncompose = 'compose.yml'\nservices = ['{node}']\n[client]\nredis = 'redis://{{ip}}'\n"
    );
    fs::write(directory.join("tribunal.toml"), system).expect("a file");
    fs::write(directory.join("compose.yml"), format!("services:\n  db: {{ {service} }}\n"))
        .expect("a file");
}

#[test]
fn a_dry_run_refuses_a_project_that_a_run_would_refuse() {
    if !(require_docker() && require_compose()) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    for (node, service, expected, reason) in [
        ("db", "image: absent, profiles: [test]", 0, "a private copy"),
        ("bd", "image: absent", 64, "unknown service"),
        ("db-2", "image: absent", 10, "replica count"),
        ("db", "imgae: absent", 10, "config` failed"),
    ] {
        describe(directory.path(), node, service);
        let (code, text) = tribunal(directory.path(), &["run", "--dry-run", "--faults", "kill"]);
        assert!(code == expected && text.contains(reason), "{node}, {service}: {code}: {text}");
    }
}

#[test]
fn a_dry_run_that_cannot_check_the_project_has_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    describe(directory.path(), "db", "image: absent");
    for (flag, expected) in [(None, 0), (Some("--deny-warnings"), 2)] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.args(["run", "--dry-run", "--faults", "kill"]).args(flag).current_dir(&directory);
        command.env("PATH", directory.path());
        command.env("DOCKER_HOST", format!("unix://{}/absent.sock", directory.path().display()));
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}

#[test]
fn an_image_is_removed_with_its_temporary_project() {
    if !(require_docker() && require_compose()) {
        return;
    }
    let (directory, name) =
        (tempfile::tempdir().unwrap(), format!("tribunal-test-built-{}", std::process::id()));
    fs::write(directory.path().join("Dockerfile"), format!("FROM scratch\nLABEL {name}=1\n"))
        .unwrap();
    for image in [String::new(), format!(", image: {name}")] {
        describe(directory.path(), "db", &format!("build: ., command: /absent{image}"));
        let (code, text) = tribunal(directory.path(), &["run", "--faults", "none"]);
        let filter = format!("--filter=label={name}");
        let left = docker(&["images", "--format={{.Repository}}", &filter]).unwrap();
        for id in docker(&["images", "-q", &filter]).unwrap().split_whitespace() {
            docker(&["rmi", id]);
        }
        // The image was built, and only the start of its container failed.
        assert!(code == 10 && text.contains("the service db could not be started"), "{text}");
        // Layers without a tag are the build cache.
        assert_eq!(left.replace("<none>", "").trim(), "");
    }
}
