//! What a fault did to which nodes and links.

use crate::happenings::{Effect, Fault};
pub(crate) use checkers_core::history::fault_action::FaultKind as Kind;

pub(crate) const STANDARD_KINDS: [Kind; 7] = [
    Kind::Partition,
    Kind::Network,
    Kind::Crash,
    Kind::Pause,
    Kind::Power,
    Kind::Disk,
    Kind::Clock,
];

pub(crate) fn plural(kind: Kind) -> &'static str {
    match kind {
        Kind::Partition => "network partitions",
        Kind::Network => "packet delay or loss",
        Kind::Crash => "process crashes",
        Kind::Pause => "process pauses",
        Kind::Power => "power failures",
        Kind::Disk => "disk faults",
        Kind::Clock => "clock skew",
        _ => "other faults",
    }
}

/// One fault's effects. Nodes are positions in the cluster's list.
#[derive(Clone, Debug)]
pub(crate) struct Effects {
    pub(crate) kind: Kind,
    /// What it did, with its real targets: `kill n2`.
    pub(crate) summary: String,
    pub(crate) targets: Vec<usize>,
    pub(crate) down: Vec<usize>,
    pub(crate) paused: Vec<usize>,
    /// Directed links.
    pub(crate) cuts: Vec<(usize, usize)>,
    /// Whether it changes nodes or links in steps that the history does not record.
    pub(crate) has_unrecorded_steps: bool,
}

impl Effects {
    pub(crate) fn of(fault: &Fault, nodes: &[String]) -> Self {
        let positions = |names: &[String]| -> Vec<usize> {
            names.iter().filter_map(|name| nodes.iter().position(|node| node == name)).collect()
        };
        let action = fault.action(nodes);
        let (kind, has_unrecorded_steps) = (action.kind, action.has_unrecorded_steps);
        let (mut down, paused) = (positions(&fault.killed), positions(&fault.paused));
        if action.stops_nodes && fault.effect == Effect::Installed {
            down = positions(&action.nodes);
        } else if has_unrecorded_steps {
            down.clear();
        }
        let links =
            action.cuts.iter().filter_map(|ends| <[usize; 2]>::try_from(positions(ends)).ok());
        let mut cuts: Vec<(usize, usize)> = links.map(Into::into).collect();
        let [one, other] = action.sides.unwrap_or_default().map(|side| positions(&side));
        cuts.extend(one.iter().flat_map(|a| other.iter().flat_map(|b| [(*a, *b), (*b, *a)])));
        cuts.sort_unstable();
        // Another node takes the place of a victim that is down already.
        let hit = |what: &str, victims: &[usize]| {
            let names: Vec<&str> = victims.iter().map(|at| &*nodes[*at]).collect();
            (format!("{what} {}", names.join(" ")), victims.to_vec())
        };
        let (summary, targets) = match kind {
            Kind::Crash if !down.is_empty() => hit("kill", &down),
            Kind::Power if !down.is_empty() => hit("power failure on", &down),
            Kind::Pause if !paused.is_empty() => hit("pause", &paused),
            _ => (action.summary.unwrap_or_else(|| fault.asked.clone()), positions(&action.nodes)),
        };
        Self { kind, summary, targets, down, paused, cuts, has_unrecorded_steps }
    }
}
