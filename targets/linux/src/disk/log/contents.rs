//! Operations on the contents of files. The handles have to be readable and writable.

use super::super::tree::for_each_block;
use super::{DiskLog, LOG_BYTES_MAX};
use checkers_core::value_path::trace::Loss;
use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::Arc;
use targets_core::persistence::{
    BLOCK_BYTES, Block, Cell, Change, Inode, Kind, SyncScope, Update, Value,
};

/// Mapped files may hold so much data together. Holes do not count.
const MAPPED_BYTES_MAX: u64 = 1 << 30;

/// The simulator does not see writes to a mapping, so it compares the file with this copy.
#[derive(Debug)]
pub(super) struct Mapping {
    file: Arc<File>,
    blocks: BTreeMap<u64, Value>,
}

impl Mapping {
    pub(super) fn follow(&mut self, update: &Update) {
        for change in &update.changes {
            match (&change.cell, &change.new) {
                (Cell::Block(_, index), Value::Block(_)) => {
                    self.blocks.insert(*index, change.new.clone())
                }
                (Cell::Block(_, index), _) => self.blocks.remove(index),
                _ => None,
            };
        }
    }
}

impl DiskLog {
    pub fn write(&mut self, file: &File, offset: u64, data: &[u8]) -> io::Result<()> {
        let status = nix::sys::stat::fstat(file)?;
        let (inode, size) = (status.st_ino, status.st_size.cast_unsigned());
        let end = offset.checked_add(data.len() as u64).filter(|end| i64::try_from(*end).is_ok());
        let (start, end) = (offset - offset % BLOCK_BYTES, end.ok_or(Errno::EINVAL)?);
        self.scan_mapping(inode, start..end)?;
        let old_end = end.next_multiple_of(BLOCK_BYTES).min(size);
        let mut old = vec![0; old_end.saturating_sub(start) as usize];
        file.read_exact_at(&mut old, start)?;
        let path = self.cached_path(file, &status);
        file.write_all_at(data, offset)?;
        self.log_updates(Update::of_write((inode, &path), (size, &old), (offset, data)));
        Ok(())
    }

    pub fn resize(&mut self, file: &File, size: u64) -> io::Result<()> {
        if file.metadata()?.len() == size {
            return file.set_len(size);
        }
        self.zero(file, size..u64::MAX, Kind::Resize(size), || file.set_len(size))
    }

    /// `fallocate`. No space is reserved, so large preallocated logs cost nothing.
    pub fn allocate(&mut self, file: &File, mode: i32, offset: u64, length: u64) -> io::Result<()> {
        let (signed_offset, signed_length) = (offset.cast_signed(), length.cast_signed());
        if signed_offset < 0 || signed_length <= 0 {
            return Err(Errno::EINVAL.into());
        }
        let end = signed_offset.checked_add(signed_length).ok_or(Errno::EFBIG)?.cast_unsigned();
        let keeps_size = mode & libc::FALLOC_FL_KEEP_SIZE != 0;
        match (mode & !libc::FALLOC_FL_KEEP_SIZE, keeps_size) {
            (0, _) => {}
            (libc::FALLOC_FL_PUNCH_HOLE, true) | (libc::FALLOC_FL_ZERO_RANGE, _) => {
                let flags =
                    FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
                let punch = || Ok(fallocate(file, flags, signed_offset, signed_length)?);
                self.zero(file, offset..end, Kind::Punch(offset..end), punch)?;
            }
            _ => return Err(Errno::EOPNOTSUPP.into()),
        }
        if !keeps_size && file.metadata()?.len() < end { self.resize(file, end) } else { Ok(()) }
    }

    /// Performs an operation that clears these bytes, and may change the size.
    fn zero(
        &mut self,
        file: &File,
        bytes: Range<u64>,
        kind: Kind,
        perform: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        let (status, mut changes) = (file.metadata()?, Vec::new());
        let inode = status.ino();
        self.scan_mapping(inode, bytes.clone())?;
        let cleared = bytes.end.min(status.len()).saturating_sub(bytes.start);
        if cleared.min(status.blocks() * 512) > LOG_BYTES_MAX {
            return self.perform_durably(inode, perform);
        }
        for_each_block(file, bytes.clone(), |index, old| {
            let inside = |at: u64| at.saturating_sub(index * BLOCK_BYTES).min(BLOCK_BYTES) as usize;
            let old = Value::of_block(old);
            let mut new = old.whole_block();
            new[inside(bytes.start)..inside(bytes.end)].fill(0);
            changes.push(Change {
                cell: Cell::Block(inode, index),
                old,
                new: Value::of_block(&new),
            });
            Ok(())
        })?;
        perform()?;
        changes.push(Change::of_number(Cell::Size(inode), status.len(), file.metadata()?.len()));
        let path = self.path_of(file, "".as_ref());
        self.log_updates(vec![Update { kind, file: inode, path, changes }]);
        Ok(())
    }

    /// For an operation that is too large to undo.
    fn perform_durably(
        &mut self,
        inode: Inode,
        perform: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        let began = self.begin_sync(&SyncScope::Disk)?;
        self.end_sync(SyncScope::Disk, began);
        self.truncate_recording();
        self.failures.has_reached_limit = true;
        perform()?;
        self.scan_markers(self.now_ns, Loss::Truncated);
        self.mappings
            .remove(&inode)
            .map_or(Ok(()), |mapping| self.watch_mapping(inode, &mapping.file))
    }

    /// From now on, the file may change without a system call.
    pub fn watch_mapping(&mut self, inode: Inode, file: &Arc<File>) -> io::Result<()> {
        if self.mappings.contains_key(&inode) {
            return Ok(());
        }
        let mut blocks = BTreeMap::new();
        for_each_block(file, 0..u64::MAX, |index, bytes| {
            blocks.insert(index, Value::of_block(bytes));
            Ok(())
        })?;
        self.mappings.insert(inode, Mapping { file: Arc::clone(file), blocks });
        self.require_room_for_mappings()
    }

    pub fn mapped_file(&self, inode: Inode) -> Option<Arc<File>> {
        self.mappings.get(&inode).map(|mapping| Arc::clone(&mapping.file))
    }

    /// The node is dead, so its mappings are final.
    pub fn end_mappings(&mut self) -> io::Result<()> {
        self.scan_mappings().map(|()| self.mappings.clear())
    }

    pub(super) fn scan_mappings(&mut self) -> io::Result<()> {
        let inodes = Vec::from_iter(self.mappings.keys().copied());
        inodes.into_iter().try_for_each(|inode| self.scan_mapping(inode, 0..u64::MAX))
    }

    /// Logs what was written to these bytes through a mapping.
    pub(super) fn scan_mapping(&mut self, inode: Inode, bytes: Range<u64>) -> io::Result<()> {
        let Some(Mapping { file, blocks }) = self.mappings.get(&inode) else { return Ok(()) };
        let (mut updates, mut path) = (Vec::new(), None);
        for_each_block(file, bytes, |index, new| {
            let old = blocks.get(&index).unwrap_or(&Value::ZERO);
            if old.bytes() != Block::trim(new) {
                let path = path.get_or_insert_with(|| self.path_of(file, "".as_ref()));
                let written = (index * BLOCK_BYTES, new);
                updates.extend(Update::of_write((inode, path), (u64::MAX, old.bytes()), written));
            }
            Ok(())
        })?;
        self.log_updates(updates);
        self.require_room_for_mappings()
    }

    fn require_room_for_mappings(&self) -> io::Result<()> {
        let blocks: usize = self.mappings.values().map(|mapping| mapping.blocks.len()).sum();
        match blocks as u64 * BLOCK_BYTES > MAPPED_BYTES_MAX {
            true => Err(io::Error::other("its mapped files hold more than the limit of 1 GiB")),
            false => Ok(()),
        }
    }
}
