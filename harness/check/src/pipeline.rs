//! The one path from a history file to its answer, for every format and every model.
//!
//! ```text
//!   read and pair --> translate, split by keys --> check, test for vacuity
//!                 --> account for every field --> check under the other plausible meanings
//! ```

use super::answer::Answer;
use super::fields::FieldCheck;
use super::model::Model;
use super::program::Programs;
use super::task::Task;
use super::{
    conventions, independent, initial, invariants, lost_writes, meanings, objects, reinterpret,
    transactions, workloads,
};
use checkers_core::history::import::Format;
use checkers_core::history::jsonl::Reading;

use crate::args::functions::EventOrder;
use checkers_core::verdict::Verdict;
use harness_config::exit::Failure;
use harness_run::verdict::judge::Question;
use harness_store::history_file::Loaded;

/// `final_from` is where the final reads begin, if another file marks that.
pub(super) fn judge(
    task: &Task<'_>,
    final_from: Option<usize>,
    programs: &mut Programs,
) -> Result<Answer, Failure> {
    match transactions::judge_without_history(task) {
        Some(Ok(answer)) => Ok(answer),
        // That reader knows the column of a mistake, but not the conventions of other tools.
        Some(Err(failure)) => judge_history(task, final_from, programs).map_err(|_| failure),
        None => judge_history(task, final_from, programs),
    }
}

fn judge_history(
    task: &Task<'_>,
    final_from: Option<usize>,
    programs: &mut Programs,
) -> Result<Answer, Failure> {
    let mut loaded = task.load()?;
    let has_unused_fields = !programs.takes_fields(task, &loaded.reading.history);
    let fields = FieldCheck::new(task.request);
    if has_unused_fields {
        fields.refuse_dropped_by_reader(task, &loaded.reading)?;
    }
    loaded.reading.history.restore_nil_reads_of_a_run();
    if let Some(index) = final_from {
        loaded.reading.history.mark_final_reads_from(index);
    }
    if task.request.args.functions.event_order == Some(EventOrder::Time) {
        conventions::order_by_time(task, &mut loaded);
    }
    conventions::translate(task.request, &mut loaded);
    let Loaded { mut reading, mut notes, format } = loaded;
    notes.extend(reinterpret::apply_flags(task, &mut reading.history)?);
    notes.extend(initial::translate_reads(task.request, &mut reading.history));
    let lost = lost_writes::count(task.request.model, &reading.history);

    let mut check = |reading: &mut Reading| {
        let mut check_part = |part: &mut Reading| check(task, part, format, programs);
        independent::judge_each_key(task.request.model, reading, &mut check_part)
    };
    let mut answer = check(&mut reading)?;
    if answer.verdict.verdict == Verdict::Valid
        && reading.history.has_split_clients()
        && task.request.model.may_have_sessions()
    {
        // Neither numbering has all of a session's order, and a violation in either is real.
        let mut joined = reading.clone();
        joined.history.join_sessions_of_clients();
        let of_clients = check(&mut joined)?;
        if of_clients.verdict.verdict != Verdict::Valid {
            (answer, reading) = (of_clients, joined);
        }
    }
    if answer.may_lack_fields {
        fields.refuse_unchecked(task, &reading, &answer.verdict.verdict)?;
    }
    meanings::refuse_ambiguity(task, &reading, &answer, has_unused_fields, &mut |other| {
        check(other).ok().map(|answer| answer.verdict.verdict)
    })?;

    notes.extend(has_unused_fields.then(|| fields.note_on_others(task, &reading)).flatten());
    notes.append(&mut answer.notes);
    notes.extend(lost_writes::note(lost));
    notes.extend(transactions::draw(task, &answer.verdict.verdict));
    Ok(Answer { notes, history: task.request.keeps_history.then_some(reading.history), ..answer })
}

/// The verdict of the model, which is never valid for a history without evidence.
fn check(
    task: &Task<'_>,
    reading: &mut Reading,
    format: Format,
    programs: &mut Programs,
) -> Result<Answer, Failure> {
    let answer = match task.request.model {
        Model::BuiltIn(Question::Object(question)) => {
            objects::judge(task, question, reading, format)
        }
        Model::BuiltIn(Question::Invariant(invariant, options)) => {
            invariants::judge(task, *invariant, options, reading)
        }
        Model::BuiltIn(Question::Transactions(question)) => {
            transactions::judge(task, question, reading)
        }
        Model::Workload(workload, claim) => Ok(workloads::judge(task, workload, claim, reading)),
        Model::Program(_) => programs.judge(task, reading),
    }?;

    Ok(Answer { format: Some(format), ..answer })
}
