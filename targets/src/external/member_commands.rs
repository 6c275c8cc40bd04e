//! Runs the commands of `[membership]`, and compares the nodes' lists with what those have done.

use super::member_state::{ListShape, MemberState};
use super::membership::{MemberStep, Membership};
use super::operator::{Operator, StepError, shown};
use super::steps::{Step, Timeout};
use std::sync::{MutexGuard, PoisonError};
use targets_core::inspection::CommandResult;
use targets_core::links::NodeId;

impl Membership {
    pub(super) fn list_step(&self) -> Option<Step> {
        Some(Step { run: Some(self.list.clone()?), timeout: self.timeout, ..Step::default() })
    }
}

impl Operator {
    pub(super) fn member_state(&self) -> MutexGuard<'_, MemberState> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The nodes that steps leave out. In a cluster of a fixed size, a removed node is only down.
    pub(super) fn outsiders(&self) -> Vec<NodeId> {
        let is_resizable = self.config.description.membership.iter().any(|it| it.initial.is_some());
        self.member_state().outside.iter().copied().filter(|_| is_resizable).collect()
    }

    pub(super) fn change_member(
        &self,
        membership: &Membership,
        (change, subject): (MemberStep, NodeId),
        via: NodeId,
    ) -> Result<String, StepError> {
        if self.member_state().first_shape.get().is_none() {
            let list =
                membership.list_step().and_then(|it| self.list_members(&it, via, &|| false).ok());
            let _ = self.member_state().first_shape.set(list.map(|it| self.shape(&it, via)));
        }
        self.member_state().uncertain.insert(subject);
        let mut output = String::new();
        if let run @ Some(_) = membership.command(change, self.name_of(via)) {
            let (step, timeout) =
                (Step { run, ..Step::default() }, Timeout::or_default(membership.timeout));
            output =
                self.logged(&step, subject, self.run_for(&step, via, subject, timeout, &|| false))?;
        }
        let is_member = change != MemberStep::Leave;
        // A node may become a member only by starting, so `join` proves nothing yet.
        if let Some(list) = membership.list_step().filter(|_| change != MemberStep::Join) {
            let output = self.list_members(&list, via, &|| false)?;
            if let Some(why) = self.contradiction(&output, via, (subject, is_member)) {
                return Err(StepError { step: shown(&list), node: via, why, output });
            }
            self.member_state().uncertain.remove(&subject);
        }
        let outside = &mut self.member_state().outside;
        _ = if is_member { outside.remove(&subject) } else { outside.insert(subject) };
        Ok(output)
    }

    /// Whether each member lists exactly the members.
    pub(super) fn compare_member_lists(&self, cancelled: &dyn Fn() -> bool) -> Vec<CommandResult> {
        let (state, membership) =
            (self.member_state(), self.config.description.membership.as_ref());
        let Some(list) = membership.and_then(Membership::list_step) else {
            return Vec::new();
        };
        let nodes = membership.into_iter().flat_map(|it| it.members(&self.topology));
        let known = nodes.filter(|it| !state.uncertain.contains(it));
        let expected = Vec::from_iter(known.map(|it| (it, !state.outside.contains(&it))));
        let first =
            state.first_shape.get().cloned().flatten().filter(|_| state.uncertain.is_empty());
        drop(state);
        let compare = |&(via, _): &(NodeId, bool)| {
            let mut result = CommandResult::default();
            (result.command, result.node) = (shown(&list), via.to_string());
            match self.list_members(&list, via, cancelled) {
                Ok(output) => {
                    let surplus =
                        first.as_ref().and_then(|it| self.shape(&output, via).surplus_over(it));
                    let wrong =
                        expected.iter().find_map(|it| self.contradiction(&output, via, *it));
                    result.error = wrong.or(surplus.map(String::from));
                    (result.is_violation, result.output) = (result.error.is_some(), output);
                }
                Err(error) => (result.error, result.output) = (Some(error.why), error.output),
            }
            result
        };
        expected.iter().filter(|it| it.1).map(compare).collect()
    }

    /// The list has to name `via` itself, or an empty output would confirm every removal.
    fn list_members(
        &self,
        list: &Step,
        via: NodeId,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<String, StepError> {
        let output = self.run_logged(list, via, cancelled)?;
        if self.contradiction(&output, via, (via, true)).is_none() {
            return Ok(output);
        }
        let why = format!("`list` shows neither the name nor the address of {via} itself");
        Err(StepError { step: shown(list), node: via, why, output })
    }

    fn contradiction(
        &self,
        list: &str,
        via: NodeId,
        (node, is_member): (NodeId, bool),
    ) -> Option<String> {
        match (self.mentions(list, via, node) > 0, is_member) {
            (true, false) => Some(format!("`list` shows {node}, which should not be a member")),
            (false, true) => Some(format!("`list` lacks the member {node}")),
            _ => None,
        }
    }

    fn mentions(&self, text: &str, via: NodeId, node: NodeId) -> usize {
        let address = self.addresses_at(via)[usize::from(node.0)].ip().to_string();
        // The name may be followed by a domain.
        let name = format!("{}.", self.name_of(node));
        let words = text.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
        words.filter(|it| *it == address || format!("{it}.").starts_with(&name)).count()
    }

    fn shape(&self, list: &str, via: NodeId) -> ListShape {
        let named = |text: &str| {
            let nodes = self.topology.select(Some("all")).into_iter();
            Vec::from_iter(nodes.map(|it| self.mentions(text, via, it)).filter(|it| *it > 0))
        };
        let others = list.lines().filter(|it| !it.trim().is_empty() && named(it).is_empty());
        ListShape { mentions: named(list), lines_without_node: others.count() }
    }

    fn name_of(&self, node: NodeId) -> &str {
        &self.topology.nodes()[usize::from(node.0)].label.name
    }
}
