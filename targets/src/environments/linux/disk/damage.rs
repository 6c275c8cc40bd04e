//! Bit flips and truncation in the files of a node that does not run.

use crate::events::{FileDamage, mask_path, path_matches};
use crate::seed::Stream;
use nix::libc;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Larger files are left alone, since a copy is kept.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// So many entries of a node's directories are looked at.
const ENTRIES_MAX: usize = 20_000;

/// A damaged file, and what it was before.
pub(crate) struct Damaged {
    /// Its path below the data directory, without secrets.
    pub(crate) name: String,
    pub(crate) offset: u64,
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
    pub(crate) fn apply(
        data: &Path,
        damage: FileDamage,
        pattern: &str,
        stream: &mut Stream,
    ) -> io::Result<Option<Self>> {
        let mut kinds: Vec<Vec<String>> = files_by_kind(data, pattern).into_values().collect();
        stream.shuffle(&mut kinds);
        for names in &kinds {
            let Some(name) = stream.pick(names) else { continue };
            let mut options = OpenOptions::new();
            options.read(true).write(true).custom_flags(libc::O_NOFOLLOW);
            let Ok(file) = options.open(data.join(name)) else { continue };
            let original = contents(&file)?;
            // Logs are often allocated ahead, and nobody reads their zeros.
            let Some(last) = original.iter().rposition(|byte| *byte != 0) else { continue };
            let offset = stream.below(last as u64 + 1);
            match damage {
                FileDamage::FlipBit => {
                    file.write_all_at(&[original[offset as usize] ^ 1 << stream.below(8)], offset)?;
                }
                FileDamage::Truncate => file.set_len(offset)?,
            }
            let checksum = crc32fast::hash(&contents(&file)?);
            let name = crate::secrets::mask(name).into_owned();
            return Ok(Some(Self { name, offset, file, original, checksum }));
        }
        Ok(None)
    }

    /// Puts the original back. Over a file that the node has changed, that would be new damage.
    pub(crate) fn restore(self) -> io::Result<()> {
        match crc32fast::hash(&contents(&self.file)?) == self.checksum {
            true => self.file.write_all_at(&self.original, 0),
            false => Ok(()),
        }
    }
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
    use crate::seed::Seed;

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
        let mut apply = |damage| Damaged::apply(&data, damage, "", &mut stream).unwrap();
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
