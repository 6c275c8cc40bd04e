//! The fault points that a profile, an event or a call gives, and their order. Pure.

use super::broad_points::{LoadPair, cluster_changes};
use super::witness::{Configuration, Witness};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::calls;
use crate::space::coverage::action_label;
use crate::space::profile::Profile;
use checkers_core::service::calls::Call;
use nemesis::registry::name_of_connection_fault;
use nemesis::scenario::step::{Action, EventStep, StepKind, Target};
use std::collections::BTreeMap;
use targets_core::connections::ConnectionEffect;
use targets_core::events::{Event, FileOperation};

/// The occurrences of an event that are points, by how many pass first.
const OCCURRENCES: [u32; 3] = [0, 1, 4];

/// An error has two points. Later writes may repair its damage, so one of them restarts the
/// node within this time. The other leaves time for delayed error handling.
pub(super) const BRIEF_ERROR_MS: u64 = 60;

#[derive(Clone, Debug)]
pub(super) struct Point {
    pub(super) name: String,
    pub(super) place: Place,
    pub(super) is_repeated: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Place {
    /// The text of a step that exposes many bugs.
    Opening(String),
    /// A fault by itself.
    Anywhere,
    /// A fault that changes members or versions, followed by a restart of all nodes.
    ClusterChange(String),
    Load(LoadPair),
    /// The witness is that of the step's anchor, if it has one.
    Event(Box<Witness>, Box<EventStep>),
    Call(Box<Call>, ConnectionEffect, Option<Configuration>),
}

/// The order of the list: broad before deep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Opening,
    SingleFaults,
    ClusterChanges,
    Loads,
    Events,
}

impl Point {
    pub(super) fn stage(&self) -> Stage {
        match self.place {
            Place::Opening(_) => Stage::Opening,
            Place::Anywhere => Stage::SingleFaults,
            Place::ClusterChange(_) => Stage::ClusterChanges,
            Place::Load(_) => Stage::Loads,
            Place::Event(..) | Place::Call(..) => Stage::Events,
        }
    }

    pub(super) fn witness(&self) -> Option<&Witness> {
        let Place::Event(witness, _) = &self.place else { return None };
        Some(witness)
    }

    pub(super) fn is_error(&self) -> bool {
        matches!(&self.place, Place::Event(_, step) if step.action == Action::FailOperation)
    }

    /// A hunt has to finish its opening, so it never avoids that.
    pub(super) fn has_any_cause(&self, avoided: &[Cause]) -> bool {
        let cause = match &self.place {
            Place::Opening(_) | Place::Load(_) => return false,
            Place::Anywhere => Cause::new(&self.name, false),
            Place::ClusterChange(fault) => Cause::new(fault, false),
            Place::Call(_, effect, _) => Cause::new(name_of_connection_fault(*effect), false),
            Place::Event(_, step) => {
                let event = Some((step.event.clone(), step.while_starting));
                Cause { event, ..Cause::new(step.action.name(), step.hits_all) }
            }
        };
        cause.includes_any(avoided)
    }

    /// Whether the case that was written for a point without an event has tried it.
    pub(super) fn is_broad_point_of(&self, seen: &Observation) -> bool {
        match &self.place {
            Place::Opening(text) => StepKind::parse(text, &seen.case.roster())
                .is_some_and(|step| seen.steps.iter().any(|it| is_record_of(&it.kind, &step))),
            Place::Anywhere => seen.tried.faults.contains_key(&self.name),
            Place::ClusterChange(fault) => seen.tried.faults.contains_key(fault),
            Place::Load(_) => true,
            Place::Event(..) | Place::Call(..) => false,
        }
    }

    /// Whether the case for this point can try the other one too.
    pub(super) fn shares_case_with(&self, other: &Self) -> bool {
        match (&self.place, &other.place) {
            _ if self.is_repeated != other.is_repeated => false,
            (Place::Event(own, _), Place::Event(other, _)) => own.shares_case_with(other),
            (Place::Call(.., own), Place::Call(.., other)) => own == other,
            // Each verb has its own case, so that a wait for a failover delays no other result.
            (Place::Opening(own), Place::Opening(other)) => {
                own.split(' ').next() == other.split(' ').next()
            }
            (Place::Anywhere, Place::Anywhere) => true,
            _ => self.name == other.name,
        }
    }
}

/// A history records an isolation as a cut from the other nodes, and may name the leader.
fn is_record_of(recorded: &StepKind, written: &StepKind) -> bool {
    let Some((recorded, written)) = recorded.action().zip(written.action()) else { return false };
    recorded.0.name() == written.0.name()
        && (recorded.1 == written.1 || *written.1 == Target::Leader)
}

pub(super) fn is_brief_error(step: &EventStep) -> bool {
    is_storage_error(step)
        && !step.while_starting
        && step.length_ms.is_some_and(|ms| ms <= BRIEF_ERROR_MS)
}

/// Whether it fails an operation that changes stored data.
pub(super) fn is_storage_error(step: &EventStep) -> bool {
    let Event::File { operation, .. } = &step.event else { return false };
    step.action == Action::FailOperation && FileOperation::ALL.contains(operation)
}

pub(super) fn name_of(step: &EventStep) -> String {
    let occurrence = match step.anchor_words() {
        Some(anchor) => Some(format!(" (occurrence {} {anchor})", step.skipped + 1)),
        None => (step.skipped > 0).then(|| format!(" (occurrence {})", step.skipped + 1)),
    };
    format!(
        "{}{}: {}{}",
        step.event.in_step(step.while_starting),
        occurrence.unwrap_or_default(),
        action_label(&step.action, step.hits_all),
        if is_brief_error(step) { ", then restart at once" } else { "" }
    )
}

pub(super) fn name_at_call(call: &Call, fault: &str) -> String {
    format!("{}: {fault}", calls::describe(call))
}

pub(super) fn without_events(profile: &Profile) -> Vec<(String, Place)> {
    let opening =
        profile.opening.iter().map(|it| (format!("opening: {it}"), Place::Opening(it.clone())));
    let faults = profile.faults.iter().filter(|it| !it.contains('@'));
    let changes = cluster_changes(profile)
        .map(|it| (format!("{it}, then a restart"), Place::ClusterChange(it.clone())));
    opening
        .chain(faults.map(|name| (name.clone(), Place::Anywhere)))
        .chain(changes)
        .chain(LoadPair::all(profile).into_iter().map(|it| (it.name(), Place::Load(it))))
        .collect()
}

pub(super) fn at_call(
    call: &Call,
    configuration: Option<Configuration>,
    profile: &Profile,
) -> Vec<(String, Place)> {
    // Of the two error responses, the one after the request has taken effect stays.
    let effects =
        BTreeMap::from_iter(calls::effects_on(call).map(|it| (name_of_connection_fault(it), it)));
    let point = |(fault, effect)| {
        (name_at_call(call, fault), Place::Call(Box::new(call.clone()), effect, configuration))
    };
    effects.into_iter().filter(|it| profile.allows(it.0)).map(point).collect()
}

/// The points at the event itself, and at the first operations that it is the anchor of.
pub(super) fn at_event(witness: &Witness, profile: &Profile) -> Vec<(String, Place)> {
    let Witness { event, while_starting, repetitions, .. } = witness;
    let at = |event: &Event, skipped| EventStep {
        skipped,
        while_starting: *while_starting,
        ..EventStep::new(event.clone(), Target::Leader, Action::Hold)
    };
    let occurrences = OCCURRENCES.iter().filter(|it| u64::from(**it) < *repetitions.max(&1));
    let mut moments = Vec::from_iter(occurrences.map(|skipped| at(event, *skipped)));
    if let Event::File { path, .. } = event {
        for &operation in &witness.anchored {
            let later = Event::File { is_after: false, operation, path: path.clone() };
            let anchored =
                |skipped| EventStep { anchor: Some(event.clone()), ..at(&later, skipped) };
            moments.extend([0, 1].map(anchored));
        }
    }
    let steps = moments.iter().flat_map(|moment| with_each_action(moment, profile));
    steps.map(|it| (name_of(&it), Place::Event(witness.clone().into(), it.into()))).collect()
}

fn with_each_action(moment: &EventStep, profile: &Profile) -> Vec<EventStep> {
    let mut actions = profile.actions_at(&moment.event, moment.while_starting);
    // A line is seen too late for its actions to hit different windows.
    if let Event::Log { .. } = moment.event {
        actions.sort_by_key(|it| it.0 != Action::PowerOff(None));
        actions.truncate(1);
    }
    let mut steps = Vec::new();
    for (action, hits_all) in actions {
        let step = EventStep { action, hits_all, ..moment.clone() };
        let brief = EventStep { length_ms: Some(BRIEF_ERROR_MS), ..step.clone() };
        steps.extend(Some(brief).filter(is_brief_error).into_iter().chain([step]));
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::{StepKind, is_record_of};

    #[test]
    fn a_cut_from_all_other_nodes_is_the_record_of_an_isolation() {
        let case =
            harness_case::CaseDraft::parse(["raft", "--nodes=3"]).unwrap().resolve().unwrap();
        let step = |text| StepKind::parse(text, &case.roster()).unwrap();
        let recorded = step("cut n1 from n2 n3 for 2s");
        let written = ["isolate n1", "isolate n2", "pause n1"];
        assert_eq!(written.map(|it| is_record_of(&recorded, &step(it))), [true, false, false]);
    }
}
