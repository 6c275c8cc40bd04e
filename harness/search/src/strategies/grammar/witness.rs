//! How to produce an event again: the configuration and the steps of the run that had it. Pure.

use super::dimensions::{Data, Load};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::event_relations::anchor_of;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use targets_core::events::{Event, EventCount, FileOperation};
use targets_core::links::NodeId;

/// Waiting for an event that comes this often costs less than the fault itself.
const FREQUENT_MS: u64 = 500;

/// Log lines and the like are too numerous to repeat a case with more faults for them.
const FAULTS_BEFORE_LINE_MAX: usize = 3;

/// What the settings of a case are drawn from. Unlike stored values, it cannot override the user's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Configuration {
    pub(super) seed: u64,
    pub(super) load: Load,
    pub(super) data: Data,
    pub(super) extreme: Option<Extreme>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) shape: Option<Shape>,
}

/// Load and data that random draws seldom combine with a given setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Shape {
    ContendedKey,
    LargeValues,
    LongLivedKeys,
}

/// The configurations with which discovery begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Extreme {
    SmallLimitsAndLargeValues,
    SmallLimitsAndManyWrites,
    LargeLimitsAndLargeValues,
}

/// What makes an event occur. The cheapest comes first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Provocation {
    /// Requests alone.
    Load { interval_ms: u64 },
    /// Most starts after a crash.
    Restart,
    /// The steps of the case with this seed.
    Steps { length_ms: u64, case: String },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Witness {
    pub(super) event: Event,
    pub(super) while_starting: bool,
    /// Nothing for the settings of the calibration.
    pub(super) configuration: Option<Configuration>,
    pub(super) provocation: Provocation,
    /// How often a node has the event in a row, as with the writes of one compaction.
    pub(super) repetitions: u64,
    /// Whether its run had one node, and a moderate load that seldom overwrites what was lost.
    #[serde(default)]
    pub(super) keeps_writes: bool,
    /// The kinds of event in its run.
    kinds: usize,
    /// Whether the last case that used it lacked the event.
    pub(super) is_stale: bool,
    /// Whether only nodes that a service calls, such as its database, had this file operation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_of_dependency: bool,
    /// The frequent operations on its file that it is the anchor of.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) anchored: BTreeSet<FileOperation>,
}

impl Witness {
    pub(super) fn new(
        count: &EventCount,
        seen: &Observation,
        configuration: Option<Configuration>,
    ) -> Option<Self> {
        let EventCount { event, while_starting, times, bursts, .. } = count.clone();
        let faults = seen.steps.len();
        let crashes = || seen.steps.iter().filter(|it| Cause::of(it).ends_process()).count() as u64;
        // Nodes log an outage many times, but no fault explains many more file operations.
        let comes_by_itself =
            bursts >= 2 + 3 * faults as u64 && (faults == 0 || event.is_of_file());
        let provocation = match while_starting {
            true if 3 * bursts >= crashes() => Provocation::Restart,
            false if comes_by_itself => {
                Provocation::Load { interval_ms: (seen.main_ms / bursts).max(FREQUENT_MS) }
            }
            _ if faults > FAULTS_BEFORE_LINE_MAX && !event.is_of_file() => return None,
            _ => {
                seen.case.spec.scenario.as_ref()?;
                Provocation::Steps { length_ms: seen.main_ms, case: seen.case.seed.0.to_string() }
            }
        };
        let nodes = if while_starting { 1 } else { seen.case.spec.nodes.into() };
        Some(Self {
            repetitions: if event.is_of_file() { times / (bursts * nodes).max(1) } else { 1 },
            keeps_writes: seen.case.spec.nodes == 1
                && configuration
                    .is_some_and(|it| it.data == Data::Growing && it.load != Load::Heavy),
            kinds: seen.events.events.len(),
            is_stale: false,
            is_of_dependency: event.is_of_file() && are_dependencies(&count.nodes, seen),
            anchored: anchored_operations(count, &seen.events.events),
            event,
            while_starting,
            configuration,
            provocation,
        })
    }

    /// The best is the least. Among equally cheap ones, a richer run has more state to damage.
    pub(super) fn rank(&self) -> impl Ord {
        (self.is_stale, &self.provocation, !self.keeps_writes, Reverse(self.kinds))
    }

    pub(super) fn interval_ms(&self) -> Option<u64> {
        let Provocation::Load { interval_ms } = self.provocation else { return None };
        Some(interval_ms)
    }

    pub(super) fn case(&self) -> Option<&String> {
        let Provocation::Steps { case, .. } = &self.provocation else { return None };
        Some(case)
    }

    /// Whether one case can produce both events.
    pub(super) fn shares_case_with(&self, other: &Self) -> bool {
        self.configuration == other.configuration
            && (self.provocation == other.provocation
                || self.interval_ms().and(other.interval_ms()).is_some())
    }
}

/// Whether each of these nodes serves calls of other nodes, and none of the clients.
fn are_dependencies(nodes: &[NodeId], seen: &Observation) -> bool {
    let Some(calls) = seen.calls.as_ref().filter(|_| !nodes.is_empty()) else { return false };
    let labels = seen.case.roster().labels;
    nodes.iter().all(|node| {
        let role = labels.get(usize::from(node.0)).map(|it| &it.role);
        node.0 >= seen.case.client_nodes() && calls.calls.iter().any(|it| Some(&it.server) == role)
    })
}

fn anchored_operations(count: &EventCount, all: &[EventCount]) -> BTreeSet<FileOperation> {
    let Event::File { path, .. } = &count.event else { return BTreeSet::new() };
    let is_anchored = |operation: &FileOperation| {
        !count.while_starting && anchor_of(all, &operation.last_event(path)) == Some(&count.event)
    };
    [FileOperation::Write, FileOperation::Fsync].into_iter().filter(is_anchored).collect()
}
