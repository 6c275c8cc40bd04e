//! The few lines with which a valid run ends, unless `--verbose` is given.

use super::tested::count_classes;
use crate::verdict::checks::SYNCING;
use crate::verdict::judge::HistoryVerdict;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::stats::{Counts, Stats};
use checkers_core::verdict::{Exemption, Judgement};
use harness_config::terminal::screen::{self, harmless, harmless_sentence};
use nemesis::registry::{class_of, display_name};
use reports::Warnings;
use std::collections::BTreeSet;

/// More faults than this are listed by their classes.
const FAULT_NAMES_MAX: usize = 6;

/// Notes on how the schedule of faults was adapted, which most runs have.
const SCHEDULING_NOTES: [Reason; 3] =
    [Reason::OutOfTime, Reason::FaultsReplaced, Reason::FaultEndedLate];

/// The selected faults, short enough for one line.
pub(super) fn abridge_faults(names: &[String]) -> Vec<String> {
    if names.len() <= FAULT_NAMES_MAX {
        return names.to_vec();
    }
    let classes = BTreeSet::from_iter(names.iter().map(|name| display_name(class_of(name))));
    classes.into_iter().map(str::to_owned).collect()
}

pub(super) fn without_scheduling_notes(all: &Warnings) -> Warnings {
    let mut kept = all.clone();
    kept.retain(|it| {
        it.kind != reports::StatementKind::Note || !SCHEDULING_NOTES.contains(&it.code)
    });
    kept
}

pub(super) fn of_valid_run(
    judged: &HistoryVerdict,
    history: &History,
    syncs: Option<String>,
    report: &str,
) -> String {
    let HistoryVerdict { verdict, judgements, stats } = judged;
    let mut rows = Vec::from_iter(operations(stats).map(|text| ("tested", text)));
    rows.push(("injected", effective_faults(history)));
    rows.extend(syncs.map(|it| ("writes", it)));
    rows.extend(check_rows(judgements));
    let lines = String::from_iter(rows.iter().map(|(name, text)| format!("{name:>9}  {text}\n")));
    format!("{lines}\n{}\n\n   report  {report}", screen::headline(verdict, judgements))
}

/// Nothing for a test command, whose requests are not recorded.
fn operations(stats: &Stats) -> Option<String> {
    let sum = |count: fn(&Counts) -> u64| stats.functions.iter().map(count).sum::<u64>();
    let (ok, fail, info) = (sum(|it| it.ok), sum(|it| it.fail), sum(|it| it.info));
    let total = ok + fail + info;
    (total > 0)
        .then(|| format!("{total} operations: {ok} succeeded, {fail} failed, {info} indeterminate"))
}

fn effective_faults(history: &History) -> String {
    let counts = count_classes(history.model().observed_faults().map(|it| (&*it.name, 1)));
    let classes = counts.iter().map(|(class, count)| format!("{} ({count})", harmless(class)));
    let classes = Vec::from_iter(classes).join(", ");
    match counts.values().sum::<u64>() {
        0 => "no faults".to_owned(),
        1 => format!("1 fault took effect: {classes}"),
        total => format!("{total} faults took effect: {classes}"),
    }
}

/// A check that was skipped or turned off must not look as if it had passed.
fn check_rows(judgements: &[Judgement]) -> Vec<(&'static str, String)> {
    let (mut passed, mut others) = (Vec::new(), Vec::new());
    // That check judges the run, and not the system.
    for judgement in judgements.iter().filter(|it| it.checker != "vacuity") {
        let check = judgement.checker.as_str();
        if let Some(Exemption::NotEnforced { finding }) = &judgement.exemption {
            let finding = harmless_sentence(finding);
            others.push(("ignored", format!("{check}, which is turned off: {finding}")));
        } else if let Some(why) = judgement.why_skipped() {
            others.push(("skipped", format!("{check}: {}", harmless_sentence(why))));
        } else if judgement.figures.iter().any(|it| it.0 == SYNCING) {
            passed.push(format!("{check} (syncing not tested)"));
        } else {
            passed.push(check.to_owned());
        }
    }
    [vec![("passed", passed.join(", "))], others].concat()
}
