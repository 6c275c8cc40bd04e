//! The runs that `heal` has to look at: those of a store, and a user's runs on shared hosts.
//!
//! Until its hosts are known to be healed, a run keeps a recovery file in its directory. The
//! registry has a copy, which outlives the store:
//!
//! ```text
//!   ~/.local/state/tribunal/runs/TIME-INODE/hosts.json
//!   ~/.local/state/tribunal/runs/TIME-INODE/run  -> the run's directory
//! ```
//!
//! A controller locks both directories while it lives.

use super::all_backends;
use harness_config::exit::Failure;
use harness_config::terminal::output::tell;
use harness_store::RunDir;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

const LINK: &str = "run";

/// Deeper than the runs of a hunt in a suite.
const STORE_DEPTH_MAX: usize = 10;

/// The registry of this user.
pub fn directory() -> io::Result<PathBuf> {
    let absolute = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let state = absolute("XDG_STATE_HOME").or_else(|| Some(absolute("HOME")?.join(".local/state")));
    let unset = || io::Error::new(io::ErrorKind::NotFound, "HOME is not set");
    Ok(state.ok_or_else(unset)?.join("tribunal/runs"))
}

/// Writes a recovery file. The hosts have their own records, so a run can do without the registry.
pub(super) fn register(run: &RunDir, file: &str, contents: &[u8]) -> Result<(), Failure> {
    run.write(file, contents)?;
    if let Err(error) = add_entry(run, file, contents) {
        tell(&format!(
            "warning: cannot register the run in ~/.local/state or XDG_STATE_HOME: {error}\n\
             `tribunal heal` will need its --store or its --on"
        ));
    }
    Ok(())
}

fn add_entry(run: &RunDir, file: &str, contents: &[u8]) -> io::Result<()> {
    let entry = RunDir::at(entry_path(run)?);
    DirBuilder::new().recursive(true).mode(0o700).create(entry.path())?;
    // The lock ends with this process.
    std::mem::forget(mark_active(&entry));
    symlink(run.path().canonicalize()?, entry.file(LINK))?;
    entry.write(file, contents).map_err(io::Error::other)
}

/// It stays the same when a hunt renames the run's store.
fn entry_path(run: &RunDir) -> io::Result<PathBuf> {
    Ok(directory()?.join(format!("{}-{}", run.time(), run.path().metadata()?.ino())))
}

/// Removes the recovery file and its copy. If one stays, the next `heal` looks once more.
pub(super) fn unregister(run: &RunDir, file: &str) {
    let _ = fs::remove_file(run.file(file));
    let is_entry = directory().is_ok_and(|it| run.path().parent() == Some(&it));
    let entry = if is_entry { Ok(run.path().to_owned()) } else { entry_path(run) };
    let _ = entry.and_then(fs::remove_dir_all);
}

/// The directory of each registered run, or its entry if that directory is gone.
pub fn registered_runs() -> io::Result<Vec<RunDir>> {
    use io::ErrorKind::{NotADirectory, NotFound, PermissionDenied};
    let entries = match directory().and_then(fs::read_dir) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => return Ok(Vec::new()),
        // No run can have registered in a home directory that the user cannot enter.
        Err(error) if error.kind() == PermissionDenied && !directory()?.exists() => {
            return Ok(Vec::new());
        }
        entries => entries?,
    };
    let mut runs = Vec::new();
    for entry in entries {
        let entry = RunDir::at(entry?.path());
        let original = fs::read_link(entry.file(LINK)).map(RunDir::at);
        runs.extend(original.into_iter().chain([entry]).find(is_unhealed));
    }
    Ok(runs)
}

/// Every run below a directory, including those of suites, hunts and `verify`.
pub fn runs_below(store: &Path) -> Vec<RunDir> {
    let (mut runs, mut unvisited) = (Vec::new(), vec![(RunDir::at(store.to_owned()), 0)]);
    while let Some((directory, depth)) = unvisited.pop() {
        if directory.file("run.json").is_file() {
            runs.push(directory);
        } else if depth < STORE_DEPTH_MAX {
            let entries = fs::read_dir(directory.path()).into_iter().flatten().flatten();
            let children = entries.filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
            unvisited.extend(children.map(|it| (RunDir::at(it.path()), depth + 1)));
        }
    }
    runs
}

/// Whether the run has used shared hosts, and has not seen them healed.
pub fn is_unhealed(run: &RunDir) -> bool {
    all_backends().filter_map(|it| it.recovery_file()).any(|file| run.file(file).exists())
}

/// Keeps `heal` away from the run while the result is open.
pub(crate) fn mark_active(run: &RunDir) -> Option<File> {
    File::open(run.path()).ok().filter(|it| it.try_lock().is_ok())
}

/// Whether the run's controller is alive.
pub fn is_active(run: &RunDir) -> bool {
    let is_locked = |it: File| matches!(it.try_lock_shared(), Err(TryLockError::WouldBlock));
    File::open(run.path()).is_ok_and(is_locked)
}
