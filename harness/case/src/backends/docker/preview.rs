//! `run --dry-run` of a Compose project. Nothing is created.

use super::compose_file::{check_file, program, read_config};
use super::{compose_config, no_services, project};
use checkers_core::reason::Reason;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless;
use reports::Warnings;
use std::path::Path;
use targets_docker::compose::{self, ComposeError};
use targets_docker::engine::Engine;

/// Validates the nodes, and says which project a run would use. What cannot be checked on this
/// machine is a warning.
pub(super) fn of_project(
    file: &Path,
    nodes: &[String],
    warnings: &mut Warnings,
) -> Result<Option<String>, Failure> {
    file.metadata()
        .map_err(|error| no_services(&ComposeError::File { file: file.to_owned(), error }))?;
    let shown = file.display();
    let has_engine = match running_project(file, nodes) {
        Ok(name) => {
            return Ok(Some(format!(
                "faults would hit the running Compose project {}",
                harmless(&name)
            )));
        }
        Err(ComposeError::NotUp { .. }) => true,
        Err(ComposeError::Engine(error)) => {
            warnings.warn(
                Reason::Unsupported,
                [format!("it is not known whether {shown} is running: {error}")],
            );
            false
        }
        Err(error) => return Err(no_services(&error)),
    };
    check_file(file)?;
    match program() {
        Some(program) => compose_config::check(&read_config(&program, file, nodes)?, nodes)
            .map_err(|it| it.in_file(file))?,
        None if has_engine => return Err(project::not_installed(file)),
        None => warnings.warn(
            Reason::Unsupported,
            [format!("{shown} was not checked, because Compose is not installed")],
        ),
    }
    Ok(has_engine
        .then(|| format!("{shown} is not running, so a temporary project would be started")))
}

fn running_project(file: &Path, nodes: &[String]) -> Result<String, ComposeError> {
    let engine = Engine::find()?;
    if compose::running(&engine, file)?.is_empty() {
        return Err(ComposeError::NotUp { file: file.to_owned() });
    }
    Ok(compose::find(&engine, file, nodes)?.project)
}
