//! Reads a Compose file through `compose config`, which resolves its variables, merges, `extends`,
//! includes and override file. Nothing is created.

use super::compose_config::{bridge_networks, is_enabled, keys, replica_count, service_of};
use super::tree::{entries, items};
use super::variables::{directory_that_lists, setting};
use crate::yaml::{self, check_size};
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use targets_core::user_input::read_settings_file;

const ANSWERS_WITHIN: Duration = Duration::from_secs(60);
/// The name of a project that is only read.
pub(super) const UNSTARTED: &str = "tribunal-dry-run";
/// The files that Compose finds by itself.
pub(super) const DEFAULT_NAMES: [&str; 4] =
    ["docker-compose.yaml", "docker-compose.yml", "compose.yaml", "compose.yml"];
const SERVICES_MAX: usize = 1000;

/// A service that keeps running after `compose up`.
#[derive(Clone, Debug, Default)]
pub struct ComposeService {
    pub name: String,
    pub image: String,
    pub is_built: bool,
    pub count: i64,
    /// The TCP ports of its container, the published ones first.
    pub ports: Vec<u16>,
    pub is_published: bool,
    pub depends_on: Vec<String>,
    pub networks: BTreeSet<String>,
    pub environment: BTreeMap<String, String>,
    /// Its entry point, its command and its health check.
    pub commands: String,
    pub is_restarted: bool,
}

/// The services of a file, without its jobs and those of inactive profiles.
pub fn services(file: &Path) -> Result<Vec<ComposeService>, Failure> {
    check_file(file)?;
    let program = program().ok_or_else(|| {
        Failure::SetUp(format!("reading {} needs Compose: install docker-compose", file.display()))
    })?;
    let (config, profiles) = (read_config(&program, file, UNSTARTED, &[])?, active_profiles(file));
    let names = keys(&config["services"]);
    let definition = |name: &str| &config["services"][name];
    let jobs = BTreeSet::from_iter(names.iter().flat_map(|name| {
        let needs = &definition(name)["depends_on"];
        let is_job = |it: &String| {
            needs[it.as_str()]["condition"].as_str() == Some("service_completed_successfully")
        };
        keys(needs).into_iter().filter(is_job)
    }));
    let service = |name: &String| {
        let service = definition(name);
        let ports = |key: &'static str| items(&service[key]).filter_map(container_port);
        let variables = entries(&service["environment"]);
        ComposeService {
            name: name.clone(),
            image: text_of(&service["image"]),
            is_built: !service["build"].is_null(),
            count: replica_count(service),
            ports: ports("ports").chain(ports("expose")).collect(),
            is_published: ports("ports").next().is_some(),
            depends_on: keys(&service["depends_on"]),
            networks: bridge_networks(&config, service),
            environment: variables.map(|(name, value)| (name.clone(), text_of(value))).collect(),
            commands: [
                &service["entrypoint"],
                &service["command"],
                &service["healthcheck"]["test"],
            ]
            .map(text_of)
            .join(" "),
            is_restarted: match &service["deploy"]["restart_policy"] {
                policy @ Value::Object(_) => policy["condition"].as_str() != Some("none"),
                _ => service["restart"].as_str().is_some_and(|it| it != "no"),
            },
        }
    };
    let running =
        names.iter().filter(|it| !jobs.contains(*it) && is_enabled(&config, it, &profiles));
    Ok(running.map(service).filter(|it| it.count > 0).collect())
}

fn text_of(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Array(words) => Vec::from_iter(words.iter().map(text_of)).join(" "),
        _ => String::new(),
    }
}

/// Of `8080`, `"127.0.0.1:80:8080/tcp"` or `{ target: 8080 }`; the first one of a range.
fn container_port(entry: &Value) -> Option<u16> {
    match entry {
        Value::Object(_) if entry["protocol"].as_str() == Some("udp") => None,
        Value::Object(_) => container_port(&entry["target"]),
        _ if text_of(entry).ends_with("/udp") => None,
        _ => text_of(entry).rsplit(':').next()?.split(['-', '/']).next()?.parse().ok(),
    }
}

/// Refuses a file on which Compose would run out of memory.
pub(super) fn check_file(file: &Path) -> Result<(), Failure> {
    let refuse = |why: &dyn std::fmt::Display| Failure::Usage(format!("{}: {why}", file.display()));
    check_size(&read_settings_file(file).map_err(|it| refuse(&it))?).map_err(|it| refuse(&it))
}

/// The file as Compose resolves it. Inactive profiles may need files that are missing, so they are
/// resolved only to find one of the `nodes`.
pub(super) fn read_config(
    program: &[&str],
    file: &Path,
    project: &str,
    nodes: &[String],
) -> Result<Value, Failure> {
    let invalid = |why: &dyn std::fmt::Display| {
        let why = harmless_sentence(&why.to_string().trim().replace('\n', " "));
        Failure::SetUp(format!("{}: `{} config` failed: {why}", file.display(), program.join(" ")))
    };
    let run = |arguments: &[&str]| {
        let mut command = tokio::process::Command::new(program[0]);
        command.args(&program[1..]).args(["-p", project]);
        match directory_that_finds(file) {
            Some(directory) => command.current_dir(directory),
            None => command.args(
                [file.to_owned()]
                    .into_iter()
                    .chain(override_of(file))
                    .flat_map(|it| ["-f".into(), it]),
            ),
        };
        command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let output = runtime
            .map_err(|error| invalid(&error))?
            .block_on(async { tokio::time::timeout(ANSWERS_WITHIN, command.output()).await })
            .map_err(|_| invalid(&format!("no result after {ANSWERS_WITHIN:?}")))?
            .map_err(|error| invalid(&error))?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        // A missing `.env` file causes a warning for each variable, and these would hide the error.
        let stderr = String::from_utf8_lossy(&output.stderr);
        let errors = stderr.lines().filter(|line| !line.contains("variable is not set"));
        Err(invalid(&Vec::from_iter(errors).join(" ")))
    };
    let resolve = |profiles: &[&str]| {
        let flags = profiles.iter().flat_map(|profile| ["--profile", profile]);
        let text = run(&flags.chain(["config"]).collect::<Vec<_>>())?;
        let config = yaml::to_json(&text).map_err(|error| invalid(&error))?;
        match keys(&config["services"]).len() > SERVICES_MAX {
            true => Err(Failure::Usage(format!(
                "{}: it has more than {SERVICES_MAX} services",
                file.display()
            ))),
            false => Ok(config),
        }
    };
    let has_nodes = |config: &Value| {
        let services = keys(&config["services"]);
        nodes.iter().all(|node| service_of(node, &services).is_ok())
    };
    let config = resolve(&[])?;
    if has_nodes(&config) {
        return Ok(config);
    }
    // Only later versions have profiles.
    let profiles = run(&["config", "--profiles"]).unwrap_or_default();
    let mut profiles = Vec::from_iter(profiles.split_whitespace());
    resolve(&profiles).or_else(|error| {
        profiles.retain(|profile| resolve(&[profile]).is_ok());
        resolve(&profiles).ok().filter(has_nodes).ok_or(error)
    })
}

/// `COMPOSE_PROFILES`, from the environment or the project's `.env`.
pub(super) fn active_profiles(file: &Path) -> String {
    let directory = directory_that_lists(file).unwrap_or_else(|| file.with_file_name("."));
    setting(&directory, "COMPOSE_PROFILES").unwrap_or_default()
}

/// Where Compose finds this file by itself, and with it those that belong to it. Given `-f`, it
/// would leave out the override file and the rest of `COMPOSE_FILE`.
fn directory_that_finds(file: &Path) -> Option<PathBuf> {
    directory_that_lists(file).or_else(|| {
        let directory = std::path::absolute(file).ok()?.parent()?.to_owned();
        let mut present = DEFAULT_NAMES.into_iter().filter(|name| directory.join(name).exists());
        let is_only_one =
            present.next().is_some_and(|it| file.ends_with(it)) && present.next().is_none();
        (is_only_one && setting(&directory, "COMPOSE_FILE").is_none()).then_some(directory)
    })
}

/// The override of a file that has a default name, in a directory with several such files.
fn override_of(file: &Path) -> Option<PathBuf> {
    DEFAULT_NAMES.iter().find(|name| file.ends_with(name))?;
    let candidates = ["override.yml", "override.yaml"].map(|it| file.with_extension(it));
    candidates.into_iter().find(|candidate| candidate.is_file())
}

/// How Compose is called here: as a part of Docker's program, or by itself.
pub(super) fn program() -> Option<Vec<&'static str>> {
    let ways = [vec!["docker", "compose"], vec!["docker-compose"]];
    ways.into_iter().find(|words| {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).arg("version");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    })
}
