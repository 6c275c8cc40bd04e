//! The points of the work list that need no event: the opening, changes of the cluster, and
//! extremes of load and data. Pure.

use super::dimensions::{Data, Load};
use super::witness::{Configuration, Extreme, Shape};
use crate::space::fault_admission::FaultAdmission;
use crate::space::profile::Profile;
use harness_case::TestCase;
use nemesis::fault::{Fault, Need, Victims};
use nemesis::registry::{self, Feature};
use nemesis::scenario::step::{Action, StepKind, Target};
use nemesis::shape;

/// The faults with which `run --opening` begins, as far as the hunt allows them.
pub(super) fn opening_steps(case: &TestCase, profile: &Profile) -> Vec<String> {
    let roster = case.roster();
    let step_of = |fault| {
        let (action, target) = match fault {
            Fault::Power { .. } => (Action::PowerOff(None), Target::Nodes(roster.victims())),
            // To pause the only node would test nothing.
            _ if profile.victims == 1 => return None,
            Fault::Partition(shape::Shape::Split { one, .. }) => {
                (Action::Isolate(None), Target::Nodes(one))
            }
            Fault::Partition(_) => (Action::Isolate(None), Target::Leader),
            Fault::Pause { on: Victims::Nodes(nodes) } => (Action::Pause, Target::Nodes(nodes)),
            _ => (Action::Pause, Target::Leader),
        };
        Some(StepKind::Inject { action, target, length_ms: None })
    };
    let faults = case.opening_faults_among(&|_| true, profile.has_leader);
    let steps = faults.into_iter().filter_map(|(_, fault)| step_of(fault)).filter(|step| {
        step.is_valid(&roster) && FaultAdmission::new(profile, &roster).admit(step, &roster).is_ok()
    });
    steps.map(|step| step.print(&roster)).collect()
}

/// The allowed faults that change the members or the versions.
pub(super) fn cluster_changes(profile: &Profile) -> impl Iterator<Item = &String> {
    // Nodes that others use are never all restarted.
    profile.faults.iter().filter(|_| !profile.is_exclusive).filter(|name| {
        registry::find(name).is_some_and(|it| {
            matches!(it.feature, Some(Feature::Upgrade | Feature::Membership))
                || it.needs.contains(&Need::Members)
        })
    })
}

/// A shape of load and data, under the smallest or the largest settings of the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LoadPair {
    pub(super) shape: Shape,
    extreme: Option<Extreme>,
}

impl LoadPair {
    /// Those that suit a system. Nodes that others use are not loaded on purpose.
    pub(super) fn all(profile: &Profile) -> Vec<Self> {
        let limits = [Extreme::SmallLimitsAndLargeValues, Extreme::LargeLimitsAndLargeValues];
        let extremes = if profile.has_varied_settings { &limits.map(Some)[..] } else { &[None] };
        let suits = |shape: &Shape| {
            !profile.is_exclusive
                && (*shape != Shape::LargeValues || profile.value_bytes_max.is_some())
        };
        let shapes = [Shape::ContendedKey, Shape::LargeValues, Shape::LongLivedKeys];
        let pairs = |shape| extremes.iter().map(move |&extreme| Self { shape, extreme });
        shapes.into_iter().filter(suits).flat_map(pairs).collect()
    }

    pub(super) fn name(self) -> String {
        let shape = match self.shape {
            Shape::ContendedKey => "one contended key at the full rate",
            Shape::LargeValues => "large and varied values",
            Shape::LongLivedKeys => "long-lived keys",
        };
        match self.extreme {
            None => shape.to_owned(),
            Some(Extreme::LargeLimitsAndLargeValues) => {
                format!("{shape}, with the largest settings")
            }
            Some(_) => format!("{shape}, with the smallest settings"),
        }
    }

    pub(super) fn configuration(self, seed: u64) -> Configuration {
        let (load, data) = match self.shape {
            Shape::ContendedKey => (Load::Heavy, Data::OneKey),
            Shape::LargeValues => (Load::Steady, Data::Wide),
            Shape::LongLivedKeys => (Load::Steady, Data::Hot),
        };
        Configuration { seed, load, data, extreme: self.extreme, shape: Some(self.shape) }
    }
}
