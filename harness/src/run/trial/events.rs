//! `events.json`: the events that a run has seen, and the faults that its environment supports.

use crate::backends::{Nodes, Site};
use crate::exit::Failure;
use crate::store::RunDir;
use nemesis::catalogue::FAULTS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets::events::EventCount;

const FILE: &str = "events.json";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct EventsFile {
    /// Each event as a step names it, for people.
    steps: Vec<String>,
    pub(crate) events: Vec<EventCount>,
    /// The values of `--faults` that are supported and allowed.
    pub(crate) supported_faults: Vec<String>,
    /// Why the others are not.
    #[serde(default)]
    pub(crate) unsupported_faults: BTreeMap<String, String>,
    /// The run's warnings that do not depend on the timing of its faults.
    #[serde(default)]
    pub(crate) setup_warnings: Vec<String>,
    /// Whether the nodes were running before, and others may use them.
    pub(crate) is_existing_service: bool,
    /// Whether two runs at once would get in each other's way.
    pub(crate) is_exclusive: bool,
}

/// A run that watches no events has the file only if its repetitions must take turns.
pub(super) fn write(
    run: &RunDir,
    setup: &reports::Warnings,
    site: &Site,
    events: Option<Vec<EventCount>>,
) -> Result<(), Failure> {
    // Simulated servers can do what local nodes can.
    let deployment =
        if let Nodes::Real { deployment, .. } = &site.nodes { Some(deployment) } else { None };
    let outlives_run = deployment.is_some_and(|it| it.outlives_run());
    let supported = FAULTS.iter().filter(|entry| site.why_not(entry).is_none()).map(|it| it.name);
    let restart = (deployment.is_none_or(|it| it.runs_commands())
        && site.capabilities.process.is_ok())
    .then_some("restart");
    let upgrade = deployment.is_none_or(|it| it.upgrades_nodes()).then_some("upgrade");
    let delete = deployment.is_some_and(|it| it.lacks_deletion().is_none()).then_some("delete");
    let unsupported = FAULTS.iter().filter_map(|it| Some((it.name.to_owned(), site.why_not(it)?)));
    let (is_watched, events) = (events.is_some(), events.unwrap_or_default());
    let file = EventsFile {
        steps: events.iter().map(|count| count.event.in_step(count.while_starting)).collect(),
        events,
        supported_faults: supported
            .chain(restart)
            .chain(upgrade)
            .chain(delete)
            .map(String::from)
            .collect(),
        unsupported_faults: unsupported.collect(),
        setup_warnings: setup.warnings.clone(),
        is_existing_service: outlives_run,
        // Nodes without links of their own share the ports of their machine.
        is_exclusive: outlives_run || site.guard.is_some() || site.capabilities.links.is_err(),
    };
    if !is_watched && !file.is_exclusive {
        return Ok(());
    }
    let json = serde_json::to_vec_pretty(&file);
    run.write(FILE, &json.map_err(|error| Failure::Internal(format!("{FILE}: {error}")))?)
}

/// That of a stored run; empty if it has none.
pub(crate) fn read(run: &RunDir) -> EventsFile {
    let stored = std::fs::read(run.file(FILE)).ok();
    stored.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}
