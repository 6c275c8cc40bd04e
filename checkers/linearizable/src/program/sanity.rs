//! Experiments on a model program after a search: is it a function, does it check results, and
//! does the history have any that depend on its state?

use super::adapter::{Adapter, Op, TextId};
use super::hints::for_each_scalar;
use super::protocol::{self, ModelError, Successors, is_same_state};
use crate::model::Part;
use serde_json::Value;
use std::collections::BTreeMap;

/// A sample has so many of the last transitions, on which a counterexample rests, and as many from
/// the whole search.
const SAMPLE_SIZE: usize = 300;

impl Adapter<'_> {
    pub(super) fn take_sample(&self) -> Vec<(TextId, TextId)> {
        let added = std::mem::take(&mut self.cache().added);
        let (earlier, last) = added.split_at(added.len().saturating_sub(SAMPLE_SIZE));
        let spread = earlier.iter().step_by(1 + earlier.len() / SAMPLE_SIZE);
        spread.chain(last).rev().copied().collect()
    }

    /// Asks again, in reverse order, which also exposes state that the program keeps for itself.
    pub(super) fn verify_determinism(&self, sample: &[(TextId, TextId)]) {
        for &(state, op) in sample {
            if self.failure.get().is_some() || self.budget.stopped() {
                return;
            }
            let targets = self.cache().transitions[&(state, op)].clone();
            let before = Vec::from_iter(targets.iter().map(|it| self.text(*it)));
            match protocol::step(&*self.program.transport, &self.text(state), &self.text(op)) {
                Ok(Successors { states: now, .. })
                    if now.len() == before.len()
                        && now
                            .iter()
                            .all(|new| before.iter().any(|it| is_same_state(it, new.get()))) => {}
                Ok(_) => self.fail_at(state, op, ModelError::Nondeterministic),
                Err(error) => self.fail_at(state, op, error),
            }
        }
    }

    /// Whether the program rejects some completed operation in some state: in the initial one, in
    /// a changed one, or after that operation itself. Otherwise any system would pass.
    pub(super) fn has_evidence(&self, parts: &[Part<Op>]) -> bool {
        let successor = |state: &str, op: &str| {
            // A program that cannot even take the step has not accepted it.
            protocol::step(&*self.program.transport, state, op).ok()?.states.pop()
        };
        let changed = self.changed_state.get().map(|state| self.text(*state));
        let is_always_accepted = |op: &str| {
            successor(self.greeting.initial.get(), op)
                .and_then(|it| successor(it.get(), op))
                .is_some()
                && changed.as_ref().is_none_or(|state| successor(state, op).is_some())
        };
        let completed = parts.iter().flat_map(|part| &part.ops).filter(|it| !it.is_optional());
        self.has_rejected.get().is_some()
            || completed
                .take_while(|_| !self.budget.stopped())
                .any(|timed| !is_always_accepted(&self.text(timed.op.id)))
    }

    /// The functions of which the program accepts every changed result, with the same next states.
    pub(super) fn unchecked_functions(&self, sample: &[(TextId, TextId)]) -> Vec<String> {
        let mut is_unchecked = BTreeMap::new();
        for &(state, id) in sample.iter().take_while(|_| !self.budget.stopped()) {
            let (mut op, targets) =
                (self.operation(id), self.cache().transitions[&(state, id)].clone());
            let changed = change(&op.result, self.program.declared.order.as_deref());
            let has_result = changed != op.result && op.result != op.value;
            if !has_result || targets.is_empty() || is_unchecked.get(&op.f) == Some(&false) {
                continue;
            }
            op.result = changed;
            // A result that selects the partition is checked against another state.
            let both = [self.text(id), op.to_text().into()];
            let described =
                self.greeting.describe.then(|| protocol::describe(&*self.program.transport, &both));
            if matches!(described, Some(Ok(it)) if it[0].partition != it[1].partition) {
                continue;
            }
            // A program that cannot even read the result has not accepted it.
            let next = protocol::step(&*self.program.transport, &self.text(state), &op.to_text());
            let usual = self.text(targets[0]);
            is_unchecked.insert(
                op.f,
                next.is_ok_and(|all| all.states.iter().any(|it| is_same_state(it.get(), &usual))),
            );
        }
        is_unchecked.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }
}

/// Changes every scalar, except the revision, and the zeros that Go writes for unused fields.
fn change(result: &Value, order: Option<&str>) -> Value {
    let mut changed = result.clone();
    for_each_scalar(&mut changed, &mut |scalar| match scalar {
        Value::Bool(flag) => *flag = false,
        Value::String(text) if !text.is_empty() => text.push('9'),
        Value::Number(number) if number.as_i64() != Some(0) => {
            *number = number.as_i64().map_or(0, |it| !it).into();
        }
        _ => {}
    });
    if let Some((new, old)) = order.and_then(|it| changed.pointer_mut(it).zip(result.pointer(it))) {
        new.clone_from(old);
    }
    changed
}
