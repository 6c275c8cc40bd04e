//! The cache in which the cases of a hunt share the results of `[cluster] prepare` and `setup`.

use regex::bytes::Regex;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

const ENTRIES_MAX: usize = 16;
const ENTRY_BYTES_MAX: u64 = 256 << 20;

/// The data directories of some nodes. It appears atomically, and never changes.
#[derive(Debug)]
pub(super) struct CacheEntry {
    cache: PathBuf,
    path: PathBuf,
}

impl CacheEntry {
    pub(super) fn new(cache: PathBuf, key: u64) -> Self {
        Self { path: cache.join(format!("{key:016x}")), cache }
    }

    pub(super) fn exists(&self) -> bool {
        self.path.exists()
    }

    pub(super) fn restore(&self, directories: &[PathBuf]) -> io::Result<()> {
        directories
            .iter()
            .enumerate()
            .try_for_each(|(at, data)| copy(&self.path.join(at.to_string()), data))
    }

    /// Does nothing if the cache is full, or if a copy could behave differently. Data that the
    /// user has declared movable may contain its own path.
    pub(super) fn store(&self, directories: &[PathBuf], is_movable: bool) -> io::Result<()> {
        fs::create_dir_all(&self.cache)?;
        if fs::read_dir(&self.cache)?.count() >= ENTRIES_MAX {
            return Ok(());
        }
        // The draft is also a lock, which stays if the data is unsuitable.
        let draft = self.path.with_extension("new");
        fs::create_dir(&draft)?;
        for (at, data) in directories.iter().enumerate() {
            if !is_cacheable(data, is_movable)? {
                return Ok(());
            }
            copy(data, &draft.join(at.to_string()))?;
        }
        fs::rename(draft, &self.path)
    }
}

/// Whether the data is small enough, and does not refer to the directory of its node.
fn is_cacheable(data: &Path, is_movable: bool) -> io::Result<bool> {
    let node = data.parent().unwrap_or(data);
    let paths = [node, &node.canonicalize()?].map(|it| regex::escape(&it.to_string_lossy()));
    let own_path = Regex::new(&paths.join("|")).map_err(io::Error::other)?;
    let (mut unvisited, mut bytes) = (vec![data.to_owned()], 0);
    while let Some(path) = unvisited.pop() {
        let status = fs::symlink_metadata(&path)?;
        bytes += status.len();
        if status.is_dir() {
            for entry in fs::read_dir(path)? {
                unvisited.push(entry?.path());
            }
        } else if !status.is_file() && !status.file_type().is_socket()
            || bytes > ENTRY_BYTES_MAX
            || !is_movable && own_path.is_match(&fs::read(path)?)
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// `cp` preserves owners, modes, times, holes and hard links, on which databases rely.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let output = Command::new("cp").args(["-aT", "--"]).args([from, to]).output()?;
    match output.status.success() {
        true => Ok(()),
        false => Err(io::Error::other(format!("{:.200}", String::from_utf8_lossy(&output.stderr)))),
    }
}

#[cfg(test)]
mod tests {
    use super::{CacheEntry, fs};

    #[test]
    fn data_that_refers_to_its_own_location_is_not_cached() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("n1/data");
        fs::create_dir_all(data.join("db")).unwrap();
        let is_cached = |key| {
            let entry = CacheEntry::new(directory.path().join("cache"), key);
            entry.store(std::slice::from_ref(&data), false).unwrap();
            entry.exists()
        };
        fs::write(data.join("db/conf"), format!("log = {}/log", data.display())).unwrap();
        assert!(!is_cached(1));
        fs::write(data.join("db/conf"), "log = ./log").unwrap();
        assert!(is_cached(2));
        std::os::unix::fs::symlink(data.join("db"), data.join("link")).unwrap();
        assert!(!is_cached(3));
    }
}
