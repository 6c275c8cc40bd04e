//! Compose projects that a search keeps from one run to the next.
//!
//! A kept project has its networks, its built images, and what the engine has said about its
//! services, so a run needs neither a build nor an inspection. Its containers and volumes are new
//! for each run: the engine creates a container much sooner than it can tell whether one has been
//! written to.
//!
//! Each project has a slot, which is a file that one run at a time locks. Projects carry the tag of
//! the search, so `tribunal heal` or the next run removes those of a search that was killed.

use super::overlay::{BackedVolume, ContainerLayout};
use harness_config::terminal::output::tell;
use nemesis::sweep;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use targets_docker::addresses::Translation;
use targets_docker::engine::Engine;
use targets_docker::project;

const DIRECTORY_VARIABLE: &str = "TRIBUNAL_KEPT_PROJECTS";
const OWNER_VARIABLE: &str = "TRIBUNAL_PROJECT_OWNER";

/// The projects of one search. Dropping it removes them.
pub struct KeptProjects {
    directory: PathBuf,
}

impl KeptProjects {
    /// The directory is created by the first run that starts a project.
    pub fn new(directory: PathBuf) -> Self {
        Self { directory }
    }

    /// The environment of a child process that may use them.
    pub fn variables(&self) -> Vec<(&'static str, OsString)> {
        vec![
            (DIRECTORY_VARIABLE, self.directory.clone().into()),
            (OWNER_VARIABLE, sweep::tag("project").into()),
        ]
    }
}

impl Drop for KeptProjects {
    fn drop(&mut self) {
        let Ok(slots) = fs::read_dir(&self.directory) else { return };
        let owner = sweep::tag("project");
        for KeptProject { name, .. } in slots.flatten().filter_map(|it| read(&it.path(), &owner)) {
            if let Err(error) = Engine::find().and_then(|it| project::remove(&it, &name)) {
                tell(&format!(
                    "tribunal: the project {name} may remain: {error}\nrun: tribunal heal"
                ));
            }
        }
        let _ = fs::remove_dir_all(&self.directory);
    }
}

/// The directory with the slots and the runs of the search that this run belongs to.
pub(super) fn runs_of_search() -> Option<PathBuf> {
    Path::new(&std::env::var_os(DIRECTORY_VARIABLE)?).parent().map(Path::to_owned)
}

/// The contents of a slot.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct KeptProject {
    /// The tag of the search.
    pub(super) owner: String,
    pub(super) name: String,
    /// The words that call Compose.
    pub(super) compose: Vec<String>,
    /// Nothing until the project has been inspected.
    pub(super) layout: Option<ProjectLayout>,
}

/// What a run has to know about a project before it starts it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ProjectLayout {
    /// A hash of the configuration and the nodes that it was derived from.
    pub(super) fingerprint: u64,
    /// Its fixed subnets, each with the one that its network has.
    pub(super) subnets: Translation,
    /// The files of read-only mounts that name an address which has moved.
    pub(super) translated_files: Vec<PathBuf>,
    pub(super) containers: Vec<ContainerLayout>,
    pub(super) volumes: Vec<BackedVolume>,
}

fn read(slot: &Path, owner: &str) -> Option<KeptProject> {
    serde_json::from_slice(&fs::read(slot).ok()?).ok().filter(|it: &KeptProject| it.owner == owner)
}

/// The right to use one kept project, until it is dropped or its process ends.
#[derive(Debug)]
pub(super) struct Slot {
    file: File,
    pub(super) owner: String,
}

impl Slot {
    /// The first free slot with its project, if this run belongs to a search.
    pub(super) fn claim() -> io::Result<Option<(Self, Option<KeptProject>)>> {
        let (Some(directory), Ok(owner)) =
            (std::env::var_os(DIRECTORY_VARIABLE), std::env::var(OWNER_VARIABLE))
        else {
            return Ok(None);
        };
        fs::create_dir_all(&directory)?;
        let mut number = 0;
        loop {
            let path = Path::new(&directory).join(format!("{number}.json"));
            // The command of a service may contain a secret.
            let file =
                File::options().write(true).create(true).truncate(false).mode(0o600).open(&path)?;
            match file.try_lock() {
                Ok(()) => {
                    let kept = read(&path, &owner);
                    return Ok(Some((Self { file, owner }, kept)));
                }
                Err(TryLockError::WouldBlock) => number += 1,
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
    }

    pub(super) fn store(&self, project: &KeptProject) -> io::Result<()> {
        let json = serde_json::to_vec(project)?;
        self.file.write_all_at(&json, 0)?;
        self.file.set_len(json.len() as u64)
    }
}
