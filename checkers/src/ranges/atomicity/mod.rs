//! Checks batches, and scans if they are claimed to be atomic, as transactions.

mod rules;
mod schedule;
mod search;
#[cfg(test)]
mod tests;

use super::accesses::{Access, AccessesByKey};
use super::{Claims, LINEARIZABLE, Violation, has_batches};
use crate::consistency::OPS_SHOWN_MAX;
use checkers_core::budget::Budget;
use checkers_core::history::notes::Phase;
use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use rules::Transaction;
use search::NoOrder;
use std::collections::{BTreeMap, BTreeSet};

const TORN_BATCH: &str = "torn-batch";

pub(super) fn check(
    claims: &Claims<'_>,
    history: &History,
    keys: &AccessesByKey,
    budget: &Budget<'_>,
) -> Judgement {
    let is_strict = claims.model == LINEARIZABLE;
    // Separate reads that may be stale can show any part of a batch.
    let can_tear = has_batches(history) && is_strict;
    if let Some(violation) =
        (!is_strict).then(|| torn_in_final_state(claims, history, keys)).flatten()
    {
        return violation.into_judgement(claims, history);
    }
    if !can_tear && !claims.has_atomic_scans {
        return claims.judgement(Verdict::Valid);
    }
    let judge = |has_atomic_scans| {
        let all = transactions(keys, has_atomic_scans);
        match rules::find_order(&all, is_strict, &|| budget.stopped()) {
            Ok(()) => Ok(Verdict::Valid),
            Err(NoOrder::Stopped) => {
                let limit = if budget.stopped() { "time limit" } else { "budget" };
                let why = format!("{limit} exceeded while ordering batches and scans");
                Ok(Verdict::unknown(Reason::Undecided, why))
            }
            Err(NoOrder::Contradiction(ops)) => {
                let starts =
                    BTreeSet::from_iter(ops.iter().filter_map(|it| Some(all.get(*it)?.start)));
                let omitted = starts.len().saturating_sub(OPS_SHOWN_MAX);
                Err(Vec::from_iter(starts.into_iter().skip(omitted)))
            }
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

fn transactions(keys: &AccessesByKey, has_atomic_scans: bool) -> Vec<Transaction> {
    let mut all = BTreeMap::<_, Transaction>::new();
    for (&key, accesses) in keys {
        for access in accesses.iter().filter(|it| it.outcome != EventType::Fail) {
            let name = (access.start(), (access.is_of_scan && !has_atomic_scans).then_some(key));
            let transaction = all.entry(name).or_default();
            (transaction.start, transaction.end) = (access.start(), access.end());
            transaction.reads.extend(access.reads.map(|value| (key, value)));
            // Of two writes of a batch to one key, the last one counts.
            transaction.writes.pop_if(|it| it.0 == key);
            transaction.writes.extend(access.writes.map(|value| (key, value)));
        }
    }
    all.into_values().collect()
}
