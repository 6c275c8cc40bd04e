//! Gives a history's functions the names of its model: by the user's flags, and by usual synonyms.

use super::model::Model;
use crate::args::functions::FunctionArgs;
use checkers_core::history::{Event, EventType, History, Process};
use harness_config::terminal::screen::harmless;
use harness_run::verdict::judge::Question;

const FINAL_READS: &[&str] = &["read-final", "final-read", "read_final", "final_read"];

/// Functions with their synonyms. The first row whose function the model supports applies.
const SYNONYMS: [(&str, &[&str]); 11] = [
    ("read-final", FINAL_READS),
    ("read", FINAL_READS),
    ("read", &["strong-read", "read-all", "get"]),
    ("write", &["put"]),
    ("add", &["insert"]),
    ("increment", &["incr"]),
    ("decrement", &["decr"]),
    ("enqueue", &["push", "offer"]),
    ("dequeue", &["pop", "poll"]),
    ("drain", &["final-drain"]),
    ("poll", &["final-poll"]),
];

/// The functions whose synonyms are translated.
pub(super) fn supported_by(model: &Model) -> &'static [&'static str] {
    match model {
        Model::BuiltIn(Question::Invariant(invariant, _)) => invariant.functions(),
        // An object refuses what it does not support, so only the names of reads are translated.
        Model::BuiltIn(Question::Object(_)) => &["read", "get"],
        Model::Workload(workload, _) if model.has_scans() => workload.functions,
        _ => &[],
    }
}

/// Renames and ignores functions, and returns a note on each.
pub(super) fn rename(
    flags: &FunctionArgs,
    supported: &[&str],
    history: &mut History,
) -> Vec<String> {
    let mut rules = flags.rules();
    let given = rules.len();
    mark_final_reads(history, &rules);
    for (to, synonyms) in SYNONYMS.iter().filter(|(to, _)| supported.contains(to)) {
        let unsupported = synonyms.iter().filter(|from| !supported.contains(from));
        rules.extend(unsupported.map(|from| (*from, Some(*to))));
    }
    let counts = history.rename_functions(&rules);
    let notes =
        rules.iter().zip(counts).enumerate().filter_map(|(rule, ((from, to), count))| {
            match (count, to) {
                (0, _) => (rule < given).then(|| format!("no operation has the function {from}")),
                (_, Some(to)) => Some(format!("{from} was checked as {to} ({count} in all)")),
                (_, None) => Some(format!("{from} was ignored ({count} in all)")),
            }
        });
    notes.map(|note| harmless(&note)).collect()
}

/// If a history ends with reads that are named final, the reads before them are not final.
fn mark_final_reads(history: &mut History, overridden: &[(&str, Option<&str>)]) {
    let names = FINAL_READS.iter().filter(|f| overridden.iter().all(|(from, _)| from != *f));
    let finals: Vec<_> = names.filter_map(|f| history.symbols.get(f)).collect();
    if finals.is_empty() || history.final_reads_from().is_some() {
        return;
    }
    let is_call =
        |event: &Event| event.kind == EventType::Invoke && event.process != Process::NEMESIS;
    let events = history.events();
    if let Some(first) = events.iter().position(|it| is_call(it) && finals.contains(&it.f))
        && events[first..].iter().all(|it| !is_call(it) || finals.contains(&it.f))
    {
        history.mark_final_reads_from(first);
    }
}
