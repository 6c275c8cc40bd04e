//! A stored run as the commands read it: its record, and its history as far as the file is whole.

use crate::case::TestCase;
use crate::exit::Failure;
use crate::store::history_file::{self, ReadAs};
use crate::store::{RunDir, RunRecord};
use crate::verdict::judge::{HistoryVerdict, Spend, judge_recorded};
use checkers::history::History;

/// A stored run with its history.
#[derive(Debug)]
#[doc(hidden)]
pub struct StoredRun {
    /// What was asked and found.
    pub record: RunRecord,
    /// Everything that happened.
    pub history: History,
    /// What the history's file lacks.
    pub damage: Option<String>,
    pub judged: HistoryVerdict,
}

/// Reads a stored run and judges it again. `spend` gets the length of its history.
pub fn load(run: &RunDir, spend: impl FnOnce(usize) -> Spend) -> Result<StoredRun, Failure> {
    let (record, spec) = run.record_and_case()?;
    let loaded = history_file::load(&run.history()?, ReadAs::default())?;
    let damage = loaded.notes.into_iter().next();
    let history = loaded.reading.history;
    // The earliest records do not say how the run was asked for.
    let case =
        (!record.arguments.is_empty()).then(|| TestCase::of_stored(&record, spec)).transpose()?;
    let (judged, _) =
        judge_recorded(case.as_ref(), &record, &history, spend(history.len()), &|| false)?;
    Ok(StoredRun { record, history, damage, judged })
}
