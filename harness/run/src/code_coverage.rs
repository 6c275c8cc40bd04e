//! `--coverage`: where a run records it, and what is said about it.

use super::shortcuts::Shortcuts;
use checkers_core::reason::Reason;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use reports::Warnings;
use std::path::{Path, absolute};
use targets_code::coverage::{self, DIRECTORY, LCOV, Summary};
use targets_code::protocol::CoverageFiles;

/// The file of a run that tells its tracers that a fault has begun.
pub(super) const FAULT_MARKER: &str = ".has-faults";

pub(super) fn prepare(run: &RunDir) -> Result<CoverageFiles, Failure> {
    let directory = Shortcuts::of_this_process().coverage.unwrap_or_else(|| run.file(DIRECTORY));
    let files = std::fs::create_dir_all(&directory).and_then(|()| {
        Ok(CoverageFiles {
            directory: absolute(&directory)?,
            fault_marker: absolute(run.file(FAULT_MARKER))?,
        })
    });
    files.map_err(|error| Failure::SetUp(format!("{}: {error}", directory.display())))
}

/// Writes the LCOV file. It is an error if no program has any coverage.
pub fn summarize(directory: &Path) -> Result<Summary, Failure> {
    let none = |why: String| {
        Failure::Nothing(harmless_sentence(&format!("no coverage was recorded: {why}")))
    };
    let mut summary = coverage::write_report(directory).map_err(|it| none(it.to_string()))?;
    if summary.programs.is_empty() {
        return Err(none(summary.left_out.join("; ")));
    }
    summary.programs.push(format!("the lines are in {}", directory.join(LCOV).display()));
    Ok(summary)
}

/// Does nothing in a hunt, which reports on all of its runs together.
pub(super) fn report(run: &RunDir, warnings: &mut Warnings) {
    match Some(run.file(DIRECTORY)).filter(|it| it.exists()).map(|it| summarize(&it)) {
        Some(Ok(Summary { programs, .. })) => {
            warnings.note(
                Reason::Other,
                programs.iter().map(|it| harmless_sentence(&format!("coverage: {it}"))),
            );
        }
        Some(Err(failure)) => warnings.warn(Reason::Unsupported, [failure.to_string()]),
        None => {}
    }
}
