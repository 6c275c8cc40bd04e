//! Private copies of the files that a Compose project mounts.
//!
//! A container makes them, because the files often belong to a service's user, and it sees the
//! originals read-only. The copies are in a volume of the project, so whatever removes the project
//! removes them, also after a `kill -9`.

mod tree;

pub use tree::{Contents, Source, TreeError, below};

use super::addresses::Translation;
use super::engine::{Engine, EngineError, copy_streams};
use super::{HostPaths, image, mount_of_host, project};
use serde_json::{Value, json};
use std::io;
use std::path::{Path, PathBuf};

/// The first argument that makes this program copy files.
pub const FLAG: &str = "--copy-mounts";
/// The label of a service whose project has storage that the run did not create.
pub const EARLIER_DATA_LABEL: &str = "tribunal.earlier-data";
/// The label of a service whose project writes to storage that other runs use too.
pub const SHARED_STORAGE_LABEL: &str = "tribunal.shared-storage";

const ORIGINALS: &str = "/originals";
const COPIES: &str = "/copies";

#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error("the container that copies the bind mounts gave no result: {0}")]
    NoResult(String),
}

/// Copies each source, translates the addresses in its text files, and returns the path of its copy
/// on the engine's host.
///
/// # Errors
/// The sources are too large or unreadable. What was created is removed with the project.
pub fn create(
    engine: &Engine,
    project: &str,
    sources: &[Source],
    translation: &Translation,
) -> Result<Vec<(PathBuf, Contents)>, CopyError> {
    if sources.is_empty() {
        return Ok(Vec::new());
    }
    let name = format!("{project}-copies");
    let volume = json!({ "Name": name, "Labels": { project::LABEL: project } });
    let volume = engine.call("create a volume", "POST", "/volumes/create", &volume)?;
    let directory = volume["Mountpoint"].as_str().map(Path::new);
    let directory =
        directory.ok_or_else(|| CopyError::NoResult("its volume has no directory".to_owned()))?;
    let mut spec = json!({
        "Image": image::ensure(engine)?,
        "Entrypoint": [image::PROGRAM, FLAG, json!([sources, translation]).to_string()],
        "Labels": { project::LABEL: project },
        // SELinux would otherwise require new labels on the originals.
        "HostConfig": { "NetworkMode": "none", "SecurityOpt": ["label=disable"] },
    });
    let mut mounts = vec![json!({ "Type": "volume", "Source": name, "Target": COPIES })];
    for (index, Source { path, .. }) in sources.iter().enumerate() {
        let target = Path::new(ORIGINALS).join(index.to_string());
        let mount = mount_of_host(&original_on_host(path), &target, true);
        let exists = match path.try_exists() {
            Ok(exists) if exists || HostPaths::current().container().is_none() => exists,
            _ => engine_finds_source(engine, &name, spec.clone(), &mount)?,
        };
        mounts.extend(exists.then_some(mount));
    }
    spec["HostConfig"]["Mounts"] = mounts.into();
    let contents = run_container(engine, &name, &spec)?.into_iter().enumerate();
    Ok(contents.map(|(index, contents)| (directory.join(index.to_string()), contents)).collect())
}

/// The engine's name for the source of a mount. One that is not visible here may exist there.
pub fn original_on_host(path: &Path) -> PathBuf {
    match path.try_exists() {
        Ok(false) => path.to_owned(),
        _ => HostPaths::current().on_host(path),
    }
}

fn engine_finds_source(
    engine: &Engine,
    name: &str,
    mut spec: Value,
    mount: &Value,
) -> Result<bool, EngineError> {
    spec["HostConfig"]["Mounts"] = json!([mount]);
    match engine.create(name, &spec) {
        Err(EngineError::Refused { complaint, .. }) if complaint.contains("does not exist") => {
            Ok(false)
        }
        created => engine.remove(&created?).map(|()| true),
    }
}

fn run_container(engine: &Engine, name: &str, spec: &Value) -> Result<Vec<Contents>, CopyError> {
    let id = engine.create(name, spec)?;
    let path = format!("/containers/{id}/attach?stream=1&stdout=1&stderr=1");
    let attached = engine.send("forward the output", "POST", &path, "text/plain", &[])?;
    engine.act(&id, "start")?;
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    copy_streams(attached.body, &mut output, &mut errors)
        .map_err(|error| CopyError::NoResult(error.to_string()))?;
    engine.remove(&id)?;
    let result: Result<_, TreeError> = serde_json::from_slice(&output)
        .map_err(|_| CopyError::NoResult(String::from_utf8_lossy(&errors).into_owned()))?;
    Ok(result?)
}

/// Runs in the container: copies the sources in the argument after [`FLAG`], and prints the result.
///
/// # Errors
/// The argument is malformed, or nobody reads the result.
pub fn serve(argument: &str) -> io::Result<()> {
    let (sources, translation): (Vec<Source>, Translation) = serde_json::from_str(argument)?;
    let result = tree::copy_all(&sources, Path::new(ORIGINALS), Path::new(COPIES));
    if !translation.is_empty() {
        translation.apply_to_files(Path::new(COPIES))?;
    }
    Ok(serde_json::to_writer(io::stdout(), &result)?)
}
