//! Which runs have to serve again after their faults, and how soon. Pure.

use crate::case::TestCase;
use checkers::history::fault_action::FaultKind;
use checkers::history::notes::{FaultNote, FaultStep, Note};
use checkers::history::{EventType, History};
use checkers::recovery::{CHECKER, Expectation};
use checkers::verdict::Judgement;
use nemesis::fault::Fault;
use nemesis::registry::{FaultType, Feature};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use targets::catalogue::Interface;
use targets::links::NodeId;

/// After this, a run on real nodes is `unknown`.
pub const SUSPECTED_AFTER: Duration = Duration::from_secs(30);

/// After this, a simulated run or a hunt's repetition is invalid. It leaves room for several
/// leases or failure detectors of 30 s.
pub const CONFIRMED_AFTER: Duration = Duration::from_secs(90);

/// What is expected of the run with this history; nothing if it need not recover.
pub fn expectation(case: &TestCase, history: &History) -> Option<Expectation> {
    // The liveness check holds a simulated bundled system to a much shorter deadline.
    (!case.runs_in_memory() && case.checks().enforces(CHECKER))
        .then(|| expectation_after_faults(case, history))?
}

/// Judges whether a majority served, if the system claims that.
pub(crate) fn judge_majority(case: &TestCase, history: &History) -> Option<Judgement> {
    let expected = case.claims_majority().then(|| expectation_after_faults(case, history))??;
    let nodes = case.node_names();
    let name = |node: &NodeId| nodes[usize::from(node.0)].clone();
    let members = Vec::from_iter(case.roster().candidates.iter().map(name));
    Some(checkers::majority::check(case.target.name, history, (&members, &nodes), &expected))
}

fn expectation_after_faults(case: &TestCase, history: &History) -> Option<Expectation> {
    if workloads::catalogue::runs_test_commands(case.workload)
        || has_unsurvivable_fault(case, history)
    {
        return None;
    }
    let (checks, mut expected) = (case.checks(), expectation_of_service(case));
    expected.may_have_lost_setup = !checks.enforces("durability")
        && checks.recover_within.is_none()
        && case.description().is_some_and(|config| config.description.has_setup())
        && fault_notes(history).any(|note| has_restarted_nodes(&note));
    Some(expected)
}

/// What counts as service, and how soon it is due.
pub(crate) fn expectation_of_service(case: &TestCase) -> Expectation {
    let (recover_within, mut expected) = (case.checks().recover_within, Expectation::default());
    (expected.reads, expected.nodes) = (case.workload.looks, case.client_nodes().into());
    expected.accepts_refusals = accepts_refusals(case);
    expected.is_binding = case.is_simulated() || recover_within.is_some();
    let by_default = if case.is_simulated() { CONFIRMED_AFTER } else { SUSPECTED_AFTER };
    expected.deadline = recover_within.unwrap_or(by_default);
    expected
}

/// See [`Expectation::accepts_refusals`].
pub(crate) fn accepts_refusals(case: &TestCase) -> bool {
    matches!(case.workload.interface, Interface::Lock | Interface::Commands)
        && !workloads::submissions::are_used_by(case.workload)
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
pub fn is_abandoned_removal(note: &FaultNote) -> bool {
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
