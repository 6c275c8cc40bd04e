//! A fault is added with one file (`toy.rs`, or `hiccup.rs` for a new kind) and one table line.
//! With a command this program is `tribunal` with those faults; without one it tests itself.

#[path = "../all/support/fault_table.rs"]
mod fault_table;
mod hiccup;
mod toy;

use libtest_mimic::{Arguments, Trial};
use serde_json::Value;
use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    nemesis::registry::add(&[&[toy::NAP, hiccup::HICCUP][..], &hiccup::BROKEN].concat());
    // Nodes and the runs of a hunt are this program too, and get a subcommand.
    if std::env::args()
        .nth(1)
        .is_some_and(|it| harness_commands::cli::invocation::parser().find_subcommand(it).is_some())
    {
        return tribunal::main_with(&[]);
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
        trial("a_new_kind_applies_observes_and_undoes_itself", a_new_kind_runs),
        trial("a_fault_that_panics_is_healed", |it| a_panic_is_healed(it, "sim", 2)),
        trial("slow::a_fault_that_panics_is_healed_on_real_nodes", |it| {
            a_panic_is_healed(it, "local", 12);
        }),
        trial("slow::both_hunts_inject_it", both_hunts_inject_it),
    ];
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

/// The output of a command that has to succeed.
fn tribunal(directory: &Path, words: &str, more: &[&str]) -> String {
    exiting_with(0, directory, words, more)
}

fn exiting_with(code: i32, directory: &Path, words: &str, more: &[&str]) -> String {
    let mut command = Command::new(std::env::current_exe().expect("this program has a path"));
    command.args(words.split(' ')).args(more).current_dir(directory).env_remove("TRIBUNAL_STORE");
    let output = command.output().expect("this program starts");
    let [text, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert_eq!(output.status.code(), Some(code), "{words} {more:?}: {text}{errors}");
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

/// The notes of the latest run about this fault, and what its marker says.
fn traces(directory: &Path, name: &str) -> (Vec<Value>, String) {
    let read = |path| std::fs::read_to_string(directory.join(path)).expect("the run writes it");
    let history = read("store/latest/history.jsonl");
    let events = history.lines().map(|it| serde_json::from_str::<Value>(it).expect("JSON"));
    let notes = events.filter(|it| it["value"]["fault"] == name).map(|it| it["value"].clone());
    (notes.collect(), read(hiccup::MARKER))
}

fn a_new_kind_runs(directory: &Path) {
    for flags in [["--faults", "hiccup"], ["--scenario", "wait 1s; hiccup the leader; heal"]] {
        tribunal(directory, "run raft --on sim", &flags);
        let (notes, marker) = traces(directory, "hiccup");
        let steps = Vec::from_iter(notes[..3].iter().map(|it| &it["step"]));
        assert_eq!(steps, ["asked", "installed", "healed"]);
        assert!(notes[1]["seen"].to_string().contains("gone") && marker == "undone", "{notes:?}");
    }
    // It ends before it has taken effect, so the run has tested nothing.
    exiting_with(2, directory, "run raft --on sim --scenario", &["wait 1s; hiccup n1 for 10ms"]);
}

/// Only a real run exits with the code for faults that may remain.
fn a_panic_is_healed(directory: &Path, environment: &str, unhealed_code: i32) {
    for (method, code, last_step, last_marker) in [
        ("apply", 2, "healed", "undone"),
        ("observe", 2, "healed", "undone"),
        ("undo", unhealed_code, "heal-failed", "applied"),
    ] {
        let words = format!("run raft --on {environment} --nodes 3 --rate 50 --time 3m --scenario");
        let steps = format!("wait 1s; broken-{method} n2; wait 1s; end");
        exiting_with(code, directory, &words, &[&steps]);
        let (notes, marker) = traces(directory, &format!("broken-{method}"));
        let says = |note: &Value, words: &str| note["text"].to_string().contains(words);
        assert!(notes.iter().any(|it| says(it, &format!("it panicked: in {method}"))), "{notes:?}");
        let last = notes.last().expect("one has the panic");
        assert!(says(last, "0 links silent") && says(last, "back: n2"), "{last}");
        assert!(last["step"] == last_step && marker == last_marker, "{last} {marker}");
    }
    if unhealed_code == 12 {
        exiting_with(12, directory, "heal latest --check", &[]);
    } else {
        // Another fault takes effect, so only the panic keeps these from passing.
        exiting_with(2, directory, "hunt raft --on sim --cases 4 --faults nap,broken-apply", &[]);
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
