//! Before the workload: runs the listing and `verify` once, to learn what they print on a cluster
//! that nothing has happened to. Pure; a driver runs the commands.

use checkers_core::service::listing::parse_line;
use harness_case::TestCase;
use std::collections::BTreeSet;
use targets_core::inspection::{CommandResult, Evaluation, Query};
use targets_system_file::{PARTIAL_LISTING, is_operational_error, names_failed_assertion};

pub(super) const VERIFY: Query = Query::Invariant { name: None, nodes: None };

#[derive(Debug, Default)]
pub(super) struct FirstQueries {
    due: Vec<Query>,
    pub(super) is_fresh_cluster: bool,
    /// Whether only this run's clients can cause effects.
    pub(super) is_exclusive: bool,
    /// Whether the cluster may have started with jobs of its own.
    pub(super) may_hold_earlier_data: bool,
    /// Nothing if the listing has failed.
    pub(super) values: Option<BTreeSet<i64>>,
    pub(super) listing: Vec<CommandResult>,
    /// The headers and warnings of the listing.
    usual_lines: BTreeSet<String>,
    /// The commands of `verify` that have failed, each with its output.
    failures: BTreeSet<(String, String)>,
}

impl FirstQueries {
    pub(super) fn new(
        case: &TestCase,
        is_fresh_cluster: bool,
        may_hold_earlier_data: bool,
    ) -> Self {
        let file = case.system.configuration.map(|it| &it.description);
        let Some(file) = file.filter(|_| case.checks().enforces(checkers::audit::CHECKER)) else {
            return Self { may_hold_earlier_data, ..Self::default() };
        };
        let effects = case.checked_effects();
        let verify = (!file.cluster.verify.is_empty()).then_some(VERIFY);
        Self {
            due: verify.into_iter().chain(effects.map(|_| Query::Effects)).collect(),
            is_fresh_cluster,
            may_hold_earlier_data,
            is_exclusive: is_fresh_cluster && effects.is_some_and(|it| !it.allows_other_values),
            ..Self::default()
        }
    }

    pub(super) fn next(&self) -> Option<Query> {
        self.due.last().cloned()
    }

    /// Takes the results of that query.
    pub(super) fn observe(&mut self, results: &[CommandResult]) {
        if self.due.pop() == Some(VERIFY) {
            self.failures = results.iter().filter_map(script_failure).collect();
        } else if !results.is_empty() && results.iter().all(|it| it.error.is_none()) {
            self.listing = results.to_vec();
            let values = self.values.insert(BTreeSet::new());
            for line in results.iter().flat_map(|it| it.output.lines()).map(str::trim) {
                match parse_line(line) {
                    Some(numbers) => values.extend(numbers),
                    None if is_operational_error(line) || line == PARTIAL_LISTING => {}
                    None => _ = self.usual_lines.insert(without_digits(line)),
                }
            }
        }
    }

    pub(super) fn is_usual(&self, line: &str) -> bool {
        self.usual_lines.contains(&without_digits(line))
    }

    /// Summarizes a later run of `verify`.
    pub(super) fn evaluate(&self, results: &[CommandResult], now_ns: u64) -> Evaluation {
        let mut evaluation = Evaluation::new(None, now_ns, results);
        if self.explains(results) {
            evaluation.blame_command();
        }
        evaluation
    }

    /// Whether every violation among these results is a command that fails as it did at first.
    fn explains(&self, results: &[CommandResult]) -> bool {
        let mut violations = results.iter().filter(|it| it.is_violation).peekable();
        violations.peek().is_some()
            && violations.all(|it| script_failure(it).is_some_and(|it| self.failures.contains(&it)))
    }
}

/// Interpreters exit with 1 after a mistake in a script, as a false condition does, but not
/// silently.
fn script_failure(result: &CommandResult) -> Option<(String, String)> {
    let has_failed = result.exit_code == Some(1);
    (has_failed && !result.output.trim().is_empty() && !names_failed_assertion(&result.output))
        .then(|| (result.command.clone(), result.output.clone()))
}

/// Times and counts differ between two runs of a command.
fn without_digits(line: &str) -> String {
    line.replace(|c: char| c.is_ascii_digit(), "")
}
