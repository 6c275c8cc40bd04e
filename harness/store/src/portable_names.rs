//! Keeps file names that an upload refuses out of stored runs.
//!
//! GitHub's `upload-artifact` fails as a whole for one such name, and a system under test chooses
//! the names of its files. Renaming them would change the evidence, so they go into an archive.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// Unpacking it in its directory restores the files.
pub const ARCHIVE: &str = "unportable-names.tar";

/// Source: `path-and-artifact-name-validation.ts` in <https://github.com/actions/toolkit>.
const REFUSED: [char; 9] = ['"', ':', '<', '>', '|', '*', '?', '\r', '\n'];

/// Moves everything below a directory whose name is not portable into [`ARCHIVE`] there. Says
/// whether there was any such name.
pub fn archive_others(directory: &Path) -> io::Result<bool> {
    let paths = unportable_paths(directory);
    if paths.is_empty() {
        return Ok(false);
    }
    let mut archive = tar::Builder::new(File::create_new(directory.join(ARCHIVE))?);
    archive.follow_symlinks(false);
    let mut unarchived = paths.clone();
    while let Some(path) = unarchived.pop() {
        let source = directory.join(&path);
        let kind = source.symlink_metadata()?.file_type();
        // A socket or a pipe has no contents.
        if kind.is_dir() || kind.is_file() || kind.is_symlink() {
            archive.append_path_with_name(&source, &path)?;
        }
        if kind.is_dir() {
            for entry in fs::read_dir(&source)? {
                unarchived.push(path.join(entry?.file_name()));
            }
        }
    }
    archive.into_inner()?.sync_all()?;
    for path in paths.iter().map(|path| directory.join(path)) {
        let is_directory = path.symlink_metadata()?.is_dir();
        if is_directory { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
    }
    Ok(true)
}

/// The outermost ones, relative to the directory.
fn unportable_paths(root: &Path) -> Vec<PathBuf> {
    let (mut found, mut unlisted) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(directory) = unlisted.pop() {
        for entry in fs::read_dir(root.join(&directory)).into_iter().flatten().flatten() {
            let path = directory.join(entry.file_name());
            if !is_portable(&entry.file_name()) {
                found.push(path);
            } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                unlisted.push(path);
            }
        }
    }
    found
}

fn is_portable(name: &OsStr) -> bool {
    name.to_str().is_some_and(|name| !name.contains(REFUSED))
}

#[cfg(test)]
mod tests {
    use super::{ARCHIVE, OsStr, Path, archive_others, fs, unportable_paths};
    use std::os::unix::ffi::OsStrExt;

    #[test]
    fn refused_names_are_archived_whole_and_other_files_stay() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let names: [&[u8]; 4] = [b"n1/log-10:30", b"n1/a?b/inner", b"n1/two\nlines", b"n1/\xff"];
        let paths = names.map(|name| root.join(Path::new(OsStr::from_bytes(name))));
        for path in paths.iter().chain([&root.join("n1/plain")]) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "data").unwrap();
        }
        assert!(archive_others(root).unwrap());
        assert!(unportable_paths(root).is_empty() && root.join("n1/plain").exists());
        assert!(!archive_others(root).unwrap());
        tar::Archive::new(fs::File::open(root.join(ARCHIVE)).unwrap()).unpack(root).unwrap();
        assert!(paths.iter().all(|path| fs::read(path).unwrap() == b"data"));
    }
}
