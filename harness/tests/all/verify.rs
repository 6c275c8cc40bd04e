//! `tribunal verify`, and the commands that reports print.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::known_findings::expect;
use crate::events::crash_store;
use crate::support::tribunal;
use crate::your_system::SERVERS;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const FINDING: &str = r#"
[[finding]]
name = "unsynced"
system = "four-bugs"
check = "durability"
signature = { anomaly = "lost" }
causes = [{ fault = "power" }]
flags = "--restart-crashed --stop-on violation --time 5m"
scenario = ["wait 1s", "power-off n1 for 50ms", "heal", "wait 500ms", "end"]
rate = { failed = 0, runs = 0 }  # not measured
"#;

fn plant(directory: &Path, bugs: &str) {
    let system = fs::read_to_string(format!("{SERVERS}/four_bugs.toml")).unwrap()
        + "[test]\nworkload = 'register'\nrate = 60\nclients = 2\nkeys = 16\nsettle = '100ms'\n";
    fs::copy(format!("{SERVERS}/four_bugs.py"), directory.join("four_bugs.py")).unwrap();
    fs::write(directory.join("tribunal.toml"), system.replace("stale-lock,no-sync,watchdog", bugs))
        .unwrap();
}

#[test]
fn a_finding_is_fixed_only_if_it_passes_as_often_as_its_rate_requires() {
    let Some(directory) = crash_store("none") else { return };
    let (path, verify) = (directory.path(), "verify findings --threads 3");
    fs::create_dir(path.join("findings")).unwrap();
    expect(path, verify, 3, "has no finding");
    expect(path, "verify lost-123456 --bisect", 128, "no lost-123456.toml");
    fs::write(path.join("findings/a.toml"), FINDING).unwrap();
    for mistake in ["--tim 1s", "-- --rat 5", "--known absent"] {
        expect(path, &format!("{verify} --bisect {mistake}"), 128, "");
    }
    expect(path, verify, 64, "a finding of four-bugs, not of crashes");
    plant(path, "none");
    expect(path, verify, 2, "no measured rate");

    plant(path, "no-sync");
    expect(path, &format!("{verify} --measure 4"), 1, "missing from the final reads");
    let text = fs::read_to_string(path.join("findings/a.toml")).unwrap();
    assert!(!text.contains("failed = 0") && text.contains("# not measured"), "{text}");
    let suite = "[[test]]\nname = 'a'\ntarget = 'tribunal.toml'\nverify = 'findings'\n";
    fs::write(path.join("suite.toml"), suite).unwrap();
    expect(path, "suite suite.toml", 1, "Acknowledged write lost [still occurs]");

    plant(path, "stale-lock");
    expect(path, &format!("{verify} --bisect"), 125, "a different failure occurred");
    plant(path, "none");
    expect(path, &format!("{verify} --time 1ms"), 2, "it was stopped after 0 of");
    expect(path, &format!("{verify} -- --rate 50"), 2, "other settings than --rate 50");
    expect(path, verify, 0, "fixed: Acknowledged write lost");
    fs::write(path.join("findings/a.toml"), FINDING.replace("heal", "hael")).unwrap();
    expect(path, &format!("{verify} --bisect"), 128, "hael");
}

fn printed_commands(directory: &Path) -> BTreeSet<String> {
    let mut commands = BTreeSet::new();
    // A hunt also keeps a passing run whose log has a new trace.
    if directory.join("verdict.json").exists() && tribunal(directory, &["check", "."]).0 == 0 {
        return commands;
    }
    for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if entry.file_type().unwrap().is_dir() {
            commands.extend(printed_commands(&path));
        } else if path.extension().is_some_and(|it| it == "html" || it == "md") {
            for rest in fs::read_to_string(path).unwrap().split("<code>tribunal ").skip(1) {
                let command = rest.split_once("</code>").unwrap().0;
                commands.insert(
                    command.replace("&#39;", "'").replace("&#34;", "\"").replace("\\_", "_"),
                );
            }
        }
    }
    commands
}

#[test]
fn every_command_of_a_report_works_in_a_fresh_checkout_with_a_moved_artifact() {
    let Some(runner) = crash_store("none") else { return };
    plant(runner.path(), "no-sync");
    let suite = "[[test]]\nname = 'a'\ntarget = 'raft'\non = 'sim'\nbug = 'stale-read'\nhunt = '5m'\nseeds = [1]\n\
                 [[test]]\nname = 'b'\ntarget = 'tribunal.toml'\nscenario = 'wait 2s; power-off n1; heal; end'\n";
    fs::write(runner.path().join("suite.toml"), suite).unwrap();
    expect(runner.path(), "suite suite.toml --out out", 1, "[new]");
    // Only a minimized finding has the rate that tells `verify` how often to repeat it.
    let hunt = "hunt --on sim --seed 1 --threads 1 --run-time 3s --ops-per-key 2..3 --faults power --strategy events --cases 12 --store out/sim";
    let text = expect(runner.path(), hunt, 1, "Acknowledged write lost");
    let replay = text.split_once("run it  tribunal ").unwrap().1.lines().next().unwrap();
    expect(runner.path(), &format!("{replay} --store out/replay"), 1, "identical");
    let page = fs::read_to_string(runner.path().join("out/sim/hunts/four-bugs-real-1/index.html"))
        .unwrap();
    assert!(page.contains("Started 20") && page.contains(", four_bugs.py ("));

    let checkout = tempfile::tempdir().unwrap();
    plant(checkout.path(), "no-sync");
    fs::rename(runner.path().join("out"), checkout.path().join("artifact (1)")).unwrap();
    drop(runner);
    let mut verbs = BTreeSet::new();
    for command in printed_commands(checkout.path()) {
        let words = shlex::split(&command).unwrap();
        let (code, text) =
            tribunal(checkout.path(), &Vec::from_iter(words.iter().map(String::as_str)));
        assert_eq!(code, 1, "{command}\n{text}");
        verbs.insert(words[0].clone());
    }
    assert_eq!(Vec::from_iter(verbs), ["check", "replay", "run", "verify"]);
}

#[test]
fn a_finding_is_not_fixed_if_a_further_case_fails_or_a_fault_has_no_effect() {
    let directory = tempfile::tempdir().unwrap();
    let entry = |flags: &str, steps: &str, failed: u8| {
        format!(
            "[[finding]]\nname = '{failed}'\ntarget = 'raft'\ncheck = 'linearizable'\ncauses = []\n\
             signature = {{ anomaly = 'stale' }}\nflags = '--on sim --rate 50 {flags}'\n\
             scenario = ['wait 2s; {steps}; wait 5s; end']\nrate = {{ failed = {failed}, runs = 10 }}\n"
        )
    };
    let (fault, impossible) = ("isolate the leader for 3s", "kill n1 for 2s; pause n1 for 1s");
    for (text, code, phrase) in [
        (entry("", fault, 10) + &entry("", fault, 0), 0, "runs of this further case passed"),
        (entry("", fault, 10) + &entry("--bug stale-read", fault, 0), 1, "overall: still occurs"),
        (entry("", fault, 10).replace("linearizable", "verify"), 2, "`verify` did not run"),
        (entry("", fault, 10) + "measured-with = 'other'", 2, "measured with other settings"),
        (
            entry("--check crashes=false", fault, 10).replace("linearizable", "crashes"),
            2,
            "turned off",
        ),
        (entry("", impossible, 10), 2, "runs had an unknown verdict"),
    ] {
        fs::write(directory.path().join("a.toml"), text).unwrap();
        expect(directory.path(), "verify a.toml", code, phrase);
    }
}
