//! Reads the faults of a system's file that are lists of steps.

use super::parse::default_target;
use super::{Action, Roster, Scenario, Step, StepKind, Target};
use crate::registry::Feature;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::links::NodeId;

impl Roster {
    /// The steps of a procedure that has this target. They end with a `heal`.
    pub(crate) fn procedure(&self, name: &str, node: NodeId) -> Result<Scenario, String> {
        let refuse = |why: &str| format!("[faults.{name}] steps: {why}");
        let text = self.procedures[name].replace("{name}", &self.labels[usize::from(node.0)].name);
        let mut steps = Scenario::parse_steps(&text, self).map_err(|it| refuse(&it.message))?;
        let is_allowed = |step: &&Step| match &step.kind {
            StepKind::Inject { action, .. } => !self.procedures.contains_key(action.name()),
            StepKind::Wait { .. } | StepKind::AwaitLeader { .. } => true,
            kind => matches!(kind, StepKind::Heal | StepKind::HealOnly(_)),
        };
        if let Some(Step { text, .. }) = steps.iter().find(|it| !is_allowed(it)) {
            return Err(refuse(&format!(
                "`{text}`: a procedure has only faults, commands, `wait` and `heal`"
            )));
        }
        if steps.last().is_some_and(|it| it.kind != StepKind::Heal) {
            steps.push(Step { text: "heal".to_owned(), kind: StepKind::Heal });
        }
        Ok(Scenario { steps, ..Scenario::default() })
    }

    /// Whether a fault is a procedure that upgrades different nodes for different targets.
    pub(super) fn upgrades_its_target(&self, name: &str) -> bool {
        let Some(text) = self.procedures.get(name) else { return false };
        // A procedure that wrongly names itself would otherwise be parsed without end.
        let plain = Self { procedures: BTreeMap::new(), ..self.clone() };
        let upgrades = |node: &NodeId| {
            let text = text.replace("{name}", &self.labels[usize::from(node.0)].name);
            let mut steps = Scenario::parse_steps(&text, &plain).unwrap_or_default();
            steps.retain(|it| it.action().is_some_and(|it| it.0.uses(Feature::Upgrade)));
            Vec::from_iter(steps.into_iter().map(|it| it.kind))
        };
        self.candidates.first().map(upgrades) != self.candidates.last().map(upgrades)
    }

    /// The steps of a procedure for one of its default targets.
    fn example_of_procedure(&self, name: &str) -> Result<Scenario, String> {
        let nodes = match default_target(name, self)? {
            Target::Nodes(nodes) | Target::OneOf(nodes) => nodes,
            _ => self.candidates.clone(),
        };
        self.procedure(name, nodes.first().copied().unwrap_or_default())
    }

    pub(super) fn check_procedures(&self) -> Result<(), String> {
        for name in self.procedures.keys() {
            // It may begin with any versions and members.
            if let Some((step, why)) = self.example_of_procedure(name)?.impossible_from(self, None)
            {
                return Err(format!("[faults.{name}] steps: `{step}` can never begin: {why}"));
            }
        }
        Ok(())
    }

    /// Nothing for any other fault.
    fn steps_of_procedure(&self, name: &str) -> impl Iterator<Item = Step> + use<> {
        let example = self.procedures.get(name).and_then(|_| self.example_of_procedure(name).ok());
        example.into_iter().flat_map(|it| it.steps)
    }

    /// Whether a fault is a procedure that changes versions or settings. It runs only once.
    pub fn is_migration(&self, name: &str) -> bool {
        self.steps_of_procedure(name)
            .any(|it| it.action().is_some_and(|it| it.0.setting_argument().is_some()))
    }

    /// Whether a command or `upgrade` relies on other steps, so that hunts do not draw it alone.
    pub fn needs_procedure(&self, name: &str) -> bool {
        let is_it = |it: &Action| {
            it.name() == name
                && (matches!(it, Action::Command(_)) || it.setting_argument().is_some())
        };
        let mut steps = self.procedures.keys().flat_map(|it| self.steps_of_procedure(it));
        self.offline_commands.iter().any(|it| it == name)
            || steps.any(|step| step.action().is_some_and(|it| is_it(it.0)))
    }
}

impl Scenario {
    /// Notes the steps of its procedures, whose needs are its own.
    pub(super) fn with_procedures(self, roster: &Roster) -> Self {
        let names = BTreeSet::from_iter(self.actions().map(Action::name));
        let nested = names.into_iter().flat_map(|it| roster.steps_of_procedure(it)).collect();
        Self { nested, ..self }
    }
}
