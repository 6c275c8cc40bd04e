//! A fault is added with one file (`toy.rs`) and one table line. With a command this program is
//! `tribunal` with that fault; without one it tests itself.

#[path = "../all/support/fault_table.rs"]
mod fault_table;
mod toy;

use libtest_mimic::{Arguments, Trial};
use serde_json::Value;
use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    nemesis::registry::add(&[toy::NAP]);
    // Nodes and the runs of a hunt are this program too, and get a subcommand.
    if std::env::args().nth(1).is_some_and(|it| harness::parser().find_subcommand(it).is_some()) {
        return harness::main_with(&[]);
    }
    let trial = |name: &str, test: fn(&Path)| {
        Trial::test(name, move || {
            test(tempfile::tempdir()?.path());
            Ok(())
        })
    };
    let tests = vec![
        trial("it_is_listed_shown_and_documented", it_is_listed_shown_and_documented),
        trial(
            "it_is_a_random_fault_a_step_and_an_action",
            it_is_a_random_fault_a_step_and_an_action,
        ),
        trial("slow::both_hunts_inject_it", both_hunts_inject_it),
    ];
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

/// The output of a command that has to succeed.
fn tribunal(directory: &Path, words: &str, more: &[&str]) -> String {
    let mut command = Command::new(std::env::current_exe().expect("this program has a path"));
    command.args(words.split(' ')).args(more).current_dir(directory).env_remove("TRIBUNAL_STORE");
    let output = command.output().expect("this program starts");
    let [text, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success(), "{words} {more:?}: {text}{errors}");
    text.into_owned()
}

fn it_is_listed_shown_and_documented(directory: &Path) {
    for command in ["list faults", "show nap"] {
        assert!(tribunal(directory, command, &[]).contains("A node takes a nap."), "{command}");
    }
    let listing = serde_json::from_str(&tribunal(directory, "list faults --json", &[]));
    assert!(
        fault_table::render(&listing.expect("JSON")).contains("| `nap` | nap | no | yes | yes |")
    );
}

fn it_is_a_random_fault_a_step_and_an_action(directory: &Path) {
    let at_event = "wait 1s; meanwhile after election: nap for 100ms; kill the leader; \
                    wait for a new leader; wait 1s; heal; wait 2s; end";
    for (flags, value) in [
        ("--on sim --faults", "nap"),
        ("--on sim --scenario", "wait 1s; nap the leader for 1s"),
        ("--nodes 3 --rate 100 --time 3m --scenario", at_event),
    ] {
        tribunal(directory, &format!("run raft {flags}"), &[value]);
        let history = std::fs::read_to_string(directory.join("store/latest/history.jsonl"));
        let is_nap = |line: &str| {
            ["\"nap\"", "\"installed\"", "\"stopped\""].iter().all(|it| line.contains(it))
        };
        assert!(history.expect("the run is stored").lines().any(is_nap), "{value}");
    }
}

fn both_hunts_inject_it(directory: &Path) {
    // The second hunt has it among its default faults, all others of which are excluded.
    for flags in [
        "--on sim --seeds 5 --faults nap",
        "--on local --seeds 1 --run-time 6s --nodes 5 --rate 100 --faults default,-all,-restart",
    ] {
        let result = tribunal(directory, &format!("hunt raft --json {flags}"), &[]);
        let result: Value = serde_json::from_str(&result).expect("JSON");
        assert!(result.to_string().contains("\"faults\":{\"nap\":"), "{result}");
    }
}
