//! Which runs have to serve again after their faults, and how soon. Pure.

use checkers::audit::RollCall;
use checkers::recovery::{CHECKER, Expectation};
use checkers_core::history::History;
use checkers_core::history::fault_action::FaultKind;
use checkers_core::history::model::{Effect, FaultSpan};
use checkers_core::verdict::Judgement;
use harness_case::TestCase;
use nemesis::fault::Fault;
use nemesis::registry::{FaultType, Feature};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use targets_core::links::NodeId;

/// After this, a run on real nodes is `unknown`.
pub const SUSPECTED_AFTER: Duration = Duration::from_secs(30);

/// After this, a simulated run or a hunt's repetition is invalid. It leaves room for several
/// leases or failure detectors of 30 s.
pub const CONFIRMED_AFTER: Duration = Duration::from_secs(90);

/// What the run with this history waits for before its final reads, if anything.
pub fn expectation(case: &TestCase, history: &History) -> Option<Expectation> {
    // The liveness check holds a simulated bundled system to a much shorter deadline.
    (!case.runs_in_memory() && case.checks().enforces(CHECKER))
        .then(|| expectation_after_faults(case, history))?
}

/// What its probes test, if it has any.
pub(crate) fn probed_expectation(case: &TestCase, history: &History) -> Option<Expectation> {
    let (checks, faults) = (case.checks(), &history.model().faults);
    let mut requested = faults.iter().filter(|fault| fault.is_requested).peekable();
    // A crash state has probes of its own.
    let is_probed = checks.enforces(CHECKER)
        && checks.enforces(checkers::audit::CHECKER)
        && case.spec.crash_states.is_none()
        // Views show that each node serves, and a list of calls has no generator.
        && !case.compares_views()
        && !case.has_listed_calls()
        && requested.peek().is_some()
        && requested.all(|fault| fault.ended.is_some());
    is_probed.then(|| expectation_after_faults(case, history))?
}

/// The result for a node that has missed the final roll call, if one has.
pub(crate) fn judge_roll_call(case: &TestCase, history: &History) -> Option<Judgement> {
    let (excused, expected) = (excused_nodes(case, history), expectation(case, history));
    checkers::audit::judge_missing_node(case.target.name, history, &excused, expected.as_ref())
}

/// Judges whether a majority served, if the system claims that.
pub(crate) fn judge_majority(case: &TestCase, history: &History) -> Option<Judgement> {
    let mut expected =
        case.claims_majority().then(|| expectation_after_faults(case, history))??;
    // This check follows the members itself.
    expected.nodes = case.client_nodes().into();
    let nodes = case.node_names();
    let name = |node: &NodeId| nodes[usize::from(node.0)].clone();
    let members = Vec::from_iter(case.roster().candidates.iter().map(name));
    Some(checkers::majority::check(case.target.name, history, (&members, &nodes), &expected))
}

/// Nothing if the system need not recover.
pub(crate) fn expectation_after_faults(case: &TestCase, history: &History) -> Option<Expectation> {
    if case.workload.runs_test_commands || destructive_fault(case, history).is_some() {
        return None;
    }
    let (checks, mut expected) = (case.checks(), expectation_of_service(case));
    expected.nodes = final_servers(case, history).len();
    expected.may_have_lost_setup = !checks.enforces("durability")
        && checks.recover_within.is_none()
        && case.description().is_some_and(|config| config.description.has_setup())
        && history.model().faults.iter().any(has_restarted_nodes);
    Some(expected)
}

/// What counts as service, and how soon it is due.
pub(crate) fn expectation_of_service(case: &TestCase) -> Expectation {
    let (recover_within, mut expected) = (case.checks().recover_within, Expectation::default());
    (expected.reads, expected.nodes) = (case.workload.looks, case.client_nodes().into());
    expected.accepts_refusals = case.workload.accepts_refusals;
    expected.is_binding = case.is_simulated() || recover_within.is_some();
    let by_default = if case.is_simulated() { CONFIRMED_AFTER } else { SUSPECTED_AFTER };
    expected.deadline = recover_within.unwrap_or(by_default);
    expected
}

/// The nodes that clients ask at the end of this history, with their names.
pub(crate) fn final_servers(case: &TestCase, history: &History) -> Vec<(NodeId, String)> {
    let (all, outsiders) = ((0..case.client_nodes()).map(NodeId), history.model().outsiders());
    all.zip(case.node_names()).filter(|(_, name)| !outsiders.contains(&name)).collect()
}

/// The nodes that need not answer then.
pub(crate) fn excused_nodes(case: &TestCase, history: &History) -> Vec<String> {
    let mut outsiders = Vec::from_iter(history.model().outsiders().into_iter().cloned());
    // A node that was never expected to serve cannot stand in for one that was.
    outsiders.retain(|node| RollCall::baseline(history).is_none_or(|it| it.serving.contains(node)));
    [stopped_by_damage(case, history), outsiders].concat()
}

/// Whether the members have changed, so that their lists have to agree at the end.
pub(crate) fn compares_member_lists(case: &TestCase, history: &History) -> bool {
    let membership = case.system.configuration.and_then(|it| it.description.membership.as_ref());
    let mut faults =
        history.model().observed_faults().filter_map(|it| nemesis::registry::find(&it.name));
    membership.is_some_and(|it| it.list.is_some())
        && faults.any(|it| it.feature == Some(Feature::Membership))
}

/// The first procedure that did not get to its end. Nobody knows what state it has left.
pub(crate) fn interrupted_procedure<'a>(
    case: &TestCase,
    history: &'a History,
) -> Option<&'a FaultSpan> {
    let faults = &case.system.configuration?.description.faults;
    history.model().faults.iter().find(|fault| {
        fault.effect == Effect::Indeterminate
            && faults.get(&fault.name).is_some_and(|it| it.steps.is_some() || it.is_offline())
    })
}

/// The nodes that exited after their files were damaged, and have answered nothing since.
pub(crate) fn stopped_by_damage(case: &TestCase, history: &History) -> Vec<String> {
    let (model, names) = (history.model(), case.node_names());
    let damages = |fault: &FaultSpan, node: &String| {
        let is_node = |it: &NodeId| names.get(usize::from(it.0)) == Some(node);
        nemesis::registry::find(&fault.name).is_some_and(FaultType::damages_files)
            && Fault::deserialize(&fault.request.does)
                .is_ok_and(|it| matches!(it, Fault::Wipe { on } if on.iter().any(is_node)))
    };
    let mut last_exits = BTreeMap::from_iter(model.exits.iter().map(|it| (&it.node, it.at)));
    last_exits.retain(|node, exit| {
        model.observed_faults().any(|it| it.applied < Some(*exit) && damages(it, node))
            && history.last_success_on(node) < Some(exit.index)
    });
    last_exits.into_keys().cloned().collect()
}

/// The first fault after which the system may need an operator.
pub(crate) fn destructive_fault<'a>(
    case: &TestCase,
    history: &'a History,
) -> Option<&'a FaultSpan> {
    let is_declared = |name: &str| {
        let command = case.system.configuration.and_then(|it| it.description.faults.get(name));
        command.is_some_and(|it| it.destructive)
    };
    history
        .model()
        .faults
        .iter()
        .find(|fault| {
            fault.applied.is_some()
                && (nemesis::registry::find(&fault.name).is_some_and(|it| it.may_need_repair)
                    || is_declared(&fault.name))
                || is_abandoned_removal(fault)
        })
        .or_else(|| interrupted_procedure(case, history))
}

/// Whether `leave` or `join` was given up, so that nobody knows who is a member.
pub fn is_abandoned_removal(fault: &FaultSpan) -> bool {
    (fault.effect == Effect::Indeterminate || fault.failed_undo().is_some())
        && nemesis::registry::find(&fault.name)
            .is_some_and(|it| it.feature == Some(Feature::Membership))
}

/// Why a membership change was given up, if that is all that a run could not undo.
pub(crate) fn abandoned_removal(history: &History) -> Option<&str> {
    let failed = || history.model().faults.iter().filter(|it| it.failed_undo().is_some());
    let last = failed().next_back().filter(|_| failed().all(is_abandoned_removal))?;
    Some(&last.failed_undo()?.text)
}

fn has_restarted_nodes(fault: &FaultSpan) -> bool {
    fault.action.as_ref().filter(|_| fault.name != "hold").is_some_and(|it| {
        it.stops_nodes || matches!(it.kind, FaultKind::Crash | FaultKind::Power | FaultKind::Disk)
    })
}
