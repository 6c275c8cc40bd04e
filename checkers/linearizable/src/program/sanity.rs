//! Experiments on a model program after a search: is it a function, and does it check results?

use super::adapter::{Adapter, TextId};
use super::hints::for_each_scalar;
use super::protocol::{self, ModelError, is_same_state};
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
                Ok(now)
                    if now.len() == before.len()
                        && now
                            .iter()
                            .all(|new| before.iter().any(|it| is_same_state(it, new.get()))) => {}
                Ok(_) => self.fail_at(state, op, ModelError::Nondeterministic),
                Err(error) => self.fail_at(state, op, error),
            }
        }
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
                next.is_ok_and(|all| all.iter().any(|it| is_same_state(it.get(), &usual))),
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
