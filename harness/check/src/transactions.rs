//! Transactions from a history to their verdict. Each independent key is checked by itself.

use super::answer::{Answer, doubt, doubt_of_reading};
use super::model::Model;
use super::task::Task;
use super::{drawings, independent, lost_writes, needs};
use checkers::final_state::count_lost_in_table;
use checkers_core::history::History;
use checkers_core::history::import::Format;
use checkers_core::history::jsonl::Reading;
use checkers_core::reason::Reason;
use checkers_core::stats::{Stats, stats};
use checkers_core::verdict::{Judgement, Verdict};
use checkers_linearizable::multi_register::{
    MultiRegister, has_deletes, has_reads, has_repeated_values,
};
use checkers_linearizable::{Semantics, check_model};
use checkers_transactions::lattice;
use checkers_transactions::{Kind, ReadError, Table, collect, has_acknowledged_read};
use harness_config::exit::Failure;
use harness_run::verdict::judge::{
    Question, Spend, TxnQuestion, judge_transactions, judge_within, merged_with_doubt,
};
use rayon::prelude::*;

const NO_READ: &str = "vacuous: no acknowledged transaction read anything, so any system would \
                       pass; record successful reads, such as final reads";

/// What helps whoever named the wrong model.
const OTHER_MODEL: &str = "\nis --model correct? see: tribunal list models";

/// So many notes name the operations that are no transactions.
const LEFT_OUT_MAX: usize = 16;

/// A shortcut for a large file of our own lines, which goes straight into a table of transactions.
/// It returns nothing if any other step of the pipeline could have something to do.
pub(super) fn judge_without_history(task: &Task<'_>) -> Option<Result<Answer, Failure>> {
    let (Model::BuiltIn(Question::Transactions(asked)), args) =
        (task.request.model, task.request.args)
    else {
        return None;
    };
    if !task.file.is_file() || args.independent || task.request.keeps_history {
        return None;
    }
    let (reader, format) = task.open().ok().filter(|(_, format)| *format == Format::Jsonl)?;
    let name = task.file.display().to_string();
    let reading = match checkers_transactions::read(reader, &name, asked.kind) {
        Ok(reading) if reading.table.may_lack_fields() => return None,
        Ok(reading) => reading,
        Err(error) => {
            let hint = if matches!(error, ReadError::Misfit { .. }) { OTHER_MODEL } else { "" };
            return Some(Err(Failure::Usage(format!("{error}{hint}"))));
        }
    };
    let tables = [(None, reading.table)];
    let search = |claim: &str| {
        let history = task.load().ok()?.reading.history;
        has_repeated_values(&history)
            .then(|| search(claim, &history, asked, task.spend(history.len())))?
    };
    let mut answer = judge_tables(task, asked, &tables, None, &search);
    answer.notes.splice(..0, reading.torn.map(|torn| format!("{name}: {torn}")));
    answer.notes.extend(draw(task, &answer.verdict.verdict));
    Some(Ok(Answer { format: Some(format), ..answer }))
}

pub(super) fn judge(
    task: &Task<'_>,
    asked: &TxnQuestion,
    reading: &Reading,
) -> Result<Answer, Failure> {
    let history = &reading.history;
    needs::invocations(needs::of_transactions(asked), task.file, reading)?;
    let tables = match collect::tables_by_key(history, asked.kind) {
        Ok(tables) => tables,
        Err(_) if asked.kind == Kind::RwRegister && has_deletes(history) => {
            return Ok(judge_with_deletes(task, asked, history));
        }
        Err(misfit) => {
            let problem = format!("{}{OTHER_MODEL}", misfit.problem);
            return Err(task.refusal(reading.line(misfit.index), problem));
        }
    };
    let named = tables.into_iter().map(|(key, table)| (key.map(|it| history.text(it)), table));
    let tables = Vec::from_iter(named);
    let search = |claim: &str| {
        has_repeated_values(history)
            .then(|| search(claim, history, asked, task.spend(history.len())))?
    };
    Ok(judge_tables(task, asked, &tables, Some(history), &search))
}

/// The table of each independent key.
type Tables<'a> = [(Option<&'a str>, Table)];

/// `search` gives the result for a claim that cycles cannot decide, if it can.
fn judge_tables(
    task: &Task<'_>,
    asked: &TxnQuestion,
    tables: &Tables<'_>,
    history: Option<&History>,
    search: &dyn Fn(&str) -> Option<Judgement>,
) -> Answer {
    let events = history.map_or(0, History::len);
    let left_out = tables.iter().flat_map(|(_, table)| table.left_out()).take(LEFT_OUT_MAX);
    let mut notes =
        Vec::from_iter(left_out.map(|left| format!("ignored: {left}, which are not transactions")));
    // A history is vacuous only if all of its keys are.
    let has_successes = |(_, table): &&(_, Table)| {
        table.txns().any(|(_, txn)| txn.is_ok()) || table.doubt().is_some()
    };
    let mut tested = Vec::from_iter(tables.iter().filter(has_successes));
    if tested.is_empty() {
        tested.extend(tables.first());
    }
    let (all, lost) = rayon::join(
        || {
            let judge = |(_, table): &&(_, Table)| {
                judge_transactions(task.input, table, asked, task.spend(events))
            };
            tested.par_iter().map(judge).collect::<Vec<_>>()
        },
        || tables.iter().map(|(_, table)| count_lost_in_table(table)).sum(),
    );
    let mut all =
        Vec::from_iter(tested.iter().zip(all).map(|((key, table), it)| (*key, table, it)));
    if !all.iter().all(|(.., it)| it.verdict.is_vacuous()) {
        all.retain(|(.., it)| !it.verdict.is_vacuous());
    }
    let first = |word| all.iter().find(|(.., it)| it.verdict.word() == word);
    let decisive = first("invalid").or(first("unknown"));
    let (_, table, of_key) = decisive.unwrap_or(&all[0]);
    let mut figures = of_key.figures.clone();
    if let (Some(key), true) = (decisive.and_then(|(key, ..)| *key), tables.len() > 1) {
        notes.push(independent::note_on_decisive_key(key));
    } else if tables.len() > 1 {
        figures.retain(|figure| all.iter().all(|(.., it)| it.figures.contains(figure)));
        figures.retain(|(_, text)| text.parse::<u64>().is_err());
        figures.push(("independent keys".to_owned(), tables.len().to_string()));
    }
    let by_search = may_need_search(asked, tables, &of_key.verdict).then(|| search(&of_key.claim));
    let judgement = by_search.flatten().unwrap_or_else(|| Judgement { figures, ..of_key.clone() });
    let has_reads = tables.iter().any(|(_, table)| has_acknowledged_read(table));
    let at_best = doubt(Reason::TooFewOperations, (!has_reads).then_some(NO_READ))
        .merge(history.map_or(Verdict::Valid, doubt_of_reading));
    let stats = match history {
        Some(history) if tables.len() > 1 => stats(history),
        _ => Stats { functions: vec![table.counts()], phases: Vec::new() },
    };
    let verdict = merged_with_doubt(vec![judgement], at_best, stats);
    notes.extend(lost_writes::note(lost));
    let may_lack_fields = tables.iter().any(|(_, it)| it.may_lack_fields() && !it.is_empty());
    Answer { may_lack_fields, ..Answer::new(task.input, notes, verdict) }
}

fn may_need_search(asked: &TxnQuestion, tables: &Tables<'_>, verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Unknown { .. })
        && asked.kind == Kind::RwRegister
        && tables.iter().all(|(_, table)| table.doubt().is_none())
        && tables.iter().any(|(_, table)| has_acknowledged_read(table))
}

/// All deletes write the same value, so only the search can decide.
fn judge_with_deletes(task: &Task<'_>, asked: &TxnQuestion, history: &History) -> Answer {
    let why = "with deletes, only strict serializability can be decided: no order of the \
               transactions was found that follows real time";
    let claim = format!("{} claims {} transactions", task.input, asked.promise);
    let judgement =
        search(&claim, history, asked, task.spend(history.len())).unwrap_or_else(|| {
            Judgement::new(
                "rw-register",
                claim,
                Verdict::unknown(Reason::Undecided, why),
                Vec::new(),
            )
        });
    let at_best = doubt(Reason::TooFewOperations, (!has_reads(history)).then_some(NO_READ))
        .merge(doubt_of_reading(history));
    Answer::new(task.input, Vec::new(), merged_with_doubt(vec![judgement], at_best, stats(history)))
}

/// Where values repeat, cycles decide nothing. A linearization satisfies every consistency model,
/// and without one the strictest is violated. Nothing if the search decides neither.
fn search(claim: &str, history: &History, asked: &TxnQuestion, spend: Spend) -> Option<Judgement> {
    let found = judge_within(spend, &|| false, |budget| {
        check_model(claim, history, &MultiRegister, &Semantics::STRICT, budget)
    });
    let is_strict = asked.options.models.iter().any(|it| it == lattice::Model::StrictSerializable);
    match found.verdict {
        Verdict::Valid => Some(found),
        Verdict::Invalid { .. } if is_strict => Some(found),
        _ => None,
    }
}

/// Writes the anomalies to `--directory`, and returns notes on that. A verdict is worth more than
/// its drawings, so a failure is only a note too.
pub(super) fn draw(task: &Task<'_>, verdict: &Verdict) -> Vec<String> {
    let (args, input) = (task.request.args, task.input);
    let Some(directory) = &args.elle.directory else { return Vec::new() };
    let place = args.inputs.iter().position(|other| other == input).unwrap_or_default() + 1;
    let own = (args.inputs.len() > 1).then(|| format!("{place}-{input}"));
    drawings::write(args, directory, own.as_deref(), verdict)
        .unwrap_or_else(|failure| vec![failure.to_string()])
}
