//! `--mark-values` on the store of `suites/crashes`, with real and simulated nodes.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::{require_fuse, require_python_servers};
use crate::support::{tribunal, words};
use std::fs;
use tempfile::TempDir;

const SERVER: &str = include_str!("../../../suites/crashes/store.py");
const SYSTEM: &str = include_str!("../../../suites/crashes/tribunal.toml");

fn store_with(bug: &str) -> Option<TempDir> {
    (require_python_servers() && require_fuse()).then_some(())?;
    let directory = tempfile::tempdir().unwrap();
    let system =
        format!("{}[system.environment]\nBUG = '{bug}'\n", SYSTEM.replace("200, 20", "20, 30"));
    fs::write(directory.path().join("store.py"), SERVER).unwrap();
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    Some(directory)
}

/// The output of a run in each environment, on one line.
fn outputs(directory: &TempDir, flags: &[&str], expected: i32) -> impl Iterator<Item = String> {
    let environments = ["local"].into_iter().chain(cfg!(target_arch = "x86_64").then_some("sim"));
    environments.map(move |on| {
        let common = words("run --mark-values --rate 100 --settle 100ms --op-timeout 10s --on");
        let (code, text) = tribunal(directory.path(), &[&common[..], &[on], flags].concat());
        assert_eq!(code, expected, "{on}: {text}");
        Vec::from_iter(text.split_whitespace()).join(" ")
    })
}

#[test]
fn a_run_that_passes_counts_its_synced_writes_and_keeps_no_data() {
    let Some(directory) = store_with("none") else { return };
    for text in outputs(&directory, &words("--faults none --time 2s"), 0) {
        assert!(text.contains("writes on 1 node") && !text.contains("on no node"), "{text}");
        assert!(!directory.path().join("store/latest/nodes/n1/data").exists());
    }
}

#[test]
fn a_run_that_loses_a_write_shows_the_truncation_and_keeps_the_data() {
    let Some(directory) = store_with("early-truncate") else { return };
    let flags = ["--keys=200", "--scenario", "before rename snapshot: kill; heal; wait 300ms; end"];
    let phrase = "n1 truncated log, and was killed while it was seen only in snapshot.new";
    for text in outputs(&directory, &flags, 1) {
        let run = directory.path().join("store/latest");
        let page = fs::read_to_string(run.join("report.html")).unwrap();
        assert!(text.contains(phrase) && page.contains(phrase), "{text}");
        let paths = fs::read(run.join("value-paths.json")).unwrap();
        let moments = &serde_json::from_slice::<serde_json::Value>(&paths).unwrap()["weak_moments"];
        // A compaction after the restart overwrites the last copy, which is weaker still.
        let weakest = moments.as_array().unwrap().iter().find(|it| it["path"] != "snapshot.new");
        assert_eq!(weakest.unwrap()["path"], "log", "{moments}");
        assert!(page.contains("arrived from a client") && page.contains("nearby I/O"));
        assert!(run.join("nodes/n1/data/log").exists());
    }
}

#[test]
fn a_run_of_crash_states_shows_the_path_in_the_state_that_has_failed() {
    let Some(directory) = store_with("unlink-first") else { return };
    // With this seed, the simulated unlink has the very time of the power failure.
    let flags = words("--keys 40 --time 3s --crash-states 300 --seed 64471205");
    for text in outputs(&directory, &flags, 1) {
        assert!(
            text.contains(
                "n1 unlinked snapshot, and lost power while it was seen only in snapshot.new"
            ),
            "{text}"
        );
    }
}

#[test]
fn a_store_of_32_bit_integers_is_not_blamed_for_the_markers() {
    let Some(directory) = store_with("none") else { return };
    let server = SERVER.replace("put(key, value,", "put(key, str(int(value) % 2**31),");
    fs::write(directory.path().join("store.py"), server).unwrap();
    let after_fault = ["--scenario", "pause n1 for 0.1s; wait 2s; end"];
    let flags = [&words("--faults none --time 2s")[..], &after_fault];
    for text in flags.into_iter().flat_map(|it| outputs(&directory, it, 2)) {
        assert!(text.contains("run it without --mark-values"), "{text}");
        assert_eq!(tribunal(directory.path(), &["check", "latest"]).0, 2);
    }
}

#[test]
fn a_run_with_a_secret_keeps_the_data_that_lacks_it() {
    let Some(directory) = store_with("early-truncate'\nTOKEN = '{env:CARGO_MANIFEST_DIR}") else {
        return;
    };
    let flags = ["--keys=200", "--scenario", "before rename snapshot: kill; heal; end"];
    for text in outputs(&directory, &flags, 1) {
        assert!(text.contains("data kept") && !text.contains("withheld"), "{text}");
        assert!(directory.path().join("store/latest/nodes/n1/data/log").exists());
    }
}

#[test]
fn a_hunt_repeats_its_finding_with_markers() {
    let Some(directory) = store_with("early-truncate") else { return };
    let (code, text) = tribunal(directory.path(), &words("hunt --strategy crash-states --time 2m"));
    let path = text.lines().find(|it| it.starts_with("  path "));
    assert!(code == 1 && path.is_some_and(|it| it.contains("n1 truncated log")), "{text}");
}
