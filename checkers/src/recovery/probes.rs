//! What the probes at the end of a run have found. They are no operations of the history, because a
//! write after the final reads must not count for the other checks.

use checkers_core::service::Record;
use checkers_core::words::{quoted, seconds};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const TEXT_CHARS_MAX: usize = 250;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Probes {
    pub requests: u64,
    /// What did not work on enough nodes by the deadline. The probes end there.
    pub shortfall: Option<Availability>,
    /// The functions that the resumed workload did not choose often enough.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<Availability>,
    /// The functions whose baseline was too thin to compare their share of failures.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub uncompared: BTreeSet<String>,
    /// The nodes that passed only after lasting failures.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unsteady: BTreeSet<String>,
}

impl Record for Probes {
    const NAME: &str = "probes";
}

/// Something that worked before the faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Capability {
    Function(String),
    /// A function with a certain key, or with the keys in a certain argument.
    Key(String, String),
    /// The calls that the workers of a role make.
    Work(String),
}

/// Where a capability works after the faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Availability {
    pub capability: Capability,
    /// On how many nodes it worked before them.
    pub required: usize,
    /// Whether that is only presumed, because the run began with a fault.
    #[serde(default)]
    pub is_presumed: bool,
    pub serving: BTreeSet<String>,
    /// The last error of each other node that was tried.
    pub errors: BTreeMap<String, String>,
    /// How many attempts have failed since it last gained a node.
    pub failures: u64,
    /// When the first and the last failed attempt began.
    pub failed_ns: Option<(u64, u64)>,
}

impl Availability {
    pub fn new(capability: Capability, required: usize) -> Self {
        let (serving, errors) = Default::default();
        Self {
            capability,
            required,
            is_presumed: false,
            serving,
            errors,
            failures: 0,
            failed_ns: None,
        }
    }

    pub fn is_restored(&self) -> bool {
        self.serving.len() >= self.required
    }

    pub fn add_attempt(&mut self, node: &str, began_ns: u64, error: Option<&str>) {
        if self.serving.contains(node) {
            return;
        }
        if let Some(error) = error {
            self.errors.insert(node.to_owned(), error.chars().take(TEXT_CHARS_MAX).collect());
            self.failed_ns.get_or_insert((began_ns, began_ns)).1 = began_ns;
            self.failures += 1;
        } else {
            self.errors.remove(node);
            self.serving.insert(node.to_owned());
            self.failures = 0;
        }
    }

    pub fn failed_for_ns(&self) -> u64 {
        self.failed_ns.map_or(0, checkers_core::timeline::length)
    }

    pub(super) fn describe(&self) -> String {
        let what = match &self.capability {
            Capability::Function(f) => format!("serve `{f}`"),
            Capability::Key(f, key) => format!("serve `{f}` of {key}"),
            Capability::Work(role) => format!("do the work of the role {role}"),
        };
        let errors = self.errors.iter().map(|(node, error)| format!("{node}: {error:.110}"));
        format!(
            "{} of the nodes should {} after the faults, but {} did within {} ({})",
            self.required,
            quoted(&what, TEXT_CHARS_MAX),
            self.serving.len(),
            seconds(self.failed_for_ns()),
            quoted(&Vec::from_iter(errors).join("; "), TEXT_CHARS_MAX)
        )
    }
}
