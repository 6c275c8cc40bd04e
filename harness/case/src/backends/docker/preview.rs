//! `run --dry-run` of a Compose project. Nothing is created.

use super::compose_file::{UNSTARTED, check_file, program};
use super::shared::SharedMounts;
use super::{no_services, project};
use checkers_core::reason::Reason;
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::screen::harmless;
use reports::Warnings;
use std::path::Path;
use targets_docker::compose;
use targets_docker::engine::Engine;

/// Validates the nodes, and says which project a run would use. What cannot be checked on this
/// machine is a warning.
pub(super) fn of_project(
    file: &Path,
    system: SystemUnderTest,
    spec: &CaseSpec,
    warnings: &mut Warnings,
) -> Result<Option<String>, Failure> {
    check_file(file)?;
    let (shown, nodes) = (file.display(), &spec.services);
    if spec.running_project {
        let engine = Engine::find().map_err(|error| no_services(&error.into()))?;
        let name = compose::find(&engine, file, nodes).map_err(|it| no_services(&it))?.project;
        return Ok(Some(format!(
            "faults would hit the running Compose project {}",
            harmless(&name)
        )));
    }
    match program() {
        Some(program) => {
            project::resolve(&program, file, UNSTARTED, nodes, &SharedMounts::of(system))?;
        }
        None => warnings.warn(
            Reason::Unsupported,
            [format!("{shown} was not checked, because Compose is not installed")],
        ),
    }
    Ok(Some(format!("a private copy of {shown} would be started")))
}
