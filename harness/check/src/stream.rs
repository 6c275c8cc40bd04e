//! Judging while reading: nothing is kept but what is still undecided.

use super::answer::Answer;
use super::conventions::Reads;
use super::fields::{FieldCheck, refuse_beside_value, refuse_time_in_input};
use super::task::{Request, Task};
use super::{meanings, needs, nil_reads, question};
use checkers_core::history::absent::is_absent_read;
use checkers_core::history::activity::Activity;
use checkers_core::history::completed::CompletionWatch;
use checkers_core::history::import::{Events, Format};
use checkers_core::history::independent::asks_for_a_key;
use checkers_core::history::jsonl::Reading;
use checkers_core::history::{EventType, History, NilAnswer, Value};
use checkers_core::reason::Reason;
use checkers_core::stats::Stats;
use checkers_core::verdict::{Evidence, OrderEvidence, Verdict};
use checkers_linearizable::{Ending, Live, Object, Observed, Violation};
use harness_config::exit::Failure;
use harness_run::verdict::judge::{HistoryVerdict, ObjectQuestion, judge_object};
use harness_store::history_file;
use std::io::BufRead;
use std::path::Path;
use std::time::Instant;

/// Judges one input until its end, or until a violation is certain.
pub(super) fn judge(
    request: Request<'_>,
    question: &ObjectQuestion,
    input: &str,
) -> Result<Answer, Failure> {
    let (args, fields) = (request.args, &FieldCheck::new(request));
    let file = history_file::locate(Path::new(input))?;
    let read_as = question::read_as(args);
    let (mut reader, format) = history_file::open_within(&file, read_as.format, args.mem)?;
    let as_written = nil_reads::as_written(args, question);
    let question = as_written.as_ref().unwrap_or(question);
    let mut live = Live::new(&question.object, &question.semantics, question::memory(args));
    // The checkers have an optimised reader for this type.
    let reader: &mut dyn BufRead = &mut reader;
    let mut events =
        Events::new(reader, input, format, read_as.options).with_fields(&fields.policy);
    let (mut count, mut activity) = (0, Activity::default());
    let mut observed = Observed::new(question.object, &question.semantics);
    let mut completions = Reads::of_object(question.object).map(|_| CompletionWatch::default());
    let (mut silent_reads, mut kept) = (0, None);
    let (mut open, mut unchecked_result) = (rustc_hash::FxHashMap::default(), None);
    let refuse = |(index, field)| Err(Failure::Usage(format!("{input}: event {index}: {field}")));
    while let Some((index, mut event)) =
        events.next_event().map_err(|error| Failure::Usage(error.to_string()))?
    {
        // The reader holds all such operations anyway, since it has had to sort them.
        if count == 0 && events.assumptions().has_intervals {
            kept = Some(History::new());
        }
        count = index + 1;
        if question.object != Object::Leader && asks_for_a_key(&event, events.symbols()) {
            return Err(Failure::Usage(format!(
                "{input}: event {index} has a [key, nil] pair as its argument: if values contain \
                 keys, use --independent"
            )));
        }
        if event.kind == EventType::Invoke && event.process.number().is_some() {
            open.insert(event.process, event);
        } else if let Some(invoke) = open.remove(&event.process) {
            let [argument, result] = fields.unchecked(&invoke, Some(&event), events.symbols());
            argument.into_iter().try_for_each(|field| refuse((index, field)))?;
            unchecked_result = unchecked_result.or(result.into_iter().next().map(|it| (index, it)));
        }
        let mut nil = events.nil_answer();
        if is_absent_read(&event, events.symbols()) {
            (event.kind, event.value, nil) = (EventType::Ok, Value::Nil, NilAnswer::Unknown);
        }
        let is_silent = as_written.is_some()
            && nil_reads::is_silent(question.object, &event, nil, events.symbols());
        activity.observe(&event, events.symbols());
        observed.observe(&event, is_silent, events.symbols());
        if let Some(completions) = &mut completions {
            completions.observe(index, &event, events.symbols());
        }
        if is_silent {
            silent_reads += 1;
            // It says as little as one that failed.
            event.kind = EventType::Fail;
        }
        if let Some(history) = &mut kept {
            history.push(event);
        }
        if let Some(violation) = live.event(index, &event, events.symbols()) {
            refuse_completed_values(input, completions.as_ref())?;
            unchecked_result.map_or(Ok(()), refuse)?;
            refuse_beside_value(&events.assumptions(), &fields.policy, &file)?;
            refuse_time_in_input(&events.assumptions(), &file)?;
            let damage = None;
            return Ok(answer(input, format, damage, Ending::Invalid(violation), None, count));
        }
    }
    needs::invocations_by_remarks(needs::of_object(question), &events.remarks(), &file, 1)?;
    let damage = events.torn().map(|torn| torn.to_string());
    let why_vacuous = activity.why_vacuous().or(observed.why_vacuous());
    let doubt = events.assumptions().doubt().map(|why| (Reason::Undecided, why));
    let doubt = doubt.or(why_vacuous.map(|why| (Reason::TooFewOperations, why)));
    let ending = live.finish();
    if matches!(ending, Ending::Invalid(_)) {
        refuse_completed_values(input, completions.as_ref())?;
        refuse_time_in_input(&events.assumptions(), &file)?;
    }
    unchecked_result.map_or(Ok(()), refuse)?;
    refuse_beside_value(&events.assumptions(), &fields.policy, &file)?;
    let last_note =
        (silent_reads > 0 && matches!(ending, Ending::Valid) && doubt.is_none()).then(|| {
            format!(
                "nil reads were unconstrained ({silent_reads} in all); --nil-read found checks them"
            )
        });
    let mut answer = answer(input, format, damage, ending, doubt, count);
    if let Some(mut history) = kept.filter(|_| answer.verdict.verdict == Verdict::Valid) {
        (history.symbols, history.assumptions) = (events.symbols().clone(), events.assumptions());
        let task = Task { request, input, file: &file, began: Instant::now() };
        meanings::refuse_ambiguity(&task, &Reading::of(history), &answer, false, &mut |other| {
            let spend = task.spend(other.history.len());
            Some(judge_object(input, &other.history, question, Verdict::Valid, spend).verdict)
        })?;
    }
    answer.notes.extend(fields.describe_others(input, &events.assumptions()));
    Ok(Answer { last_note, ..answer })
}

/// A violation proves nothing if the stream's writes were checked with incomplete values.
fn refuse_completed_values(input: &str, watch: Option<&CompletionWatch>) -> Result<(), Failure> {
    watch.and_then(CompletionWatch::first).map_or(Ok(()), |write| {
        let hint = "without --stream, the value of the completion is used";
        Err(Failure::Usage(format!("{input}: event {}: {write}\n{hint}", write.index)))
    })
}

fn answer(
    input: &str,
    format: Format,
    damage: Option<String>,
    ending: Ending,
    doubt: Option<(Reason, &str)>,
    events: usize,
) -> Answer {
    let mut certain_at = None;
    let verdict = match ending {
        Ending::Valid => {
            doubt.map_or(Verdict::Valid, |(reason, why)| Verdict::unknown(reason, why))
        }
        Ending::Unknown(why) => Verdict::unknown(Reason::Undecided, why),
        Ending::Invalid(Violation { index, key, sentence }) => {
            certain_at = Some(index);
            // The operations are gone: only what contradicts what is still known.
            let evidence = Evidence::Order(OrderEvidence::of(key, Vec::new(), sentence));
            Verdict::Invalid { evidence: Box::new(evidence) }
        }
    };
    let verdict = HistoryVerdict { verdict, judgements: Vec::new(), stats: Stats::default() };
    let answer = Answer::new(input, damage.into_iter().collect(), verdict);
    Answer { format: Some(format), events_read: Some(events), certain_at, ..answer }
}
