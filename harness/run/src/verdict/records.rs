//! The records that a history lacks, or that this version cannot read.

use super::recovery::probed_expectation;
use checkers::audit::RollCall;
use checkers::recovery::Probes;
use checkers_core::crashes::LoggedPanic;
use checkers_core::history::History;
use checkers_core::history::notes::Phase;
use checkers_core::reason::Reason;
use checkers_core::service::supervision::Supervised;
use checkers_core::service::verify::Evaluation;
use checkers_core::service::{AuditStep, Record};
use harness_case::TestCase;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Why a run cannot pass, if only its environment knows that.
#[derive(Debug, Serialize, Deserialize)]
pub struct Doubt {
    pub reason: Reason,
    pub why: String,
}

impl Record for Doubt {
    const NAME: &str = "doubt";
}

/// The verdict of a model program.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ModelResult(pub(crate) checkers_core::verdict::Judgement);

impl Record for ModelResult {
    const NAME: &str = checkers_linearizable::program::CHECKER;
}

/// Follows the evidence that is collected after the last phase, so that its loss is noticed.
#[derive(Debug, Serialize, Deserialize)]
pub struct EvidenceComplete {}

impl Record for EvidenceComplete {
    const NAME: &str = "evidence-complete";
}

/// A sentence for each kind of record with a defect.
pub(super) fn defects<'a>(case: &TestCase, history: &'a History) -> BTreeMap<&'a str, String> {
    let model = history.model();
    let typed = [
        unreadable::<AuditStep>,
        unreadable::<Doubt>,
        unreadable::<Evaluation>,
        unreadable::<LoggedPanic>,
        unreadable::<ModelResult>,
        unreadable::<Probes>,
        unreadable::<RollCall>,
        unreadable::<Supervised>,
        unreadable::<checkers_core::views::Summary>,
    ];
    let mut defects = BTreeMap::new();
    for index in
        model.unknown_notes.iter().copied().chain(typed.iter().filter_map(|find| find(history)))
    {
        let name = history.text(history.events()[index].f);
        defects.entry(name).or_insert_with(|| {
            let name = harness_config::terminal::screen::harmless(name);
            format!("event {index} is a `{name}` record that this version cannot read")
        });
    }
    if model.phase_start(Phase::Done).is_some() {
        let is_audited =
            case.checks().enforces(checkers::audit::CHECKER) && !case.workload.runs_test_commands;
        let missing = [
            ("fault", model.observed_faults().any(|it| !it.is_requested || it.undos.is_empty())),
            (
                Probes::NAME,
                is_absent::<Probes>(history) && probed_expectation(case, history).is_some(),
            ),
            (
                EvidenceComplete::NAME,
                is_absent::<EvidenceComplete>(history)
                    && !case.runs_in_memory()
                    && case.spec.crash_states.is_none(),
            ),
            // A script cannot generate the requests of a baseline.
            (
                RollCall::NAME,
                is_absent::<RollCall>(history)
                    && is_audited
                    && case.operations.is_none()
                    && !case.has_listed_calls(),
            ),
            (
                Supervised::NAME,
                is_absent::<Supervised>(history)
                    && case.spec.crash_states.is_none()
                    && case.supervised(&Default::default()).is_some(),
            ),
        ];
        for (name, _) in missing.into_iter().filter(|(_, is_missing)| *is_missing) {
            defects.entry(name).or_insert(format!("the history lacks a `{name}` record"));
        }
    }
    defects
}

fn is_absent<R: Record>(history: &History) -> bool {
    R::all_in(history).next().is_none()
}

fn unreadable<R: Record>(history: &History) -> Option<usize> {
    let name = history.symbols.get(R::NAME)?;
    let readable = BTreeSet::from_iter(R::all_in(history).map(|(index, _)| index));
    let mut records = history.model().records.iter().copied();
    records.find(|index| history.events()[*index].f == name && !readable.contains(index))
}
