//! Operations on directories.

use super::super::tree::handle_path;
use super::DiskLog;
use nix::errno::Errno;
use nix::fcntl::{RenameFlags, renameat2};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use targets_core::persistence::{Cell, Change, Inode, Kind, Update};

/// A directory, and a name in it.
pub(crate) type Name<'a> = (&'a File, &'a OsStr);

/// Every move of a directory changes this cell, which orders them, so that no state has a cycle.
const DIRECTORY_MOVES: Cell = Cell::Linked(0);

fn path((directory, name): Name<'_>) -> PathBuf {
    handle_path(directory).join(name)
}

fn entry_change((directory, name): Name<'_>, old: Inode, new: Inode) -> io::Result<Change> {
    Ok(Change::of_number(Cell::Entry(directory.metadata()?.ino(), name.to_owned()), old, new))
}

/// 1 if the file has another name besides the one at hand.
fn other_links(status: &Metadata) -> u64 {
    u64::from(!status.is_dir() && status.nlink() > 1)
}

fn require_empty(path: &Path, status: &Metadata) -> io::Result<()> {
    match status.is_dir() && fs::read_dir(path)?.next().is_some() {
        true => Err(Errno::ENOTEMPTY.into()),
        false => Ok(()),
    }
}

impl DiskLog {
    /// Logs a name that has just been created.
    pub fn note_created(&mut self, name: Name<'_>) -> io::Result<()> {
        self.paths.clear();
        // An operator would have created the data directory long before.
        if self.pending.mark() == 0 && &*self.path_of(name.0, name.1.as_ref()) == "." {
            return Ok(());
        }
        let status = fs::symlink_metadata(path(name))?;
        let linked = Change::of_number(Cell::Linked(status.ino()), other_links(&status), 1);
        let changes = vec![entry_change(name, 0, status.ino())?, linked];
        self.log_name(Kind::Create, status.ino(), name, changes);
        Ok(())
    }

    /// Removes a file, or an empty directory.
    pub fn remove(&mut self, name: Name<'_>) -> io::Result<()> {
        let status = fs::symlink_metadata(path(name))?;
        require_empty(&path(name), &status)?;
        let linked = Change::of_number(Cell::Linked(status.ino()), 1, other_links(&status));
        let changes = vec![entry_change(name, status.ino(), 0)?, linked];
        self.paths.clear();
        self.tree.unlink(&path(name))?;
        self.log_name(Kind::Remove, status.ino(), name, changes);
        Ok(())
    }

    /// `flags` are those of `renameat2`.
    pub fn rename(&mut self, from: Name<'_>, to: Name<'_>, flags: u32) -> io::Result<()> {
        let exchanges = flags == libc::RENAME_EXCHANGE;
        if !exchanges && flags & !libc::RENAME_NOREPLACE != 0 {
            return Err(Errno::EINVAL.into());
        }
        let rename =
            |flags| renameat2(from.0, from.1, to.0, to.1, RenameFlags::from_bits_retain(flags));
        let (source, target) =
            (fs::symlink_metadata(path(from))?, fs::symlink_metadata(path(to)).ok());
        let (moved, other) = (source.ino(), target.as_ref().map_or(0, Metadata::ino));
        self.scan_mapping(moved, 0..u64::MAX)?;
        self.paths.clear();
        match &target {
            Some(_) if other == moved => return Ok(rename(flags)?),
            // The target has to be kept. An exchange does that without a moment in which its name
            // is missing.
            Some(target) if flags == 0 && source.is_dir() == target.is_dir() => {
                require_empty(&path(to), target)?;
                match rename(libc::RENAME_EXCHANGE) {
                    Ok(()) => self.tree.unlink(&path(from))?,
                    Err(Errno::EINVAL) if !target.is_dir() => {
                        self.tree.unlink(&path(to))?;
                        rename(0)?;
                    }
                    Err(errno) => return Err(errno.into()),
                }
            }
            _ => rename(flags)?,
        }
        let mut changes = vec![
            entry_change(from, moved, if exchanges { other } else { 0 })?,
            entry_change(to, other, moved)?,
            Change::of_number(Cell::Linked(moved), 1, 1),
        ];
        let links = target.as_ref().map(|it| if exchanges { 1 } else { other_links(it) });
        changes.extend(links.map(|links| Change::of_number(Cell::Linked(other), 1, links)));
        if source.is_dir() || target.as_ref().is_some_and(Metadata::is_dir) {
            changes.push(Change::of_number(DIRECTORY_MOVES, 1, 1));
        }
        let kind = match self.path_of(from.0, from.1.as_ref()) {
            with if exchanges => Kind::Exchange { with },
            from => Kind::Rename { from, replaces: target.is_some() },
        };
        self.log_name(kind, moved, to, changes);
        Ok(())
    }

    /// A path of an open file below the disk's root; nothing if it was removed.
    pub(crate) fn name_of(&self, file: &File) -> Option<PathBuf> {
        let inode = file.metadata().ok().filter(|status| status.nlink() > 0)?.ino();
        let opened_as = fs::read_link(handle_path(file)).ok().filter(|path| path.exists());
        let path = opened_as.or_else(|| self.tree.find([inode].into()).ok()?.remove(&inode))?;
        Some(path.strip_prefix(&self.tree.root).ok()?.to_owned())
    }

    /// Whether the only link of a file is the one that a power failure may need. To the node it has
    /// none.
    pub fn is_removed(&self, inode: Inode) -> bool {
        fs::symlink_metadata(self.tree.in_attic(inode)).is_ok()
    }

    fn log_name(&mut self, kind: Kind, file: Inode, name: Name<'_>, changes: Vec<Change>) {
        let path = self.path_of(name.0, name.1.as_ref());
        self.log_updates(vec![Update { kind, file, path, changes }]);
    }
}
