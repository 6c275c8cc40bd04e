//! Transactions from a file to their verdict.
//!
//! Our own lines go straight into the table of transactions and are never held as a history; other
//! formats are read into one first.

use super::answer::{Answer, doubt};
use super::{drawings, lost_writes, needs, question};
use checkers::final_state::count_lost_in_table;
use checkers_core::history::import::Format;
use checkers_transactions::{ReadError, Table, collect};
use harness_case::cli::check::CheckArgs;
use harness_config::exit::Failure;
use harness_run::verdict::judge::{TxnQuestion, judge_transactions};
use harness_store::history_file::{self, Loaded, ReadAs};
use std::path::Path;

/// Judges one input.
pub(super) fn judge(
    args: &CheckArgs,
    asked: &TxnQuestion,
    input: &str,
    file: &Path,
    read_as: ReadAs,
) -> Result<Answer, Failure> {
    let Read { table, mut notes, format } = read(args, file, read_as, asked)?;
    let left_out = table.left_out().iter();
    notes.extend(left_out.map(|left| format!("ignored: {left}, which are not transactions")));
    let (mut verdict, lost) = rayon::join(
        || judge_transactions(input, &table, asked, question::spend(args, 0)),
        || count_lost_in_table(&table),
    );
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

const NO_READ: &str = "vacuous: no acknowledged transaction read anything, so any system would \
                       pass; record successful reads, such as final reads";

/// What helps whoever named the wrong model.
const OTHER_MODEL: &str = "\nis --model correct? see: tribunal list models";

/// Transactions from a file.
struct Read {
    table: Table,
    notes: Vec<String>,
    format: Format,
}

fn read(
    args: &CheckArgs,
    file: &Path,
    read_as: ReadAs,
    asked: &TxnQuestion,
) -> Result<Read, Failure> {
    let kind = asked.kind;
    let (reader, format) = history_file::open_within(file, read_as.format, args.mem)?;
    if format == Format::Jsonl {
        let name = file.display().to_string();
        let reading = checkers_transactions::read(reader, &name, kind).map_err(|error| {
            let hint = match error {
                ReadError::Misfit { .. } => OTHER_MODEL,
                ReadError::File(_) => "",
            };
            Failure::Usage(format!("{error}{hint}"))
        })?;
        let notes = reading.torn.map(|torn| format!("{name}: {torn}")).into_iter().collect();
        return Ok(Read { table: reading.table, notes, format });
    }
    let loaded = history_file::load_opened(reader, format, file, read_as.options)?;
    let Loaded { reading, notes, format } = loaded;
    let real_time = needs::of_transactions(asked);
    needs::invocations(real_time, &reading.remarks, file, reading.line(0))?;
    match collect::table(&reading.history, kind) {
        Ok(table) => Ok(Read { table, notes, format }),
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
