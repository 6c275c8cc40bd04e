//! Damage to the files of a node that does not run.

use super::log::DiskLog;
use nix::libc;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use targets_core::events::{FileDamage, mask_path, path_matches};
use targets_core::persistence::{BLOCK_BYTES, Block, Cell};
use targets_core::seed::Stream;

/// Larger files are left alone, since a copy is kept.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// So many entries of a node's directories are looked at.
const ENTRIES_MAX: usize = 20_000;

/// A misdirected write comes from the beginning of one of so many files.
const SOURCES_MAX: usize = 8;
const SOURCE_BYTES_MAX: u64 = 4 << 20;

/// A damaged file, and what it was before.
pub struct Damaged {
    /// Its path below the data directory, without secrets.
    pub name: String,
    pub offset: u64,
    file: File,
    original: Vec<u8>,
    checksum: u32,
}

impl std::fmt::Debug for Damaged {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Damaged({}, {})", self.name, self.offset)
    }
}

impl Damaged {
    /// Every kind of file is equally likely, however many there are of it.
    pub fn apply(
        log: &DiskLog,
        damage: FileDamage,
        pattern: &str,
        stream: &mut Stream,
    ) -> io::Result<Option<Self>> {
        let data = &log.data;
        let mut kinds: Vec<Vec<String>> = files_by_kind(data, pattern).into_values().collect();
        if damage == FileDamage::LostWrite {
            let was_written = |inode| log.recent_writes.iter().any(|write| write.file == inode);
            let is_recent =
                |name: &String| data.join(name).metadata().is_ok_and(|it| was_written(it.ino()));
            kinds.iter_mut().for_each(|names| names.retain(is_recent));
        }
        stream.shuffle(&mut kinds);
        for names in &kinds {
            let Some(name) = stream.pick(names) else { continue };
            let mut options = OpenOptions::new();
            options.read(true).write(true).custom_flags(libc::O_NOFOLLOW);
            let Ok(file) = options.open(data.join(name)) else { continue };
            let original = contents(&file)?;
            // Logs are often allocated ahead, and nobody reads their zeros.
            let Some(last) = original.iter().rposition(|byte| *byte != 0) else { continue };
            let mut offset = stream.below(last as u64 + 1);
            match damage {
                FileDamage::FlipBit => {
                    file.write_all_at(&[original[offset as usize] ^ 1 << stream.below(8)], offset)?;
                }
                FileDamage::Truncate => file.set_len(offset)?,
                FileDamage::LostWrite | FileDamage::MisdirectedWrite => {
                    let mut chunks = match damage {
                        FileDamage::LostWrite => old_blocks(log, file.metadata()?.ino()),
                        _ => foreign_chunks(data, (offset, last as u64), stream)?,
                    };
                    chunks.retain_mut(|(start, chunk)| {
                        let rest = original.get(*start as usize..).unwrap_or_default();
                        chunk.truncate(rest.len());
                        !rest.starts_with(chunk)
                    });
                    let Some((start, chunk)) = stream.pick(&chunks) else { continue };
                    file.write_all_at(chunk, *start)?;
                    offset = *start;
                }
                _ => return Err(io::ErrorKind::Unsupported.into()),
            }
            let checksum = crc32fast::hash(&contents(&file)?);
            let name = targets_core::secrets::mask(name).into_owned();
            return Ok(Some(Self { name, offset, file, original, checksum }));
        }
        Ok(None)
    }

    /// Puts the original back. Over a file that the node has changed, that would be new damage.
    pub fn restore(self) -> io::Result<()> {
        match crc32fast::hash(&contents(&self.file)?) == self.checksum {
            true => self.file.write_all_at(&self.original, 0),
            false => Ok(()),
        }
    }
}

/// The blocks of a file as they were before its recent writes, with their offsets.
fn old_blocks(log: &DiskLog, inode: u64) -> Vec<(u64, Vec<u8>)> {
    let changes = log.recent_writes.iter().flat_map(|write| &write.changes);
    let blocks = changes.filter_map(|change| match change.cell {
        Cell::Block(file, index) if file == inode => {
            Some((index * BLOCK_BYTES, change.old.whole_block().into()))
        }
        _ => None,
    });
    blocks.collect()
}

/// Chunks of the node's files to put at `offset`. They are aligned, so that a record or a page
/// with a valid checksum can land in the place of another. `last` is the target's last used byte.
fn foreign_chunks(
    data: &Path,
    (offset, last): (u64, u64),
    stream: &mut Stream,
) -> io::Result<Vec<(u64, Vec<u8>)>> {
    let length = if last >= BLOCK_BYTES { BLOCK_BYTES } else { 512 };
    let mut kinds = Vec::from_iter(files_by_kind(data, "").into_values());
    stream.shuffle(&mut kinds);
    let mut chunks = Vec::new();
    for names in kinds.iter().cycle().take(SOURCES_MAX) {
        let Some(name) = stream.pick(names) else { continue };
        let mut source = Vec::new();
        File::open(data.join(name))?.take(SOURCE_BYTES_MAX).read_to_end(&mut source)?;
        let used =
            Vec::from_iter(source.chunks(length as usize).filter(|it| !Block::trim(it).is_empty()));
        chunks.extend(stream.pick(&used).map(|chunk| (offset - offset % length, chunk.to_vec())));
    }
    Ok(chunks)
}

fn contents(file: &File) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; file.metadata()?.len().min(FILE_BYTES_MAX) as usize];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// The matching files by their masked path. Links are left out, since they may lead anywhere.
fn files_by_kind(data: &Path, pattern: &str) -> BTreeMap<String, Vec<String>> {
    let mut kinds = BTreeMap::<String, Vec<String>>::new();
    let is_directory = fs::symlink_metadata(data).is_ok_and(|metadata| metadata.is_dir());
    let (mut directories, mut left) =
        (Vec::from_iter(is_directory.then(PathBuf::new)), ENTRIES_MAX);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(data.join(&directory)).into_iter().flatten().flatten().take(left)
        {
            left -= 1;
            let (path, Ok(metadata)) = (directory.join(entry.file_name()), entry.metadata()) else {
                continue;
            };
            let fits = metadata.is_file()
                && metadata.nlink() == 1
                && (1..=FILE_BYTES_MAX).contains(&metadata.len());
            match path.to_str() {
                _ if metadata.is_dir() => directories.push(path),
                Some(name) if fits && path_matches(pattern, name) => {
                    kinds.entry(mask_path(name)).or_default().push(name.to_owned());
                }
                _ => {}
            }
        }
    }
    kinds
}

#[cfg(test)]
mod tests {
    use super::{Damaged, FileDamage, fs};
    use targets_core::seed::Seed;

    #[test]
    fn damage_stays_inside_the_data_and_is_restored_only_if_the_file_is_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let [data, outside, log] =
            ["data", "other", "data/1.log"].map(|it| directory.path().join(it));
        fs::create_dir(&data).unwrap();
        fs::write(&outside, "precious").unwrap();
        std::os::unix::fs::symlink(&outside, data.join("soft")).unwrap();
        std::os::unix::fs::symlink(directory.path(), data.join("up")).unwrap();
        fs::hard_link(&outside, data.join("hard")).unwrap();
        let mut stream = Seed(1).stream("test");
        let disk = super::DiskLog::new(&data, data.clone(), data.with_extension("undo")).unwrap();
        let mut apply = |damage| Damaged::apply(&disk, damage, "", &mut stream).unwrap();
        assert!(apply(FileDamage::FlipBit).is_none());

        fs::write(&log, "abc\0\0\0\0").unwrap();
        for damage in [FileDamage::FlipBit, FileDamage::Truncate] {
            let damaged = apply(damage).unwrap();
            assert!(damaged.offset < 3 && fs::read(&log).unwrap() != b"abc\0\0\0\0");
            damaged.restore().unwrap();
            assert_eq!(fs::read(&log).unwrap(), b"abc\0\0\0\0");
        }
        let damaged = apply(FileDamage::Truncate).unwrap();
        fs::write(&log, "repaired").unwrap();
        damaged.restore().unwrap();
        assert_eq!(fs::read(&log).unwrap(), b"repaired");
    }
}
