//! What a run, a hunt or a suite has tested, and the summary of it that their pages share.

use crate::happenings::{Effect, Happenings};
use crate::text;
use askama::Template;
use checkers_core::history::History;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const BUILDS_MAX: usize = 100;

/// Further builds are collapsed, so that the findings stay on the first screen.
const BUILDS_VISIBLE: usize = 3;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Tested {
    pub nodes: Vec<TestedNode>,
    /// The number of successful operations.
    pub acknowledged: u64,
    /// How often each fault took effect.
    pub faults: BTreeMap<String, u64>,
    /// The same by class.
    pub fault_classes: BTreeMap<String, u64>,
    /// The consistency model and the workload: `linearizable register`.
    pub claim: String,
}

/// A node as it was before the first fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct TestedNode {
    pub system: String,
    pub name: String,
    pub host: String,
    pub image: Option<String>,
    /// The selector of its processes, if they ran before the test.
    pub service: Option<String>,
    pub programs: Vec<Program>,
    pub version: Option<String>,
    /// Why it gave no version when it was asked.
    pub version_error: Option<String>,
}

/// A program, or a file that its command names. Only local files have a size and a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Program {
    pub name: String,
    pub bytes: Option<u64>,
    pub modified: Option<String>,
}

impl Tested {
    /// `kill ×2, pause ×1`
    pub(crate) fn fault_list(&self) -> String {
        let faults = self.faults.iter().map(|(name, count)| format!("{name}\u{a0}×{count}"));
        text::plain_long(&Vec::from_iter(faults).join(", "))
    }

    pub(crate) fn fault_count(&self) -> String {
        text::count(self.faults.values().copied().fold(0, u64::saturating_add))
    }

    pub(crate) fn operation_count(&self) -> String {
        text::count(self.acknowledged)
    }
}

impl TestedNode {
    /// The host of a simulated node.
    pub const SIMULATOR: &str = "the simulator";

    /// A planted bug must not be mistaken for one of the system.
    pub fn system_name(name: &str, bug: Option<&str>) -> String {
        bug.map_or_else(|| name.to_owned(), |bug| format!("{name} with planted bug {bug}"))
    }

    /// The same node, as a part of this version of Tribunal.
    pub fn bundled(self, version: &str) -> Self {
        Self { version: Some(format!("bundled with Tribunal {version}")), ..self }
    }

    /// Its image, service and programs, a phrase each.
    pub fn build(&self) -> Vec<String> {
        let programs = self.programs.iter().map(|it| match (it.bytes, &it.modified) {
            (Some(bytes), Some(time)) => {
                format!("{} ({bytes} bytes, modified {})", it.name, text::date(time))
            }
            _ => it.name.clone(),
        });
        let image = self.image.iter().map(|it| format!("image {it}"));
        let service = self.service.iter().map(|it| format!("running service {it}"));
        image.chain(service).chain(programs).collect()
    }

    fn version_text(&self) -> String {
        match (&self.version, &self.version_error) {
            (Some(version), _) => version.clone(),
            (None, Some(why)) => format!("version unknown: {why}"),
            (None, None) => "version not recorded".to_owned(),
        }
    }
}

/// How often each fault of a history took effect.
pub fn effective_faults(history: &History) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for fault in Happenings::of(history).faults {
        if fault.effect == Effect::Installed {
            *counts.entry(fault.name).or_default() += 1;
        }
    }
    counts
}

/// What pages call a stored fact about the origin of a result; nothing if the nodes supersede it.
pub fn origin_label<'a>(name: &'a str, nodes: &[TestedNode]) -> Option<&'a str> {
    match name {
        "host" => Some("controller"),
        "build under test" if !nodes.is_empty() => None,
        _ => Some(name),
    }
}

/// The nodes that have the same programs and version.
struct Build {
    systems: String,
    version: String,
    programs: String,
    hosts: String,
}

#[derive(Template)]
#[template(path = "tested.html")]
pub(crate) struct Summary {
    builds: Vec<Build>,
    omitted: usize,
}

impl askama::filters::HtmlSafe for Summary {}

pub(crate) fn summary(nodes: &[TestedNode]) -> Summary {
    let mut groups: BTreeMap<_, Vec<&TestedNode>> = BTreeMap::new();
    for node in nodes {
        groups.entry((node.version_text(), node.build())).or_default().push(node);
    }
    let omitted = groups.len().saturating_sub(BUILDS_MAX);
    let builds = groups.into_iter().take(BUILDS_MAX).map(|((version, programs), nodes)| {
        let systems = BTreeSet::from_iter(nodes.iter().map(|it| it.system.as_str()));
        Build {
            hosts: text::plain_long(&hosts(&nodes, systems.len() == 1)),
            systems: text::plain_long(&Vec::from_iter(systems).join(", ")),
            version: text::plain(&version),
            programs: text::plain_long(&programs.join(", ")),
        }
    });
    Summary { builds: builds.collect(), omitted }
}

/// `n1, n2 on alpha; n3 on beta`
fn hosts(nodes: &[&TestedNode], names_nodes: bool) -> String {
    let mut hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in nodes {
        let name = Some(node.name.as_str()).filter(|it| names_nodes && !it.is_empty());
        let names = hosts.entry(&node.host).or_default();
        names.extend(name.filter(|it| !names.contains(it)));
    }
    let phrases = hosts
        .into_iter()
        .map(|(host, names)| format!("{} on {host}", names.join(", ")).trim_start().to_owned());
    Vec::from_iter(phrases).join("; ")
}

#[cfg(test)]
mod tests {
    use super::{TestedNode, summary};

    #[test]
    fn a_node_with_another_version_gets_its_own_line() {
        let nodes = [("n1", "a", "3.4"), ("n2", "b", "3.4"), ("n3", "b", "<b>3.5")];
        let nodes = nodes.map(|(name, host, version)| TestedNode {
            name: name.to_owned(),
            host: host.to_owned(),
            version: Some(version.to_owned()),
            ..TestedNode::default()
        });
        let summary = summary(&nodes);
        let lines = Vec::from_iter(summary.builds.iter().map(|it| (&*it.version, &*it.hosts)));
        assert_eq!(lines, [("3.4", "n1 on a; n2 on b"), ("<b>3.5", "n3 on b")]);
        assert!(!summary.to_string().contains("<b>"));
    }
}
