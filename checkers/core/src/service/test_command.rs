//! The verdict of the command that `tribunal exec` runs.

use super::exploration::AttemptResult;
use super::{Record, record_evidence, violation};
use crate::budget::Budget;
use crate::history::History;
use crate::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use crate::words::quoted;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The name of this check.
pub const CHECKER: &str = "exec";
const TESTS_NAMED_MAX: usize = 5;
const NAME_CHARS_MAX: usize = 120;

/// How the command ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum CommandEnd {
    /// With exit code 0.
    Succeeded,
    /// With another exit code, a signal or a timeout.
    Failed(String),
    /// It could not be started or watched.
    NotRun(String),
    /// The run was stopped first.
    #[default]
    Interrupted,
}

/// A test that the command has announced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NamedTest {
    /// Its name.
    pub name: String,
    /// In nanoseconds since the run began.
    pub start_ns: u64,
    /// When it reported its result, or else when the next test began.
    pub end_ns: u64,
    /// `passed`, `failed` or `skipped`, if it reported one.
    pub result: Option<String>,
}

impl NamedTest {
    /// Whether it reported a failure.
    pub fn has_failed(&self) -> bool {
        self.result.as_deref() == Some("failed")
    }
}

/// What the command did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TestRun {
    /// How it ended.
    pub end: CommandEnd,
    /// In the order in which they began.
    pub tests: Vec<NamedTest>,
    /// The first error of `tribunal do`. A command that ignores it has not tested what it says.
    pub failed_step: Option<String>,
    /// Whether any step of `tribunal do` had a fault.
    pub has_fault_steps: bool,
}

impl Record for TestRun {
    const NAME: &str = "exec";
}

/// Judges the recorded result.
pub fn check(claim: &str, history: &History, _: &Budget<'_>) -> Judgement {
    let (index, mut run) = TestRun::all_in(history).last().unwrap_or_default();
    // Under the fault of an exploration, tests and their own steps may fail.
    if AttemptResult::all_in(history).next().is_some() {
        run = TestRun { end: run.end, ..TestRun::default() };
    }
    // A test framework may repeat a test, and then only the last result counts.
    let last_starts = BTreeMap::from_iter(run.tests.iter().map(|it| (&it.name, it.start_ns)));
    let is_failure = |it: &&NamedTest| it.has_failed() && last_starts[&it.name] == it.start_ns;
    let failed = Vec::from_iter(run.tests.iter().filter(is_failure));
    let end = match run.end.clone() {
        CommandEnd::Succeeded if !failed.is_empty() => {
            CommandEnd::Failed("exited with code 0 after a failed test".to_owned())
        }
        end => end,
    };
    let lacks_faults = run.has_fault_steps && history.model().faults.is_empty();
    let verdict = match (&end, &run.failed_step) {
        (CommandEnd::Succeeded, None) if lacks_faults => Verdict::unknown(
            Reason::NotInjected,
            "all faults waited for events that never occurred".to_owned(),
        ),
        (CommandEnd::Succeeded, None) => Verdict::Valid,
        (CommandEnd::Succeeded, Some(why)) => Verdict::unknown(
            Reason::NotInjected,
            format!("the command succeeded, but a step failed: {why}"),
        ),
        (CommandEnd::NotRun(why), _) => Verdict::unknown(Reason::CommandFailed, why.clone()),
        (CommandEnd::Interrupted, _) => {
            Verdict::unknown(Reason::IncompleteRun, "the run ended before its command".to_owned())
        }
        (CommandEnd::Failed(how), step) => {
            let names =
                failed.iter().take(TESTS_NAMED_MAX).map(|it| quoted(&it.name, NAME_CHARS_MAX));
            let (names, mut sentence) = (Vec::from_iter(names), format!("the command {how}"));
            let end_ns = history.events()[index].time_ns;
            let op = match failed.first() {
                Some(test) => record_evidence::<TestRun>(
                    index,
                    (test.start_ns, test.end_ns),
                    format!("{} failed", names[0]),
                ),
                None => record_evidence::<TestRun>(index, (end_ns, end_ns), sentence.clone()),
            };
            sentence.extend((!names.is_empty()).then(|| format!("; failed: {}", names.join(", "))));
            sentence.extend(step.iter().map(|why| format!("; a step failed: {why}")));
            violation(vec![op], sentence)
        }
    };
    let figures = [("named tests", run.tests.len()), ("failed", failed.len())];
    let figures = figures.map(|(name, count)| (name.to_owned(), count.to_string())).into();
    Judgement::new(CHECKER, claim, verdict, figures)
}
