//! Invariants that are commands: `[cluster] verify`, and the `assert` steps of scenarios.

use super::{Record, output_excerpt, record_evidence, violation};
use crate::history::History;
use crate::reason::Reason;
use crate::verdict::{EvidenceOp, Judgement, OrderEvidence, Verdict};
use crate::words::quoted;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The name of this check.
pub const CHECKER: &str = "verify";
const COMMAND_CHARS_MAX: usize = 200;

/// The result of a command or a request on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CommandResult {
    /// As the system file has it.
    pub command: String,
    /// Where it ran.
    pub node: String,
    /// Why it did not succeed, such as `exit code 1`.
    pub error: Option<String>,
    /// That of a command which has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i64>,
    /// Whether the error means that the condition is false, and not that it could not be tested.
    pub is_violation: bool,
    /// What it printed.
    pub output: String,
}

impl CommandResult {
    /// What went wrong, with the end of the output.
    pub fn failure(&self) -> Option<String> {
        let (command, output) =
            (quoted(&self.command, COMMAND_CHARS_MAX), output_excerpt(&self.output));
        let output = if output.is_empty() { output } else { format!("; output: {output}") };
        Some(format!("`{command}` on {}: {}{output}", self.node, self.error.as_ref()?))
    }
}

/// One evaluation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Evaluation {
    /// The `assert` step; nothing for the verification after healing.
    pub step: Option<String>,
    /// When it began, in nanoseconds since the run began.
    pub time_ns: u64,
    /// Why it did not hold, or could not be tested.
    pub failure: Option<String>,
    is_violation: bool,
    node: Option<String>,
    /// The commands that found a violation, if the invariant has several.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    violated: BTreeSet<String>,
}

impl Record for Evaluation {
    const NAME: &str = "invariant";
}

impl Evaluation {
    /// Summarizes the results of its commands. Without any, nothing was tested.
    pub fn new(step: Option<String>, time_ns: u64, results: &[CommandResult]) -> Self {
        let worst = results.iter().rev().max_by_key(|it| (it.is_violation, it.error.is_some()));
        let has_several = results.iter().any(|it| it.command != results[0].command);
        let violated = results.iter().filter(|it| has_several && it.is_violation);
        Self {
            violated: violated.map(|it| name_of(&it.command)).collect(),
            step,
            time_ns,
            failure: worst.map_or(Some("no command finished".to_owned()), CommandResult::failure),
            is_violation: worst.is_some_and(|it| it.is_violation),
            node: worst.map(|it| it.node.clone()),
        }
    }

    pub fn is_violation(&self) -> bool {
        self.is_violation
    }

    /// Withdraws a violation, because its command has never been seen to succeed.
    pub fn blame_command(&mut self) {
        self.is_violation = false;
        self.failure.iter_mut().for_each(|it| *it += " (it failed in the same way before the run)");
    }

    fn verdict(&self, index: usize) -> Verdict {
        let Some(failure) = &self.failure else { return Verdict::Valid };
        let name = self.step.as_deref().unwrap_or(CHECKER);
        if !self.is_violation {
            return Verdict::unknown(
                Reason::CommandFailed,
                format!("{name} could not run: {failure}"),
            );
        }
        let op = record_evidence::<Self>(index, (self.time_ns, self.time_ns), name.to_owned());
        violation(
            vec![EvidenceOp { node: self.node.clone(), ..op }],
            format!("{name} failed: {failure}"),
        )
    }
}

/// Evidence for each invariant that does not hold, with its command or step.
pub fn by_name(history: &History) -> Vec<(String, OrderEvidence)> {
    let mut all = Vec::new();
    for (index, mut evaluation) in Evaluation::all_in(history) {
        let Verdict::Invalid { evidence } = evaluation.verdict(index) else { continue };
        let evidence = OrderEvidence::of(None, evidence.ops().to_vec(), evidence.sentence().into());
        if evaluation.violated.is_empty() {
            evaluation.violated.insert(evaluation.step.unwrap_or(CHECKER.to_owned()));
        }
        all.extend(evaluation.violated.into_iter().map(|name| (name, evidence.clone())));
    }
    all
}

/// What [`by_name`] calls one of several commands.
pub fn name_of(command: &str) -> String {
    quoted(command, COMMAND_CHARS_MAX)
}

/// Judges the recorded evaluations; nothing if there are none, and none was due after healing.
pub fn check(target: &str, history: &History, has_verify: bool) -> Option<Judgement> {
    let all = Vec::from_iter(Evaluation::all_in(history));
    let is_cut_short = has_verify && all.iter().all(|(_, it)| it.step.is_some());
    let missing = is_cut_short
        .then(|| Verdict::unknown(Reason::IncompleteRun, "the run ended before `verify` ran"));
    let verdicts = missing.into_iter().chain(all.iter().map(|(index, it)| it.verdict(*index)));
    Some(Judgement::new(
        CHECKER,
        format!("{target} keeps its invariants"),
        verdicts.reduce(Verdict::merge)?,
        vec![("evaluations".to_owned(), all.len().to_string())],
    ))
}
