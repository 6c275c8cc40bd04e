//! Runs listings and invariants.

use super::clients::BODY_BYTES_MAX;
use super::conditions::{accidental_match, is_false_condition};
use super::operator::{Operator, shown};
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
            _ => unreachable!("a system file has no commands for {query:?}"),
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
                if let Some(mismatch) = self
                    .expected_text(step, node)
                    .and_then(|it| accidental_match(&it, &output)) =>
            {
                (result.error, result.is_violation) =
                    (Some(mismatch.to_string()), mismatch.is_certain());
                result.output = output;
            }
            Ok(output) => result.output = output,
            Err(error) => {
                result.is_violation = is_false_condition(step, &error.why, &error.output);
                (result.error, result.output) = (Some(error.why), error.output);
            }
        }
        result
    }
}
