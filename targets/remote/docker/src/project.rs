//! Compose projects that are started for one run: what marks them, their volumes, and their
//! removal.
//!
//! A volume without contents is created first and removed last. Its labels say whose project it is,
//! so whoever finds it after a `kill -9` can remove the rest without Compose or its files.
//! Everything else of the project has [`LABEL`] too, and nothing without it is removed.

use super::RUN_LABEL;
use super::compose::{self, PROJECT, TEMPORARY_PREFIX};
use super::engine::{CONFLICT, Engine, EngineError, NOT_FOUND, copy_streams, encoded};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// The label of a project's containers, networks and volumes. Its value is the project's name.
pub const LABEL: &str = "tribunal.project";
/// The same for its images. It is another one, because containers inherit it.
pub const IMAGE_LABEL: &str = "tribunal.built-for";

/// So much is shown of the output of a container that has failed.
const LAST_LINES: usize = 5;

/// A volume that only one container uses, and that the run may therefore make fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    /// Its directory on the engine's host.
    pub(super) source: PathBuf,
    /// Where the container has it.
    pub(super) target: String,
}

impl Volume {
    /// Where the container has it.
    pub fn target(&self) -> &str {
        &self.target
    }

    /// Removes its contents.
    pub(super) fn empty(&self) -> std::io::Result<()> {
        std::fs::read_dir(&self.source)?.try_for_each(|entry| {
            let entry = entry?;
            let is_directory = entry.file_type()?.is_dir();
            if is_directory {
                std::fs::remove_dir_all(entry.path())
            } else {
                std::fs::remove_file(entry.path())
            }
        })
    }
}

/// Chooses the name of a new project, and marks it as belonging to the run with this tag.
///
/// # Errors
/// The engine refuses.
pub fn register(engine: &Engine, tag: &str) -> Result<String, EngineError> {
    let now = jiff::Timestamp::now().as_microsecond();
    let name = format!("{TEMPORARY_PREFIX}{}-{:x}", std::process::id(), now & 0xffff_ffff);
    let marker = json!({ "Name": name, "Labels": { LABEL: name, RUN_LABEL: tag } });
    engine.call("create a volume", "POST", "/volumes/create", &marker).map(|_| name)
}

/// The projects that have not been removed, as their names and the tags of their runs.
///
/// # Errors
/// The engine does not answer.
pub fn registered(engine: &Engine) -> Result<Vec<(String, String)>, EngineError> {
    let labels = |marker: &Value| {
        let label = |name| marker["Labels"][name].as_str().map(str::to_owned);
        label(LABEL).filter(|name| name.starts_with(TEMPORARY_PREFIX)).zip(label(RUN_LABEL))
    };
    Ok(engine.list("volumes", LABEL)?.iter().filter_map(labels).collect())
}

/// Removes a project with its containers, networks and volumes, and the images that were built for
/// it.
///
/// # Errors
/// What could not be removed. The marker stays then.
pub fn remove(engine: &Engine, name: &str) -> Result<(), EngineError> {
    remove_state(engine, name)?;
    remove_networks(engine, name)?;
    remove_images(engine, name)?;
    delete(engine, "volumes", name)
}

/// Removes all that the services of a project can write to: their containers and volumes.
///
/// # Errors
/// What could not be removed.
pub fn remove_state(engine: &Engine, name: &str) -> Result<(), EngineError> {
    engine.remove_all(&format!("{LABEL}={name}"))?;
    delete_all(engine, ("volumes", "Name"), name)
}

/// Removes the networks of a project that has no containers.
///
/// # Errors
/// What could not be removed.
pub fn remove_networks(engine: &Engine, name: &str) -> Result<(), EngineError> {
    delete_all(engine, ("networks", "Id"), name)
}

/// Creates a network of a project from its description in the engine's API.
///
/// # Errors
/// The engine refuses, as it does if another network has one of the subnets.
pub fn create_network(engine: &Engine, name: &str, mut network: Value) -> Result<(), EngineError> {
    network["Labels"][LABEL] = name.into();
    engine.call("create a network", "POST", "/networks/create", &network).map(drop)
}

/// Leaves the marker.
fn delete_all(engine: &Engine, (kind, key): (&str, &str), name: &str) -> Result<(), EngineError> {
    let items = engine.list(kind, &format!("{LABEL}={name}"))?;
    let mut ids = items.iter().filter_map(|item| item[key].as_str()).filter(|id| *id != name);
    ids.try_for_each(|id| delete(engine, kind, id))
}

fn delete(engine: &Engine, kind: &str, id: &str) -> Result<(), EngineError> {
    let (what, path) = (format!("remove {id} from its {kind}"), format!("/{kind}/{}", encoded(id)));
    engine.call_unless(&[NOT_FOUND], &what, "DELETE", &path).map(drop)
}

/// Removes only the tags of the project: the user may have given an image another one.
fn remove_images(engine: &Engine, project: &str) -> Result<(), EngineError> {
    let images = engine.list("images/json", &format!("{IMAGE_LABEL}={project}"))?;
    let tags = images.iter().filter_map(|it| it["RepoTags"].as_array()).flatten();
    for tag in tags.filter_map(Value::as_str).filter(|tag| tag.starts_with(project)) {
        // Its parents are the build cache of the next run. A conflict means that others use it.
        let path = format!("/images/{}?noprune=1", encoded(tag));
        engine.call_unless(
            &[NOT_FOUND, CONFLICT],
            &format!("remove the image {tag}"),
            "DELETE",
            &path,
        )?;
    }
    Ok(())
}

/// What the engine knows of each container of a project, running or not.
///
/// # Errors
/// The engine does not answer.
pub fn containers(engine: &Engine, name: &str) -> Result<Vec<Value>, EngineError> {
    let found = engine.labelled(&format!("{PROJECT}={name}"))?;
    found.iter().map(|(id, _)| engine.inspect(id)).collect()
}

/// The writable volumes of a container.
fn mounted_volumes(container: &Value) -> impl Iterator<Item = &Value> {
    let mounts = container["Mounts"].as_array().into_iter().flatten();
    mounts.filter(|mount| mount["Type"] == "volume" && mount["RW"] == true)
}

/// A container of a project that has exited with an error, or is unhealthy.
#[derive(Debug)]
pub struct FailedContainer {
    pub service: String,
    /// A clause, such as "exited with code 1".
    pub state: String,
    pub last_output: String,
}

/// Why the engine could not start a container, such as a missing program.
fn start_error(state: &Value) -> Option<&str> {
    state["Error"].as_str().filter(|error| !error.is_empty())
}

/// The container of a project that has failed first, if any has.
///
/// # Errors
/// The engine does not answer.
pub fn first_failure(engine: &Engine, name: &str) -> Result<Option<FailedContainer>, EngineError> {
    let failure = |state: &Value| match (state["Status"].as_str(), state["ExitCode"].as_i64()) {
        _ if start_error(state).is_some() => Some("could not be started".to_owned()),
        (Some("exited" | "restarting"), Some(code @ 1..)) => {
            Some(format!("exited with code {code}"))
        }
        _ => (state["Health"]["Status"] == "unhealthy").then(|| "is unhealthy".to_owned()),
    };
    let containers = containers(engine, name)?;
    let failed = containers.iter().filter_map(|it| Some((it, failure(&it["State"])?)));
    let first = failed.min_by_key(|(it, _)| it["State"]["FinishedAt"].as_str());
    let Some((container, state)) = first else { return Ok(None) };
    let service = compose::service_of(&container["Config"]).0.to_owned();
    if let Some(error) = start_error(&container["State"]) {
        return Ok(Some(FailedContainer { service, state, last_output: error.to_owned() }));
    }
    let id = container["Id"].as_str().unwrap_or_default();
    let path = format!("/containers/{id}/logs?stdout=1&stderr=1&tail={LAST_LINES}");
    let mut log = engine.send("read a log", "GET", &path, "text/plain", &[])?.body;
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    // What could be read is better than nothing.
    let _ = match container["Config"]["Tty"] == true {
        true => std::io::copy(&mut log, &mut output).map(drop),
        false => copy_streams(log, &mut output, &mut errors),
    };
    Ok(Some(FailedContainer {
        service,
        state,
        last_output: String::from_utf8_lossy(&[output, errors].concat()).into_owned(),
    }))
}

/// The volumes of one of these containers that the run has created, that are plain directories, and
/// that no other container has.
pub fn own_volumes(engine: &Engine, containers: &[Value], id: &str) -> Vec<Volume> {
    let (own, others): (Vec<&Value>, Vec<&Value>) =
        containers.iter().partition(|it| it["Id"] == id);
    let volume = |mount: &Value| {
        let name = mount["Name"].as_str()?;
        let is_shared =
            others.iter().flat_map(|it| mounted_volumes(it)).any(|it| it["Name"] == name);
        let known = engine
            .call("inspect a volume", "GET", &format!("/volumes/{name}"), &Value::Null)
            .ok()?;
        // With options it may be a directory of the user's, or a network file system.
        let is_plain = known["Driver"] == "local"
            && known["Options"].as_object().is_none_or(serde_json::Map::is_empty);
        let (source, target) =
            (Path::new(mount["Source"].as_str()?), mount["Destination"].as_str()?);
        let is_anonymous = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_own = is_anonymous || known["Labels"][LABEL].is_string();
        (is_own && is_plain && !is_shared && source.ends_with("_data"))
            .then(|| Volume { source: source.into(), target: target.into() })
    };
    let mut volumes: Vec<Volume> =
        own.into_iter().flat_map(mounted_volumes).filter_map(volume).collect();
    volumes.sort_by(|one, other| one.target.cmp(&other.target));
    volumes
}
