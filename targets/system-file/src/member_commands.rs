//! Runs the commands of `[membership]`, and compares the nodes' lists with what those have done.

use super::member_state::MemberState;
use super::membership::{MemberStep, Membership};
use super::operator::{Operator, StepError};
use super::steps::shown;
use super::steps::{Step, Timeout};
use parking_lot::MutexGuard;
use regex::{Regex, RegexBuilder};
use std::collections::BTreeSet;
use targets_core::inspection::CommandResult;
use targets_core::links::NodeId;

#[derive(Debug, thiserror::Error)]
enum BadEntry {
    #[error("`list` has an entry that {0}")]
    Surplus(&'static str),
    /// It may be a header or a warning.
    #[error("`list` has a line that {0}; set `list-entry` to a pattern that matches one member")]
    Unclear(&'static str),
}

impl Membership {
    pub(super) fn entry_pattern(&self) -> Option<Result<Regex, regex::Error>> {
        Some(RegexBuilder::new(self.list_entry.as_ref()?).multi_line(true).crlf(true).build())
    }

    pub(super) fn list_step(&self) -> Option<Step> {
        Some(Step { run: Some(self.list.clone()?), timeout: self.timeout, ..Step::default() })
    }
}

impl Operator {
    pub(super) fn member_state(&self) -> MutexGuard<'_, MemberState> {
        self.members.lock()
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
        // An unfinished change may rightly leave an entry.
        let is_settled = state.uncertain.is_empty();
        drop(state);
        let compare = |&(via, _): &(NodeId, bool)| {
            let mut result = CommandResult::default();
            (result.command, result.node) = (shown(&list), via.to_string());
            match self.list_members(&list, via, cancelled) {
                Ok(output) => {
                    let wrong =
                        expected.iter().find_map(|it| self.contradiction(&output, via, *it));
                    let surplus = self.check_entries(&output, via).err().filter(|_| is_settled);
                    result.is_violation =
                        wrong.is_some() || matches!(surplus, Some(BadEntry::Surplus(_)));
                    (result.error, result.output) =
                        (wrong.or(surplus.map(|it| it.to_string())), output);
                }
                Err(error) => (result.error, result.output) = (Some(error.why), error.output),
            }
            result
        };
        expected.iter().filter(|it| it.1).map(compare).collect()
    }

    /// Returns a line for each entry. One has to name `via` itself, or an empty output would
    /// confirm every removal.
    fn list_members(
        &self,
        list: &Step,
        via: NodeId,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<String, StepError> {
        let output = self.run_logged(list, via, cancelled)?;
        let entries = match self.entry_pattern() {
            Some(pattern) => {
                pattern.find_iter(&output).map(|it| it.as_str().replace('\n', " ") + "\n").collect()
            }
            None => output.clone(),
        };
        if self.mentions(&entries, via, via) {
            return Ok(entries);
        }
        let key = if self.mentions(&output, via, via) { "list-entry" } else { "list" };
        let why = format!("`{key}` shows neither the name nor the address of {via} itself");
        Err(StepError { step: shown(list), node: via, why, output })
    }

    fn contradiction(
        &self,
        list: &str,
        via: NodeId,
        (node, is_member): (NodeId, bool),
    ) -> Option<String> {
        match (self.mentions(list, via, node), is_member) {
            (true, false) => Some(format!("`list` shows {node}, which should not be a member")),
            (false, true) => Some(format!("`list` lacks the member {node}")),
            _ => None,
        }
    }

    fn mentions(&self, text: &str, via: NodeId, node: NodeId) -> bool {
        let address = self.addresses_at(via)[usize::from(node.0)].ip().to_string();
        // The name may be followed by a domain.
        let name = format!("{}.", self.name_of(node));
        let mut words = text.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
        words.any(|it| it == address || format!("{it}.").starts_with(&name))
    }

    fn entry_pattern(&self) -> Option<Regex> {
        self.config.description.membership.as_ref()?.entry_pattern()?.ok()
    }

    /// Each line has to name a node of its own.
    fn check_entries(&self, list: &str, via: NodeId) -> Result<(), BadEntry> {
        let (nodes, mut listed) = (self.topology.select(Some("all")), BTreeSet::new());
        for entry in list.lines().filter(|it| !it.trim().is_empty()) {
            let mut named = nodes.iter().filter(|it| self.mentions(entry, via, **it));
            let what = match (named.next(), named.next()) {
                (Some(node), None) if listed.insert(node) => continue,
                (Some(_), None) => "names a member twice",
                (Some(_), Some(_)) => return Err(BadEntry::Unclear("names several nodes")),
                (None, _) => "names no node",
            };
            let is_declared = self.entry_pattern().is_some();
            return Err(if is_declared {
                BadEntry::Surplus(what)
            } else {
                BadEntry::Unclear(what)
            });
        }
        Ok(())
    }

    fn name_of(&self, node: NodeId) -> &str {
        &self.topology.nodes()[usize::from(node.0)].label.name
    }
}
