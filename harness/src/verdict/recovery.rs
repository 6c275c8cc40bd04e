//! Which runs have to serve again after their faults, and how soon. Pure.

use crate::case::TestCase;
use checkers::history::fault_action::FaultKind;
use checkers::history::notes::{FaultNote, FaultStep, Note};
use checkers::history::{EventType, History};
use checkers::recovery::{CHECKER, Expectation};
use nemesis::fault::Fault;
use nemesis::registry::{FaultType, Feature};
use serde::Deserialize;
use std::collections::BTreeMap;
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
    expected.accepts_refusals = matches!(workload.interface, Interface::Lock | Interface::Commands)
        && !workloads::submissions::are_used_by(workload);
    expected.is_binding = is_simulated || checks.recover_within.is_some();
    let by_default = if is_simulated { CONFIRMED_AFTER } else { SUSPECTED_AFTER };
    expected.deadline = checks.recover_within.unwrap_or(by_default);
    expected.may_have_lost_setup = !checks.enforces("durability")
        && checks.recover_within.is_none()
        && case.description().is_some_and(|config| config.description.has_setup())
        && fault_notes(history).any(|note| has_restarted_nodes(&note));
    Some(expected)
}

/// The nodes that exited after their files were damaged, and have answered nothing since.
pub(crate) fn stopped_by_damage(case: &TestCase, history: &History) -> Vec<String> {
    let events = history.events();
    let Some(died) = history.symbols.get("died") else { return Vec::new() };
    let deaths = (0..events.len()).filter(|index| events[*index].f == died);
    let exit = |index: usize| match Note::from_event(history, &events[index])? {
        Note::Died { node, .. } => Some((node, index)),
        _ => None,
    };
    let mut last_exits: BTreeMap<String, usize> = deaths.filter_map(exit).collect();
    last_exits.retain(|node, exit| {
        let name = history.symbols.get(node);
        !events[*exit..].iter().any(|it| it.kind == EventType::Ok && it.node == name)
            && was_damaged(case, history, node, *exit)
    });
    last_exits.into_keys().collect()
}

/// Whether a file of the node was damaged before the event with this index.
fn was_damaged(case: &TestCase, history: &History, node: &str, before: usize) -> bool {
    let (names, mut requested) = (case.node_names(), Vec::new());
    history.events()[..before].iter().any(|event| {
        let Some(Note::Fault(note)) = Note::from_event(history, event) else { return false };
        if nemesis::registry::find(&note.fault).is_some_and(FaultType::damages_files)
            && let Ok(Fault::Wipe { on }) = Fault::deserialize(&note.seen["does"])
            && on.iter().any(|it| names.get(usize::from(it.0)).is_some_and(|name| name == node))
        {
            requested.push(note.id);
        }
        note.step == FaultStep::Installed && requested.contains(&note.id)
    })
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
            || is_abandoned_removal(&note)
    })
}

/// Whether `leave` or `join` was given up, so that nobody knows who is a member.
pub(crate) fn is_abandoned_removal(note: &FaultNote) -> bool {
    matches!(note.step, FaultStep::Indeterminate | FaultStep::HealFailed)
        && nemesis::registry::find(&note.fault)
            .is_some_and(|it| it.feature == Some(Feature::Membership))
}

/// The membership change that was given up, if that is all that a run could not undo.
pub(crate) fn abandoned_removal(history: &History) -> Option<FaultNote> {
    let mut failed =
        Vec::from_iter(fault_notes(history).filter(|it| it.step == FaultStep::HealFailed));
    failed.iter().all(is_abandoned_removal).then(|| failed.pop())?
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
