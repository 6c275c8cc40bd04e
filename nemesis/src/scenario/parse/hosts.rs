//! The name of a host as the target of a step.
//!
//! The text of a parsed step has the node's name instead, because a stored run is checked and
//! replayed without its inventory.

use super::{Roster, Words};
use std::cell::RefCell;
use std::collections::BTreeMap;
use targets_core::links::NodeId;

/// The words of one step that were read as hosts, by their address in memory.
#[derive(Default)]
pub(super) struct HostWords(RefCell<BTreeMap<usize, NodeId>>);

impl HostWords {
    /// `step` has to be the text that these words were read from.
    pub(super) fn replace_in(&self, step: &str, roster: &Roster) -> String {
        let mut text = step.to_owned();
        for (address, node) in self.0.borrow().iter().rev() {
            let (start, node) = (address - step.as_ptr().addr(), usize::from(node.0));
            text.replace_range(start..start + roster.hosts[node].len(), &roster.labels[node].name);
        }
        text
    }
}

impl Words<'_> {
    pub(super) fn selects_nodes(&self, word: &str) -> bool {
        self.is_name(word) || self.node_on_host(word).is_some()
    }

    /// The nodes that a word of this step names. Nodes and roles take precedence over hosts.
    pub(super) fn select(&self, word: &str) -> Vec<NodeId> {
        match self.node_on_host(word).filter(|_| !self.is_name(word)) {
            Some(node) => {
                self.host_words.0.borrow_mut().insert(word.as_ptr().addr(), node);
                vec![node]
            }
            None => NodeId::select(&self.roster.labels, word),
        }
    }

    fn node_on_host(&self, host: &str) -> Option<NodeId> {
        let nodes = (0..).map(NodeId).take(self.roster.labels.len());
        nodes.zip(&self.roster.hosts).find(|(_, name)| *name == host).map(|(node, _)| node)
    }
}

#[cfg(test)]
mod tests {
    use crate::scenario::{Roster, Scenario};
    use targets_core::node_names::NodeLabel;

    fn roster(hosts: &[&str]) -> Roster {
        let mut roster = Roster::new((0..3).map(NodeLabel::numbered).collect());
        roster.hosts = hosts.iter().map(ToString::to_string).collect();
        roster
    }

    #[test]
    fn a_host_stands_for_its_node_and_is_stored_as_that() {
        let with_hosts = roster(&["vm1", "db.example", "n1"]);
        for (written, stored) in [
            ("kill db.example for 2s", "kill n2 for 2s"),
            ("pause any db.example,vm1", "pause any n2,n1"),
            ("cut vm1 from db.example n3", "cut n1 from n2 n3"),
            ("heal vm1", "heal n1"),
            ("clock-step on db.example with offset 3s", "clock-step on n2 with offset 3s"),
            (r#"slow "vm1" by 10ms on vm1"#, r#"slow "vm1" by 10ms on n1"#),
            ("kill n1", "kill n1"),
        ] {
            let parsed = Scenario::parse(written, &with_hosts).expect(written);
            assert_eq!(parsed.lines(), [stored]);
            let without_hosts = Scenario::parse(stored, &roster(&[])).expect(stored);
            assert!(parsed.into_steps().eq(without_hosts.into_steps()), "{written}");
        }
        let error = Scenario::parse("kill vm11", &with_hosts).unwrap_err();
        assert!(error.message.contains("did you mean \"vm1\"?"), "{error}");
    }
}
