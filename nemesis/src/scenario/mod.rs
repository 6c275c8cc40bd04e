//! Scenarios: faults as a list of steps that a person writes, such as `isolate the leader; wait for
//! a new leader; kill n2; heal`. Pure; the [engine](crate::engine) follows them.
//!
//! ```text
//!   parse      from text to steps            schedule   steps for `--faults kill-one@sentinel`
//!   print      from steps to text            step       the steps as values
//!   describe   from a fault to a step         directed   faults from one service to another
//! ```
//!
//! A plan is complete before the run begins. A step can wait for the cluster, and its target is
//! chosen when its turn comes.

mod describe;
pub(crate) mod directed;
mod feasibility;
mod parameters;
mod parse;
mod print;
mod procedures;
mod schedule;
pub mod step;

pub use crate::roster::Roster;
pub use describe::describe;
pub use parse::QUIET_MS;
pub use parse::ScenarioError;
pub use print::{AFTER_PIPELINE, seconds};
pub use schedule::{is_scheduled_as_scenario, schedule};
pub use step::Audit;
pub(crate) use step::{Action, EventStep, Relative, StepKind, Target, implicit_target};

use crate::fault::Need;
use crate::registry::{FaultSelection, FaultType, Feature, SelectionError};
use targets_core::environment::Capabilities;
use targets_core::events::{Context, Event};
use targets_core::persistence::Survivors;

impl Roster {
    /// Parses the values of `--faults` for this cluster.
    ///
    /// # Errors
    /// As of [`FaultSelection::parse`].
    pub fn select_faults(&self, values: &[String]) -> Result<FaultSelection, SelectionError> {
        FaultSelection::parse(values, &Vec::from_iter(self.commands.keys().map(String::as_str)))
    }

    /// The target of a command whose step gives it none.
    pub fn target_of_command(&self, name: &str) -> Option<Target> {
        parse::default_target(name, self).ok()
    }
}

/// Steps that are taken one after the other.
#[derive(Clone, Debug, Default)]
pub struct Scenario {
    pub(crate) steps: Vec<Step>,
    /// For a random schedule, the last moment at which a fault may begin. Its later steps are
    /// dropped, whereas a user's scenario has to finish.
    pub(crate) latest_fault_ms: Option<u64>,
    /// So many of its first steps are never dropped.
    pub(crate) required_steps: usize,
    /// The faults that take turns in a random schedule, each with its value of `--faults`.
    pub(crate) turns: Vec<(String, Step)>,
    /// The steps of the procedures that it names.
    nested: Vec<Step>,
}

#[derive(Clone, Debug)]
pub(crate) struct Step {
    /// As it is written.
    pub(crate) text: String,
    pub(crate) kind: StepKind,
}

impl Step {
    fn action(&self) -> Option<(&Action, &Target)> {
        self.kind.action()
    }

    fn awaited_function(&self) -> Option<&str> {
        if let Event::Call { function } = &self.kind.event_step()?.event {
            Some(function)
        } else {
            None
        }
    }

    /// Whether it cuts the power without watching files or choosing what survives.
    fn is_plain_power_failure(&self) -> bool {
        self.kind.event_step().is_none_or(|it| !it.event.is_of_file())
            && self.action().is_some_and(|(action, _)| match action {
                Action::PowerOff(survivors) => survivors.is_none(),
                _ => action.is(FaultType::is_power_failure),
            })
    }

    fn needs(&self) -> impl Iterator<Item = Need> {
        let watches_files = matches!(&self.kind, StepKind::AtEvent(it) if it.event.is_of_file());
        let of_action = self.action().into_iter().flat_map(|(action, _)| action.needs());
        of_action.copied().chain(watches_files.then_some(Need::Disk))
    }
}

impl Scenario {
    pub fn into_steps(self) -> impl Iterator<Item = StepKind> {
        self.steps.into_iter().map(|step| step.kind)
    }

    fn all_steps(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter().chain(&self.nested)
    }

    fn actions(&self) -> impl Iterator<Item = &Action> {
        self.all_steps().filter_map(|step| Some(step.action()?.0))
    }

    /// The faults that take turns in a random schedule, in order, even those that it has no time
    /// for: the value of `--faults`, and the step.
    pub fn turns(&self) -> impl Iterator<Item = (&str, &str)> {
        self.turns.iter().map(|(value, step)| (value.as_str(), step.text.as_str()))
    }

    /// Its steps that inject a fault of the registry, each with that fault.
    pub fn faults(&self) -> impl Iterator<Item = (&str, &'static FaultType)> {
        let of_actions = self
            .all_steps()
            .filter_map(|it| Some((it.text.as_str(), it.action()?.0.fault_type()?)));
        // A call event needs the same of its environment as a slow function.
        let at_calls = self.steps.iter().filter(|it| it.awaited_function().is_some());
        of_actions.chain(at_calls.map(|it| (it.text.as_str(), &crate::registry::SLOW_CODE)))
    }

    /// The functions that its steps name, each with its step.
    pub fn functions(&self) -> impl Iterator<Item = (&str, &str)> {
        self.steps.iter().flat_map(|step| {
            let slowed = match step.action() {
                Some((Action::Slow { function, .. }, _)) => Some(function.as_str()),
                _ => None,
            };
            slowed.into_iter().chain(step.awaited_function()).map(|it| (step.text.as_str(), it))
        })
    }

    /// The first step whose fault is excluded.
    pub fn excluded_step(&self, selection: &FaultSelection, roster: &Roster) -> Option<&str> {
        self.equivalent_faults(roster).find(|(_, fault)| selection.excludes(fault)).map(|it| it.0)
    }

    /// The text of each step that injects a fault, with the value of `--faults` that does the same.
    pub fn equivalent_faults(&self, roster: &Roster) -> impl Iterator<Item = (&str, &str)> {
        self.steps
            .iter()
            .filter_map(|it| Some((it.text.as_str(), it.kind.equivalent_fault(roster)?)))
    }

    /// The first step that needs a missing primitive, and why that is missing.
    pub fn unsupported_step(&self, capabilities: &Capabilities) -> Option<(&str, String)> {
        self.all_steps().find_map(|step| {
            let available = capabilities.for_fault(step.is_plain_power_failure());
            let why = crate::fault::missing(&Vec::from_iter(step.needs()), &available)?;
            Some((step.text.as_str(), why))
        })
    }

    /// Its steps that state what survives a power failure.
    pub fn survivors(&self) -> impl Iterator<Item = (&str, &Survivors)> {
        self.steps.iter().filter_map(|step| match step.action()?.0 {
            Action::PowerOff(survivors) => Some((step.text.as_str(), survivors.as_ref()?)),
            _ => None,
        })
    }

    /// Its audit steps, each with its text.
    pub fn audits(&self) -> impl Iterator<Item = (&str, Audit)> {
        self.steps.iter().filter_map(|step| match step.kind {
            StepKind::Audit { audit, .. } => Some((step.text.as_str(), audit)),
            _ => None,
        })
    }

    /// Whether a step waits for the clients' operations to succeed.
    pub fn awaits_recovery(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::AwaitRecovery { .. }))
    }

    /// Whether a step waits for an event.
    pub fn has_events(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::AtEvent(_)))
    }

    /// Whether a step ends the main phase.
    pub fn has_end(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::End))
    }

    /// Its steps as they are written.
    pub fn lines(&self) -> Vec<&str> {
        self.steps.iter().map(|step| step.text.as_str()).collect()
    }

    /// The names of its faults, as the history has them.
    pub fn fault_names(&self) -> Vec<&str> {
        self.actions().map(Action::name).collect()
    }

    /// Whether it needs this primitive of the environment.
    pub fn needs(&self, need: Need) -> bool {
        self.all_steps().flat_map(Step::needs).any(|one| one == need)
    }

    /// Why an environment cannot follow it; nothing if it can.
    pub fn missing(&self, capabilities: &Capabilities) -> Option<String> {
        self.unsupported_step(capabilities).map(|(_, why)| why)
    }

    /// Whether it deletes pods.
    pub fn deletes(&self) -> bool {
        self.actions().any(|action| action.uses(Feature::Deletion))
    }

    /// Whether it upgrades nodes.
    pub fn upgrades(&self) -> bool {
        self.actions().any(|action| action.uses(Feature::Upgrade))
    }

    /// The first step that has to know the leader.
    pub fn step_that_needs_leader(&self) -> Option<&str> {
        let needs_leader = |step: &&Step| match &step.kind {
            _ if step.action().is_some_and(|(_, target)| target.needs_leader()) => true,
            StepKind::Inject {
                action: Action::Isolate(Some(from)) | Action::Directed(_, Some(from)),
                ..
            }
            | StepKind::Assert { target: Some(from), .. } => from.needs_leader(),
            StepKind::AtEvent(
                EventStep { event: Event::Election, .. }
                | EventStep { context: Some(Context::Election), .. },
            )
            | StepKind::AwaitLeader { .. } => true,
            StepKind::Inject { action: Action::Exact(_, fault), .. } => fault.needs_leader(),
            _ => step.action().is_some_and(|(action, _)| action.is(FaultType::needs_leader)),
        };
        self.all_steps().find(needs_leader).map(|step| step.text.as_str())
    }

    /// How long its fixed waits take together; 0 for a random schedule, which fits any length.
    pub fn shortest_ms(&self) -> u64 {
        let steps = self.steps.iter().filter(|_| self.latest_fault_ms.is_none());
        steps.fold(0, |time_ms, step| match step.kind {
            StepKind::Wait { ms } => time_ms + ms,
            StepKind::At { ms } => time_ms.max(ms),
            _ => time_ms,
        })
    }
}
