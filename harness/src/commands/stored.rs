//! A stored run as the commands read it: its record, and its history as far as the file is whole.

use crate::exit::Failure;
use crate::store::history_file::{self, ReadAs};
use crate::store::{RunDir, RunRecord};
use checkers::history::History;

/// A stored run with its history.
#[derive(Debug)]
pub(super) struct StoredRun {
    /// What was asked and found.
    pub(super) record: RunRecord,
    /// Everything that happened.
    pub(super) history: History,
    /// What the history's file lacks.
    pub(super) damage: Option<String>,
}

/// Reads a stored run.
pub(super) fn load(run: &RunDir) -> Result<StoredRun, Failure> {
    let record = run.record()?;
    let loaded = history_file::load(&run.history()?, ReadAs::default())?;
    let damage = loaded.notes.into_iter().next();
    Ok(StoredRun { record, history: loaded.reading.history, damage })
}
