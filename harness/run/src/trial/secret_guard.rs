//! The last pass over a run's directory: masks its logs, and removes the files of nodes that hold
//! a secret.
//!
//! It walks the directory instead of being told about copies, so it also covers kinds of copies
//! that are added later. It runs at the end, because a log may have a token before the login that
//! returned it, and because crash states need the files as they are.

use checkers_core::reason::Reason;
use harness_case::TestCase;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::crash_states::IMAGES;
use harness_store::secret_search::{Contents, search_file};
use harness_store::{RunDir, portable_names};
use reports::Warnings;
use std::borrow::Cow;
use std::fs::{self, FileType};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use targets_core::secrets::{self, contains_secret, mask};
use targets_linux::cluster::process::node_file;
use targets_linux::cluster::shell::SHARED_DIRECTORY;

/// A note names so many of the withheld files.
const NAMED_FILES_MAX: usize = 5;

/// Guards a run from its start. A run that ends early is swept when this is dropped.
pub(super) struct SecretGuard<'a> {
    run: &'a RunDir,
    /// Whether the user has asked for the files of nodes as they are.
    keeps_all_files: bool,
    is_finished: bool,
}

/// The paths are relative to the run's directory.
#[derive(Default)]
struct Sweep {
    with_secret: Vec<PathBuf>,
    unsearchable: Vec<PathBuf>,
    failures: Vec<(PathBuf, io::Error)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    /// Tribunal has written it, from text that was masked when it was captured.
    Record,
    CapturedOutput,
    Node,
}

impl<'a> SecretGuard<'a> {
    /// `is_inspected` says that the purpose of the run is to show the files of its nodes.
    pub(super) fn start(case: &TestCase, run: &'a RunDir, is_inspected: bool) -> Self {
        Self { run, keeps_all_files: case.spec.keep_data || is_inspected, is_finished: false }
    }

    /// Sweeps the directory, and says what is missing from it now.
    pub(super) fn finish(mut self) -> Warnings {
        self.is_finished = true;
        let Sweep { with_secret, unsearchable, failures } = self.sweep();
        let mut warnings = Warnings::default();
        let withheld = [
            describe_withheld(with_secret, "they hold secrets"),
            describe_withheld(unsearchable, "they cannot be searched for secrets"),
        ];
        warnings.note(Reason::KeptData, withheld.into_iter().flatten());
        let failure = failures.first().map(|(path, error)| {
            let (count, path) = (failures.len(), shown(path));
            format!("secrets remain in {count} of the run's files, such as {path}: {error}")
        });
        warnings.warn(Reason::CleanupFailed, failure);
        warnings.note(Reason::KeptData, self.archive_unportable_names());
        warnings
    }

    /// It follows the sweep, which would not look into the archive. Gives a note on what it did.
    fn archive_unportable_names(&self) -> Option<String> {
        if self.keeps_all_files {
            return None;
        }
        let files = "files whose names an upload of artifacts would refuse";
        match portable_names::archive_others(self.run.path()) {
            Ok(has_any) => has_any.then(|| format!("{files} are in {}", portable_names::ARCHIVE)),
            Err(error) => Some(format!("{files} cannot be archived: {error}")),
        }
    }

    fn sweep(&self) -> Sweep {
        let (mut sweep, mut unlisted) = (Sweep::default(), vec![PathBuf::new()]);
        while let Some(directory) = unlisted.pop() {
            // What this user cannot list, an upload of the store cannot either.
            let entries = fs::read_dir(self.run.path().join(&directory)).into_iter().flatten();
            for entry in entries.flatten() {
                let Ok(kind) = entry.file_type() else { continue };
                let path = directory.join(entry.file_name());
                let swept = match origin(&path, kind.is_dir()) {
                    Origin::Record => Ok(()),
                    Origin::CapturedOutput if kind.is_file() => mask_log(&entry.path()),
                    _ if kind.is_dir() && (self.keeps_all_files || !has_secret_name(&path)) => {
                        unlisted.push(path);
                        continue;
                    }
                    _ if self.keeps_all_files => Ok(()),
                    _ => sweep.withhold_if_secret(&entry.path(), &path, kind),
                };
                sweep.failures.extend(swept.err().map(|error| (path, error)));
            }
        }
        sweep
    }
}

impl Drop for SecretGuard<'_> {
    fn drop(&mut self) {
        if !self.is_finished {
            self.sweep();
            self.archive_unportable_names();
        }
    }
}

impl Sweep {
    /// A file is removed whole: with a mask in it, it would look like damage done by the system.
    fn withhold_if_secret(&mut self, file: &Path, path: &Path, kind: FileType) -> io::Result<()> {
        let has_secret_target =
            || fs::read_link(file).is_ok_and(|it| contains_secret(it.as_os_str().as_bytes()));
        let contents = if has_secret_name(path) || kind.is_symlink() && has_secret_target() {
            Contents::Secret
        } else if kind.is_file() {
            search_file(file).unwrap_or(Contents::Unsearchable)
        } else {
            Contents::Clean
        };
        match contents {
            Contents::Secret => {
                if kind.is_dir() { fs::remove_dir_all(file) } else { fs::remove_file(file) }?;
                self.with_secret.push(path.to_owned());
            }
            // Another user's file may be neither readable nor removable.
            Contents::Unsearchable if secrets::knows_secrets() && fs::remove_file(file).is_ok() => {
                self.unsearchable.push(path.to_owned());
            }
            Contents::Unsearchable | Contents::Clean => {}
        }
        Ok(())
    }
}

/// Everything in a subdirectory counts as a node's, unless it is known to be something else.
fn origin(path: &Path, is_directory: bool) -> Origin {
    let depth = path.iter().count();
    let is_copy = path.starts_with(IMAGES) || path.iter().any(|part| part == SHARED_DIRECTORY);
    // Logs are at most as deep as `nodes/NAME/stderr.log`, and the data of nodes is deeper.
    let is_beside_data = depth <= 3 && !is_copy && !is_directory;
    if is_beside_data && path.extension().is_some_and(|it| it == "log" || it == "out") {
        Origin::CapturedOutput
    } else if depth == 1 && !is_directory
        || path == Path::new(targets_code::coverage::DIRECTORY)
        || is_beside_data && path.parent().is_some_and(|node| node_file(node) == path)
    {
        Origin::Record
    } else {
        Origin::Node
    }
}

/// Tribunal chooses the names down to `nodes/NAME`, and a secret may equal one of them.
fn has_secret_name(path: &Path) -> bool {
    path.iter().count() > 2 && path.file_name().is_some_and(|it| contains_secret(it.as_bytes()))
}

fn mask_log(path: &Path) -> io::Result<()> {
    let bytes = fs::read(path)?;
    match mask(&String::from_utf8_lossy(&bytes)) {
        Cow::Owned(masked) => {
            harness_store::write_whole(path, masked.as_bytes()).map_err(io::Error::other)
        }
        Cow::Borrowed(_) => Ok(()),
    }
}

fn describe_withheld(mut paths: Vec<PathBuf>, reason: &str) -> Option<String> {
    paths.sort();
    let mut names = Vec::from_iter(paths.iter().take(NAMED_FILES_MAX).map(|it| shown(it)));
    let unnamed = paths.len() - names.len();
    names.extend((unnamed > 0).then(|| format!("and {unnamed} more")));
    (!paths.is_empty()).then(|| {
        format!("files withheld because {reason} (--keep-data keeps them): {}", names.join(", "))
    })
}

fn shown(path: &Path) -> String {
    harmless_sentence(&mask(&path.to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::{RunDir, SecretGuard, fs};

    const LINE: &str = "using redis://ann:made-up@db\n";

    /// The contents of each file after a run that has ended early; nothing if it was removed.
    fn swept<const N: usize>(paths: [&str; N], keeps_all_files: bool) -> [Option<String>; N] {
        let directory = tempfile::tempdir().unwrap();
        let run = RunDir::at(directory.path().to_owned());
        for path in paths.map(|it| run.file(it)) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, LINE).unwrap();
        }
        drop(SecretGuard { run: &run, keeps_all_files, is_finished: false });
        paths.map(|it| fs::read_to_string(run.file(it)).ok())
    }

    #[test]
    fn logs_are_masked_records_stay_and_any_other_file_is_withheld() {
        let logs = ["commands.log", "checker.out", "services/db.log", "nodes/n1/stderr.log"];
        let copies = ["nodes/n1/data/1.log", "crash-images/n1/1.log", "new-kind-of-copy/file"];
        for keeps_all_files in [false, true] {
            let masked = Some(LINE.replace("made-up", "***"));
            assert_eq!(swept(logs, keeps_all_files), logs.map(|_| masked.clone()));
            let kept = keeps_all_files.then(|| LINE.to_owned());
            assert_eq!(swept(copies, keeps_all_files), copies.map(|_| kept.clone()));
        }
        assert_eq!(swept(["run.json"], false), [Some(LINE.to_owned())]);
    }
}
