//! Faults at events, and damaged files: each finds its planted bug, and not in the correct store.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::clusters::fault_notes;
use crate::support::machine::{require_fuse, require_namespaces, require_python};
use crate::support::tribunal;
use std::fs;
use tempfile::TempDir;

const SERVER: &str = include_str!("../../../suites/crashes/store.py");
const SYSTEM: &str = include_str!("../../../suites/crashes/tribunal.toml");

/// A directory with the store of `suites/crashes`; nothing if it cannot run here.
pub(crate) fn crash_store(bug: &str) -> Option<TempDir> {
    (require_namespaces() && require_fuse() && require_python()).then_some(())?;
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("store.py"), SERVER).unwrap();
    let system = format!("{SYSTEM}[system.environment]\nBUG = '{bug}'\n");
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    Some(directory)
}

fn run(directory: &TempDir, steps: &str, compact_every: u32) -> (i32, String) {
    let (steps, setting) =
        (format!("wait 1s; {steps}; wait 1s; end"), format!("vary.compact-every={compact_every}"));
    // With many keys, later writes cannot hide all that were lost.
    let flags = ["--keys=200", "--rate=300", "--settle=100ms", "--time=5m", "--set", &setting];
    // A single node cannot catch up on a lost write.
    let run = ["run", "--check=converge-within=2s", "--scenario", &steps];
    tribunal(directory.path(), &[&run[..], &flags].concat())
}

#[test]
fn a_crash_at_a_file_operation_finds_a_window_of_microseconds() {
    for (bug, steps, compact_every) in [
        ("early-truncate", "before 2nd rename snapshot: hold 20ms then kill for 50ms", 100),
        ("unlink-first", "after unlink snap*: kill for 50ms", 50),
        ("counter-in-place", "after truncate compactions: kill for 50ms", 20),
        (
            "rewrite-in-recovery",
            "after 50th fsync: kill for 50ms; after truncate log while starting: kill for 50ms",
            9999,
        ),
    ] {
        let Some(directory) = crash_store(bug) else { return };
        let (code, text) = run(&directory, &format!("{steps}; wait 50ms; heal"), compact_every);
        assert_eq!(code, 1, "{bug}: {text}");
    }
}

#[test]
fn the_correct_store_survives_every_action_and_an_event_that_never_comes_is_unknown() {
    let Some(directory) = crash_store("none") else { return };
    let steps = [
        "meanwhile before unlink never: kill",
        "before rename snapshot: hold 20ms then power-off for 50ms",
        "after truncate log while starting: kill for 50ms; wait 50ms; heal",
        "before fsync log: fail for 100ms; wait 100ms; heal",
        "after write log: hold 200ms",
        "before write: hold 10ms then pause for 100ms; wait 100ms; heal",
        "after log \"never\" within 100ms or skip: kill",
    ];
    let (code, text) = run(&directory, &steps.join("; "), 20);
    assert!(code == 0 && text.contains("5 requested, 5 observed, 5 healed"), "{text}");
    let events = fs::read_to_string(directory.path().join("store/latest/events.json")).unwrap();
    assert!(events.contains("\"before fsync . while starting\""), "{events}");

    let (code, text) = run(&directory, "kill n1; heal; after unlink within 200ms: kill", 20);
    assert!(code == 2 && fault_notes(directory.path(), "skipped").len() == 1, "{text}");
    for steps in ["meanwhile after unlink: kill", "after unlink within 200ms or skip: kill"] {
        let (code, text) = run(&directory, steps, 20);
        assert!(code == 2 && text.contains("none of the scenario's"), "{text}");
    }
}

#[test]
fn a_failed_read_or_open_finds_a_recovery_that_takes_an_error_for_an_empty_log() {
    for (operation, ignored, expected) in
        [("read", "FileNotFoundError", 0), ("read", "OSError", 1), ("open", "OSError", 1)]
    {
        let Some(directory) = crash_store("none") else { return };
        fs::write(directory.path().join("store.py"), SERVER.replace("FileNotFoundError", ignored))
            .unwrap();
        let steps = format!(
            "meanwhile before {operation} log while starting: fail for 5s; \
             after 50th fsync: kill for 50ms; wait 5s; heal"
        );
        let (code, text) = run(&directory, &steps, 9999);
        assert!(code == expected && text.contains("2 observed"), "{operation} {ignored}: {text}");
    }
}

/// The store, which logs the file operations that fail in a rehearsal at each start.
pub(crate) fn rehearsing_server() -> String {
    let rehearsal = "\
for name, operation in [
    ('mkdir', lambda: os.mkdir('directory')),
    ('rmdir', lambda: os.rmdir('directory')),
    ('create', lambda: open('file', 'x').close()),
    ('open', lambda: open('file').close()),
    ('fallocate', lambda: os.posix_fallocate(os.open('other', os.O_CREAT | os.O_RDWR), 0, 1)),
    ('unlink', lambda: os.unlink('file')),
    ('cleanup', lambda: os.rmdir('directory')),
]:
    try:
        operation()
    except OSError as error:
        if error.errno == 5:
            print('failed:', name, file=sys.stderr, flush=True)
serve(Store(";
    SERVER.replace("serve(Store(", rehearsal)
}

/// Steps that fail one operation of that rehearsal after the other.
pub(crate) fn failed_rehearsals() -> String {
    let events =
        ["create directory", "unlink directory", "create file", "open file", "allocate other"];
    let steps = events.map(|event| {
        format!("kill n1 for 50ms; before {event} while starting: fail; wait 1s; heal")
    });
    steps.join("; ")
}

/// What those steps let the store log.
pub(crate) fn assert_rehearsals_failed(log: &str) {
    let failed = Vec::from_iter(log.lines().filter_map(|it| Some(it.split_once("failed: ")?.1)));
    assert_eq!(failed, ["mkdir", "rmdir", "create", "open", "fallocate"], "{log}");
}

#[test]
fn operations_that_store_no_data_can_fail_too() {
    let Some(directory) = crash_store("none") else { return };
    fs::write(directory.path().join("store.py"), rehearsing_server()).unwrap();
    let (code, text) = run(&directory, &failed_rehearsals(), 9999);
    assert_eq!(code, 0, "{text}");
    let log = directory.path().join("store/latest/nodes/n1/stderr.log");
    assert_rehearsals_failed(&fs::read_to_string(log).unwrap());
}

#[test]
fn a_step_waits_for_its_context_and_a_long_hold_is_a_fault_of_its_own() {
    let Some(directory) = crash_store("none") else { return };
    let steps = "meanwhile before 2nd fsync log since a restart: hold 600ms then fail for 100ms; \
                 wait 1s; kill n1; heal; before 200th fsync log: hold 1ms; heal";
    let (code, text) = run(&directory, steps, 9999);
    let faults = Vec::from_iter(
        fault_notes(directory.path(), "asked").into_iter().map(|it| it["fault"].clone()),
    );
    assert!(code == 0 && faults == ["kill", "hold", "fail", "hold"], "{faults:?}: {text}");
}

#[test]
fn a_kill_after_an_operation_leaves_the_files_as_that_operation_did() {
    let Some(directory) = crash_store("none") else { return };
    let probe = "open('probe', 'w').close()\nos.unlink('probe')\nserve(Store(";
    fs::write(directory.path().join("store.py"), SERVER.replace("serve(Store(", probe)).unwrap();
    let steps =
        "kill n1 for 50ms; after unlink probe while starting: kill for 50ms; wait 50ms; heal";
    let (code, text) = run(&directory, steps, 200);
    assert!(code == 0 && text.contains("2 observed"), "{text}");
}

#[test]
fn a_truncated_log_loses_writes_and_a_file_that_stops_the_start_is_restored() {
    let Some(directory) = crash_store("none") else { return };
    let (code, text) = run(
        &directory,
        "after 200th fsync: hold 1ms; truncate n1 in log; heal; truncate n1 in log; heal",
        9999,
    );
    assert!(code == 1 && text.contains("3 observed"), "{text}");
    let (code, text) =
        run(&directory, "before 2nd rename snapshot: hold 1ms; truncate n1 in snapshot; heal", 20);
    assert!(code == 0 && text.contains("2 observed, 2 healed"), "{text}");
}

#[test]
fn bundled_nodes_have_elections_and_connections_as_events() {
    if !require_namespaces() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let steps = "wait 1s; kill the leader; after election: pause for 100ms; \
                 meanwhile after connect 7000: isolate for 100ms; heal; wait 2s; end";
    let flags =
        ["run", "raft", "--nodes", "3", "--rate", "100", "--time", "5m", "--scenario", steps];
    let (code, text) = tribunal(directory.path(), &flags);
    let asked = fault_notes(directory.path(), "asked");
    let events: Vec<_> =
        asked.iter().filter_map(|it| it["seen"]["trigger"]["when"].as_str()).collect();
    assert!(code != 1 && events == ["after election", "after connect 7000"], "{events:?}\n{text}");
    let (code, text) = tribunal(directory.path(), &[&flags[..], &["--on", "sim"]].concat());
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_setting_without_values_or_without_a_use_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    for (from, to, set, hint) in [
        ("[200, 20]", "[]", "vary.compact-every=1", "expected a list"),
        ("{vary:compact-every}", "9", "vary.compact-every=1", "is never used"),
        ("{ip} {data}", "{ip} {vary:data}", "vary.compact-every=1", "has no values in [vary]"),
        ("", "", "vary.compact-evry=1", "compact-every"),
    ] {
        fs::write(directory.path().join("tribunal.toml"), SYSTEM.replacen(from, to, 1)).unwrap();
        let (code, text) = tribunal(directory.path(), &["run", "--dry-run", "--set", set]);
        assert!(code == 64 && text.contains(hint), "{text}");
    }
}

#[test]
fn stop_on_violation_ends_a_run_at_a_crash_but_not_at_a_stop_under_a_disk_fault() {
    let run_until_violation = |directory: &TempDir, steps: &str| {
        let flags = ["run", "--stop-on=violation", "--time=5m", "--set=vary.compact-every=20"];
        tribunal(directory.path(), &[&flags[..], &["--rate=300", "--scenario", steps]].concat())
    };
    let Some(directory) = crash_store("counter-in-place") else { return };
    let (code, text) = run_until_violation(&directory, "after truncate compactions: kill for 50ms");
    assert!(
        code == 1 && text.contains("at the first violation") && text.contains("n1 died"),
        "{text}"
    );

    let Some(directory) = crash_store("none") else { return };
    // The heal restarts a node that still runs, so the fault has to outlast the node's own exit.
    let steps = "wait 1s; before fsync log: fail for 5s; wait 5s; heal; wait 1s; end";
    let (code, text) = run_until_violation(&directory, steps);
    assert!(code == 0 && text.contains("1 stops under disk faults"), "{text}");
}

#[test]
fn a_recovery_that_outlasts_the_deadline_is_no_crash_while_it_uses_its_files() {
    let Some(directory) = crash_store("none") else { return };
    let script = "[ -e $2/started ] && for i in $(seq 120); do echo >$2/work; sleep 0.2; done\n\
                  touch $2/started; exec python3 -S store.py $@";
    fs::write(directory.path().join("slow.sh"), script).unwrap();
    let file = directory.path().join("tribunal.toml");
    let system = fs::read_to_string(&file).unwrap();
    fs::write(file, system.replace("python3 -S store.py", "sh slow.sh")).unwrap();
    let steps = "wait 1s; kill n1; heal; wait 1s; end";
    let flags = [
        "run",
        "--events",
        "--rate=50",
        "--time=5m",
        "--check=progress=false",
        "--scenario",
        steps,
    ];
    let (code, text) = tribunal(directory.path(), &flags);
    assert!(code == 0 && text.contains("1 requested, 1 observed, 1 healed"), "{text}");
}

#[test]
fn a_node_that_would_exit_some_time_after_an_error_while_starting_is_restarted() {
    let Some(directory) = crash_store("none") else { return };
    let script = "if ! echo >$2/probe; then sleep 2; exec timeout 2 python3 -S store.py $@; fi\n\
                  exec python3 -S store.py $@";
    fs::write(directory.path().join("late.sh"), script).unwrap();
    let file = directory.path().join("tribunal.toml");
    let system = fs::read_to_string(&file).unwrap();
    fs::write(file, system.replace("python3 -S store.py", "sh late.sh")).unwrap();
    let steps = "kill n1 for 50ms; before write probe while starting: fail for 100ms; wait 5s";
    let (code, text) = run(&directory, steps, 9999);
    assert!(code == 0 && text.contains("0 stops under disk faults"), "{text}");
}
