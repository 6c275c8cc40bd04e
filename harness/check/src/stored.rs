//! A stored run as the commands read it: its record, and its history as far as the file is whole.

use checkers_core::history::History;
use checkers_core::stats::stats;
use checkers_core::verdict::decisive;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless;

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
    /// Why that is the stored verdict, if it is.
    pub not_checked: Option<String>,
}

/// Reads a stored run and judges it again. `spend` gets the length of its history.
pub fn load(run: &RunDir, spend: impl FnOnce(usize) -> Spend) -> Result<StoredRun, Failure> {
    let (record, spec) = run.record_and_case()?;
    let loaded = history_file::load(&run.history()?, ReadAs::default())?;
    let damage = loaded.notes.into_iter().next();
    let history = loaded.reading.history;
    let masked = "it cannot be checked again, because secrets were masked in its history";
    let masked = record.has_masked_values.then(|| masked.to_owned());
    if let Some(missing) = TestCase::missing_checkers(&record).or(masked) {
        let Some(judged) = stored_verdict(run, &history) else {
            return Err(Failure::Usage(format!("{missing}, and the run has no stored verdict")));
        };
        let not_checked = Some(format!("{missing}, so this is the stored verdict"));
        return Ok(StoredRun { record, history, damage, judged, not_checked });
    }
    if record.keeps_stored_verdict
        && let Some(judged) = stored_verdict(run, &history)
    {
        let not_checked = Some(format!(
            "this is the verdict that version {} stored",
            harmless(&record.facts.version)
        ));
        return Ok(StoredRun { record, history, damage, judged, not_checked });
    }
    // Without a case, only the consistency model is checked.
    let has_case = spec.is_some() && !record.keeps_stored_verdict;
    let case = has_case.then(|| TestCase::of_stored(&record, spec)).transpose()?;
    let (judged, _) =
        judge_recorded(case.as_ref(), &record, &history, spend(history.len()), &|| false)?;
    // Closures have no identity, so only its result shows that a checker is another one.
    let stored = record.facts.own_checkers.is_some().then(|| stored_verdict(run, &history));
    let word = judged.verdict.word();
    let is_reversed = |it: &HistoryVerdict| {
        matches!((it.verdict.word(), word), ("invalid", "valid" | "unknown") | ("valid", "invalid"))
    };
    let stored = stored.flatten().filter(is_reversed);
    let not_checked = stored.is_some().then(|| {
        format!(
            "the checkers of this program say {word}, unlike those of the run, so this is the \
             stored verdict"
        )
    });
    Ok(StoredRun { record, history, damage, judged: stored.unwrap_or(judged), not_checked })
}

fn stored_verdict(run: &RunDir, history: &History) -> Option<HistoryVerdict> {
    let judgements = run.judgements()?;
    let verdict = decisive(&judgements)?.verdict.clone();
    Some(HistoryVerdict { verdict, judgements, stats: stats(history) })
}
