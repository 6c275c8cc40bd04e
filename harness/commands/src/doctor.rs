//! `tribunal doctor`: what this machine can do, tried out and not guessed, and how to get the rest.

use crate::cli::DoctorArgs;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::{harmless, listing, say};
use harness_run::needs::{self, Finding};
use std::path::Path;

/// Tries everything. Ends with code 2 when something is missing.
pub(super) fn doctor(args: &DoctorArgs) -> Result<Ending, Failure> {
    let environment = &args.on;
    match &args.suite {
        Some(file) => of_suite(file),
        None => environment.backend.diagnose(environment.argument()),
    }
}

/// The programs that a suite needs.
fn of_suite(file: &Path) -> Result<Ending, Failure> {
    let findings = needs::of_suite(file)?;
    if findings.is_empty() {
        say("the systems in this suite do not require any installed programs");
        return Ok(Ending::Valid);
    }
    let is_missing = findings.iter().any(|finding| finding.state.is_err());
    let row = |finding: Finding| {
        let state = finding.state.unwrap_or_else(|why| format!("MISSING: {why}"));
        [finding.program, finding.systems.join(", "), harmless(&state)]
    };
    let rows: Vec<[String; 3]> = findings.into_iter().map(row).collect();
    say(&listing(["program", "needed for", "state"], &rows));
    Ok(if is_missing { Ending::Unknown } else { Ending::Valid })
}
