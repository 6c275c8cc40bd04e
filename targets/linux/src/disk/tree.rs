//! The real files below a disk. Links are never followed, since they may lead anywhere.

use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, AtFlags};
use nix::unistd::{Whence, linkat, lseek};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::io;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use targets_core::persistence::{BLOCK_BYTES, Block, Cell, Change, Inode};

const READ_BYTES_MAX: u64 = 64 * BLOCK_BYTES;

/// The path of an open file or directory, whatever it is called by now.
pub fn handle_path(handle: &impl AsFd) -> PathBuf {
    format!("/proc/self/fd/{}", handle.as_fd().as_raw_fd()).into()
}

/// A handle that stands for a file or directory and opens nothing.
pub(super) fn open_handle(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_PATH | libc::O_NOFOLLOW).open(path)
}

#[derive(Debug)]
pub(super) struct Tree {
    pub(super) root: PathBuf,
    /// Holds files without a name, under their inode numbers, while a state may need them.
    attic: PathBuf,
    /// The disk space of each file in the attic that counts towards the limit, and their sum.
    sizes: BTreeMap<Inode, u64>,
    attic_bytes: u64,
}

impl Tree {
    pub(super) fn new(root: &Path, attic: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&attic)?;
        Ok(Self { root: root.to_owned(), attic, sizes: BTreeMap::new(), attic_bytes: 0 })
    }

    pub(super) fn is_in_attic(&self, path: &Path) -> bool {
        path.starts_with(&self.attic)
    }

    pub(super) fn attic_bytes(&self) -> u64 {
        self.attic_bytes
    }

    /// What is in the attic now belongs to a finished recording, which had its own limit.
    pub(super) fn exempt_attic(&mut self) {
        (self.sizes, self.attic_bytes) = Default::default();
    }

    /// Removes a name. If it is the last one, the file goes to the attic.
    pub(super) fn unlink(&mut self, path: &Path) -> io::Result<()> {
        let status = fs::symlink_metadata(path)?;
        if !status.is_dir() && status.nlink() > 1 {
            return fs::remove_file(path);
        }
        fs::rename(path, self.in_attic(status.ino()))?;
        self.attic_bytes += status.blocks() * 512;
        self.sizes.insert(status.ino(), status.blocks() * 512);
        Ok(())
    }

    pub(super) fn discard(&mut self, inode: Inode) {
        self.attic_bytes -= self.sizes.remove(&inode).unwrap_or(0);
        // What stays is removed with the attic.
        let path = self.in_attic(inode);
        let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
    }

    pub(super) fn empty_attic(&mut self) {
        Vec::from_iter(self.sizes.keys().copied()).into_iter().for_each(|it| self.discard(it));
        self.attic_bytes = 0;
    }

    pub(super) fn remove_attic(&self) {
        let _ = fs::remove_dir_all(&self.attic);
    }

    pub(super) fn in_attic(&self, inode: Inode) -> PathBuf {
        self.attic.join(inode.to_string())
    }

    /// Gives cells their new values while the node is dead. Modification times stay as they are,
    /// so that no real time enters a simulation.
    pub(super) fn apply(&mut self, changes: &[Change]) -> io::Result<()> {
        let mut by_inode = BTreeMap::<Inode, Vec<&Change>>::new();
        for change in changes.iter().filter(|it| !matches!(it.cell, Cell::Linked(_))) {
            by_inode.entry(change.cell.inode()).or_default().push(change);
        }
        let mut directories = Vec::new();
        // A file that never had a name is not found, and does not matter.
        for (inode, path) in self.find(by_inode.keys().copied().collect())? {
            let changes = &by_inode[&inode];
            let is_directory = matches!(changes[0].cell, Cell::Entry(..));
            let mut options = File::options();
            let file = options
                .read(true)
                .write(!is_directory)
                .custom_flags(libc::O_NOFOLLOW)
                .open(path)?;
            let modified = file.metadata()?.modified()?;
            match is_directory {
                true => directories.push((file, modified, changes)),
                false => set_contents(&file, changes).and_then(|()| file.set_modified(modified))?,
            }
        }
        let mut entries = Vec::new();
        for (directory, _, changes) in &directories {
            for change in *changes {
                let Cell::Entry(_, name) = &change.cell else { continue };
                entries.push((
                    handle_path(directory).join(name),
                    change.old.number(),
                    change.new.number(),
                ));
            }
        }
        entries.iter().filter(|it| it.1 != 0).try_for_each(|(path, ..)| self.unlink(path))?;
        entries
            .iter()
            .filter(|it| it.2 != 0)
            .try_for_each(|(path, _, new)| self.link(*new, path))?;
        directories
            .iter()
            .try_for_each(|(directory, modified, _)| directory.set_modified(*modified))
    }

    fn link(&self, inode: Inode, path: &Path) -> io::Result<()> {
        match fs::rename(self.in_attic(inode), path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let (_, other) = self.find([inode].into())?.pop_first().ok_or(error)?;
                Ok(linkat(AT_FDCWD, &other, AT_FDCWD, path, AtFlags::empty())?)
            }
            result => result,
        }
    }

    pub(super) fn find(&self, mut wanted: BTreeSet<Inode>) -> io::Result<BTreeMap<Inode, PathBuf>> {
        // The attic may be large, and is searched last, for the files in its directories.
        let mut paths = vec![self.attic.clone(), self.root.clone()];
        paths.extend(wanted.iter().map(|inode| self.in_attic(*inode)));
        let mut found = BTreeMap::new();
        while let Some(path) = paths.pop().filter(|_| !wanted.is_empty()) {
            let Ok(status) = fs::symlink_metadata(&path) else { continue };
            if status.is_dir() {
                let entries = fs::read_dir(&path)?.flatten().map(|entry| entry.path());
                paths.extend(entries.filter(|path| *path != self.attic));
            }
            if wanted.remove(&status.ino()) {
                found.insert(status.ino(), path);
            }
        }
        Ok(found)
    }
}

/// `changes` are sorted, so the size comes first.
fn set_contents(file: &File, changes: &[&Change]) -> io::Result<()> {
    if let Cell::Size(_) = changes[0].cell {
        file.set_len(changes[0].new.number())?;
    }
    let size = file.metadata()?.len();
    for change in changes {
        let Cell::Block(_, index) = change.cell else { continue };
        let length = size.saturating_sub(index * BLOCK_BYTES).min(BLOCK_BYTES) as usize;
        file.write_all_at(&change.new.whole_block()[..length], index * BLOCK_BYTES)?;
    }
    Ok(())
}

/// Visits the blocks that hold these bytes, except holes. It moves the handle's position.
pub(super) fn for_each_block(
    file: &File,
    bytes: Range<u64>,
    mut visit: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let size = file.metadata()?.len();
    let (mut offset, mut buffer) = (bytes.start, Vec::new());
    while offset < bytes.end.min(size) {
        let data = match lseek(file, offset.cast_signed(), Whence::SeekData) {
            Err(Errno::ENXIO) => break,
            data => data?,
        };
        let hole = lseek(file, data, Whence::SeekHole)?.cast_unsigned();
        let end = hole.min(bytes.end).next_multiple_of(BLOCK_BYTES).min(size);
        offset = data.cast_unsigned() / BLOCK_BYTES * BLOCK_BYTES;
        while offset < end {
            buffer.resize((end - offset).min(READ_BYTES_MAX) as usize, 0);
            file.read_exact_at(&mut buffer, offset)?;
            let mut blocks = (offset / BLOCK_BYTES..).zip(buffer.chunks(BLOCK_BYTES as usize));
            blocks.try_for_each(|(index, block)| visit(index, block))?;
            offset += buffer.len() as u64;
        }
    }
    Ok(())
}

/// Copies directories, regular files with their holes, and links that only lead downwards. If the
/// files take more than `bytes_max`, nothing is copied.
pub fn copy_directory(from: &Path, to: &Path, bytes_max: u64) -> io::Result<()> {
    let (mut unlisted, mut listed) = (vec![(from.to_owned(), to.to_owned())], Vec::new());
    while let Some((from, to)) = unlisted.pop() {
        let status = fs::symlink_metadata(&from)?;
        for entry in status.is_dir().then(|| fs::read_dir(&from)).transpose()?.into_iter().flatten()
        {
            unlisted.push(entry.map(|entry| (entry.path(), to.join(entry.file_name())))?);
        }
        listed.push((from, to, status));
    }
    if listed.iter().map(|it| it.2.blocks() * 512).sum::<u64>() > bytes_max {
        return Err(Errno::EFBIG.into());
    }
    for (from, to, status) in listed {
        if status.is_dir() {
            fs::create_dir_all(&to)?;
            fs::set_permissions(&to, Permissions::from_mode(status.mode() & 0o777 | 0o700))?;
        } else if status.is_file() {
            let copy = File::create(&to)?;
            copy.set_len(status.len())?;
            for_each_block(&File::open(from)?, 0..u64::MAX, |index, block| {
                copy.write_all_at(Block::trim(block), index * BLOCK_BYTES)
            })?;
            copy.set_permissions(Permissions::from_mode(status.mode() & 0o777))?;
        } else if let Ok(target) = fs::read_link(from)
            && target.iter().all(|part| part != "/" && part != "..")
        {
            std::os::unix::fs::symlink(target, to)?;
        }
    }
    Ok(())
}
