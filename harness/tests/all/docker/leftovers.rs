//! What one run leaves in the Docker engine. Other tests and users share the engine, so a volume or
//! network counts only if it is new and a container of this run used it.

use super::{docker, label_of};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The names in a listing of the engine.
fn names(arguments: &[&str]) -> BTreeSet<String> {
    let listing = docker(arguments).expect("the engine answers");
    listing.split([',', ' ', '\n']).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

fn volumes_and_networks() -> BTreeSet<String> {
    let list = |kind| names(&[kind, "ls", "--format", "{{.Name}}"]);
    ["volume", "network"].into_iter().flat_map(list).collect()
}

/// The containers with this label, and those of these volumes and networks that still exist.
fn leftovers(label: &str, created: &BTreeSet<String>) -> BTreeSet<String> {
    let containers = names(&["ps", "-a", "--filter", label, "--format", "{{.Names}}"]);
    &containers | &(&volumes_and_networks() & created)
}

/// Runs the program. Returns its exit code, its output and what it left behind, which is `None` if
/// no container of the run was ever seen.
pub(super) fn run_and_list_leftovers(
    folder: &Path,
    arguments: &[&str],
) -> (i32, String, Option<BTreeSet<String>>) {
    let before = volumes_and_networks();
    let log = folder.join("output.txt");
    let output = File::create(&log).expect("it can be written");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(arguments).current_dir(folder).stdin(Stdio::null());
    command.stdout(output.try_clone().expect("a second descriptor")).stderr(output);
    let mut run = command.spawn().expect("the program starts");
    let (mut label, mut used) = (None, BTreeSet::new());
    while run.try_wait().expect("it is our child").is_none() {
        label = label.or_else(|| Some(format!("label={}", label_of(run.id())?)));
        if let Some(label) = &label {
            let format = "{{.Mounts}} {{.Networks}}";
            used.extend(names(&["ps", "-a", "--no-trunc", "--filter", label, "--format", format]));
        }
        std::thread::sleep(Duration::from_millis(500));
    }
    let code = run.wait().expect("it has ended").code().expect("it exits by itself");
    let created = &used - &before;
    // The engine removes a container a moment after its process has ended.
    let left = label.map(|label| {
        for _ in 0..120 {
            if leftovers(&label, &created).is_empty() {
                break;
            }
            std::thread::sleep(Duration::from_millis(500));
        }
        leftovers(&label, &created)
    });
    (code, fs::read_to_string(log).expect("the output is text"), left)
}
