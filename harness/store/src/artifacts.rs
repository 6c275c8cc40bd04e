//! Finds the runs and findings that a report names, wherever its artifact was unpacked.

use std::collections::{BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

/// Bounds the search in a large tree. Nearer directories come first.
const DIRECTORIES_MAX: usize = 20_000;

/// The newest file with this relative path in the current directory or any below it. Hidden
/// directories, links and the contents of runs are left out.
pub fn find_below_current_directory(file: &Path) -> Option<PathBuf> {
    find_all_below_current_directory(file).pop()
}

/// All such files, the oldest first.
pub fn find_all_below_current_directory(file: &Path) -> Vec<PathBuf> {
    let (mut waiting, mut found) = (VecDeque::from([PathBuf::from(".")]), BTreeSet::new());
    for _ in 0..DIRECTORIES_MAX {
        let Some(directory) = waiting.pop_front() else { break };
        let path = directory.join(file);
        found.extend(path.metadata().and_then(|it| it.modified()).ok().map(|it| (it, path)));
        let entries = fs::read_dir(directory).into_iter().flatten().flatten().filter(|entry| {
            entry.file_type().is_ok_and(|it| it.is_dir())
                && !entry.file_name().as_encoded_bytes().starts_with(b".")
        });
        waiting.extend(entries.map(|it| it.path()).filter(|it| !it.join("run.json").exists()));
    }
    found.into_iter().map(|(_, path)| path.strip_prefix(".").unwrap_or(&path).to_owned()).collect()
}
