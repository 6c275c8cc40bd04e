//! Writes the report of a stored run, with what its directory holds beside the history.

use crate::verdict::run_checks;
use checkers::final_state::FinalState;
use checkers_core::history::History;
use checkers_core::history::trace::Trace;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::shell;
use harness_store::crash_states::CrashStatesFile;
use harness_store::history_file::{self, ReadAs};
use harness_store::{RunDir, RunRecord, explanation, log_excerpts, value_paths};
use nemesis::plan::PlannedFault;
use reports::{Limits, RunContext, RunFacts};
use serde::{Deserialize, Serialize};
use std::path::Path;

const CONTEXT_FILE: &str = "context.json";

/// What relates the history of a run on real nodes to the world outside it.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredContext {
    /// The history's time 0, in microseconds since the Unix epoch.
    pub origin_unix_us: i64,
    /// The number that the history's key 0 has in the system under test.
    pub(crate) first_key: i64,
}

impl StoredContext {
    /// It is not synced, because the run's clock is running already.
    pub(crate) fn write(&self, run: &RunDir) -> std::io::Result<()> {
        let text = serde_json::to_vec(self).expect("integers can be serialized");
        std::fs::write(run.file(CONTEXT_FILE), text)
    }

    /// Simulated runs have none, and neither have those of earlier versions.
    pub fn read(run: &RunDir) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(run.file(CONTEXT_FILE)).ok()?).ok()
    }
}

/// What a report is made from.
pub struct Page<'a> {
    pub run: &'a RunDir,
    pub record: &'a RunRecord,
    pub history: &'a History,
    pub judgements: &'a [Judgement],
    pub trace: Option<&'a Trace>,
}

impl Page<'_> {
    /// Writes the report to `path`. In the run's directory it also gets its style sheet.
    pub fn write(&self, path: &Path) -> Result<(), Failure> {
        let Self { run, record, history, judgements, trace } = *self;
        let mut context = self.context();
        context.is_in_run_directory = path.parent() == Some(run.path());
        // The report is read wherever the artifact was unpacked.
        let name = shell::quoted(&run.name());
        let case = run.record_and_case().and_then(|(_, spec)| TestCase::of_stored(record, spec));
        let can_replay = case.as_ref().is_ok_and(|it| !it.is_exec());
        context.replay_command = can_replay.then(|| format!("tribunal replay {name}"));
        let facts = RunFacts {
            check_command: format!("tribunal check {name}"),
            repeat_command: match case {
                _ if record.origin.is_some() => format!("tribunal replay {name}"),
                Ok(case) => shell::command(&case.portable_words()),
                Err(_) => record.facts.repeat_command.clone(),
            },
            ..record.facts.clone()
        };
        let limits = Limits::default();
        let mut page =
            reports::html_with_context(&facts, history, judgements, trace, &context, &limits)
                .map_err(|error| Failure::Internal(format!("cannot render the report: {error}")))?;
        if context.is_in_run_directory
            && let Ok(old) = std::fs::read_to_string(path)
        {
            page = reports::navigation::with_parents_of(&page, &old);
        }
        harness_store::write_whole(path, page.as_bytes())?;
        if context.is_in_run_directory {
            run.write(reports::STYLESHEET_NAME, reports::STYLE.as_bytes())?;
        }
        Ok(())
    }

    fn context(&self) -> RunContext {
        let mut context = RunContext::default();
        context.tested_nodes = harness_store::tested::read(self.run).unwrap_or_default().nodes;
        let spec = self.run.record_and_case().ok().and_then(|(_, spec)| spec);
        // This also registers the secrets that are masked in the excerpts.
        if let Ok(case) = TestCase::of_stored(self.record, spec) {
            context.nodes = case.node_names();
            context.key_pattern = key_pattern(&case);
            let (plan, history) = (&self.record.plan, self.history);
            let state = final_state_with_losses(&case, plan, history, self.judgements);
            context.lost_writes = state.map_or_default(|it| it.lost_write_events());
        }
        if self.judgements.iter().any(|judgement| judgement.verdict != Verdict::Valid) {
            context.crash_states = CrashStatesFile::read(self.run).unwrap_or_default().explanation;
        }
        context.explanation = explanation::read(self.run);
        context.value_paths = value_paths::read(self.run);
        let stored = StoredContext::read(self.run);
        context.first_key = stored.as_ref().map_or(0, |stored| stored.first_key);
        let origin_us = stored.map(|stored| stored.origin_unix_us);
        context.logs = log_excerpts::read(self.run, origin_us, self.history, self.judgements);
        context
    }
}

/// Nothing unless the run has lost writes.
pub(crate) fn final_state_with_losses(
    case: &TestCase,
    plan: &[PlannedFault],
    history: &History,
    judgements: &[Judgement],
) -> Option<FinalState> {
    let has_losses = judgements.iter().any(|judgement| {
        judgement.checker == "durability" && matches!(judgement.verdict, Verdict::Invalid { .. })
    });
    has_losses.then_some(())?;
    let plan = [plan, &crate::verdict::injected::unplanned(history)].concat();
    Some(FinalState::of(history, run_checks::requirements(case, &plan, &case.checks())?))
}

/// Writes the report that a run has deferred. If that fails, `tribunal report` says why.
pub fn write_if_missing(run: &RunDir) {
    let path = run.file("report.html");
    if !path.exists()
        && let (Ok(record), Some(judgements), Ok(file)) =
            (&run.record(), &run.judgements(), run.history())
        && let Ok(loaded) = history_file::load(&file, ReadAs::default())
    {
        let history = &loaded.reading.history;
        let _ = Page { run, record, history, judgements, trace: None }.write(&path);
    }
}

fn key_pattern(case: &TestCase) -> Option<String> {
    let file = case.description()?.description;
    file.driver().ok()?.key_pattern(&file.client, case.workload.interface)
}
