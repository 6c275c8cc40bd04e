//! A system of a user's own, under the commands that bundled systems have. This program is what the
//! user would write: with arguments it is `tribunal` with one system more, without any it tests
//! itself. The system is the one of the example `own_system`.

#[path = "../examples/own_system/majority_set.rs"]
mod majority_set;

use libtest_mimic::{Arguments, Failed, Trial};
use std::process::{Command, ExitCode};

/// What is tried: the rest of the command line, the exit code, and what has to be said.
const TRIALS: &[(&str, i32, &str)] = &[
    ("list targets", 0, "majority-set"),
    ("show majority-set", 0, "reads-from-one"),
    ("run majority-set --on sim --seed 3 --time 20s", 0, "VALID"),
    ("run majority-set --on local --time 4s --rate 200 --faults kill-one", 0, "VALID"),
    ("hunt majority-set --seed 1 --seeds 40 --threads 1", 0, "VALID: nothing found"),
    (
        "hunt majority-set --bug reads-from-one --seed 1 --seeds 40 --threads 1",
        1,
        "INVALID: 1 finding",
    ),
];

fn main() -> ExitCode {
    let command = std::env::args().nth(1).unwrap_or_default();
    if ["list", "show", "run", "hunt", "node"].contains(&command.as_str()) {
        return tribunal::main_with(&[majority_set::TARGET]);
    }
    let tests = TRIALS
        .iter()
        .map(|&(words, code, text)| Trial::test(words, move || expect(words, code, text)));
    libtest_mimic::run(&Arguments::from_args(), tests.collect()).exit_code()
}

fn expect(words: &str, code: i32, text: &str) -> Result<(), Failed> {
    let store = tempfile::tempdir()?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(words.split(' '));
    if !words.starts_with("list") {
        command.arg("--store").arg(store.path());
    }
    let output = command.output()?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    let is_expected = output.status.code() == Some(code) && stdout.contains(text);
    assert!(is_expected, "{}\n{stdout}\n{stderr}", output.status);
    Ok(())
}
