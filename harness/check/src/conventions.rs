//! Translates the conventions of other tools into those of the checkers, with a note on each.

use super::task::{Request, Task};
use super::{functions, keys, reinterpret};
use checkers::invariants::Invariant;
use checkers_core::history::import::Remark;
use checkers_core::history::jsonl::Reading;
use checkers_linearizable::Object;
use harness_config::exit::Failure;
use harness_store::history_file::Loaded;
use std::path::Path;

/// Translates function names, keys, absent keys and lists of balances.
pub(super) fn translate(Request { args, model, .. }: Request<'_>, loaded: &mut Loaded) {
    let (history, notes) = (&mut loaded.reading.history, &mut loaded.notes);
    notes.extend(functions::rename(&args.functions, functions::supported_by(model), history));
    notes.extend(keys::take_out(args, model, loaded.format, history));
    if (model.object().is_some() || model.has_scans())
        && let count @ 1.. = history.treat_absent_reads_as_nil()
    {
        notes.push(format!("reads that failed on an absent key are nil reads ({count} in all)"));
    }
    if model.has_scans() {
        reinterpret::move_options_into_scans(history);
    }
    if model.invariant() == Some(Invariant::Bank) && history.key_balances_by_account() {
        notes.push("reads are lists: a balance without an account has that of its position".into());
    }
}

/// Also replaces the note that the order of the file is used.
pub(super) fn order_by_time(task: &Task<'_>, Loaded { reading, notes, .. }: &mut Loaded) {
    let count = reading.sort_by_recorded_times();
    let raised = reading.remarks.iter().position(|it| matches!(it, Remark::TimeRaised { .. }));
    if let Some(position) = raised {
        notes[usize::from(reading.torn.is_some()) + position] =
            format!("{}: events were moved to their times ({count} in all)", task.input);
    }
}

/// How the values of writes appear in the result of a `read`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reads {
    OneValue,
    Collection,
}

impl Reads {
    /// Nothing if the result of a write means something else, such as a sum or an offset.
    pub(super) fn of_object(object: Object) -> Option<Self> {
        use Object as O;
        match object {
            O::Set | O::Multiset => Some(Self::Collection),
            O::Register
            | O::CasRegister
            | O::Kv
            | O::FifoQueue
            | O::UnorderedQueue
            | O::Stack
            | O::PriorityQueue { .. } => Some(Self::OneValue),
            _ => None,
        }
    }

    pub(super) fn of_invariant(invariant: Invariant) -> Option<Self> {
        use Invariant as I;
        [I::Set, I::SetFull, I::CausalReverse, I::Broadcast, I::TotalQueue, I::FifoOrder]
            .contains(&invariant)
            .then_some(Self::Collection)
    }
}

/// Gives writes the values that the server completed, and returns a note if any changed. A valid
/// history needs no such pass, since its reads return what was invoked.
pub(super) fn adopt_completed_values(
    reads: Option<Reads>,
    reading: &mut Reading,
    file: &Path,
) -> Result<Option<String>, Failure> {
    let Some(reads) = reads else { return Ok(None) };
    let count =
        reading.history.adopt_completed_values(reads == Reads::Collection).map_err(|write| {
            Failure::Usage(format!("{}:{}: {write}", file.display(), reading.line(write.index)))
        })?;
    Ok((count > 0).then(|| {
        format!("writes were checked with the values that the server completed ({count} in all)")
    }))
}
