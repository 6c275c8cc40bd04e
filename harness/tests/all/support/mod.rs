//! What tests of the command line share.

pub(crate) mod browser;
pub(crate) mod cases;
pub(crate) mod conformance;
pub(crate) mod fault_table;
#[cfg(target_arch = "x86_64")]
pub(crate) mod feature_table;
pub(crate) mod machine;
pub(crate) mod output_defaults;
pub(crate) mod reference_pages;

use std::path::Path;
use std::process::{Command, Stdio};

/// A violation depends on a race, so a run waits for one instead of expecting it by some time.
/// Once it is proved, there is no reason to wait for lost writes to appear.
pub(crate) const UNTIL_VIOLATION: &str = "--time 2m --stop-on violation --check converge-within=2s";

/// The arguments of a command line that has no quotes.
pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Runs the program in a folder: its exit code, and what it printed.
pub(crate) fn tribunal(folder: &Path, arguments: &[&str]) -> (i32, String) {
    tribunal_with_variables(folder, arguments, &[])
}

pub(crate) fn tribunal_with_variables(
    folder: &Path,
    arguments: &[&str],
    variables: &[(&str, &str)],
) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.envs(variables.iter().copied());
    command.args(arguments).current_dir(folder).stdin(Stdio::null());
    // `heal` must not find the runs of other tests, or those of the developer.
    command.env("XDG_STATE_HOME", folder.join("state"));
    let output = command.output().expect("the program starts");
    let (out, error) = (&output.stdout, &output.stderr);
    let text = format!("{}\n{}", String::from_utf8_lossy(out), String::from_utf8_lossy(error));
    (output.status.code().expect("it exits by itself"), text)
}
