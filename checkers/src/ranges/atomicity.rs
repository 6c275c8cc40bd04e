//! Checks batches, and scans if they are claimed to be atomic, as transactions.

use super::accesses::{Access, AccessesByKey, Part, project};
use super::pending_updates::PendingUpdates;
use super::{Claims, LINEARIZABLE, Violation};
use checkers_core::budget::Budget;
use checkers_core::history::notes::Phase;
use checkers_core::history::{EventType, History};
use checkers_core::ranges::BATCH;
use checkers_core::verdict::{Judgement, Verdict};
use checkers_transactions::lattice::{Model, Models};
use checkers_transactions::{Kind, Options};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const TORN_BATCH: &str = "torn-batch";

pub(super) fn check(
    claims: &Claims<'_>,
    history: &History,
    keys: &AccessesByKey,
    budget: &Budget<'_>,
) -> Judgement {
    let is_strict = claims.model == LINEARIZABLE;
    let batch = history.symbols.get(BATCH);
    let has_batches = history.operations().iter().any(|op| Some(op.f()) == batch);
    // Separate reads that may be stale can show any part of a batch.
    let can_tear = has_batches && is_strict;
    if let Some(violation) =
        (!is_strict).then(|| torn_in_final_state(claims, history, keys)).flatten()
    {
        return violation.into_judgement(claims, history);
    }
    if !can_tear && !claims.has_atomic_scans {
        return claims.judgement(Verdict::Valid);
    }
    let model = if is_strict { Model::StrictSerializable } else { Model::ReadAtomic };
    let options = Options { models: Models::default().with(model), ..Options::default() };
    let judge = |has_atomic_scans| {
        let parts = transactions(keys, is_strict, has_atomic_scans);
        // The checker of transactions would call such a history vacuous.
        if !parts
            .iter()
            .any(|it| it.op.outcome(history) == EventType::Ok && it.result != it.argument)
        {
            return Ok(Verdict::Valid);
        }
        let (projected, indexes) = project(history, &parts, false);
        match checkers_transactions::check("", &projected, Kind::RwRegister, &options, budget)
            .verdict
        {
            Verdict::Invalid { evidence } => {
                Err(Vec::from_iter(evidence.ops().iter().map(|op| indexes[op.invoke_index])))
            }
            verdict => Ok(verdict),
        }
    };
    let invocations = match judge(claims.has_atomic_scans) {
        Ok(verdict) => return claims.judgement(verdict),
        Err(invocations) => invocations,
    };
    let (name, what, invocations) = match can_tear.then(|| judge(false)) {
        Some(Err(invocations)) => {
            (TORN_BATCH, "a batch took effect only in part, or not at once", invocations)
        }
        _ => (
            "non-atomic-scan",
            "a scan returned values that its keys never had together",
            invocations,
        ),
    };
    let sentence = format!(
        "{what}: each key is consistent, but no single order of these operations explains them all"
    );
    Violation { name, invocations, sentence }.into_judgement(claims, history)
}

/// An indeterminate batch of which all final reads show one write, and lack another. Durability
/// covers the acknowledged ones.
fn torn_in_final_state(
    claims: &Claims<'_>,
    history: &History,
    keys: &AccessesByKey,
) -> Option<Violation> {
    let settled = history.model().phase_start(Phase::Settle)?.index;
    // Under the other models an earlier write may win, so only a key without any shows a loss.
    let are_writes_ordered = ["sequential", "convergence"].contains(&claims.model);
    let (mut applied, mut missing) = (BTreeMap::new(), Vec::new());
    for (key, accesses) in keys {
        let (earlier, finals) =
            accesses.split_at(accesses.partition_point(|it| it.start() < settled));
        let (Some(first), Some(last)) = (finals.first(), finals.last()) else { continue };
        if finals.iter().any(|it| it.writes.is_some() || it.reads != first.reads) {
            continue;
        }
        let sources =
            earlier.iter().filter(|it| it.outcome != EventType::Fail && it.writes == first.reads);
        let stored_by = sources.map(Access::end).max();
        for write in earlier.iter().filter(|it| it.outcome == EventType::Info) {
            if write.writes == first.reads && !write.may_delete() {
                applied.insert(write.start(), (key, first));
            } else if stored_by.is_none_or(|end| are_writes_ordered && end < write.start()) {
                missing.push((write.start(), key, last));
            }
        }
    }
    missing.into_iter().find_map(|(batch, key, read)| {
        let (other, witness) = applied.get(&batch).filter(|it| it.1.end() < read.start())?;
        let sentence = format!(
            "a batch took effect only in part: in the end, key {other} has it, and key {key} \
             does not"
        );
        Some(Violation {
            name: TORN_BATCH,
            invocations: vec![batch, witness.start(), read.start()],
            sentence,
        })
    })
}

fn transactions(keys: &AccessesByKey, is_strict: bool, has_atomic_scans: bool) -> Vec<Part> {
    let (mut parts, pending) = (BTreeMap::new(), is_strict.then(|| PendingUpdates::of(keys)));
    for (key, accesses) in keys {
        let absences = Absences::of(accesses, is_strict);
        for access in accesses.iter().filter(|it| it.outcome != EventType::Fail) {
            let is_too_late = |update| {
                pending.as_ref().is_some_and(|it| it.follows(update, access, has_atomic_scans))
            };
            let found = access.reads.and_then(|it| {
                it.map(Value::from).or_else(|| absences.cause_for(access, is_too_late))
            });
            let read = found.map(|value| (json!(["r", key, null]), json!(["r", key, value])));
            let write = access.unique_value().map(|value| json!(["w", key, value]));
            let name = (access.start(), (access.is_of_scan && !has_atomic_scans).then_some(*key));
            for step in read.into_iter().chain(write.clone().zip(write)) {
                parts.entry(name).or_insert((access.op, Vec::new())).1.push(step);
            }
        }
    }
    let to_part = |(op, steps): (_, Vec<(Value, Value)>)| {
        let (asked, done): (Vec<_>, Vec<_>) = steps.into_iter().unzip();
        Part { op, f: "txn", argument: asked.into(), result: done.into() }
    };
    parts.into_values().map(to_part).collect()
}

/// The reasons why a key may be absent: its initial state, and its deletes. Each has the events
/// between which a read can see it, and its value.
struct Absences(Vec<(usize, usize, Value)>);

impl Absences {
    fn of(accesses: &[Access], is_strict: bool) -> Self {
        // By position: when the first of the accesses from there on has shown a later write.
        let mut replaced = vec![usize::MAX; accesses.len() + 1];
        for (at, access) in accesses.iter().enumerate().rev().filter(|_| is_strict) {
            let replaces = access.outcome == EventType::Ok && access.reads != Some(None);
            replaced[at] = replaced[at + 1].min(if replaces { access.end() } else { usize::MAX });
        }
        let deletes = accesses.iter().filter(|it| it.may_delete()).map(|delete| {
            let until = replaced[accesses.partition_point(|it| it.start() < delete.end())];
            (delete.start(), until, delete.unique_value().unwrap_or_default())
        });
        Self([(0, replaced[0], Value::Null)].into_iter().chain(deletes).collect())
    }

    /// Nothing if several fit, in which case the read counts only in the check of its key. If all
    /// come too late, any of them shows the violation.
    fn cause_for(&self, read: &Access, is_too_late: impl Fn(usize) -> bool) -> Option<Value> {
        let begun = &self.0[..self.0.partition_point(|it| it.0 < read.end())];
        let mut causes = begun.iter().filter(|it| read.start() < it.1);
        let mut in_time = causes.clone().filter(|it| it.2.is_null() || !is_too_late(it.0));
        let cause = in_time.next().or_else(|| causes.next());
        cause.filter(|_| in_time.next().is_none()).map(|it| it.2.clone())
    }
}
