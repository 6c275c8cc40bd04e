//! A folder made for Antithesis: a compose file, some of whose services hold test commands.
//!
//! ```text
//!   docker-compose.yaml --up--> containers --their test commands--> SystemConfig    as if a
//!                                                                   tribunal.toml had said it
//! ```
//!
//! The project is started for this run as a private copy, whose services are told where to write
//! their assertions. With `--running-project`, the running one is used as it is, and left so.

pub use super::project::Project;

use super::compose_file::DEFAULT_NAMES;
use super::shared::SharedMounts;
use harness_config::exit::Failure;
use harness_config::terminal::output::tell;
use harness_config::{CaseSpec, system_file};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use targets_docker::commands::{self, FOLDER};
use targets_docker::engine::Engine;
use targets_docker::{Prepared, compose};
use targets_system_file::SystemConfig;

/// How many commands run at once, unless the command line says something else. Each is a program,
/// and most ask the system as fast as they can.
const CLIENTS: u32 = 4;

/// How long a command may take: many wait for a system that has lost nodes.
const COMMAND_MAX: &str = "120s";

/// The compose file of such a folder, or the file itself.
fn file(given: &Path) -> Result<PathBuf, Failure> {
    let found = match given.is_dir() {
        true => DEFAULT_NAMES.iter().map(|name| given.join(name)).find(|file| file.is_file()),
        false => Some(given.to_owned()).filter(|file| file.is_file()),
    };
    let whole = found.and_then(|file| std::path::absolute(file).ok());
    whole.ok_or_else(|| {
        Failure::Usage(format!(
            "--antithesis {}: expected a directory that contains a {}",
            given.display(),
            DEFAULT_NAMES[0]
        ))
    })
}

/// What runs, as the description of a system whose test commands judge it.
pub fn load(given: &Path) -> Result<SystemConfig, Failure> {
    let file = file(given)?;
    let failed = |error: &dyn std::fmt::Display| Failure::SetUp(error.to_string());
    let engine = Engine::find().map_err(|error| failed(&error))?;
    if let Some(services) = Prepared::for_us().and_then(|prepared| prepared.services) {
        compose::select_project(&services.project);
    }
    let running = compose::running(&engine, &file).map_err(|error| failed(&error))?;
    let (mut nodes, mut all, mut ignored) = (Vec::new(), BTreeMap::new(), Vec::new());
    for (service, container) in &running {
        let found = commands::find(&engine, container).map_err(|error| failed(&error))?;
        if found.commands.is_empty() {
            nodes.push(service.clone());
        }
        ignored.extend(found.ignored.iter().map(|why| format!("{service}: {why}")));
        for command in found.commands {
            // The same command of two services is two commands of one template.
            let name = match all.contains_key(&command) {
                true => format!("{command}@{service}"),
                false => command,
            };
            all.insert(name, service.clone());
        }
    }
    let hint = if ignored.is_empty() { String::new() } else { format!("\n{}", ignored.join("\n")) };
    if all.is_empty() {
        return Err(Failure::Usage(format!(
            "{}: no running service has test commands in {FOLDER}{hint}",
            file.display()
        )));
    }
    if nodes.is_empty() {
        return Err(Failure::Usage(format!(
            "{}: every running service has test commands, so there is no system under test",
            file.display()
        )));
    }
    // A controller in its container looks once more, and need not say it again.
    if !hint.is_empty() && Prepared::for_us().is_none() {
        tell(&format!("tribunal: some files in {FOLDER} are not test commands:{hint}"));
    }
    let folder = file.parent().unwrap_or(Path::new("/")).to_owned();
    let name = folder.file_name().map_or("".into(), |name| name.to_string_lossy());
    let plain = |one: char| if one.is_ascii_alphanumeric() { one } else { '-' };
    let name: String = name.chars().map(plain).collect();
    let name = Some(name.trim_matches('-')).filter(|name| !name.is_empty()).unwrap_or("system");
    let names = serde_json::to_string(&all.keys().collect::<Vec<_>>()).unwrap_or_default();
    let description = json!({
        "system": {
            "name": name,
            "compose": file.file_name().map(|name| name.to_string_lossy()),
            "services": nodes,
        },
        // Whoever gives --running-project for such a directory asks for exactly these commands.
        "client": { "commands": all, "safe": true },
        "test": {
            "on": "docker",
            "clients": CLIENTS,
            "op-timeout": COMMAND_MAX,
            "set": { "commands": names },
        },
    });
    let description = Deserialize::deserialize(&description).map_err(|error| {
        Failure::Internal(format!("invalid Antithesis test directory: {error}"))
    })?;
    Ok(SystemConfig::new(folder, description))
}

impl Project {
    /// Starts the project of `run --antithesis`, unless this process is the controller that was
    /// started for it.
    pub fn start_for(spec: &CaseSpec) -> Result<Option<Self>, Failure> {
        if !spec.antithesis || spec.running_project || Prepared::for_us().is_some() {
            return Ok(None);
        }
        if spec.target == system_file::FILE_NAME {
            return Err(Failure::Usage(
                "specify a directory: tribunal run --antithesis DIR".to_owned(),
            ));
        }
        // The engine has to be able to mount the store in any case.
        let file = file(Path::new(&spec.target))?;
        Self::start(
            &file,
            &spec.store,
            &[],
            super::overlay::GatedFaults::default(),
            &SharedMounts::default(),
        )
        .map(Some)
    }
}
