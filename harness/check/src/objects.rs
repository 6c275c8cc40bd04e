//! Objects from a file to their verdict, and to an order that explains them if it is asked for.

use super::answer::{Answer, doubt, doubt_of_reading};
use super::conventions::{Reads, adopt_completed_values};
use super::task::Task;
use super::{needs, nil_reads, print};
use checkers_core::history::import::Format;
use checkers_core::history::jsonl::Reading;
use checkers_core::history::{History, NilAnswer};
use checkers_core::provenance;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Verdict};
use checkers_linearizable::Object;
use checkers_linearizable::{Observed, Unfit};
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless;
use harness_run::verdict::judge::{ObjectQuestion, judge_object, linearize};
use std::path::Path;

/// Judges one input.
pub(super) fn judge(
    task: &Task<'_>,
    asked: &ObjectQuestion,
    reading: &mut Reading,
    format: Format,
) -> Result<Answer, Failure> {
    let (Task { input, file, .. }, args, mut notes) = (*task, task.request.args, Vec::new());
    needs::invocations(needs::of_object(asked), file, reading)?;
    let as_written = nil_reads::as_written(args, asked);
    if as_written.is_some() && nil_reads::reads_a_collection(asked.object) {
        let count = reading.history.treat_nil_as_found("read", NilAnswer::Empty);
        notes.extend(nil_reads::note_on_empty(count));
    }
    let as_written =
        as_written.filter(|_| format == Format::Jsonl || reading.history.has_found_nil());
    if as_written.is_some() {
        reading.history.take_unsaid_for_unknown();
    }
    let question = as_written.as_ref().unwrap_or(asked);
    let spend = task.spend(reading.history.len());
    let judge = |history: &History| {
        let unobserved = Observed::of(history, question.object, &question.semantics).why_vacuous();
        let at_best = doubt_of_reading(history).merge(doubt(Reason::TooFewOperations, unobserved));
        let judged = judge_object(input, history, question, at_best.clone(), spend);
        let is_consistent = judged.verdict == at_best;
        (judged, is_consistent)
    };
    let (mut verdict, mut is_consistent) = judge(&reading.history);
    if !is_consistent
        && let Some(note) = adopt_completed_values(Reads::of_object(asked.object), reading, file)?
    {
        notes.push(note);
        (verdict, is_consistent) = judge(&reading.history);
    }
    let history = &reading.history;
    notes.extend(failed_write(reading, file, &verdict.verdict));
    // The evidence about a register names such a write itself.
    if !matches!(question.object, Object::Register | Object::CasRegister) {
        notes.extend(type_mismatch(history, &verdict.verdict));
    }
    // Only what could not be judged can have been no history of this object at all.
    if !is_consistent && matches!(verdict.verdict, Verdict::Unknown { .. }) {
        match checkers_linearizable::unfit(history, question.object, &question.semantics) {
            Some(Unfit::Operation { index, problem }) => {
                let line = reading.line(index);
                return Err(Failure::Usage(format!(
                    "{}:{line}: {problem}\nis --model correct? see: tribunal list models; --map-function \
                     renames a function, and --ignore-function skips it",
                    file.display()
                )));
            }
            Some(unfit @ Unfit::Initial(_)) => return Err(Failure::Usage(unfit.to_string())),
            Some(Unfit::Nothing) | None => {}
        }
    }
    let mut answer = Answer::new(input, notes, verdict);
    if args.linearization && answer.verdict.verdict == Verdict::Valid {
        match linearize(history, question, spend) {
            Ok(found) => answer.linearization = Some(print::in_words(history, &found)),
            Err(why) => answer.notes.push(format!("no linearization to show: {why}")),
        }
    }
    if is_consistent && history.assumptions.doubt().is_none() {
        reading.history.take_unsaid_for_nil();
        let (history, stats) = (&reading.history, &answer.verdict.stats);
        answer.last_note = nil_reads::second_opinion(args, asked, history, stats, spend);
    }
    Ok(answer)
}

/// The note on a violation that comes of a number returned as text, or the reverse.
pub(super) fn type_mismatch(history: &History, verdict: &Verdict) -> Option<String> {
    let Verdict::Invalid { evidence } = verdict else { return None };
    provenance::type_mismatch(evidence, history)
}

/// Where the file says that the operation failed whose value was found.
fn failed_write(reading: &Reading, file: &Path, verdict: &Verdict) -> Option<String> {
    let Verdict::Invalid { evidence } = verdict else { return None };
    let Evidence::Order(order) = &**evidence else { return None };
    let failed = provenance::behind(order, &reading.history)?;
    let invoke = &reading.history.events()[failed.invoke_index()];
    let (f, value) = (reading.history.text(invoke.f), reading.history.datum(invoke.value));
    let (file, line) = (file.display(), reading.line(failed.complete_index()?));
    let (what, process) = (harmless(&format!("{f} {value}")), invoke.process);
    Some(format!("{file}:{line} records that `{what}` of process {process} failed"))
}
