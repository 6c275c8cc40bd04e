//! File operations as atomic updates. An update has the old and the new value of all that it
//! changes, so a log can be undone and redone in place, however large the files are.

use crate::events::FileOperation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::{Arc, OnceLock};

pub const BLOCK_BYTES: u64 = 4096;
pub(super) const SECTOR_BYTES: u64 = 512;

/// ext4 allocates the first write to an empty file at once, unless a write-back interrupts the
/// call. The model assumes that none does for a write of this size.
const HEADER_BYTES_MAX: u64 = 4 * BLOCK_BYTES;

/// No file has the number 0.
pub type Inode = u64;

/// The number of an update. A sync covers only those below the mark at which it began.
pub type Mark = u64;

/// The same in every process of one build.
pub(super) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A part of a file system that has one value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Cell {
    Size(Inode),
    /// Whatever lies beyond the size is zero.
    Block(Inode, u64),
    /// The inode of a name in a directory, or 0.
    Entry(Inode, OsString),
    /// 1 if the inode has a name, or 0.
    Linked(Inode),
}

impl Cell {
    pub fn inode(&self) -> Inode {
        let (Self::Size(it) | Self::Block(it, _) | Self::Entry(it, _) | Self::Linked(it)) = self;
        *it
    }
}

/// The contents of a block without its trailing zeros.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Block {
    bytes: Box<[u8]>,
    #[serde(skip)]
    digest: OnceLock<u64>,
}

impl Block {
    pub fn trim(mut bytes: &[u8]) -> &[u8] {
        while let Some(rest) = bytes.strip_suffix(&[0; 64]) {
            bytes = rest;
        }
        &bytes[..bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)]
    }
}

impl PartialEq for Block {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Block {}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// 0 also stands for a block of zeros.
    Number(u64),
    Block(Arc<Block>),
}

impl Value {
    pub const ZERO: Self = Self::Number(0);

    pub fn of_block(bytes: &[u8]) -> Self {
        match Block::trim(bytes) {
            [] => Self::ZERO,
            bytes => Self::Block(Arc::new(Block { bytes: bytes.into(), ..Block::default() })),
        }
    }

    /// The number, or the digest of the block.
    pub fn number(&self) -> u64 {
        match self {
            Self::Number(number) => *number,
            Self::Block(block) => *block.digest.get_or_init(|| hash(&block.bytes)),
        }
    }

    pub fn bytes(&self) -> &[u8] {
        if let Self::Block(block) = self { &block.bytes } else { &[] }
    }

    pub fn whole_block(&self) -> [u8; BLOCK_BYTES as usize] {
        let mut block = [0; BLOCK_BYTES as usize];
        block[..self.bytes().len()].copy_from_slice(self.bytes());
        block
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub cell: Cell,
    pub old: Value,
    pub new: Value,
}

impl Change {
    pub fn of_number(cell: Cell, old: u64, new: u64) -> Self {
        Self { cell, old: Value::Number(old), new: Value::Number(new) }
    }

    pub(super) fn reversed(&self) -> Self {
        Self { cell: self.cell.clone(), old: self.new.clone(), new: self.old.clone() }
    }

    /// The net effect of successive changes, in the order of their cells.
    pub(super) fn compose(changes: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut cells = BTreeMap::new();
        for Self { cell, old, new } in changes {
            cells.entry(cell).or_insert((old, Value::ZERO)).1 = new;
        }
        let net = cells.into_iter().map(|(cell, (old, new))| Self { cell, old, new });
        net.filter(|change| change.old != change.new).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// These bytes of one block are written.
    Write(Range<u64>),
    /// The writes right before it make the file longer.
    Grow(Range<u64>),
    Resize(u64),
    Punch(Range<u64>),
    Create,
    Remove,
    Rename {
        from: Arc<str>,
        replaces: bool,
    },
    Exchange {
        with: Arc<str>,
    },
}

/// What reaches the disk as a whole, unless the model tears blocks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Update {
    pub kind: Kind,
    pub file: Inode,
    /// Below the data directory.
    pub path: Arc<str>,
    pub changes: Vec<Change>,
}

impl Update {
    /// The updates of a write to a file of this size. `old` is what the file holds from the start
    /// of the first block that is written.
    pub fn of_write(
        (file, path): (Inode, &Arc<str>),
        (mut size, old): (u64, &[u8]),
        (mut offset, mut data): (u64, &[u8]),
    ) -> Vec<Self> {
        let (mut updates, mut old_blocks) = (Vec::new(), old.chunks(BLOCK_BYTES as usize));
        let mut add = |kind, change| {
            updates.push(Self { kind, file, path: Arc::clone(path), changes: vec![change] });
        };
        let is_header = size == 0 && offset + data.len() as u64 <= HEADER_BYTES_MAX;
        while !data.is_empty() {
            let old = Value::of_block(old_blocks.next().unwrap_or_default());
            let (mut block, start) = (old.whole_block(), (offset % BLOCK_BYTES) as usize);
            let (part, rest) = data.split_at(data.len().min(block.len() - start));
            block[start..start + part.len()].copy_from_slice(part);
            let (cell, end) = (Cell::Block(file, offset / BLOCK_BYTES), offset + part.len() as u64);
            add(Kind::Write(offset..end), Change { cell, old, new: Value::of_block(&block) });
            if end > size && (rest.is_empty() || !is_header) {
                add(Kind::Grow(size..end), Change::of_number(Cell::Size(file), size, end));
                size = end;
            }
            (offset, data) = (end, rest);
        }
        updates
    }

    /// Whether ext4 journals it when it is made. Growth waits for the write-back of its data.
    pub(super) fn is_journaled(&self) -> bool {
        !matches!(self.kind, Kind::Write(_) | Kind::Grow(_))
    }

    /// The inode that gets its first name, or loses its last one.
    pub(super) fn inode_that_becomes(&self, is_linked: bool) -> Option<Inode> {
        self.changes.iter().find_map(|Change { cell, old, new }| match cell {
            Cell::Linked(inode) if old != new && (*old == Value::ZERO) == is_linked => Some(*inode),
            _ => None,
        })
    }

    /// About the memory that it takes, with its indexes.
    pub(super) fn weight(&self) -> u64 {
        let of_change = |it: &Change| 256 + (it.old.bytes().len() + it.new.bytes().len()) as u64;
        256 + self.changes.iter().map(of_change).sum::<u64>()
    }
}

/// What a power failure does to an update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    Lost,
    Kept,
    /// Only these bytes of its block survive. Growth ends where they do.
    Torn(Range<u64>),
}

impl fmt::Display for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match &self.kind {
            Kind::Write(range) => write!(f, "write {path}, bytes {range:?}"),
            Kind::Grow(Range { start, end }) => {
                write!(f, "grow {path} from {start} to {end} bytes")
            }
            Kind::Resize(size) => write!(f, "resize {path} to {size} bytes"),
            Kind::Punch(range) => write!(f, "zero {path}, bytes {range:?}"),
            Kind::Create => write!(f, "create {path}"),
            Kind::Remove => write!(f, "remove {path}"),
            Kind::Rename { from, .. } => write!(f, "rename {from} to {path}"),
            Kind::Exchange { with } => write!(f, "exchange {with} and {path}"),
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SyncScope {
    /// These bytes of a file, or the entries of a directory.
    Inode {
        inode: Inode,
        bytes: Range<u64>,
        path: Arc<str>,
    },
    Disk,
}

/// One system call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Operation {
    Updates(Vec<Arc<Update>>),
    /// The end of a sync.
    Sync {
        scope: SyncScope,
        began: Mark,
        has_failed: bool,
    },
}

impl Operation {
    pub(crate) fn updates(&self) -> &[Arc<Update>] {
        if let Self::Updates(updates) = self { updates } else { &[] }
    }

    /// What a scenario can wait for, with its path.
    pub(super) fn event(&self) -> Option<(FileOperation, &Arc<str>)> {
        if let Self::Sync { scope: SyncScope::Inode { path, .. }, .. } = self {
            return Some((FileOperation::Fsync, path));
        }
        let first = self.updates().first()?;
        let operation = match first.kind {
            Kind::Write(_) | Kind::Grow(_) => FileOperation::Write,
            Kind::Resize(_) => FileOperation::Truncate,
            Kind::Remove => FileOperation::Unlink,
            Kind::Rename { .. } | Kind::Exchange { .. } => FileOperation::Rename,
            Kind::Create | Kind::Punch(_) => return None,
        };
        Some((operation, &first.path))
    }
}
