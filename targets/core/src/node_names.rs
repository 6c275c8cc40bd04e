//! The names that a user gave to nodes. A process runs at most one real cluster, so they are
//! installed once, and every node is then displayed by its name.

use std::sync::OnceLock;

/// What a node is called, and where it stands in its role.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeLabel {
    /// Its name in histories, logs and reports, and its host name.
    pub name: String,
    /// Its role; empty if the system has no roles.
    pub role: String,
    /// Its number within the role, from one.
    pub number: usize,
    /// What `{port}` stands for, if the role says.
    pub port: Option<u16>,
}

impl NodeLabel {
    /// A node of a role.
    pub fn in_role(name: String, role: String, number: usize, port: Option<u16>) -> Self {
        Self { name, role, number, port }
    }

    /// A node of a system without roles, by its position.
    pub fn new(position: usize, name: String) -> Self {
        Self { name, role: String::new(), number: position + 1, port: None }
    }

    /// The same with the default name: `n1`, `n2`.
    pub fn numbered(position: usize) -> Self {
        Self::new(position, format!("n{}", position + 1))
    }

    /// Whether this is its name or its role.
    pub fn matches(&self, name: &str) -> bool {
        self.name == name || self.role == name
    }
}

static INSTALLED: OnceLock<Vec<NodeLabel>> = OnceLock::new();

/// Names the nodes of this process's cluster. Later calls have no effect.
pub fn install(labels: Vec<NodeLabel>) {
    let _ = INSTALLED.set(labels);
}

/// The labels by node; none if nodes have their default names.
pub fn installed() -> &'static [NodeLabel] {
    INSTALLED.get().map_or(&[], Vec::as_slice)
}

/// Every name that selects nodes: those of roles, then those of nodes.
pub fn selectors(labels: &[NodeLabel]) -> Vec<String> {
    let mut names = Vec::new();
    for name in labels.iter().map(|label| &label.role).chain(labels.iter().map(|it| &it.name)) {
        if !name.is_empty() && !names.contains(name) {
            names.push(name.clone());
        }
    }
    names
}
