//! Transactions from a file to their verdict.
//!
//! A file of our own lines goes straight into the table of transactions. Other inputs are read
//! into a history first.

use super::answer::{Answer, doubt};
use super::fields::{FieldCheck, is_transaction, refuse_beside_value};
use super::{drawings, keys, lost_writes, needs, question};
use checkers::final_state::count_lost_in_table;
use checkers_core::history::import::Format;
use checkers_core::history::jsonl::Reading;
use checkers_core::history::{EventType, History};
use checkers_core::verdict::Verdict;
use checkers_linearizable::multi_register::{MultiRegister, has_repeated_values};
use checkers_linearizable::{Semantics, check_model};
use checkers_transactions::lattice::Model;
use checkers_transactions::{Kind, ReadError, Table, collect};
use harness_case::cli::check::CheckArgs;
use harness_config::exit::Failure;
use harness_run::verdict::judge::{
    HistoryVerdict, Spend, TxnQuestion, judge_transactions, judge_within,
};
use harness_store::history_file::{self, Loaded};
use std::path::Path;
use std::time::Instant;

/// Judges one input.
pub(super) fn judge(
    args: &CheckArgs,
    asked: &TxnQuestion,
    fields: &FieldCheck<'_>,
    input: &str,
    file: &Path,
) -> Result<Answer, Failure> {
    let Read { table, mut notes, format, mut reading } = read(args, file, asked, fields)?;
    let began = Instant::now();
    let left_out = table.left_out().iter();
    notes.extend(left_out.map(|left| format!("ignored: {left}, which are not transactions")));
    let (mut verdict, lost) = rayon::join(
        || judge_transactions(input, &table, asked, question::spend(args, 0)),
        || count_lost_in_table(&table),
    );
    let is_undecided = matches!(verdict.verdict, Verdict::Unknown { .. })
        && asked.kind == Kind::RwRegister
        && table.doubt().is_none()
        && checkers_transactions::has_acknowledged_read(&table);
    if reading.is_none() && (is_undecided || table.may_lack_fields()) {
        reading = Some(question::load(args, file, &fields.policy)?.reading);
    }
    if let Some(reading) = &reading {
        if is_undecided && has_repeated_values(&reading.history) {
            let time = args.budget.saturating_sub(began.elapsed());
            let spend = Spend { time, ..question::spend(args, reading.history.len()) };
            decide_by_search(&reading.history, asked, spend, &mut verdict);
        }
        if table.may_lack_fields() && !table.is_empty() {
            fields.refuse(reading, file, &verdict.verdict)?;
        }
    }
    doubt(&mut verdict, (!checkers_transactions::has_acknowledged_read(&table)).then_some(NO_READ));
    notes.extend(lost_writes::report(lost, &mut verdict));
    let mut answer = Answer::new(input, Some(format), notes, verdict);
    if let Some(folder) = &args.elle.directory {
        let place = args.inputs.iter().position(|other| other == input).unwrap_or_default() + 1;
        let own = (args.inputs.len() > 1).then(|| format!("{place}-{input}"));
        // A verdict is worth more than its drawings: what could not be written is noted.
        match drawings::write(args, folder, own.as_deref(), &answer.verdict.verdict) {
            Ok(notes) => answer.notes.extend(notes),
            Err(failure) => answer.notes.push(failure.to_string()),
        }
    }
    Ok(answer)
}

/// Where values repeat, cycles decide nothing. A linearization satisfies every consistency model,
/// and without one the strictest is violated.
fn decide_by_search(
    history: &History,
    asked: &TxnQuestion,
    spend: Spend,
    judged: &mut HistoryVerdict,
) {
    let found = judge_within(spend, &|| false, |budget| {
        check_model(
            &judged.judgements[0].claim,
            history,
            &MultiRegister,
            &Semantics::STRICT,
            budget,
        )
    });
    let is_strict = asked.options.models.iter().any(|it| it == Model::StrictSerializable);
    if found.verdict == Verdict::Valid
        || is_strict && matches!(found.verdict, Verdict::Invalid { .. })
    {
        (judged.verdict, judged.judgements) = (found.verdict.clone(), vec![found]);
    }
}

/// Whether every operation is invoked with a key and a transaction.
fn has_keys_in_values(history: &History) -> bool {
    let mut invocations = history
        .events()
        .iter()
        .filter(|it| it.kind == EventType::Invoke && it.process.number().is_some());
    !history.operations().is_empty()
        && invocations.all(|event| {
            let value = history.datum(event.value).to_json();
            !is_transaction(&value) && is_transaction(&value[1])
        })
}

const NO_READ: &str = "vacuous: no acknowledged transaction read anything, so any system would \
                       pass; record successful reads, such as final reads";

/// What helps whoever named the wrong model.
const OTHER_MODEL: &str = "\nis --model correct? see: tribunal list models";

/// Transactions from a file.
struct Read {
    table: Table,
    notes: Vec<String>,
    format: Format,
    /// Kept only if its file cannot be read again in the same way.
    reading: Option<Reading>,
}

fn read(
    args: &CheckArgs,
    file: &Path,
    asked: &TxnQuestion,
    fields: &FieldCheck<'_>,
) -> Result<Read, Failure> {
    let (kind, read_as) = (asked.kind, question::read_as(args));
    let (reader, format) = history_file::open_within(file, read_as.format, args.mem)?;
    if format == Format::Jsonl && file.is_file() && !args.independent {
        let name = file.display().to_string();
        let reading = checkers_transactions::read(reader, &name, kind).map_err(|error| {
            let hint = match error {
                ReadError::Misfit { .. } => OTHER_MODEL,
                ReadError::File(_) => "",
            };
            Failure::Usage(format!("{error}{hint}"))
        })?;
        let notes = reading.torn.map(|torn| format!("{name}: {torn}")).into_iter().collect();
        return Ok(Read { table: reading.table, notes, format, reading: None });
    }
    let loaded =
        history_file::load_with_fields(reader, format, file, read_as.options, &fields.policy)?;
    refuse_beside_value(&loaded.reading.history.assumptions, &fields.policy, file)?;
    let Loaded { mut reading, mut notes, format } = loaded;
    let has_moved_keys =
        has_keys_in_values(&reading.history) && reading.history.take_declared_keys_out_of_values();
    notes.extend((has_moved_keys && !args.independent).then(|| keys::FOUND.to_owned()));
    let real_time = needs::of_transactions(asked);
    needs::invocations(real_time, &reading.remarks, file, reading.line(0))?;
    match collect::table(&reading.history, kind) {
        Ok(table) => {
            let reading = (has_moved_keys || !file.is_file()).then_some(reading);
            Ok(Read { table, notes, format, reading })
        }
        Err(misfit) => {
            let line = reading.line(misfit.index);
            Err(Failure::Usage(format!(
                "{}:{line}: {}{OTHER_MODEL}",
                file.display(),
                misfit.problem
            )))
        }
    }
}
