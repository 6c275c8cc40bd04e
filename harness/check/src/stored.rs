//! A stored run as the commands read it: its record, and its history as far as the file is whole.

use checkers_core::history::History;
use checkers_core::service::Record;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_run::runner::doubt_about_disks;
use harness_run::verdict::judge::{HistoryVerdict, Spend, judge_recorded};
use harness_store::history_file::{self, ReadAs};
use harness_store::{RunDir, RunRecord};

/// A stored run with its history.
#[derive(Debug)]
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
    let mut history = loaded.reading.history;
    // The earliest records do not say how the run was asked for.
    let case =
        (!record.arguments.is_empty()).then(|| TestCase::of_stored(&record, spec)).transpose()?;
    // Earlier releases kept this doubt only beside the history.
    if let Some(doubt) =
        case.as_ref().filter(|_| record.predates_probes()).and_then(|it| doubt_about_disks(it, run))
    {
        let time_ns = history.events().last().map_or(0, |event| event.time_ns);
        let event = doubt.to_event(time_ns, &mut history.symbols);
        history.push(event);
    }
    let (judged, _) =
        judge_recorded(case.as_ref(), &record, &history, spend(history.len()), &|| false)?;
    Ok(StoredRun { record, history, damage, judged })
}
