//! Classifies wrong reads by where their values came from, whichever check has noticed them.

use super::{Anomaly, Signature};
use crate::final_state::DataModel;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::fault_action::{FaultAction, FaultKind};
use checkers_core::history::model::Effect;
use checkers_core::history::{Datum, EventType, History, Symbol};
use checkers_core::verdict::{Evidence, OrderEvidence};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// What a delete writes.
const DELETED: i64 = i64::MIN;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Key {
    OfEvent(Option<Symbol>),
    /// Scans and batches have their keys in their arguments.
    Number(i64),
}

/// An operation that reads or writes one key.
struct Access {
    key: Key,
    invoked: usize,
    /// The index of its `ok`.
    acknowledged: Option<usize>,
    has_failed: bool,
    written: Option<i64>,
    /// What it found, if it succeeded.
    observed: Option<Datum>,
}

/// Nothing if the history has a function whose effect is not known here.
fn accesses(history: &History) -> Option<Vec<Access>> {
    accesses_of_single_keys(history).or_else(|| accesses_of_ranges(history))
}

fn accesses_of_ranges(history: &History) -> Option<Vec<Access>> {
    let keys = crate::ranges::accesses_by_key(history)?;
    let all = keys.iter().flat_map(|(key, accesses)| {
        accesses.iter().map(|it| {
            let acknowledged = it.op.complete_index().filter(|_| it.outcome == EventType::Ok);
            Access {
                key: Key::Number(*key),
                invoked: it.op.invoke_index(),
                acknowledged,
                has_failed: it.outcome == EventType::Fail,
                written: it.writes.map(|value| value.unwrap_or(DELETED)),
                observed: acknowledged.and(it.reads).map(|it| it.map_or(Datum::Nil, Datum::Int)),
            }
        })
    });
    Some(all.collect())
}

fn accesses_of_single_keys(history: &History) -> Option<Vec<Access>> {
    let all = history.operations().iter().map(|operation| {
        let (invoked, outcome) = (operation.invoke_index(), operation.outcome(history));
        let acknowledged = operation.complete_index().filter(|_| outcome == EventType::Ok);
        let event = &history.events()[invoked];
        let (written, observed) = match (history.text(event.f), history.datum(event.value)) {
            ("write" | "add" | "broadcast" | "append", Datum::Int(value)) => (Some(value), None),
            ("cas", Datum::Pair(from, to)) => (Some(to), acknowledged.map(|_| Datum::Int(from))),
            ("read" | "poll", _) => {
                (None, acknowledged.map(|at| history.datum(history.events()[at].value)))
            }
            _ => return None,
        };
        let has_failed = outcome == EventType::Fail;
        Some(Access {
            key: Key::OfEvent(event.key),
            invoked,
            acknowledged,
            has_failed,
            written,
            observed,
        })
    });
    all.collect()
}

/// The reads that no order of the writes explains: the first and the last of each kind and key.
pub(super) fn impossible_reads(
    history: &History,
    model: DataModel,
) -> Vec<(Anomaly, OrderEvidence)> {
    let accesses = accesses(history).unwrap_or_default();
    let (mut attempts, mut sums) =
        (FxHashMap::<_, usize>::default(), FxHashMap::<_, i128>::default());
    for (write, value) in accesses.iter().filter_map(|it| Some((it, it.written?))) {
        *attempts.entry((write.key, value)).or_default() += usize::from(!write.has_failed);
        *sums.entry(write.key).or_default() +=
            i128::from(if write.has_failed { 0 } else { value.max(0) });
    }
    let mut reads = BTreeMap::<Anomaly, FxHashMap<_, [usize; 2]>>::new();
    for read in accesses.iter().filter(|it| it.written.is_none()) {
        let Some(result) = read.observed.as_ref().map(Datum::to_json) else { continue };
        let mut seen = FxHashSet::default();
        let mut classify = |value: &serde_json::Value| match value
            .as_i64()
            .and_then(|it| attempts.get(&(read.key, it)))
        {
            None => Some(Anomaly::NeverWritten),
            Some(0) => Some(Anomaly::FailedWriteApplied),
            Some(count) => {
                (*count == 1 && !seen.insert(value.as_i64())).then_some(Anomaly::Duplicated)
            }
        };
        let elements = result.as_array().into_iter().flatten();
        let anomaly = match model {
            DataModel::Register if !result.is_null() => classify(&result),
            DataModel::Set => elements.filter_map(classify).min(),
            DataModel::Log => elements.filter_map(|entry| classify(&entry[1])).min(),
            DataModel::Counter => {
                let most = sums.get(&read.key).copied().unwrap_or(0);
                result.as_i64().filter(|it| i128::from(*it) > most).map(|_| Anomaly::Duplicated)
            }
            _ => None,
        };
        if let Some(anomaly) = anomaly {
            reads.entry(anomaly).or_default().entry(read.key).or_insert([read.invoked; 2])[1] =
                read.invoked;
        }
    }
    let evidence = |(anomaly, reads): (Anomaly, FxHashMap<_, [usize; 2]>)| {
        let ops = evidence_at(history, reads.into_values().flatten().collect());
        let what = match anomaly {
            Anomaly::NeverWritten => "a value that was never written",
            Anomaly::FailedWriteApplied => "the value of a write that was rejected",
            _ => "more than was written",
        };
        let first = ops.first()?;
        let node = first.node.as_ref().map_or_default(|it| format!(" on {it}"));
        let sentence = format!(
            "{}{node} at {} returned {what}",
            first.text,
            checkers_core::words::seconds(first.invoke_ns)
        );
        Some((anomaly, OrderEvidence::of(None, ops, sentence)))
    };
    reads.into_iter().filter_map(evidence).collect()
}

/// The signature of a counterexample on registers, which ends in an operation that missed a write.
pub(super) fn stale_read(history: &History, evidence: &Evidence) -> Option<Signature> {
    let (mut accesses, ops) = (accesses(history)?, evidence.ops());
    // A scan has also read other keys than that of the counterexample.
    if let Evidence::Order(OrderEvidence { key: Some(key), .. }) = evidence {
        accesses.retain(|it| !matches!(it.key, Key::Number(number) if key.parse() != Ok(number)));
    }
    let is_evidence = |it: &Access| ops.iter().any(|op| op.invoke_index == it.invoked);
    let stale = accesses.iter().rfind(|it| it.observed.is_some() && is_evidence(it))?;
    let of_key = || accesses.iter().filter(|it| it.key == stale.key);
    let source = of_key().find(|it| !it.has_failed && it.written.map(Datum::Int) == stale.observed);
    let window = source.map_or(0, |it| it.invoked)..stale.invoked;
    let is_missed = |it: &Access| it.acknowledged.is_some_and(|at| window.contains(&at));
    let mut missed =
        FxHashSet::from_iter(of_key().filter(|it| is_missed(it)).filter_map(|it| it.written));
    // A value that another write has too does not show that the missed one has survived.
    for other in of_key().filter(|it| !it.has_failed && !is_missed(it)).filter_map(|it| it.written)
    {
        missed.remove(&other);
    }
    let is_seen_again = of_key().any(|later| {
        Some(later.invoked) > stale.acknowledged
            && later.observed != stale.observed
            && matches!(later.observed, Some(Datum::Int(value)) if missed.contains(&value))
    });
    let is_undone = |write: &Access| {
        let mut reads = of_key().filter(|it| it.observed == write.written.map(Datum::Int));
        reads.next_back().and_then(|it| it.acknowledged).is_some_and(|last_read| {
            window.contains(&last_read) && has_crash_within(history, last_read..stale.invoked)
        })
    };
    let mut newer_writes =
        of_key().filter(|it| it.written.is_some() && it.written.map(Datum::Int) != stale.observed);
    let was_undone = !newer_writes.clone().any(is_missed)
        && newer_writes.any(|it| it.acknowledged.is_none() && is_evidence(it) && is_undone(it));
    Some(Signature {
        role: role_at(history, stale.invoked).map(String::from),
        may_be_lost: !is_seen_again,
        was_undone,
        ..Signature::new(Anomaly::Stale, None)
    })
}

fn has_crash_within(history: &History, indexes: std::ops::Range<usize>) -> bool {
    let model = history.model();
    let is_crash = |it: &FaultAction| matches!(it.kind, FaultKind::Crash | FaultKind::Power);
    let crashes = model.faults.iter().filter(|it| it.action.as_ref().is_some_and(is_crash));
    let mut moments = crashes.filter_map(|it| it.applied).chain(model.exits.iter().map(|it| it.at));
    moments.any(|at| indexes.contains(&at.index))
}

/// The role of the node of an invocation, if the system has leaders. A deposed leader may not know
/// better, so it counts as a leader until it crashes, or until the next separate fault.
fn role_at(history: &History, invoked: usize) -> Option<&'static str> {
    let node = history.text(history.events()[invoked].node?);
    let crashes_node = |it: &FaultAction| {
        matches!(it.kind, FaultKind::Crash | FaultKind::Power)
            && it.nodes.iter().any(|it| it == node)
    };
    let model = history.model();
    let leaders = &model.leaders[..model.leaders.partition_point(|it| it.at.index < invoked)];
    let (mut since, mut crashed, mut healed) = (0, 0, 0);
    for fault in model.faults.iter().filter(|it| it.is_requested && it.began.index < invoked) {
        if healed <= fault.began.index {
            since = fault.began.index;
        }
        healed = healed.max(fault.ended.map_or(usize::MAX, |at| at.index));
        if let (Effect::Installed, Some(at)) = (fault.effect, fault.applied)
            && at.index < invoked
            && fault.action.as_ref().is_some_and(crashes_node)
        {
            crashed = crashed.max(at.index);
        }
    }
    let (earlier, later) =
        leaders.split_at(leaders.partition_point(|it| it.at.index < since.max(crashed)));
    let mut believers = later.iter().chain(earlier.last().filter(|_| crashed < since));
    let leads = leaders.last()?.node == node || believers.any(|it| it.node == node);
    Some(if leads { "leader" } else { "follower" })
}
