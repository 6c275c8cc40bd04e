//! Finds the runs and findings that a report names, wherever its artifact was unpacked.

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};

/// Bounds the search in a large tree. Nearer directories come first.
const DIRECTORIES_MAX: usize = 20_000;

/// The newest file with this relative path in the current directory or any below it. Hidden
/// directories, links and the contents of runs are left out.
pub fn find_below_current_directory(file: &Path) -> Option<PathBuf> {
    let (mut waiting, mut newest) = (VecDeque::from([PathBuf::from(".")]), None);
    for _ in 0..DIRECTORIES_MAX {
        let Some(directory) = waiting.pop_front() else { break };
        let path = directory.join(file);
        newest = newest.max(path.metadata().and_then(|it| it.modified()).ok().map(|it| (it, path)));
        let entries = fs::read_dir(directory).into_iter().flatten().flatten().filter(|entry| {
            entry.file_type().is_ok_and(|it| it.is_dir())
                && !entry.file_name().as_encoded_bytes().starts_with(b".")
        });
        waiting.extend(entries.map(|it| it.path()).filter(|it| !it.join("run.json").exists()));
    }
    newest.map(|(_, path)| path.strip_prefix(".").unwrap_or(&path).to_owned())
}
