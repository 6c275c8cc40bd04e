//! An invariant from a file to its verdict.

use super::answer::{Answer, doubt, doubt_of_reading};
use super::conventions::{Reads, adopt_completed_values};
use super::task::Task;
use super::{initial, needs, nil_reads, objects};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::jsonl::Reading;
use checkers_core::history::{EventType, History, Value, pairing};
use checkers_core::reason::Reason;

use checkers_core::verdict::Verdict;
use checkers_linearizable::{Object, Observed, Semantics};
use harness_config::exit::Failure;
use harness_run::verdict::judge::{HistoryVerdict, judge_invariant, vacuity_of_history};

/// Judges one input.
pub(super) fn judge(
    task: &Task<'_>,
    invariant: Invariant,
    options: &Options,
    reading: &mut Reading,
) -> Result<Answer, Failure> {
    let (Task { input, file, .. }, mut notes) = (*task, Vec::new());
    needs::invocations(needs::of_invariant(invariant), file, reading)?;
    let judge = |reading: &Reading, doubt: Verdict| -> Result<_, Failure> {
        let history = &reading.history;
        let extended = initial::with_initial_operations(task.request.args, invariant, history)?;
        let checked = extended.as_ref().unwrap_or(history);
        let judged = judge_invariant(input, checked, invariant, options, doubt);
        let added = (checked.len() > history.len()).then(|| {
            let count = checked.len() - history.len();
            format!("--initial is shown as operations in the first {count} events")
        });
        let notes = added.into_iter().chain(objects::type_mismatch(checked, &judged.verdict));
        Ok((Vec::from_iter(notes), judged))
    };
    let at_best = best_verdict(invariant, reading);
    let (mut notes_of_check, mut judged) = judge(reading, at_best.clone())?;
    if judged.verdict != at_best
        && let Some(note) = adopt_completed_values(Reads::of_invariant(invariant), reading, file)?
    {
        notes.push(note);
        (notes_of_check, judged) = judge(reading, best_verdict(invariant, reading))?;
    }
    let history = &reading.history;
    notes.append(&mut notes_of_check);
    notes.extend(nil_reads::note_on_collections(invariant, history));
    let last_note = assumption(invariant, options, &judged).map(str::to_owned);
    Ok(Answer { last_note, ..Answer::new(input, notes, judged) })
}

/// The verdict on a file in which the invariant holds.
fn best_verdict(invariant: Invariant, reading: &Reading) -> Verdict {
    let history = &reading.history;
    let vanished = |index| {
        format!(
            "line {}: the last read of a written key failed because the key does not exist; if \
             that means that it is empty, record the read as ok with an empty result",
            reading.line(index)
        )
    };
    doubt_of_reading(history)
        .merge(vacuity_of_history(history))
        .merge(doubt(Reason::Undecided, history.vanished_key().map(vanished)))
        .merge(doubt(Reason::TooFewOperations, unobserved(invariant, history)))
}

/// Why no result depends on the writes, for the invariants that do not require that themselves.
fn unobserved(invariant: Invariant, history: &History) -> Option<&'static str> {
    let object = match invariant {
        Invariant::Bank | Invariant::Counter | Invariant::Monotonic => Object::Counter,
        Invariant::LongFork => Object::Register,
        Invariant::FifoOrder => Object::FifoQueue,
        _ => return None,
    };
    let why = Observed::of(history, object, &Semantics::STRICT).why_vacuous()?;
    // A monotonic insert observes the state if the system chooses its value.
    let value = |index: usize| history.events()[index].value;
    let is_chosen = |op: pairing::Operation| {
        let result = op.complete_index().map_or(Value::Nil, value);
        op.outcome(history) == EventType::Ok
            && history.text(history.events()[op.invoke_index()].f) != "read"
            && ![Value::Nil, value(op.invoke_index())].contains(&result)
    };
    let observes = invariant == Invariant::Monotonic
        && pairing::operations(history).into_iter().any(is_chosen);
    (!observes).then_some(why)
}

/// What the verdict took from the first read, which may itself be the wrong one.
fn assumption(
    invariant: Invariant,
    options: &Options,
    judged: &HistoryVerdict,
) -> Option<&'static str> {
    let found =
        |kind: &str| judged.judgements.iter().flat_map(|it| &it.violated).any(|rule| rule == kind);
    match (invariant, &judged.verdict) {
        (Invariant::Bank, _) if options.total.is_none() && found("wrong-total") => Some(
            "the expected total was assumed from the first read, which may itself be the wrong \
             one; pass the true total with --total-amount",
        ),
        (Invariant::LongFork, Verdict::Unknown { .. }) if options.group_size.is_none() => {
            Some("the size of a group is assumed from the first read; --group-size sets it")
        }
        _ => None,
    }
}
