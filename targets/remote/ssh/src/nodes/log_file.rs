//! Follows a log file that may be rotated, by renaming or by truncation.

use super::command::OUTPUT_BYTES_MAX;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use targets_linux::cluster::LOG_GAP;

/// So many of the last bytes are compared, to notice a file that was truncated and has regrown.
const FINGERPRINT_BYTES: u64 = 1024;

#[derive(Debug)]
pub(super) struct FollowedFile {
    path: PathBuf,
    current: Option<OpenFile>,
    /// A service writes to the renamed file until it reopens its log.
    renamed: Option<OpenFile>,
    text: VecDeque<u8>,
    /// Why lines may be missing.
    gap: Option<Gap>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Gap {
    /// It may have happened more than once between two polls, so a rotation is always a gap.
    #[error("the log was rotated during the run")]
    Rotated,
    #[error("the log is too large; lower the log level")]
    TooLarge,
    #[error("after a reboot, the service started before its log was followed")]
    MissedStart,
    #[error("no log available: {0}")]
    Unreadable(#[from] io::Error),
}

impl Gap {
    /// The lines that stand for it in a log.
    pub(super) fn marker(&self) -> String {
        format!("[tribunal: {self}]\n{LOG_GAP}\n")
    }
}

#[derive(Debug)]
struct OpenFile {
    file: File,
    offset: u64,
    fingerprint: Vec<u8>,
}

impl FollowedFile {
    /// Follows the file from its present end, or from its beginning if it does not exist yet.
    pub(super) fn new(path: PathBuf) -> Self {
        let current = OpenFile::open(&path).and_then(|mut open| {
            open.offset = open.file.metadata()?.len();
            open.fingerprint = open.read_fingerprint()?;
            Ok(open)
        });
        Self { path, current: current.ok(), renamed: None, text: VecDeque::new(), gap: None }
    }

    pub(super) fn note_missed_start(&mut self) {
        self.gap = Some(Gap::MissedStart);
    }

    /// Takes what has been written since the last call.
    pub(super) fn poll(&mut self) {
        if self.current.as_ref().is_some_and(|open| !open.is_at(&self.path)) {
            (self.renamed, self.gap) = (self.current.take(), Some(Gap::Rotated));
        }
        if self.current.is_none() {
            self.current = OpenFile::open(&self.path).ok();
        }
        for open in self.renamed.iter_mut().chain(&mut self.current) {
            if let Err(gap) = open.append_new_bytes(&mut self.text) {
                self.gap = Some(gap);
            }
        }
        if self.text.len() > OUTPUT_BYTES_MAX {
            self.text.drain(..self.text.len() - OUTPUT_BYTES_MAX);
            self.gap = Some(Gap::TooLarge);
        }
    }

    /// The end of the log, after a marker if anything may be missing.
    pub(super) fn read(&mut self) -> String {
        self.poll();
        let unreadable = OpenFile::open(&self.path).err().map(Gap::from);
        let gap = self.gap.as_ref().or(unreadable.as_ref());
        let marker = gap.map(Gap::marker);
        marker.unwrap_or_default() + &String::from_utf8_lossy(self.text.make_contiguous())
    }
}

impl OpenFile {
    fn open(path: &Path) -> io::Result<Self> {
        // Opening a FIFO would block the agent.
        if !fs::metadata(path)?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        Ok(Self { file: File::open(path)?, offset: 0, fingerprint: Vec::new() })
    }

    fn is_at(&self, path: &Path) -> bool {
        let identity =
            |metadata: io::Result<fs::Metadata>| metadata.ok().map(|it| (it.dev(), it.ino()));
        identity(self.file.metadata()) == identity(fs::metadata(path))
    }

    fn read_fingerprint(&self) -> io::Result<Vec<u8>> {
        let length = self.offset.min(FINGERPRINT_BYTES);
        let mut bytes = vec![0; length as usize];
        self.file.read_exact_at(&mut bytes, self.offset - length).map(|()| bytes)
    }

    /// Appends what it can, also if it returns a gap.
    fn append_new_bytes(&mut self, text: &mut VecDeque<u8>) -> Result<(), Gap> {
        let mut result = Ok(());
        if !self.read_fingerprint().is_ok_and(|bytes| bytes == self.fingerprint) {
            (self.offset, result) = (0, Err(Gap::Rotated));
        }
        let earliest = self.file.metadata()?.len().saturating_sub(OUTPUT_BYTES_MAX as u64);
        if earliest > self.offset {
            (self.offset, result) = (earliest, Err(Gap::TooLarge));
        }
        self.file.seek(SeekFrom::Start(self.offset))?;
        self.offset += io::copy(&mut (&self.file).take(OUTPUT_BYTES_MAX as u64), text)?;
        self.fingerprint = self.read_fingerprint()?;
        result
    }
}

#[cfg(test)]
mod tests {
    use super::{FollowedFile, LOG_GAP, OUTPUT_BYTES_MAX};
    use std::fs::{self, File};
    use std::io::Write;
    use std::path::Path;

    fn append(path: &Path, text: &str) {
        File::options()
            .create(true)
            .append(true)
            .open(path)
            .unwrap()
            .write_all(text.as_bytes())
            .unwrap();
    }

    #[test]
    fn a_rotation_is_a_gap_although_the_new_file_outgrows_the_old() {
        const LATER: &str = "a line that is longer than all before it\n";
        for rotation in ["none", "rename", "truncate"] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("log");
            append(&path, "earlier\n");
            let mut log = FollowedFile::new(path.clone());
            append(&path, "panic\n");
            match rotation {
                "rename" => fs::rename(&path, directory.path().join("old")).unwrap(),
                "truncate" => {
                    log.poll();
                    fs::write(&path, "").unwrap();
                }
                _ => {}
            }
            append(&path, LATER);
            let text = log.read();
            assert!(
                text.ends_with(&format!("panic\n{LATER}")) && !text.contains("earlier"),
                "{text}"
            );
            assert_eq!(text.contains(LOG_GAP), rotation != "none", "{text}");
        }
    }

    #[test]
    fn a_missing_or_oversized_log_is_a_gap_and_a_late_one_is_not() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let mut log = FollowedFile::new(path.clone());
        assert!(log.read().contains(LOG_GAP));
        append(&path, "first\n");
        assert_eq!(log.read(), "first\n");
        append(&path, &"x".repeat(OUTPUT_BYTES_MAX));
        assert!(log.read().contains(LOG_GAP));
    }
}
