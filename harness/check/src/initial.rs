//! `--initial` for the invariants, whose checkers all begin with an empty state.

use super::initial_flag::{adding_function, declared};
use super::reinterpret::set_result;
use super::task::Request;
use crate::args::{CheckArgs, NilReadName};
use checkers::invariants::Invariant;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, Event, EventType, History, NilAnswer, Process, Value};
use harness_config::exit::Failure;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Each key gets its own operations for the initial value, so their number is a product.
const ADDED_OPERATIONS_MAX: usize = 1_000_000;

/// Changes the reads of the invariants whose initial value is no operation's, and returns notes.
pub(super) fn translate_reads(request: Request<'_>, history: &mut History) -> Vec<String> {
    match (request.model.invariant(), declared(request.args)) {
        (Some(Invariant::Counter), _) => start_counter_at_zero(request, history),
        (Some(Invariant::LongFork), Some(initial)) => show_as_nil(&initial, history),
        _ => Vec::new(),
    }
}

/// The history after acknowledged operations that put the initial value into each key, so that its
/// loss is a violation too. Nothing if there are no such operations.
pub(super) fn with_initial_operations(
    args: &CheckArgs,
    invariant: Invariant,
    history: &History,
) -> Result<Option<History>, Failure> {
    let values = match (adding_function(invariant), declared(args)) {
        (Some(f), Some(Json::Array(all))) if !all.is_empty() => {
            Vec::from_iter(all.into_iter().map(|element| (f, element)))
        }
        // An increment may return the value before it.
        (None, Some(first)) if invariant == Invariant::Monotonic => {
            vec![("inc", first.as_i64().map(|it| it.saturating_sub(1)).into()), ("read", first)]
        }
        _ => return Ok(None),
    };
    let key_of = |op: &Operation| history.events()[op.invoke_index()].key;
    let keys = BTreeSet::from_iter(history.operations().iter().map(key_of));
    if keys.len() * values.len() > ADDED_OPERATIONS_MAX {
        return Err(Failure::Usage(format!(
            "--initial: {} elements in each of {} keys exceed the limit of {ADDED_OPERATIONS_MAX}",
            values.len(),
            keys.len()
        )));
    }
    let used = BTreeSet::from_iter(history.events().iter().filter_map(|it| it.process.number()));
    let unused = (0..).zip(&used).take_while(|(number, it)| number == *it).count();
    let (mut extended, process) = (history.clone(), Process::client(unused as u32));
    let time_ns = history.events().first().map_or(0, |event| event.time_ns);
    let mut first = Vec::new();
    for (f, value) in values {
        let (is_read, f) = (f == "read", extended.symbols.intern(f));
        let value = extended.compact(&Datum::from_json(value));
        for &key in &keys {
            let (kind, node, error) = (EventType::Ok, None, None);
            let done = Event { time_ns, value, process, f, key, node, error, kind };
            let argument = if is_read { Value::Nil } else { value };
            first.extend([Event { kind: EventType::Invoke, value: argument, ..done }, done]);
        }
    }
    extended.replace_events(&first, history, &Vec::from_iter(0..history.len()));
    Ok(Some(extended))
}

/// To the checker of long forks, a key that nobody has written is nil. A key that really is nil has
/// lost its value.
fn show_as_nil(initial: &Json, history: &mut History) -> Vec<String> {
    let mut count = 0;
    for op in history.operations().to_vec() {
        let Some(completion) = op.complete_index().filter(|_| op.outcome(history) == EventType::Ok)
        else {
            continue;
        };
        let mut steps = history.datum(history.events()[completion].value).to_json();
        let reads = steps.as_array_mut().into_iter().flatten().filter(|step| step[0] == "r");
        for result in reads.filter_map(|step| step.get_mut(2)) {
            if result == initial {
                (*result, count) = (Json::Null, count + 1);
            } else if result.is_null() {
                *result = "absent".into();
            }
        }
        let result = history.compact(&Datum::from_json(steps));
        set_result(history, op, result);
    }
    vec![format!("reads of the initial value are shown as nil ({count} in all)")]
}

fn counter_reads(history: &History) -> Vec<(Operation, usize)> {
    let reads = history.operations().iter().filter(|op| {
        op.outcome(history) == EventType::Ok
            && matches!(history.text(op.f()), "read" | "read-final")
    });
    reads.filter_map(|&op| Some((op, op.complete_index()?))).collect()
}

/// The invariant counts from zero, and takes only numbers.
fn start_counter_at_zero(Request { args, .. }: Request<'_>, history: &mut History) -> Vec<String> {
    let initial: i64 = args.initial.as_deref().and_then(|it| it.parse().ok()).unwrap_or(0);
    let is_unconstrained = matches!(args.nil_read, Some(NilReadName::Unconstrained));
    let (mut found, mut ignored) = (0, 0);
    for (op, completion) in counter_reads(history) {
        let count = match history.events()[completion].value {
            Value::Int(count) if initial != 0 => count.saturating_sub(initial),
            Value::Nil
                if is_unconstrained
                    || history.nil_answer(completion) == Some(NilAnswer::Unknown) =>
            {
                history.ignore_operation(op);
                ignored += 1;
                continue;
            }
            Value::Nil => {
                if history.nil_answer(completion) == Some(NilAnswer::Empty) {
                    history.assumptions.taken_for_initial.push(op);
                }
                found += 1;
                0
            }
            _ => continue,
        };
        set_result(history, op, Value::Int(count));
    }
    let notes = [
        (initial != 0).then(|| format!("reads are shown less the initial value, {initial}")),
        (found > 0).then(|| format!("nil reads have found the initial value ({found} in all)")),
        (ignored > 0).then(|| format!("nil reads were unconstrained ({ignored} in all)")),
    ];
    notes.into_iter().flatten().collect()
}
