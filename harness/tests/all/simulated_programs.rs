//! An unmodified threaded program in the simulator: exact replay, findings, and what is refused.

#![cfg(target_arch = "x86_64")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::machine::require_python_servers;
use crate::your_system::{SERVERS, said, tribunal};
use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// A directory with the node, unless this machine cannot run it.
pub(crate) fn describe(defect: &str) -> Option<TempDir> {
    let directory = require_python_servers().then(|| tempfile::tempdir().unwrap())?;
    fs::copy(format!("{SERVERS}/threaded.py"), directory.path().join("threaded.py")).unwrap();
    let system = format!(
        "[system]\nname = 'store'\nspeaks = 'maelstrom'\n\
         start = 'python3 threaded.py {defect} {{data}}'\n[test]\non = 'sim'\nrate = 20\n"
    );
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    Some(directory)
}

pub(crate) fn expect(directory: &TempDir, command: &str, code: i32, text: &str) {
    let output = tribunal(directory.path(), &Vec::from_iter(command.split(' ')));
    assert_eq!(output.status.code(), Some(code), "{command}: {}", said(&output));
    assert!(said(&output).contains(text), "{command}: {}", said(&output));
}

pub(crate) fn scenario(directory: &TempDir, steps: &str, code: i32, text: &str) {
    let flags = ["run", "--time", "1m", "--stop-on", "violation", "--scenario", steps];
    let output = tribunal(directory.path(), &flags);
    assert_eq!(output.status.code(), Some(code), "{steps}: {}", said(&output));
    assert!(said(&output).contains(text), "{steps}: {}", said(&output));
}

pub(crate) fn stored(directory: &TempDir, file: &str) -> String {
    fs::read_to_string(directory.path().join("store/latest").join(file)).unwrap()
}

#[test]
fn a_seed_repeats_the_history_and_the_logs_under_faults() {
    let Some(directory) = describe("none") else { return };
    let run = |seed: u32| {
        let faults = "partition-node,kill-one,pause-one,clock-step";
        expect(&directory, &format!("run --seed {seed} --time 10s --faults {faults}"), 0, "VALID");
        ["history.jsonl", "nodes/n1/stderr.log", "nodes/n3/stderr.log"]
            .map(|it| stored(&directory, it))
    };
    let first = run(1);
    assert!(first[1].lines().count() > 20 && first[1].starts_with("2030-01-01T"), "{}", first[1]);
    assert_eq!(run(1), first);
    assert_ne!(run(2)[1], first[1]);
}

#[test]
fn a_hunt_finds_a_stale_read_that_replays_and_shrinks_until_the_program_is_fixed() {
    let Some(directory) = describe("stale") else { return };
    let hunt = "hunt --on sim --seeds 60 --faults partition --stop-on violation";
    expect(&directory, hunt, 1, "tribunal replay");
    // With this seed, the pause can be removed only if the partition keeps its time.
    let file = directory.path().join("tribunal.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap() + "seed = 219824456\n").unwrap();
    let steps = "wait 2s; pause n1 for 50ms; heal; wait 1s; isolate n2; wait 40s";
    scenario(&directory, steps, 1, "is repeatable");
    assert!(stored(&directory, "trace.txt").contains("read_ok"));
    expect(&directory, "shrink latest --runs 100", 1, "1 fault; a replay was identical");
    let hunts = fs::read_dir(directory.path().join("store/hunts")).unwrap().flatten();
    let shrink = hunts.map(|it| it.path()).find(|it| it.to_string_lossy().contains("/shrink-"));
    let kept = fs::read_dir(shrink.unwrap().join("runs")).unwrap().next().unwrap().unwrap().path();
    let record = |store| harness_store::RunDir::find(store, "latest").unwrap().record().unwrap();
    let store = directory.path().join("store");
    assert_eq!(record(&kept).facts.seed, record(&store).facts.seed);
    assert!(record(&kept).operations.unwrap().len() <= 10);
    expect(
        &directory,
        &format!("replay {}/latest --store again", kept.display()),
        1,
        "is identical",
    );

    let program = directory.path().join("threaded.py");
    let fixed = fs::read_to_string(&program).unwrap().replace("== \"stale\"", "== \"fixed\"");
    fs::write(&program, fixed).unwrap();
    let output = said(&tribunal(directory.path(), &["replay", "latest"]));
    assert!(output.contains("changed: ") && output.contains("threaded.py"), "{output}");
    assert!(!output.contains("INVALID"), "{output}");
}

#[test]
fn a_power_failure_takes_back_unsynced_writes_also_to_a_mapping() {
    for (defect, verb, code, text) in [
        ("none", "power-off", 0, "VALID"),
        ("maps", "power-off", 0, "VALID"),
        ("unsynced", "restart", 0, "VALID"),
        ("maps-unsynced", "kill", 0, "VALID"),
        ("unsynced", "power-off", 1, "is repeatable"),
        ("maps-unsynced", "power-off", 1, "is repeatable"),
    ] {
        let Some(directory) = describe(defect) else { return };
        // The third node is n0 in messages.
        let steps = format!("wait 3s; {verb} n3; heal; ").repeat(6) + "wait 2s; end";
        scenario(&directory, &steps, code, text);
    }
}

#[test]
fn a_kill_at_a_file_event_shows_an_early_acknowledgement() {
    let steps = "wait 2s; before write: hold 20ms then kill; heal; ".repeat(12) + "wait 2s; end";
    for (defect, code, text) in [("none", 0, "VALID"), ("early-ack", 1, "is repeatable")] {
        let Some(directory) = describe(defect) else { return };
        scenario(&directory, &steps, code, text);
    }
}

#[test]
fn try_notices_a_program_that_reads_the_real_time() {
    let Some(directory) = describe("leaks") else { return };
    expect(&directory, "try", 2, "NOT DETERMINISTIC: the runs differ at line");
}

#[test]
fn a_crash_is_a_repeatable_violation_with_its_log() {
    for (defect, cause) in [("crashes", "out of order"), ("babbles", "invalid message: hello")] {
        let Some(directory) = describe(defect) else { return };
        expect(&directory, "run --time 1s --faults none --settle 100ms", 1, "is repeatable");
        assert!(stored(&directory, "verdict.json").contains(cause), "{defect}");
    }
}

#[test]
fn what_cannot_be_simulated_is_named_and_is_no_verdict() {
    for (defect, cause) in
        [("listens", "a network socket"), ("spins", "spin loop"), ("mute", "answer `init`")]
    {
        let Some(directory) = describe(defect) else { return };
        expect(&directory, "run", 10, cause);
    }
}

#[test]
fn kill_9_leaves_no_process_even_in_a_spin_loop() {
    let Some(directory) = describe("spins") else { return };
    let path = directory.path().canonicalize().unwrap();
    let has_processes = || {
        let mut processes = fs::read_dir("/proc").unwrap().flatten();
        processes.any(|it| fs::read_link(it.path().join("cwd")).is_ok_and(|cwd| cwd == path))
    };
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.arg("run").current_dir(&path).env_remove("TRIBUNAL_STORE");
    let mut run = command.stdout(Stdio::null()).spawn().unwrap();
    let history = || fs::read_to_string(path.join("store/latest/history.jsonl"));
    let wait_until = |condition: &dyn Fn() -> bool| {
        let mut tries = (0..1200).inspect(|_| std::thread::sleep(Duration::from_millis(50)));
        assert!(tries.any(|_| condition()));
    };
    wait_until(&|| history().is_ok());
    std::thread::sleep(Duration::from_secs(2));
    run.kill().unwrap();
    run.wait().unwrap();
    wait_until(&|| !has_processes());
}

#[test]
fn a_request_that_a_node_passes_on_is_answered_here_and_on_real_nodes() {
    let Some(directory) = describe("proxies") else { return };
    for on in ["sim", "local"] {
        let flags = "--time 3s --faults none --op-timeout 20s --settle 100ms";
        expect(&directory, &format!("run --on {on} {flags}"), 0, "VALID");
        assert!(!stored(&directory, "history.jsonl").contains("\"timeout\""), "{on}");
    }
}

#[test]
fn lossy_links_do_not_duplicate_messages() {
    let Some(directory) = describe("none") else { return };
    let faults = "--faults lossy-all --fault-interval 100ms --fault-length 3s";
    expect(&directory, &format!("run --seed 1 --time 6s --rate 100 {faults}"), 0, "VALID");
}
