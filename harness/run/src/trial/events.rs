//! `events.json`: the events that a run has seen, and the faults that its environment supports.

use harness_case::backends::{Nodes, Site, missing_feature};
use harness_config::exit::Failure;
use harness_store::RunDir;
use nemesis::registry::{self, FaultType, Feature};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::events::{EventCount, EventHub, HitOperation};

const FILE: &str = "events.json";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct EventsFile {
    /// Each event as a step names it, for people.
    steps: Vec<String>,
    pub events: Vec<EventCount>,
    #[serde(default)]
    pub hits: Vec<HitOperation>,
    /// Hashes of the sequences of message sizes between the nodes, as far as the switch saw them.
    #[serde(default)]
    pub message_sequences: Vec<u16>,
    /// Hashes of the `Sometimes` and `Reachable` assertions that were satisfied.
    #[serde(default)]
    pub satisfied_assertions: Vec<u32>,
    /// The values of `--faults` that are supported and allowed.
    pub supported_faults: Vec<String>,
    /// Why the others are not.
    #[serde(default)]
    pub unsupported_faults: BTreeMap<String, String>,
    /// The run's warnings that do not depend on the timing of its faults.
    #[serde(default)]
    pub setup_warnings: Vec<String>,
    /// Whether the nodes were running before, and others may use them.
    pub is_existing_service: bool,
    /// Whether two runs at once would get in each other's way.
    pub is_exclusive: bool,
    /// A socket outside the run's directory that its nodes use, and another run would take over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_socket: Option<String>,
}

impl EventsFile {
    pub fn new(setup: &reports::Warnings, site: &Site, hub: Option<&EventHub>) -> Self {
        let deployment =
            if let Nodes::Real { deployment, .. } = &site.nodes { Some(deployment) } else { None };
        let outlives_run = deployment.is_some_and(|it| it.outlives_run());
        let why_not = |fault: &FaultType| match (fault.entry(), deployment) {
            (Some(entry), _) => site.why_not(entry),
            (None, None) if fault.feature == Some(Feature::Deletion) => {
                Some("it needs pods".into())
            }
            _ => {
                fault.missing(&site.capabilities).or_else(|| missing_feature(&**deployment?, fault))
            }
        };
        let faults = registry::all().iter().map(|fault| (fault.name.to_owned(), why_not(fault)));
        let events = hub.map_or_default(EventHub::counts);
        Self {
            message_sequences: hub.map_or_default(EventHub::message_sequences),
            hits: hub.map_or_default(EventHub::hits),
            satisfied_assertions: Vec::new(),
            steps: events.iter().map(|count| count.event.in_step(count.while_starting)).collect(),
            events,
            supported_faults: faults.clone().filter(|it| it.1.is_none()).map(|it| it.0).collect(),
            unsupported_faults: faults.filter_map(|(name, why)| Some((name, why?))).collect(),
            setup_warnings: setup.texts(reports::StatementKind::Warning),
            is_existing_service: outlives_run,
            shared_socket: None,
            // Nodes without links of their own share the ports of their machine.
            is_exclusive: deployment.is_some_and(|it| it.shares_storage())
                || site.guard.is_some()
                || site.capabilities.links.is_err(),
        }
    }

    pub(super) fn write(&self, run: &RunDir) -> Result<(), Failure> {
        let json = serde_json::to_vec_pretty(self);
        run.write(FILE, &json.map_err(|error| Failure::Internal(format!("{FILE}: {error}")))?)
    }
}

/// That of a stored run; empty if it has none.
pub fn read(run: &RunDir) -> EventsFile {
    let stored = std::fs::read(run.file(FILE)).ok();
    stored.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

pub fn describe_shared_socket(path: &str) -> String {
    format!(
        "the nodes use the socket {path}, which all runs on this machine share: a hunt runs one \
         case at a time, and no other run of this system may overlap it; move the socket to \
         {{data}}"
    )
}
