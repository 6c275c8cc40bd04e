//! Copies directory trees with their owners, modes, times, links and extended attributes.

use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{Mode, SFlag, UtimensatFlags, mknod, utimensat};
use nix::sys::time::TimeSpec;
use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

/// The limits of one source. Every case of a hunt copies it again.
const GIBIBYTES_MAX: u64 = 2;
const FILES_MAX: usize = 200_000;
/// The kernel's limit for an extended attribute, and for the list of their names.
const ATTRIBUTE_BYTES_MAX: usize = 1 << 16;

/// A file or directory to copy.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    pub path: PathBuf,
    /// The relative paths whose contents are left out.
    pub omitted: Vec<PathBuf>,
    /// The relative paths that the engine will mount.
    pub mounted: Vec<PathBuf>,
}

/// What a source turned out to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Contents {
    /// It does not exist. Its copy is an empty directory, as the engine would have created.
    Missing,
    /// Only directories.
    Empty,
    Data,
    /// It is a socket, a pipe or a device, and has no copy.
    Special,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TreeError {
    #[error(
        "the bind mount {0} is too large to copy: it has more than {GIBIBYTES_MAX} GiB or \
         {FILES_MAX} files"
    )]
    TooLarge(PathBuf),
    #[error("the bind mount {0} cannot be copied: {1}")]
    Failed(PathBuf, String),
}

/// Copies `originals/N` to `copies/N` for the Nth source. Nothing is copied if one is too large.
pub(super) fn copy_all(
    sources: &[Source],
    originals: &Path,
    copies: &Path,
) -> Result<Vec<Contents>, TreeError> {
    let list = |(index, source): (usize, _)| Tree::list(source, originals.join(index.to_string()));
    let trees = sources.iter().enumerate().map(list).collect::<Result<Vec<_>, _>>()?;
    trees.iter().enumerate().map(|(index, it)| it.copy(&copies.join(index.to_string()))).collect()
}

struct Tree<'a> {
    source: &'a Source,
    root: PathBuf,
    /// Relative paths, each directory before its contents.
    entries: Vec<(PathBuf, Metadata)>,
}

impl<'a> Tree<'a> {
    fn list(source: &'a Source, root: PathBuf) -> Result<Self, TreeError> {
        let (mut entries, mut pending, mut bytes) = (Vec::new(), vec![PathBuf::new()], 0);
        while let Some(relative) = pending.pop() {
            let (path, failed) = (below(&root, &relative), |it| failure(source, &relative, &it));
            let Some(metadata) = if_present(path.symlink_metadata()).map_err(failed)? else {
                continue;
            };
            // The engine would follow it on the host, out of the copy.
            if metadata.is_symlink() && source.mounted.iter().any(|it| it.starts_with(&relative)) {
                return Err(failed(io::Error::other("this mounted link cannot be resolved")));
            }
            match (metadata.is_dir(), source.omitted.contains(&relative)) {
                (true, false) => {
                    let children = if_present(fs::read_dir(&path)).map_err(failed)?;
                    for child in children.into_iter().flatten().take(FILES_MAX) {
                        pending.push(relative.join(child.map_err(failed)?.file_name()));
                    }
                }
                (true, true) => {}
                (false, false) => bytes += metadata.len(),
                (false, true) => continue,
            }
            entries.push((relative, metadata));
            if bytes > GIBIBYTES_MAX << 30 || entries.len() + pending.len() > FILES_MAX {
                return Err(TreeError::TooLarge(source.path.clone()));
            }
        }
        Ok(Self { source, root, entries })
    }

    fn copy(&self, destination: &Path) -> Result<Contents, TreeError> {
        let Some((_, root)) = self.entries.first() else {
            fs::create_dir(destination).map_err(|it| failure(self.source, Path::new(""), &it))?;
            return Ok(Contents::Missing);
        };
        if !root.is_dir() && !root.is_file() {
            return Ok(Contents::Special);
        }
        let paths = |relative: &Path| (below(&self.root, relative), below(destination, relative));
        let mut linked = BTreeMap::new();
        for (relative, metadata) in &self.entries {
            let ((from, to), inode) = (paths(relative), (metadata.dev(), metadata.ino()));
            let created = match linked.get(&inode) {
                Some(first) => fs::hard_link(first, &to),
                None => copy_entry(&from, &to, metadata),
            };
            if_present(created).map_err(|it| failure(self.source, relative, &it))?;
            if metadata.is_file() && metadata.nlink() > 1 {
                linked.insert(inode, to);
            }
        }
        // Afterwards, because a new file changes the time of its directory.
        for (relative, metadata) in self.entries.iter().rev() {
            let (from, to) = paths(relative);
            if_present(copy_metadata(&from, &to, metadata))
                .map_err(|it| failure(self.source, relative, &it))?;
        }
        let is_empty = self.entries.iter().all(|(_, metadata)| metadata.is_dir());
        Ok(if is_empty { Contents::Empty } else { Contents::Data })
    }
}

fn failure(source: &Source, relative: &Path, error: &io::Error) -> TreeError {
    let file = below(&source.path, relative);
    TreeError::Failed(source.path.clone(), format!("{}: {error}", file.display()))
}

/// Unlike `join`, it adds no slash for an empty path, so the root may be a file.
pub fn below(root: &Path, relative: &Path) -> PathBuf {
    root.components().chain(relative.components()).collect()
}

/// Editors and other runs remove files from a project's directory at any time.
fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn copy_entry(from: &Path, to: &Path, metadata: &Metadata) -> io::Result<()> {
    if metadata.is_dir() {
        fs::create_dir(to)
    } else if metadata.is_file() {
        fs::copy(from, to).map(drop)
    } else if metadata.is_symlink() {
        symlink(fs::read_link(from)?, to)
    } else {
        Ok(mknod(to, SFlag::from_bits_truncate(metadata.mode()), Mode::empty(), metadata.rdev())?)
    }
}

fn copy_metadata(from: &Path, to: &Path, metadata: &Metadata) -> io::Result<()> {
    // A change of the owner clears the set-user-ID bit, so it comes first.
    lchown(to, Some(metadata.uid()), Some(metadata.gid()))?;
    if !metadata.is_symlink() {
        copy_extended_attributes(from, to)?;
        fs::set_permissions(to, metadata.permissions())?;
    }
    let accessed = TimeSpec::new(metadata.atime(), metadata.atime_nsec());
    let modified = TimeSpec::new(metadata.mtime(), metadata.mtime_nsec());
    Ok(utimensat(AT_FDCWD, to, &accessed, &modified, UtimensatFlags::NoFollowSymlink)?)
}

fn copy_extended_attributes(from: &Path, to: &Path) -> io::Result<()> {
    let mut names = vec![0_u8; ATTRIBUTE_BYTES_MAX];
    // Not every file system has them.
    let length = llistxattr(from, &mut names[..]).unwrap_or(0);
    for name in names[..length].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        let mut value = vec![0_u8; ATTRIBUTE_BYTES_MAX];
        let copied = lgetxattr(from, name, &mut value[..])
            .and_then(|length| lsetxattr(to, name, &value[..length], XattrFlags::empty()));
        // Only these hold a service's data. The others may be specific to their file system.
        if name.starts_with(b"user.") {
            copied?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Contents, Source, TreeError, copy_all};
    use std::fs::{self, File, Permissions};
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
    use std::os::unix::net::UnixListener;
    use std::time::SystemTime;

    #[test]
    fn a_copy_keeps_every_kind_of_file_with_its_metadata() {
        let [originals, copies] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let (old, new) = (|it: &str| originals.path().join(it), |it: &str| copies.path().join(it));
        for directory in ["0/store/run", "2/empty"] {
            fs::create_dir_all(old(directory)).unwrap();
        }
        for file in ["0/log", "1"] {
            fs::write(old(file), file).unwrap();
        }
        fs::hard_link(old("0/log"), old("0/same")).unwrap();
        symlink("/absent", old("0/link")).unwrap();
        let _sockets = ["0/socket", "3"].map(|it| UnixListener::bind(old(it)).unwrap());
        fs::set_permissions(old("0"), Permissions::from_mode(0o1710)).unwrap();
        File::open(old("0")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let sources =
            [(); 5].map(|()| Source { omitted: vec!["store".into()], ..Source::default() });
        assert_eq!(
            copy_all(&sources, originals.path(), copies.path()).unwrap(),
            [Contents::Data, Contents::Data, Contents::Empty, Contents::Special, Contents::Missing]
        );
        for file in ["0", "0/log", "0/link", "0/socket", "0/store", "1", "2/empty"] {
            let [old, new] = [old(file), new(file)].map(|it| it.symlink_metadata().unwrap());
            assert_eq!((old.mode(), old.mtime()), (new.mode(), new.mtime()), "{file}");
        }
        assert!(new("4").is_dir() && !new("0/store/run").exists());
        fs::write(new("0/log"), "changed").unwrap();
        let texts =
            [old("0/log"), new("0/same"), new("1")].map(|it| fs::read_to_string(it).unwrap());
        assert_eq!(texts, ["0/log", "changed", "1"]);
    }

    #[test]
    fn a_large_source_or_a_mounted_link_is_refused_before_anything_is_copied() {
        let [originals, copies] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        fs::create_dir(originals.path().join("0")).unwrap();
        symlink("/elsewhere", originals.path().join("0/link")).unwrap();
        File::create(originals.path().join("1")).unwrap().set_len(3 << 30).unwrap();
        let mut sources = ["/a", "/b"].map(|it| Source { path: it.into(), ..Source::default() });
        let refusal = |it: &[Source]| copy_all(it, originals.path(), copies.path()).unwrap_err();
        assert_eq!(refusal(&sources), TreeError::TooLarge("/b".into()));
        sources[0].mounted.push("link/data".into());
        assert!(refusal(&sources).to_string().contains("/a/link: this mounted link"));
        assert_eq!(fs::read_dir(&copies).unwrap().count(), 0);
    }
}
