//! Runs listings and invariants.

use super::conditions::{accidental_match, is_false_condition};
use super::effects::Effects;
use super::operator::{Operator, StepError, masked_result};
use super::pages;
use super::steps::shown;
use super::steps::{Step, Timeout};
use crate::conditions::StepFailure;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Instant;
use targets_clients::drivers::BODY_BYTES_MAX;
use targets_core::inspection::{CommandResult, OUTPUT_BYTES_MAX, Query};
use targets_core::links::NodeId;
use targets_core::secrets::{mask, mask_quoted};
use targets_linux::cluster::CommandError;

/// Decoding and masking may shorten an output that has reached its limit.
const LIMIT_MARGIN_BYTES: usize = 16 << 10;

impl super::SystemFile {
    /// The commands of all invariants, as their results name them.
    pub fn invariant_commands(&self) -> impl Iterator<Item = String> {
        let list = self.membership.iter().filter_map(|it| Some(shown(&it.list_step()?)));
        self.cluster
            .verify
            .iter()
            .chain(self.cluster.assert.values().flatten())
            .map(shown)
            .chain(list)
    }
}

impl Operator {
    /// Runs each command of a query once.
    pub fn query(&self, query: &Query, cancelled: &dyn Fn() -> bool) -> Vec<CommandResult> {
        let file = &self.config.description;
        let (steps, nodes) = match query {
            Query::Effects => (file.effects.iter().map(Effects::step).collect(), &None),
            Query::Pending => {
                (file.effects.iter().flat_map(|it| it.pending.clone()).collect(), &None)
            }
            Query::FinalInvariants => (file.cluster.verify.clone(), &None),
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
        let result_of = |(step, node): (&Step, NodeId)| {
            let mut result = CommandResult::default();
            (result.command, result.node) = (shown(step), node.to_string());
            let plain = Effects::default();
            let format = match (query, &file.effects) {
                (Query::Effects, Some(effects)) => effects,
                (Query::Pending, _) => &plain,
                _ => return self.evaluate(step, node, result, cancelled),
            };
            match self.list(step.clone(), node, format, cancelled) {
                // A listing is repeated many times, and the history has its values.
                Ok(output) => result.output = output,
                Err(error) => {
                    let _ = self.logged(step, node, Err(error.clone()));
                    (result.error, result.output) = (Some(error.why), error.output);
                }
            }
            result
        };
        let mut results = Vec::from_iter(runs.into_iter().map(result_of));
        if *query == Query::FinalInvariants {
            results.extend(self.compare_member_lists(cancelled));
        }
        results
    }

    /// All pages of a listing. They are compared, so whoever quotes a line masks it.
    fn list(
        &self,
        mut step: Step,
        node: NodeId,
        format: &Effects,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<String, StepError> {
        let (mut output, timeout) = (String::new(), Timeout::or_default(step.timeout));
        let limit = if step.run.is_some() { OUTPUT_BYTES_MAX } else { BODY_BYTES_MAX };
        let (name, began, mut requested) = (shown(&step), Instant::now(), BTreeSet::new());
        loop {
            let (result, page) = self.run_unmasked(&step, (node, node), timeout, cancelled);
            let text = page.text.clone();
            let fail = |why: &dyn Display| StepError {
                step: name.clone(),
                node,
                why: mask(&why.to_string()).into_owned(),
                output: mask_quoted(&text),
            };
            let too_long = |limit: usize| {
                fail(&format!("its output reaches the limit of {} MiB", limit >> 20))
            };
            result.map_err(|why| fail(&why))?;
            if page.text.len() + LIMIT_MARGIN_BYTES > limit {
                return Err(too_long(limit));
            }
            let (lines, next) =
                pages::read(format, page, requested.is_empty()).map_err(|error| fail(&error))?;
            output += &lines;
            let Some(next) = next else { return Ok(output) };
            let request = step.request.as_mut().expect("only a response has a next page");
            let path_at = request.find('/').unwrap_or(request.len());
            let path = pages::resolve(&request[path_at..], &next).map_err(|error| fail(&error))?;
            request.replace_range(path_at.., &path);
            if output.len() > OUTPUT_BYTES_MAX {
                return Err(too_long(OUTPUT_BYTES_MAX));
            }
            if !requested.insert(path) || began.elapsed() > timeout || cancelled() {
                return Err(fail(&format!("its pages do not end after {}", requested.len())));
            }
        }
    }

    fn evaluate(
        &self,
        step: &Step,
        node: NodeId,
        mut result: CommandResult,
        cancelled: &dyn Fn() -> bool,
    ) -> CommandResult {
        let timeout = Timeout::or_default(step.timeout);
        let (ended, page) = self.run_unmasked(step, (node, node), timeout, cancelled);
        let is_violation =
            ended.as_ref().is_err_and(|why| is_false_condition(step, why, &page.text));
        if let Err(StepFailure::Command(CommandError::Code(code))) = &ended {
            result.exit_code = Some(*code);
        }
        match self.logged(step, node, masked_result(step, node, ended, &page.text)) {
            // A mask may cover a part of the expected text, so the comparison is made without.
            Ok(output)
                if let Some(mismatch) = self
                    .expected_text(step, node)
                    .and_then(|it| accidental_match(&it, &page.text)) =>
            {
                (result.error, result.is_violation) =
                    (Some(mask_quoted(&mismatch.to_string())), mismatch.is_certain());
                result.output = output;
            }
            Ok(output) => result.output = output,
            Err(error) => {
                result.is_violation = is_violation;
                (result.error, result.output) = (Some(error.why), error.output);
            }
        }
        result
    }
}
