//! How a case tells the parent process that a prerequisite is missing. The parent decides, because
//! a case may run as a user who cannot write to the skip log.

use std::fmt::Display;
use test_support::prerequisite::Prerequisite;

/// The exit code of a case that this machine cannot run. Its last line says why.
pub(crate) const MISSING: i32 = 77;

pub(crate) fn exit_as_missing(prerequisite: Prerequisite, reason: &dyn Display) -> ! {
    println!("{}: {}", prerequisite.name(), reason.to_string().replace('\n', " "));
    std::process::exit(MISSING)
}

pub(crate) fn exit_if_missing(prerequisite: Prerequisite, why_missing: Option<String>) {
    if let Some(reason) = why_missing {
        exit_as_missing(prerequisite, &reason);
    }
}

/// Reads the last line of a case that ended with [`MISSING`].
pub(crate) fn parse(line: &str) -> Option<(Prerequisite, &str)> {
    let (name, reason) = line.split_once(": ")?;
    Some((Prerequisite::from_name(name)?, reason))
}
