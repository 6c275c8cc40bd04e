//! `run --dry-run` of a Compose project. Nothing is created.

use super::{compose_config, no_services, project};
use crate::exit::Failure;
use crate::terminal::screen::{harmless, harmless_sentence};
use checkers::reason::Reason;
use reports::Warnings;
use std::path::Path;
use std::process::Command;
use targets::environments::docker::compose::{self, ComposeError};
use targets::environments::docker::engine::Engine;
use yaml_rust2::{Yaml, YamlLoader};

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
                Reason::EnvironmentLimit,
                [format!("it is not known whether {shown} is running: {error}")],
            );
            false
        }
        Err(error) => return Err(no_services(&error)),
    };
    match project::program() {
        Some(program) => compose_config::check(&read_config(&program, file)?, nodes)
            .map_err(|it| it.in_file(file))?,
        None if has_engine => return Err(project::not_installed(file)),
        None => warnings.warn(
            Reason::EnvironmentLimit,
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

/// The file as Compose resolves it, with the services of all profiles.
fn read_config(program: &[&str], file: &Path) -> Result<Yaml, Failure> {
    let invalid = |why: &dyn std::fmt::Display| {
        let why = harmless_sentence(&why.to_string().trim().replace('\n', " "));
        Failure::SetUp(format!("{}: `{} config` failed: {why}", file.display(), program.join(" ")))
    };
    let run = |arguments: &[&str]| {
        let mut command = Command::new(program[0]);
        command.args(&program[1..]).args(["-p", "tribunal-dry-run", "-f"]).arg(file);
        if let Some(overrides) = project::override_of(file) {
            command.arg("-f").arg(overrides);
        }
        let output = command.args(arguments).output().map_err(|error| invalid(&error))?;
        match output.status.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => Err(invalid(&String::from_utf8_lossy(&output.stderr))),
        }
    };
    // Only later versions have profiles.
    let profiles = run(&["config", "--profiles"]).unwrap_or_default();
    let flags = profiles.split_whitespace().flat_map(|profile| ["--profile", profile]);
    let documents = YamlLoader::load_from_str(&run(&flags.chain(["config"]).collect::<Vec<_>>())?);
    documents.map_err(|error| invalid(&error))?.pop().ok_or_else(|| invalid(&"it printed nothing"))
}
