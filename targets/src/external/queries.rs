//! Runs listings and invariants, and tells a false condition from a command that could not run.

use super::clients::BODY_BYTES_MAX;
use super::operator::{MISMATCH, Operator, shown};
use super::steps::{Step, Timeout};
use crate::inspection::{CommandResult, OUTPUT_BYTES_MAX, Query};
use crate::links::NodeId;

/// Decoding and masking may shorten an output that has reached its limit.
const LIMIT_MARGIN_BYTES: usize = 16 << 10;

impl Operator {
    /// Runs each command of a query once.
    pub fn query(&self, query: &Query, cancelled: &dyn Fn() -> bool) -> Vec<CommandResult> {
        let file = &self.config.description;
        let (steps, nodes) = match query {
            Query::Effects => (file.effects.iter().map(super::Effects::step).collect(), &None),
            Query::Invariant { name: None, nodes } => (file.cluster.verify.clone(), nodes),
            Query::Invariant { name: Some(name), nodes } => {
                (file.cluster.assert.get(name).cloned().unwrap_or_default(), nodes)
            }
        };
        let runs: Vec<(&Step, NodeId)> = match nodes {
            Some(nodes) => {
                steps.iter().flat_map(|it| nodes.iter().map(move |node| (it, *node))).collect()
            }
            None => self.on_their_nodes(&steps).collect(),
        };
        let is_listing = *query == Query::Effects;
        runs.into_iter()
            .map(|(step, node)| self.result_of(step, node, is_listing, cancelled))
            .collect()
    }

    fn result_of(
        &self,
        step: &Step,
        node: NodeId,
        is_listing: bool,
        cancelled: &dyn Fn() -> bool,
    ) -> CommandResult {
        let mut result = CommandResult::default();
        (result.command, result.node) = (shown(step), node.to_string());
        let ended = self.run(step, node, Timeout::or_default(step.timeout), cancelled);
        let limit = if step.run.is_some() { OUTPUT_BYTES_MAX } else { BODY_BYTES_MAX };
        // A listing is repeated many times, and the history has its values.
        match if is_listing && ended.is_ok() { ended } else { self.logged(step, node, ended) } {
            Ok(output) if is_listing && output.len() + LIMIT_MARGIN_BYTES > limit => {
                result.error = Some(format!("its output reaches the limit of {} MiB", limit >> 20));
            }
            Ok(output)
                if step.contains.as_ref().is_some_and(|it| is_only_inside_words(it, &output)) =>
            {
                let wanted = step.contains.as_deref().unwrap_or_default();
                result.error = Some(format!("{MISMATCH} {wanted:?} as a whole word"));
                (result.is_violation, result.output) = (true, output);
            }
            Ok(output) => result.output = output,
            Err(error) => {
                result.is_violation = is_false_condition(step, &error.why);
                (result.error, result.output) = (Some(error.why), error.output);
            }
        }
        result
    }
}

/// `test`, `grep`, `diff`, `psql` and Python exit with 2 if they cannot do their job, and a shell
/// with 126 or more.
fn is_false_condition(step: &Step, why: &str) -> bool {
    let number = |prefix| why.strip_prefix(prefix)?.parse::<u16>().ok();
    match step.contains {
        Some(_) => why.starts_with(MISMATCH),
        None => {
            matches!(number("exit code "), Some(1 | 3..=123))
                || matches!(number("status "), Some(409 | 412 | 417 | 422 | 500))
        }
    }
}

/// `0` in `10`, or `valid` in `invalid`, must not satisfy an invariant.
fn is_only_inside_words(wanted: &str, output: &str) -> bool {
    let joins = |left: &str, right: &str| {
        left.ends_with(char::is_alphanumeric) && right.starts_with(char::is_alphanumeric)
    };
    let is_inside =
        |(at, _)| joins(&output[..at], wanted) || joins(wanted, &output[at + wanted.len()..]);
    output.contains(wanted) && output.match_indices(wanted).all(is_inside)
}
