//! Puts the failed assertions of a user's system into the history of its run.

use super::late_notes;
use crate::runner::Recorded;
use checkers_core::assertions::Finding;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_store::RunDir;
use targets_core::sim::ProgramOutput;
use targets_system_file::SystemConfig;
use targets_system_file::assertions::{Assertions, services_without_output};

/// Starts to collect, before the nodes start. Bundled systems have no such assertions.
pub(super) fn start(case: &TestCase, run: &RunDir) -> Result<Option<Assertions>, Failure> {
    if !case.target.system.is_a_program() {
        return Ok(None);
    }
    let Ok(system) = SystemConfig::from_json(&case.config) else { return Ok(None) };
    let nodes = run.file("nodes");
    Assertions::start(&system, case.spec.nodes, |node| nodes.join(node.to_string()))
        .map(Some)
        .map_err(|error| Failure::SetUp(format!("assertions cannot be collected: {error}")))
}

/// Names the services whose assertions cannot be collected, if test commands check the system.
pub(super) fn warning(case: &TestCase) -> Option<String> {
    if case.is_exec() || !case.workload.runs_test_commands {
        return None;
    }
    let SystemConfig { folder, description, .. } = SystemConfig::from_json(&case.config).ok()?;
    // An engine that does not answer ends the run with a better message.
    let mut silent = services_without_output(&folder.join(description.system.compose?)).ok()?;
    silent.retain(|service| description.system.services.contains(service));
    (!silent.is_empty()).then(|| {
        format!(
            "assertions inside {} are not collected: set ANTITHESIS_SDK_LOCAL_OUTPUT to a file in \
             the Compose file, or let `tribunal run --antithesis` start the project",
            silent.join(", ")
        )
    })
}

/// Appends the findings to the history, in memory and on disk.
pub(super) fn record(assertions: Option<Assertions>, run: &RunDir, recorded: &mut Recorded) {
    let findings = assertions.map_or_default(|it| it.finish(&run.file("clients.log")));
    late_notes::append(run, recorded, &findings, Finding::to_event);
}

/// The same for simulated programs.
pub(super) fn record_simulated(output: &ProgramOutput, run: &RunDir, recorded: &mut Recorded) {
    late_notes::append(run, recorded, &Assertions::of_simulation(output).0, Finding::to_event);
}
