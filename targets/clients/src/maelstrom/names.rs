//! What nodes are called in messages. Pure.
//!
//! Maelstrom numbers nodes from `n0`, and histories, logs and reports number them from `n1`. So
//! that no name ever means two nodes, the last node is `n0` in messages and all others keep their
//! names. A system whose command is told `{name}` relies on those names, and gets them in messages.

use crate::description::Start;

#[derive(Clone, Copy, Debug)]
pub(super) struct Names {
    nodes: usize,
    has_zero: bool,
}

impl Names {
    pub(super) fn of(system: &Start, nodes: usize) -> Self {
        let words = system.start.words().unwrap_or_default();
        let is_told =
            words.iter().chain(system.environment.values()).any(|it| it.contains("{name}"));
        Self { nodes, has_zero: !is_told }
    }

    /// The name in messages of the node with this index.
    pub(super) fn name(self, node: usize) -> String {
        format!("n{}", if self.has_zero { (node + 1) % self.nodes } else { node + 1 })
    }

    /// All names, in ascending order.
    pub(super) fn all(self) -> Vec<String> {
        let first = usize::from(!self.has_zero);
        (first..first + self.nodes).map(|number| format!("n{number}")).collect()
    }

    /// The index of the node that a message is for. The last node answers to both of its names.
    pub(super) fn node(self, name: &str) -> Option<usize> {
        (0..self.nodes).find(|node| name == self.name(*node) || name == format!("n{}", node + 1))
    }
}

#[cfg(test)]
mod tests {
    use super::Names;
    use serde_json::json;

    fn names(start: &str) -> Names {
        Names::of(&serde_json::from_value(json!({"name": "kv", "start": start})).unwrap(), 3)
    }

    #[test]
    fn nodes_are_numbered_from_zero_and_no_name_means_two_nodes() {
        let names = names("./node {data}");
        assert_eq!(names.all(), ["n0", "n1", "n2"]);
        assert_eq!([0, 1, 2].map(|node| names.name(node)), ["n1", "n2", "n0"]);
        let found = ["n0", "n1", "n3", "n4"].map(|name| names.node(name));
        assert_eq!(found, [Some(2), Some(0), Some(2), None]);
    }

    #[test]
    fn a_program_that_is_told_its_name_keeps_it() {
        let names = names("./node --me {name}");
        assert_eq!(names.all(), ["n1", "n2", "n3"]);
        assert_eq!((names.name(2).as_str(), names.node("n0")), ("n3", None));
    }
}
