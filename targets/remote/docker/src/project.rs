//! Compose projects that are started for one run: what marks them, their volumes, and their
//! removal.
//!
//! A volume without contents is created first and removed last. Its labels say whose project it is,
//! so whoever finds it after a `kill -9` can remove the rest without Compose or its files.

use super::RUN_LABEL;
use super::compose::{PROJECT, TEMPORARY_PREFIX};
use super::engine::{CONFLICT, Engine, EngineError, NOT_FOUND, encoded};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

const MARKER_LABEL: &str = "tribunal.project";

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
    let marker = json!({ "Name": name, "Labels": { MARKER_LABEL: name, RUN_LABEL: tag } });
    engine.call("create a volume", "POST", "/volumes/create", &marker).map(|_| name)
}

/// The projects that have not been removed, as their names and the tags of their runs.
///
/// # Errors
/// The engine does not answer.
pub fn registered(engine: &Engine) -> Result<Vec<(String, String)>, EngineError> {
    let labels = |marker: &Value| {
        let label = |name| marker["Labels"][name].as_str().map(str::to_owned);
        label(MARKER_LABEL).filter(|name| name.starts_with(TEMPORARY_PREFIX)).zip(label(RUN_LABEL))
    };
    Ok(list(engine, "volumes", MARKER_LABEL)?.iter().filter_map(labels).collect())
}

/// Removes a project with its containers, networks and volumes, and the images named after it.
///
/// # Errors
/// What could not be removed. The marker stays then.
pub fn remove(engine: &Engine, name: &str) -> Result<(), EngineError> {
    remove_state(engine, name)?;
    delete_all(engine, ("networks", "Id"), name)?;
    remove_images(engine, name)?;
    delete(engine, "volumes", name)
}

/// Removes all that the services of a project can write to: their containers and volumes.
///
/// # Errors
/// What could not be removed.
pub fn remove_state(engine: &Engine, name: &str) -> Result<(), EngineError> {
    engine.remove_all(&format!("{PROJECT}={name}"))?;
    delete_all(engine, ("volumes", "Name"), name)
}

fn delete_all(engine: &Engine, (kind, key): (&str, &str), name: &str) -> Result<(), EngineError> {
    let items = list(engine, kind, &format!("{PROJECT}={name}"))?;
    items.iter().try_for_each(|item| delete(engine, kind, item[key].as_str().unwrap_or_default()))
}

fn delete(engine: &Engine, kind: &str, id: &str) -> Result<(), EngineError> {
    let (what, path) = (format!("remove {id} from its {kind}"), format!("/{kind}/{}", encoded(id)));
    engine.call_unless(&[NOT_FOUND], &what, "DELETE", &path).map(drop)
}

/// Compose tags what it builds as `PROJECT-SERVICE`, or `PROJECT_SERVICE` in version 1. Only that
/// tag is removed: an identical image of the user's has the same id.
fn remove_images(engine: &Engine, project: &str) -> Result<(), EngineError> {
    let filters = json!({ "reference": [format!("{project}*")] }).to_string();
    let path = format!("/images/json?filters={}", encoded(&filters));
    let images = engine.call("list images", "GET", &path, &Value::Null)?;
    let tags = images.as_array().into_iter().flatten().filter_map(|it| it["RepoTags"].as_array());
    let is_own =
        |tag: &&str| tag.strip_prefix(project).is_some_and(|it| it.starts_with(['-', '_']));
    for tag in tags.flatten().filter_map(Value::as_str).filter(is_own) {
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

fn list(engine: &Engine, kind: &str, label: &str) -> Result<Vec<Value>, EngineError> {
    let path = format!("/{kind}?filters={}", encoded(&json!({ "label": [label] }).to_string()));
    let listed = engine.call(&format!("list {kind}"), "GET", &path, &Value::Null)?;
    Ok(listed.as_array().or(listed["Volumes"].as_array()).cloned().unwrap_or_default())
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

/// The writable volumes of a project that it did not create: they hold somebody's data.
///
/// # Errors
/// The engine does not answer.
pub fn foreign_volumes(engine: &Engine, name: &str) -> Result<Vec<String>, EngineError> {
    let own = list(engine, "volumes", &format!("{PROJECT}={name}"))?;
    let is_anonymous = |it: &str| it.len() == 64 && it.bytes().all(|byte| byte.is_ascii_hexdigit());
    let containers = containers(engine, name)?;
    let used = containers.iter().flat_map(mounted_volumes).filter_map(|it| it["Name"].as_str());
    let foreign = used.filter(|it| !is_anonymous(it) && own.iter().all(|own| own["Name"] != *it));
    Ok(foreign.map(str::to_owned).collect())
}

/// The volumes of one of these containers that are plain directories, and that no other has.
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
        (is_plain && !is_shared && source.ends_with("_data"))
            .then(|| Volume { source: source.into(), target: target.into() })
    };
    let mut volumes: Vec<Volume> =
        own.into_iter().flat_map(mounted_volumes).filter_map(volume).collect();
    volumes.sort_by(|one, other| one.target.cmp(&other.target));
    volumes
}
