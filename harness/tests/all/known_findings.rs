//! Findings that do not hide each other, and the file of known findings.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::events::crash_store;
use crate::support::{tribunal, words};
use crate::your_system::SERVERS;
use std::fs;
use std::path::Path;

pub(super) fn expect(directory: &Path, command: &str, wanted: i32, phrase: &str) -> String {
    let (code, text) = tribunal(directory, &words(command));
    assert!(code == wanted && text.contains(phrase), "{command}: exit code {code}\n{text}");
    text
}

#[test]
fn three_bugs_are_three_findings_and_once_they_are_known_only_a_fourth_fails_the_hunt() {
    let Some(directory) = crash_store("none") else { return };
    let path = directory.path();
    let system = fs::read_to_string(format!("{SERVERS}/four_bugs.toml")).unwrap()
        + "[checks]\nconverge-within = '1s'\n\
           [test]\nworkload = 'register'\nrate = 60\nclients = 2\nkeys = 16\nsettle = '100ms'\n";
    fs::copy(format!("{SERVERS}/four_bugs.py"), path.join("four_bugs.py")).unwrap();
    fs::write(path.join("tribunal.toml"), &system).unwrap();
    let hunt = "hunt --seed 1 --seeds 8 --threads 10 --run-time 3s --strategy events \
                --faults kill,power,pause";
    let text = expect(path, hunt, 1, "INVALID: 3 findings");
    assert_eq!(text.matches("; reproduced in").count(), 3, "{text}");
    assert!(text.contains("assertion failed: epoch"), "{text}");
    let entries = path.join("store/hunts/four-bugs-real-1/new-findings.toml");
    fs::copy(entries, path.join("known.toml")).unwrap();

    let hunt = format!("{hunt} --fresh --known known.toml --stop-on violation");
    let text = expect(path, &hunt, 0, "nothing new found");
    assert_eq!(text.matches("still occurs").count(), 3, "{text}");
    expect(path, "merge store --out accepted", 0, "still occurs");
    fs::write(path.join("empty.toml"), "").unwrap();
    expect(path, "merge store --out refused --known empty.toml", 1, "3 findings");

    fs::write(path.join("tribunal.toml"), system.replace("watchdog", "watchdog,epoch")).unwrap();
    expect(path, &hunt, 1, "the epoch overflows");
}

#[test]
fn an_accepted_finding_that_is_unfinished_is_minimized_first_and_then_explains_the_other_cases() {
    let Some(directory) = crash_store("early-ack") else { return };
    let entry = r#"[[finding]]
        name = "first night"
        check = "durability"
        signature = { anomaly = "lost" }
        unfinished = true
        suspected-causes = ["unsynced-loss", "clock-skew"]
        faults = [{ fault = "clock" }, { fault = "power" }]
        flags = ["--rate", "400", "--keys", "200", "--restart-crashed", "--events"]
        scenario = [
          "wait 0.5s", "clock-step for 0.2s", "wait 0.3s", "heal", "wait 0.5s",
          "before fsync: hold 50ms then power-off for 0.05s", "wait 0.05s", "end",
        ]"#;
    fs::write(directory.path().join("known.toml"), entry).unwrap();
    let hunt = "hunt --seed 1 --seeds 1 --threads 4 --faults power,clock --known known.toml \
                --check converge-within=1s";
    let (_, text) = tribunal(directory.path(), &words(hunt));
    let completed = directory.path().join("store/hunts/crashes-real-1/completed-findings.toml");
    let completed = fs::read_to_string(completed).expect(&text);
    assert!(completed.contains(r#"caused-by = ["unsynced-loss"]"#), "{completed}");
    assert!(completed.contains("first night") && !text.contains("INVALID"), "{text}");
}

#[test]
fn a_second_panic_does_not_give_two_bugs_one_signature() {
    let Some(directory) = crash_store("none") else { return };
    let path = directory.path();
    let server = fs::read_to_string(path.join("store.py")).unwrap();
    let plant = |message: &str| {
        let panics = format!(
            "thread 'main' panicked at src/db.rs:7:1:\\n{message}\\n\
             thread 'main' panicked at library/core/src/panicking.rs:233:5:\\n\
             panic in a destructor during cleanup\\n"
        );
        let timer = format!(
            "import os, threading\ndef crash():\n    os.write(2, b\"{panics}\")\n    os.abort()\n\
             threading.Timer(1.5, crash).start()\n"
        );
        fs::write(path.join("store.py"), timer + &server).unwrap();
    };
    let hunt = "hunt --seed 1 --fresh --faults none --stop-on violation";
    plant("the index is full");
    expect(path, hunt, 1, "the index is full");
    fs::copy(path.join("store/hunts/crashes-real-1/new-findings.toml"), path.join("known.toml"))
        .unwrap();
    plant("a page was freed twice");
    expect(path, &format!("{hunt} --known known.toml --seeds 1"), 1, "a page was freed twice");
}

#[test]
fn a_bad_file_of_known_findings_is_refused_with_its_cause() {
    let directory = tempfile::tempdir().unwrap();
    let (path, hunt) = (directory.path(), "hunt raft --on local --known known.toml");
    expect(path, hunt, 64, "No such file");
    let entry = "[[finding]]\nname = 'a'\ncheck = 'durability'\ncauses = []\n";
    for (text, cause) in [
        (entry.repeat(2), "used twice"),
        (entry.replace("durability", "convergance"), "line 3: finding a: unknown check"),
        (entry.replace("[]", "[\n{ fault = 'kil' }]"), "line 5: finding a: unknown fault"),
        (format!("{entry}signature = {{ anomaly = 'lost', nme = 'x' }}"), "line 5"),
        (format!("{entry}system = 'paxos'"), "a finding of paxos, not of raft"),
        (entry.replace("causes = []", ""), "missing field `caused-by`"),
        (format!("{entry}caused-by = ['kill']"), "line 5"),
        (format!("{entry}any-fault = true"), "needs a date"),
        (format!("{entry}until = '31.3.2027'"), "expected a date"),
        (entry.replace("durability", "crashes"), "needs its `message`"),
        (format!("{entry}flags = '--rat 5'"), "--rat"),
    ] {
        fs::write(path.join("known.toml"), text).unwrap();
        expect(path, hunt, 64, cause);
    }
    let suite = "[[test]]\nname = 'a'\ntarget = 'raft'\nhunt = '1s'\nknown = 'known.toml'\n";
    fs::write(path.join("suite.toml"), suite).unwrap();
    expect(path, "suite suite.toml", 64, "--rat");
}

#[test]
fn an_oversized_suite_or_inventory_is_refused_like_a_file_of_findings() {
    let directory = tempfile::tempdir().unwrap();
    fs::File::create(directory.path().join("big.toml")).unwrap().set_len(2 << 30).unwrap();
    for command in ["verify big.toml", "suite big.toml", "run raft --on ssh:big.toml"] {
        expect(directory.path(), command, 64, "larger than 1 MiB");
    }
}
