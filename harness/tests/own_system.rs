//! A system of a user's own, under the commands that bundled systems have. This program is what the
//! user would write: with arguments it is `tribunal` with one system more, without any it tests
//! itself. The system is the one of the example `own_system`.

#[path = "../examples/own_system/majority_set.rs"]
mod majority_set;

use std::path::Path;
use std::process::{Command, ExitCode};

/// What is tried: the rest of the command line, the exit code, and what has to be said.
const TRIALS: &[(&str, i32, &str)] = &[
    ("list targets", 0, "majority-set"),
    ("show majority-set", 0, "reads-from-one"),
    ("run majority-set --on sim --seed 3 --time 20s", 0, "VALID"),
    ("run majority-set --on local --time 4s --faults kill-one", 0, "VALID"),
    ("hunt majority-set --seed 1 --seeds 40 --threads 1", 0, "NOTHING FOUND"),
    ("hunt majority-set --bug reads-from-one --seed 1 --seeds 40 --threads 1", 1, "FOUND 1"),
];

fn main() -> ExitCode {
    let mut words = std::env::args().skip(1).filter(|word| !word.starts_with("--test-threads"));
    let is_command = words
        .next()
        .is_some_and(|word| ["list", "show", "run", "hunt", "node"].contains(&word.as_str()));
    if is_command {
        return harness::main_with(&[majority_set::TARGET]);
    }
    let program = std::env::current_exe().expect("this program has a path");
    let store = tempfile::tempdir().expect("there is room for a store");
    let good = |(words, expected, said): &(&str, i32, &str)| {
        let output = trial(&program, words, store.path());
        let text = String::from_utf8_lossy(&output.stdout);
        let good = output.status.code() == Some(*expected) && text.contains(said);
        println!("test {words} ... {}", if good { "ok" } else { "FAILED" });
        if !good {
            println!("{}\n{text}\n{}", output.status, String::from_utf8_lossy(&output.stderr));
        }
        good
    };
    let all_good = !targets::threads::at_once(TRIALS.iter().collect(), good).contains(&false);
    if all_good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn trial(program: &Path, words: &str, store: &Path) -> std::process::Output {
    let mut command = Command::new(program);
    command.args(words.split(' '));
    if !words.starts_with("list") {
        command.arg("--store").arg(store);
    }
    command.output().expect("this program starts")
}
