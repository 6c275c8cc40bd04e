//! What a disk has not made durable yet, and how to take it back.
//!
//! ```text
//!   file      |======= synced =======|--- appended since ---|      cut off when the power fails
//!                   |~~ written since ~~|                          the old bytes are kept until a sync
//!   names     create a, rename b to c, remove d                    undone in reverse
//! ```
//!
//! Every write goes to the file at once, so that nothing is lost with this program, and reading
//! costs nothing. A sync of a file forgets what was kept of its bytes, and makes all names durable:
//! that is how a journalling file system (ext4) behaves, and nothing stricter is asked of programs.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Beyond this the disk writes back by itself, as a kernel short of memory does.
const KEPT_BYTES_MAX: usize = 256 << 20;
const KEPT_FILES_MAX: usize = 256;

/// What of a block survives, survives whole.
pub(super) const BLOCK_BYTES: u64 = 4096;
const SECTOR_BYTES: u64 = 512;

/// The path of an open file or folder, whatever it is called by now.
pub(super) fn path(handle: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", handle.as_raw_fd()))
}

/// A file that was written to since it was last synced.
#[derive(Debug)]
struct Unsynced {
    file: Arc<File>,
    synced_bytes: u64,
    /// Pieces below that, as they were, in order.
    old: Vec<(u64, Vec<u8>)>,
    /// Whether they cover all that was synced.
    is_copied: bool,
}

/// What happened to a name.
#[derive(Debug)]
enum Change {
    Made { folder: Arc<File>, name: OsString, is_folder: bool },
    Removed { folder: Arc<File>, name: OsString, kept: PathBuf },
    Moved { from: (Arc<File>, OsString), to: (Arc<File>, OsString), replaced: Option<PathBuf> },
}

/// The log of one disk.
#[derive(Debug)]
pub(crate) struct Undo {
    /// Removed files are here until their removal is durable.
    attic: PathBuf,
    next_in_attic: u64,
    files: HashMap<u64, Unsynced>,
    kept_bytes: usize,
    changes: Vec<Change>,
}

impl Undo {
    /// A log that keeps removed files in this folder, which must be of the same file system.
    pub(crate) fn new(attic: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&attic)?;
        let (files, changes) = (HashMap::new(), Vec::new());
        Ok(Self { attic, next_in_attic: 0, files, kept_bytes: 0, changes })
    }

    /// To be called before `length` bytes from `offset` on are written or cut off.
    pub(crate) fn before_write(
        &mut self,
        inode: u64,
        file: &Arc<File>,
        offset: u64,
        length: u64,
    ) -> io::Result<()> {
        if !self.files.contains_key(&inode) {
            if self.files.len() >= KEPT_FILES_MAX {
                self.write_back();
            }
            let synced_bytes = file.metadata()?.len();
            let unsynced = Unsynced {
                file: Arc::clone(file),
                synced_bytes,
                old: Vec::new(),
                is_copied: false,
            };
            self.files.insert(inode, unsynced);
        }
        let Some(unsynced) = self.files.get_mut(&inode) else { return Ok(()) };
        // What was appended since needs no copy: it is cut off.
        let end = offset.saturating_add(length).min(unsynced.synced_bytes);
        let Some(wanted) = end.checked_sub(offset).filter(|wanted| *wanted > 0) else {
            return Ok(());
        };
        let wanted = usize::try_from(wanted).unwrap_or(usize::MAX);
        if self.kept_bytes.saturating_add(wanted) > KEPT_BYTES_MAX {
            self.write_back();
            return Ok(());
        }
        let mut old = vec![0; wanted];
        let mut read = 0;
        while read < wanted {
            match file.read_at(&mut old[read..], offset + read as u64)? {
                // It was cut since, and is zero there.
                0 => break,
                more => read += more,
            }
        }
        self.kept_bytes += wanted;
        unsynced.old.push((offset, old));
        Ok(())
    }

    /// To be called for a file that may change anywhere until its next sync.
    pub(crate) fn before_unseen_writes(&mut self, inode: u64, file: &Arc<File>) -> io::Result<()> {
        if !self.files.get(&inode).is_some_and(|unsynced| unsynced.is_copied) {
            self.before_write(inode, file, 0, u64::MAX)?;
            self.files.entry(inode).and_modify(|unsynced| unsynced.is_copied = true);
        }
        Ok(())
    }

    /// A name that was not there before.
    pub(crate) fn made(&mut self, folder: &Arc<File>, name: &OsStr, is_folder: bool) {
        let (folder, name) = (Arc::clone(folder), name.to_owned());
        self.changes.push(Change::Made { folder, name, is_folder });
    }

    /// Removes a file, or an empty folder.
    pub(crate) fn remove(&mut self, folder: &Arc<File>, name: &OsStr) -> io::Result<()> {
        let (place, kept) = (path(folder).join(name), self.place_in_attic());
        if fs::symlink_metadata(&place)?.is_dir() && fs::read_dir(&place)?.next().is_some() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        fs::rename(place, &kept)?;
        let (folder, name) = (Arc::clone(folder), name.to_owned());
        self.changes.push(Change::Removed { folder, name, kept });
        Ok(())
    }

    /// Gives a file or folder another name; what had it before is gone.
    pub(crate) fn rename(
        &mut self,
        from: (&Arc<File>, &OsStr),
        to: (&Arc<File>, &OsStr),
    ) -> io::Result<()> {
        let [old, new] = [from, to].map(|(folder, name)| path(folder).join(name));
        let mut replaced = None;
        if fs::symlink_metadata(&new).is_ok_and(|metadata| !metadata.is_dir()) {
            let kept = self.place_in_attic();
            fs::hard_link(&new, &kept)?;
            replaced = Some(kept);
        }
        if let Err(error) = fs::rename(&old, &new) {
            if let Some(kept) = replaced {
                let _ = fs::remove_file(kept);
            }
            return Err(error);
        }
        // File systems write the bytes of a file that replaces another before its name.
        if replaced.is_some()
            && let Ok(metadata) = fs::symlink_metadata(&new)
        {
            self.forget_bytes(metadata.ino());
        }
        let [from, to] = [from, to].map(|(folder, name)| (Arc::clone(folder), name.to_owned()));
        self.changes.push(Change::Moved { from, to, replaced });
        Ok(())
    }

    /// The file is durable, and with it every name.
    pub(crate) fn synced(&mut self, inode: u64) {
        self.forget_bytes(inode);
        self.names_synced();
    }

    /// All names are durable.
    pub(crate) fn names_synced(&mut self) {
        for change in self.changes.drain(..) {
            if let Change::Removed { kept, .. } | Change::Moved { replaced: Some(kept), .. } =
                change
            {
                // What stays although it should go is swept away with the attic.
                let _ = fs::remove_file(&kept).or_else(|_| fs::remove_dir(&kept));
            }
        }
    }

    /// Everything is durable.
    pub(crate) fn write_back(&mut self) {
        self.files.clear();
        self.kept_bytes = 0;
        self.names_synced();
    }

    /// Everything is durable, and nobody uses the disk any more.
    pub(crate) fn close(&mut self) {
        self.write_back();
        // Whoever looks at the run's folder afterwards has no use for it.
        let _ = fs::remove_dir_all(&self.attic);
    }

    /// The power fails: everything that is not durable is gone. With a seed, parts of it are not:
    /// blocks that were overwritten, and the beginning of what was appended.
    pub(crate) fn lose(&mut self, torn: Option<u64>) -> io::Result<()> {
        self.kept_bytes = 0;
        let bytes = self
            .files
            .drain()
            .map(|(inode, unsynced)| unsynced.lose(torn.map(|seed| mixed(seed ^ inode))));
        let lost: Vec<io::Result<()>> = bytes.collect();
        let names: Vec<io::Result<()>> = self.changes.drain(..).rev().map(Change::undo).collect();
        lost.into_iter().chain(names).collect()
    }

    fn forget_bytes(&mut self, inode: u64) {
        if let Some(unsynced) = self.files.remove(&inode) {
            self.kept_bytes -= unsynced.old.iter().map(|(_, old)| old.len()).sum::<usize>();
        }
    }

    fn place_in_attic(&mut self) -> PathBuf {
        self.next_in_attic += 1;
        self.attic.join(self.next_in_attic.to_string())
    }
}

impl Unsynced {
    fn lose(self, torn: Option<u64>) -> io::Result<()> {
        let Self { file, synced_bytes, old, .. } = self;
        let survives =
            |offset: u64| torn.is_some_and(|seed| mixed(seed ^ (offset / BLOCK_BYTES)) & 1 == 0);
        // The oldest copy is written last, and stays.
        for (start, bytes) in old.iter().rev() {
            let mut at = 0;
            while at < bytes.len() {
                let offset = start + at as u64;
                let to_block = usize::try_from(BLOCK_BYTES - offset % BLOCK_BYTES).unwrap_or(1);
                let end = bytes.len().min(at + to_block);
                if !survives(offset) {
                    file.write_all_at(&bytes[at..end], offset)?;
                }
                at = end;
            }
        }
        let appended = file.metadata()?.len().saturating_sub(synced_bytes);
        let kept = torn.map_or(0, |seed| mixed(seed) % (appended / SECTOR_BYTES + 1));
        file.set_len(synced_bytes + kept * SECTOR_BYTES)
    }
}

impl Change {
    fn undo(self) -> io::Result<()> {
        let place = |folder: &File, name: &Path| path(folder).join(name);
        match self {
            Self::Made { folder, name, is_folder: true } => {
                fs::remove_dir(place(&folder, name.as_ref()))
            }
            Self::Made { folder, name, .. } => fs::remove_file(place(&folder, name.as_ref())),
            Self::Removed { folder, name, kept } => fs::rename(kept, place(&folder, name.as_ref())),
            Self::Moved { from, to, replaced } => {
                let new = place(&to.0, to.1.as_ref());
                fs::rename(&new, place(&from.0, from.1.as_ref()))?;
                replaced.map_or(Ok(()), |kept| fs::rename(kept, new))
            }
        }
    }
}

/// Spreads the bits of a number (the finisher of SplitMix64).
pub(super) fn mixed(number: u64) -> u64 {
    let number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}
