//! `tribunal manual`: the man pages, made of the command line.

use crate::cli::invocation;
use harness_config::exit::{Ending, Failure};
use std::path::Path;

/// Writes `tribunal.1`, `tribunal-run.1` and so on.
pub(super) fn manual(folder: &Path) -> Result<Ending, Failure> {
    let refused =
        |error| Failure::Usage(format!("{} cannot be written: {error}", folder.display()));
    std::fs::create_dir_all(folder).map_err(refused)?;
    clap_mangen::generate_to(invocation::parser(), folder).map_err(refused)?;
    Ok(Ending::Valid)
}
