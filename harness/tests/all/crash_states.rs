//! Each planted bug is found under the first disk model that allows it, and not before.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::events::crash_store;
use crate::support::machine::require_root;
use crate::support::tribunal;
use crate::your_system::said;
use serde_json::Value;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

const LOAD: &str = "--rate=100 --clients=3 --mix=1,2,1 --settle=0s --op-timeout=20s";

/// A directory with `disk_store.py` in this mode; nothing if it cannot run here.
fn disk_store(mode: &str) -> Option<TempDir> {
    let directory = crash_store("none")?;
    let file = directory.path().join("tribunal.toml");
    fs::write(directory.path().join("store.py"), include_str!("../own/disk_store.py")).unwrap();
    fs::write(
        &file,
        fs::read_to_string(&file).unwrap().replace("[200, 20]", &format!("['{mode}']")),
    )
    .unwrap();
    Some(directory)
}

fn run(directory: &TempDir, flags: &str, scenario: Option<&str>) -> (i32, String) {
    let scenario = scenario.into_iter().flat_map(|steps| ["--scenario", steps]);
    tribunal(
        directory.path(),
        &Vec::from_iter(["run"].into_iter().chain(flags.split(' ')).chain(scenario)),
    )
}

#[test]
fn a_bug_is_found_under_the_first_model_that_allows_it() {
    for (mode, safe, model, said) in [
        ("two-blocks", None, "ext4", "lost  write table"),
        ("msync-elsewhere", None, "ext4", "unsynced updates are lost"),
        ("empty-header", None, "ext4", "no header"),
        ("two-sectors", Some("ext4"), "posix", "torn between two sectors"),
        ("rename-unsynced", Some("ext4"), "posix", "before"),
        ("one-sector", Some("posix"), "bytes", "torn inside a sector"),
    ] {
        let Some(directory) = disk_store(mode) else { return };
        let explore = |model, states| {
            run(
                &directory,
                &format!(
                    "--on=sim --time=600ms {LOAD} --disk-model={model} --crash-states={states}"
                ),
                None,
            )
        };
        if let Some((code, text)) = safe.map(|model| explore(model, 15)) {
            assert!(code == 0 && text.contains("15 of"), "{mode}: {text}");
        }
        let (code, text) = explore(model, 500);
        assert!(
            code == 1 && text.contains(said) && text.contains("a replay was identical"),
            "{mode}: {text}"
        );
        assert!(text.contains(&format!("(--disk-model {model})")), "{mode}: {text}");
    }
}

#[test]
fn both_disks_honor_each_kind_of_sync_for_its_range_only() {
    for (mode, expected) in [
        ("rename", 0),
        ("msync", 0),
        ("msync-elsewhere", 1),
        ("msync-written", 0),
        ("msync-written-elsewhere", 1),
        ("dsync", 0),
        ("dsync-elsewhere", 1),
    ] {
        for on in ["--on=sim --time=400ms", "--on=local --time=3s"] {
            let Some(directory) = disk_store(mode) else { return };
            let (code, text) = run(
                &directory,
                &format!("{LOAD} {on} --disk-model=posix --crash-states={}", 15 + 500 * expected),
                None,
            );
            assert!(
                code == expected && text.contains("known crash states tried under"),
                "{mode} {on}: {text}"
            );
            assert_eq!(directory.path().join("store/latest/crash-images").exists(), expected == 1);
        }
    }
}

#[test]
fn neither_a_run_nor_a_hunt_passes_if_the_range_of_msync_is_hidden() {
    for (mode, command, expected) in [
        ("msync-written-elsewhere", "run --time=3s", 2),
        ("msync-written-elsewhere", "hunt --seeds=1 --strategy=crash-states --", 2),
        ("rename", "run --time=3s", 0),
    ] {
        let Some(directory) = disk_store(mode).filter(|_| require_root()) else { return };
        // Without CAP_SYS_PTRACE, nobody may inspect a process that is not dumpable.
        let server = directory.path().join("store.py");
        let hide =
            "import ctypes; PR_SET_DUMPABLE = 4; ctypes.CDLL(None).prctl(PR_SET_DUMPABLE, 0)";
        fs::write(&server, format!("{hide}\n{}", fs::read_to_string(&server).unwrap())).unwrap();
        let output = Command::new("setpriv")
            .args(["--bounding-set=-sys_ptrace", env!("CARGO_BIN_EXE_tribunal")])
            .args(format!("{command} {LOAD} --crash-states=5").split(' '))
            .current_dir(&directory)
            .env_remove("TRIBUNAL_STORE")
            .output()
            .unwrap();
        let text = said(&output);
        assert_eq!(output.status.code(), Some(expected), "{mode}, {command}: {text}");
        assert_eq!(text.contains("allow ptrace"), expected == 2, "{text}");
        if command.starts_with("run") {
            let (code, again) = tribunal(directory.path(), &["check", "latest"]);
            assert_eq!(
                (code, text.contains("UNKNOWN: ")),
                (expected, expected == 2),
                "{text}{again}"
            );
        }
    }
}

#[test]
fn the_first_start_is_crashed_also_in_a_cluster_but_not_in_an_initialization_step() {
    for on in ["--on=sim --time=600ms", "--on=local --time=3s"] {
        let Some(directory) = disk_store("empty-header") else { return };
        let flags = format!("{on} {LOAD} --crash-states=25");
        // The nodes do not replicate, so only one is asked.
        let cluster =
            "--nodes=2 --ask=weighted:1,0 --check=durability=false --check=convergence=false";
        let (code, text) = run(&directory, &format!("{flags} {cluster}"), None);
        assert!(
            code == 1 && text.contains("before its first response") && text.contains("no header"),
            "{text}"
        );

        let (code, text) = run(&directory, &format!("{flags} --check=first-start=false"), None);
        assert_eq!(code, 0, "{text}");

        let file = directory.path().join("tribunal.toml");
        fs::write(
            &file,
            fs::read_to_string(&file).unwrap().replace("python3 -S store.py", "sh start"),
        )
        .unwrap();
        let script =
            "[ -e $2/header ] || (echo v1 >$2/header; sync $2/header); exec python3 -S store.py $@";
        fs::write(directory.path().join("start"), script).unwrap();
        let (code, text) = run(&directory, &flags, None);
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
fn a_second_crash_finds_the_bugs_of_a_recovery() {
    for (bug, said) in
        [("rewrite-in-recovery", "during its recovery"), ("torn-tail", "2 requested")]
    {
        let Some(directory) = crash_store(bug) else { return };
        let (code, text) =
            run(&directory, &format!("--on=sim --time=600ms {LOAD} --crash-states=500"), None);
        assert!(code == 1 && text.contains(said), "{bug}: {text}");
        assert_eq!(tribunal(directory.path(), &["check", "latest"]).0, 1, "{bug}");
    }
}

#[test]
fn a_node_that_starts_but_never_serves_fails_and_lets_a_hunt_wait_for_that() {
    let Some(directory) = disk_store("rename-wedge") else { return };
    let checks = "--check=recover-within=3s --check=first-start=false";
    let (code, text) =
        run(&directory, &format!("--time=2s {LOAD} --crash-states=500 {checks}"), None);
    assert!(
        code == 1 && text.contains("served reads before") && text.contains("lost power"),
        "{text}"
    );
    assert!(directory.path().join("store/latest/recovery-stalled").exists());
}

#[test]
fn a_step_states_its_survivors_and_a_failed_sync_drops_its_pages() {
    for (mode, action, expected) in [
        ("two-blocks", "power-off", 0),
        ("two-blocks", "power-off keeping all but 1", 1),
        ("one-sector", "fail", 0),
        // The retry succeeds, and the node is killed at the next write.
        ("retry", "fail for 1m; before write: hold 200ms then kill", 1),
    ] {
        for on in ["sim", "local"] {
            let Some(directory) = disk_store(mode) else { return };
            let steps = format!("before 20th fsync table: {action} for 50ms; end");
            let flags = format!(
                "--on={on} --time=3m --rate=100 --clients=1 --settle=0s --op-timeout=20s --stop-on=violation"
            );
            let (code, text) = run(&directory, &flags, Some(&steps));
            assert_eq!(code, expected, "{mode} {action} {on}: {text}");
            let has_image = directory.path().join("store/latest/crash-images/n1-1/table").exists();
            assert_eq!(
                [has_image, text.contains("1 lost  write table")],
                [expected == 1; 2],
                "{text}"
            );
        }
    }
}

#[test]
fn a_kill_leaves_no_write_back_error_for_the_next_process() {
    let Some(directory) = disk_store("msync") else { return };
    let steps =
        "meanwhile before write table: kill for 50ms; before 20th fsync table: kill; heal; end";
    let (code, text) = run(&directory, &format!("--time=3m {LOAD}"), Some(steps));
    assert!(code == 0 && text.contains("faults: 1 requested"), "{text}");
}

#[test]
fn a_hunt_without_hints_explains_its_finding_and_keeps_the_image() {
    let Some(directory) = disk_store("two-blocks") else { return };
    // The store has a second bug: after a failed fsync, it serves data that is not durable.
    let faults = "--faults=default,-disk-errors";
    let words = ["hunt", faults, "--threads=1", "--stop-on=violation", "--json", "--progress=none"];
    let (code, text) = tribunal(directory.path(), &words);
    assert_eq!(code, 1, "{text}");
    // A torn power failure among many other faults may have come first, and has no explanation.
    fs::remove_dir_all(directory.path().join("store")).unwrap();
    let words = [&words[..], &["--strategy=crash-states,-power-failures"]].concat();
    let (code, text) = tribunal(directory.path(), &words);
    assert_eq!(code, 1, "{text}");
    let hunt =
        fs::read_dir(directory.path().join("store/hunts")).unwrap().next().unwrap().unwrap().path();
    let journal: Value =
        serde_json::from_slice(&fs::read(hunt.join("findings.json")).unwrap()).unwrap();
    let (finding, page) =
        (&journal["findings"][0], fs::read_to_string(hunt.join("index.html")).unwrap());
    assert!(finding["faults"].as_u64().unwrap() <= 2, "{finding}");
    assert!(
        page.contains("known crash states tried") && page.contains("lost  write table"),
        "{page}"
    );
    let run = hunt.join(finding["run"].as_str().unwrap());
    assert!(fs::read_to_string(run.join("report.html")).unwrap().contains("this can happen if"));
    let image = fs::read(run.join("crash-images/n1/table")).unwrap();
    assert!(image.chunks(8192).any(|slot| slot[..4096] != slot[4096..]));
}

#[test]
fn settings_that_cannot_work_are_refused() {
    let Some(directory) = disk_store("rename") else { return };
    for (flags, scenario, said) in [
        ("--disk-model=xfs", None, "expected ext4, posix or bytes"),
        ("raft --crash-states=9", None, "needs a system file"),
        ("--crash-states=9 --faults=kill", None, "without faults"),
        ("--on=sim", Some("power-off n1 keeping some for 1s"), "expected nothing, everything"),
        ("--on=sim", Some("power-off n1 keeping 1[0..512]"), "needs --disk-model posix"),
        ("raft --on=sim", Some("power-off n1 keeping 1"), "has no files"),
    ] {
        let (code, text) = run(&directory, flags, scenario);
        assert!(code == 64 && text.contains(said), "{flags}: {text}");
    }
}
