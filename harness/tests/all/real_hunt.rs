//! Hunts, shrinking and merging on real nodes.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::events::crash_store;
use crate::support::{tribunal, words};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

fn journal(directory: &Path) -> Value {
    serde_json::from_slice(&fs::read(directory.join("findings.json")).unwrap_or_default())
        .unwrap_or_default()
}

fn within_two_minutes(is_so: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !is_so() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(50));
    }
    is_so()
}

/// Whether a process has this directory in its command line or as its working directory.
fn is_used(directory: &Path) -> bool {
    let uses = |process: fs::DirEntry| {
        let words = fs::read_to_string(process.path().join("cmdline")).unwrap_or_default();
        words.contains(directory.to_str().unwrap())
            || fs::read_link(process.path().join("cwd")).is_ok_and(|it| it.starts_with(directory))
    };
    fs::read_dir("/proc").unwrap().flatten().any(uses)
}

#[test]
fn a_hunt_finds_a_planted_bug_without_a_hint_and_merges_with_a_missing_shard() {
    let Some(directory) = crash_store("early-ack") else { return };
    // Parallel cases could each fail with their own symptom before the hunt has stopped.
    let hunt = "hunt --seed 5 --shard 1/2 --threads 1 --stop-on violation";
    let (code, text) = tribunal(directory.path(), &words(hunt));
    assert!(code == 1 && text.contains("1 finding"), "{text}");
    let (code, text) = tribunal(directory.path(), &words("merge store --out all"));
    assert!(code == 1 && text.contains("missing: 2/2"), "{text}");
    let merged = directory.path().join("all");
    let run = journal(&merged)["findings"][0]["run"].as_str().unwrap().to_owned();
    assert!(
        merged.join(&run).join("report.html").exists() && merged.join("finding-1.txt").exists()
    );
    assert!(fs::read_to_string(merged.join("index.html")).unwrap().contains(&run));

    let hunt = directory.path().join("store/hunts/crashes-real-5-shard-1-of-2");
    let run = journal(&hunt)["findings"][0]["run"].as_str().unwrap().to_owned();
    let fresh = "hunt --seed 5 --shard 1/2 --fresh --time 1ms";
    assert!(tribunal(directory.path(), &words(fresh)).1.contains("before-1"));
    assert!(hunt.join("before-1").join(run).join("history.jsonl").exists());
    assert!(!hunt.join("finding-1.txt").exists());
    let scenario = fs::read_to_string(hunt.join("before-1/finding-1.txt")).unwrap();
    assert!(scenario.contains("/before-1/finding-1.txt"), "{scenario}");
}

#[test]
fn a_real_run_shrinks_to_a_scenario_that_fails_again() {
    let Some(directory) = crash_store("rewrite-in-recovery") else { return };
    let steps = "wait 1s; pause n1 for 50ms; wait 300ms; kill n1 for 50ms; \
                 after truncate log while starting: kill for 50ms; wait 50ms; heal; \
                 wait 500ms; pause n1 for 50ms; wait 1s; end";
    let flags = words(
        "run --keys 200 --rate 200 --clients 2 --settle 100ms --check converge-within=1s \
         --set vary.compact-every=9999 --scenario",
    );
    assert_eq!(tribunal(directory.path(), &[&flags[..], &[steps]].concat()).0, 1);
    // Timing decides the order of the minimizer's twelve guesses, so the budget covers them all.
    let (code, text) = tribunal(directory.path(), &["shrink", "--runs", "16"]);
    assert!(code == 1 && text.contains("while starting") && !text.contains("pause"), "{text}");
    let command = text.split_once("verify  tribunal ").unwrap().1.lines().next().unwrap();
    let (code, text) = tribunal(directory.path(), &words(command));
    assert_eq!(code, 1, "{text}");
}

#[test]
fn a_bug_that_only_needs_time_is_not_attributed_to_a_fault() {
    let Some(directory) = crash_store("none") else { return };
    let file = directory.path().join("store.py");
    let server = fs::read_to_string(&file).unwrap().replace(
        "OK\", store.values[key])",
        "OK\", '999999' if time.monotonic() > BREAKS_AT else store.values[key])",
    );
    fs::write(file, format!("import time\nBREAKS_AT = time.monotonic() + 7\n{server}")).unwrap();
    let flags = words("run --rate 50 --clients 2 --settle 100ms --stop-on violation --scenario");
    let steps = "wait 1s; pause n1 for 2s; wait 20s; end";
    assert_eq!(tribunal(directory.path(), &[&flags[..], &[steps]].concat()).0, 1);
    let (code, text) = tribunal(directory.path(), &["shrink", "--runs", "4"]);
    assert!(code == 1 && text.contains("wait") && !text.contains("pause"), "{text}");
}

#[test]
fn kill_9_leaves_no_process_and_the_resumed_hunt_of_a_correct_store_keeps_no_valid_run() {
    let Some(directory) = crash_store("none") else { return };
    let (path, flags) = (directory.path(), "hunt --seeds 4 --threads 2 --run-time 3s --rate 200");
    let hunt = path.join("store/hunts/crashes-real-7");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(words(&format!("{flags} --seed 7"))).current_dir(path).stdout(Stdio::null());
    let mut child = command.spawn().unwrap();
    let has_begun = within_two_minutes(|| journal(&hunt)["position"].as_u64() > Some(0));
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(has_begun && within_two_minutes(|| !is_used(path)));

    let (code, text) = tribunal(path, &words(&format!("{flags} --resume --clients 3")));
    assert!(code == 64 && text.contains("different flags"), "{text}");
    let (code, text) = tribunal(path, &words(&format!("{flags} --resume")));
    assert!(
        code == 0 && text.contains("nothing found") && text.contains("fault points tried"),
        "{text}"
    );
    // The exceptions are examples of inconclusive cases and of new traces.
    let journal = journal(&hunt);
    let traces = journal["suspicious_lines"]["new"].as_object().unwrap().values();
    let kept = journal["examples"].as_object().unwrap().values().chain(traces.map(|it| &it["run"]));
    let kept = std::collections::BTreeSet::from_iter(kept.map(|run| run.as_str().unwrap()));
    assert_eq!(fs::read_dir(hunt.join("runs")).unwrap().count(), kept.len());
}

#[test]
fn a_system_that_never_starts_ends_the_hunt_and_a_hunt_without_cases_does_not_pass() {
    let Some(directory) = crash_store("no-such-bug") else { return };
    let (code, text) = tribunal(directory.path(), &["hunt"]);
    assert!(code == 10 && text.contains("BUG is one of"), "{text}");
    let (code, text) = tribunal(directory.path(), &words("hunt --faults kil"));
    assert!(code == 64 && text.contains("kill"), "{text}");

    let Some(directory) = crash_store("none") else { return };
    let suite =
        "[[test]]\nname = 'short'\ntarget = 'tribunal.toml'\nhunt = '1s'\nexpect = 'unknown'\n";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let (code, text) = tribunal(directory.path(), &words("suite suite.toml"));
    let index = fs::read_to_string(directory.path().join("suite-results/index.html")).unwrap();
    assert!(code == 0 && index.contains("/hunts/crashes-real-"), "{text}");
}

#[test]
fn a_hunt_does_not_pass_if_a_requested_fault_never_took_effect() {
    let Some(directory) = crash_store("none") else { return };
    // The first case is a plan of pauses alone.
    let hunt = "hunt --seeds 1 --run-time 3s --rate 200 \
                --faults kill,power,pause,clock,disk-full,disk-slow";
    let (code, text) = tribunal(directory.path(), &words(hunt));
    assert!(code == 2 && text.contains("never took effect"), "{text}");
}

/// Registers in memory, whose values `limit` changes or refuses.
fn store_with_limit(limit: &str, tables: &str) -> Option<tempfile::TempDir> {
    let directory = crash_store("none")?;
    let node = format!(
        "import json, sys\nvalues = {{}}\nfor op in map(json.loads, sys.stdin):\n    \
         answer, value = {{'id': op['id'], 'type': 'ok'}}, op.get('value')\n    \
         if op['f'] == 'read':\n        answer['value'] = values.get(op['key'])\n    \
         elif len(str(value)) > 4096:\n        {limit}\n    \
         else:\n        values[op['key']] = value\n    \
         print(json.dumps(answer), flush=True)\n"
    );
    let system = "[system]\nname = 'limited'\nnodes = 1\nstart = 'python3 node.py'\n\
                  [client]\nstdio = true\nfunctions = ['read', 'write']\n";
    fs::write(directory.path().join("node.py"), node).unwrap();
    fs::write(directory.path().join("tribunal.toml"), [system, tables].concat()).unwrap();
    Some(directory)
}

#[test]
fn a_large_value_may_be_refused_but_must_not_be_damaged_or_end_the_node() {
    // A failure that no repetition has is a finding too.
    let shared = tempfile::tempdir().unwrap();
    let marker = shared.path().join("has-exited");
    let exits_once = format!(
        "import os; os.path.exists({marker:?}) or (os.mkdir({marker:?}), sys.exit(3)); \
         values[op['key']] = value"
    );
    for (limit, expected_code, phrase) in [
        ("answer['type'] = 'fail'", 0, "values of 16384 bytes"),
        ("values[op['key']] = value[:4096]", 1, "Unreadable value"),
        ("pass", 1, "INVALID"),
        ("sys.exit(3)", 1, "exit code 3"),
        (exits_once.as_str(), 1, "exit code 3"),
    ] {
        let Some(directory) = store_with_limit(limit, "") else { return };
        let hunt = "hunt --cases 2 --run-time 2s --faults slow-all --stop-on violation \
                    --check converge-within=1s";
        let (code, text) = tribunal(directory.path(), &words(hunt));
        assert!(code == expected_code && text.contains(phrase), "{limit}: {text}");
    }
}

#[test]
fn the_lines_that_a_node_logs_before_its_exit_are_no_fault_points() {
    for (then, is_event) in [("values[op['key']] = value", true), ("sys.exit(3)", false)] {
        let limit = format!("print('a large value', file=sys.stderr, flush=True); {then}");
        let Some(directory) = store_with_limit(&limit, "") else { return };
        let hunt = "hunt --cases 1 --run-time 1s --value-size 5000 --faults kill --store store \
                    --stop-on violation --check converge-within=1s";
        let (_, text) = tribunal(directory.path(), &words(hunt));
        let mut hunts = fs::read_dir(directory.path().join("store/hunts")).unwrap();
        let journal = journal(&hunts.next().unwrap().unwrap().path());
        let events = journal["coverage"]["events"].as_object().unwrap();
        assert_eq!(events.contains_key("after log \"a large value\""), is_event, "{text}");
    }
}

#[test]
fn a_fault_whose_command_always_fails_is_named_with_its_error() {
    let fault = "[faults.compact]\nrun = \"sh -c 'echo no such tool >&2; exit 3'\"\n";
    let Some(directory) = store_with_limit("answer['type'] = 'fail'", fault) else { return };
    // The first five cases measure the system and look for events.
    let hunt = "hunt --cases 8 --run-time 2s --faults slow-all,compact";
    let (code, text) = tribunal(directory.path(), &words(hunt));
    let error = "compact never succeeded: exit code 3 on n1: no such tool";
    assert!(code == 2 && text.contains(error), "{text}");
}

#[test]
fn the_warnings_of_a_hunt_are_merged_and_can_be_denied() {
    let Some(directory) = crash_store("none") else { return };
    let hunt = "hunt --seeds 1 --run-time 1s --faults none --seed 1";
    assert_eq!(tribunal(directory.path(), &words(hunt)).0, 0);
    assert_eq!(tribunal(directory.path(), &words("merge store --out a --deny-warnings")).0, 0);
    let hunt = directory.path().join("store/hunts/crashes-real-1");
    let mut stored = journal(&hunt);
    let cost = &stored["costs"]["search"];
    assert!(cost["runs"] == 1 && cost["wall_ms"].as_u64() > Some(1000), "{cost}");
    assert!(
        ["own_cpu_ms", "children_cpu_ms"].iter().all(|it| cost[it].as_u64() > Some(0)),
        "{cost}"
    );
    stored["warnings"] = ["no <disks>"].as_slice().into();
    fs::write(hunt.join("findings.json"), stored.to_string()).unwrap();
    let (code, text) = tribunal(directory.path(), &words("merge store --out b --deny-warnings"));
    assert!(code == 2 && text.contains("WARNING: no <disks>"), "{text}");
    let page = fs::read_to_string(directory.path().join("b/index.html")).unwrap();
    assert!(page.contains("Warning:") && !page.contains("<disks>"));
}

#[test]
fn a_case_without_a_result_keeps_its_run() {
    let Some(directory) = crash_store("none") else { return };
    let file = directory.path().join("tribunal.toml");
    let system = fs::read_to_string(&file).unwrap();
    fs::write(file, system.replace("ok = [200]", "ok = [299]")).unwrap();
    let hunt = "hunt --seeds 1 --run-time 1s --faults none --seed 1 -- --check all=false";
    let (code, text) = tribunal(directory.path(), &words(hunt));
    let hunt = directory.path().join("store/hunts/crashes-real-1");
    let examples = journal(&hunt)["examples"].take();
    let run = examples.as_object().unwrap().values().next().unwrap().as_str().unwrap();
    assert!(code == 2 && hunt.join(run).join("report.html").exists(), "{text}");
    assert!(fs::read_to_string(hunt.join("index.html")).unwrap().contains(run));
}

#[test]
fn a_resumed_hunt_does_not_repeat_the_finished_runs_of_its_calibration() {
    let Some(directory) = crash_store("none") else { return };
    let (path, flags) = (directory.path(), "hunt --seeds 1 --run-time 3s --faults kill");
    let hunt = path.join("store/hunts/crashes-real-7");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(words(&format!("{flags} --seed 7"))).current_dir(path).stdout(Stdio::null());
    let mut child = command.spawn().unwrap();
    let has_begun = within_two_minutes(|| journal(&hunt)["calibration_runs"].is_object());
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(has_begun && within_two_minutes(|| !is_used(path)));

    let (_, text) = tribunal(path, &words(&format!("{flags} --resume")));
    assert_eq!(journal(&hunt)["calibration_cases"], 2, "{text}");
    assert!(journal(&hunt)["calibration_runs"].is_null());
}

#[test]
fn a_resumed_hunt_repeats_a_case_that_was_killed_during_an_outage() {
    resume_after_kill_during_outage(true, 1, "interrupted after an outage");
}

#[test]
fn a_resumed_hunt_is_unknown_if_an_interrupted_outage_does_not_recur() {
    resume_after_kill_during_outage(false, 2, "its repetition did not reproduce");
}

fn resume_after_kill_during_outage(recurs: bool, expected_code: i32, phrase: &str) {
    let Some(directory) = crash_store("none") else { return };
    let path = directory.path();
    // Once restarted, the store accepts connections and never answers.
    let hang = "import os, selectors, sys, time
mark = sys.argv[2] + '/started'
def hang(*_):
    time.sleep(15)
    open('HERE/down', 'w').close()
    time.sleep(1000)
if os.path.exists(mark) and not os.path.exists('HERE/cured'):
    selectors.DefaultSelector.select = hang
open(mark, 'w').close()
";
    let server = fs::read_to_string(path.join("store.py")).unwrap();
    let hang = hang.replace("HERE", &path.to_string_lossy());
    fs::write(path.join("store.py"), hang + &server).unwrap();
    let flags = "hunt --faults kill --stop-on violation --check recover-within=30s";
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    let mut child = command.args(words(flags)).current_dir(path).spawn().unwrap();
    let is_down = within_two_minutes(|| path.join("down").exists());
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(is_down && within_two_minutes(|| !is_used(path)));

    if !recurs {
        fs::write(path.join("cured"), "").unwrap();
    }
    let (code, text) = tribunal(path, &words(&format!("{flags} --resume --time 30s")));
    assert!(code == expected_code && text.contains(phrase), "{text}");
    if !recurs {
        let run = text.split_whitespace().find(|word| word.starts_with("runs/")).expect(&text);
        let mut hunts = fs::read_dir(path.join("store/hunts")).unwrap().flatten();
        assert!(hunts.any(|hunt| hunt.path().join(run).is_dir()), "{text}");
    }
}
