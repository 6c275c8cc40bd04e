//! Which runs have to serve again after their faults, and how soon. Pure.

use crate::case::TestCase;
use checkers::history::History;
use checkers::history::fault_action::FaultKind;
use checkers::history::notes::{FaultNote, FaultStep, Note};
use checkers::recovery::{CHECKER, Expectation};
use std::time::Duration;
use targets::catalogue::Interface;

/// After this, a run on real nodes is `unknown`.
pub(crate) const SUSPECTED_AFTER: Duration = Duration::from_secs(30);

/// After this, a simulated run or a hunt's repetition is invalid. It leaves room for several
/// leases or failure detectors of 30 s.
pub(crate) const CONFIRMED_AFTER: Duration = Duration::from_secs(90);

/// What is expected of the run with this history; nothing if it need not recover.
pub(crate) fn expectation(case: &TestCase, history: &History) -> Option<Expectation> {
    let (workload, is_simulated) = (case.workload, case.is_simulated());
    // The liveness check holds a simulated bundled system to a much shorter deadline.
    if is_simulated && !case.target.system.is_a_program()
        || workloads::catalogue::runs_test_commands(workload)
    {
        return None;
    }
    let checks = case.checks();
    if !checks.enforces(CHECKER) || has_unsurvivable_fault(case, history) {
        return None;
    }
    let mut expected = Expectation::default();
    (expected.reads, expected.nodes) = (workload.looks, case.client_nodes().into());
    expected.accepts_refusals = matches!(workload.interface, Interface::Lock | Interface::Commands);
    expected.is_binding = is_simulated || checks.recover_within.is_some();
    let by_default = if is_simulated { CONFIRMED_AFTER } else { SUSPECTED_AFTER };
    expected.deadline = checks.recover_within.unwrap_or(by_default);
    expected.may_have_lost_setup = !checks.enforces("durability")
        && checks.recover_within.is_none()
        && case.description().is_some_and(|config| config.description.has_setup())
        && fault_notes(history).any(|note| has_restarted_nodes(&note));
    Some(expected)
}

fn has_unsurvivable_fault(case: &TestCase, history: &History) -> bool {
    let file = case.description().map(|config| config.description.clone());
    let is_never_undone = |name: &str| {
        file.as_ref().is_some_and(|file| file.faults.contains_key(name) && !file.has_undo(name))
    };
    fault_notes(history).any(|note| {
        matches!(note.step, FaultStep::Installed | FaultStep::Indeterminate)
            && (nemesis::registry::find(&note.fault).is_some_and(|it| it.may_need_repair)
                || is_never_undone(&note.fault))
    })
}

fn has_restarted_nodes(note: &FaultNote) -> bool {
    note.action().filter(|_| note.fault != "hold").is_some_and(|it| {
        it.stops_nodes || matches!(it.kind, FaultKind::Crash | FaultKind::Power | FaultKind::Disk)
    })
}

fn fault_notes(history: &History) -> impl Iterator<Item = FaultNote> {
    history.events().iter().filter_map(|event| match Note::from_event(history, event)? {
        Note::Fault(note) => Some(note),
        _ => None,
    })
}
