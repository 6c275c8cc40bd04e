//! Log files of nodes and client programs: masked before they are written, and bounded.
//!
//! A log stops growing at [`LOG_BYTES_MAX`], over all starts of its node, and a line says so. The
//! node can go on printing, so that a full pipe never blocks it. Of that output only the end is
//! kept, when the stream closes, and a [`LogWatch`](super::LogWatch) sees all of it.

use super::log_watch::Watchers;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use targets_core::secrets::{self, MaskingWriter};
use targets_core::threads;

/// The size at which a log is full.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// So much of the end of each stream is added to a full log, until it has the second size.
const TAIL_BYTES: usize = 64 << 10;
const WITH_TAILS_BYTES_MAX: u64 = 20 << 20;

pub use targets_core::program_output::LOG_GAP;

/// How long the last output of a dead process may take to reach its log.
const DRAINED_WITHIN: Duration = Duration::from_secs(1);

/// Appends to a log, as one of possibly several writers. It never fails: a log that cannot be
/// written, on a full disk, must not stop the node.
#[derive(Debug)]
struct LogFile {
    file: Option<File>,
    /// The end of what did not fit.
    tail: Vec<u8>,
    adds_stamps: bool,
    is_in_line: bool,
}

/// One stream of output. Watchers get it as it is, because checks depend on them, and its log gets
/// it masked.
#[derive(Debug)]
pub struct LogStream {
    log: MaskingWriter<LogFile>,
    watchers: Watchers,
    includes_stamps: bool,
    is_in_line: bool,
}

impl Write for LogStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.log.write_all(bytes)?;
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let begins_line = !std::mem::replace(&mut self.is_in_line, !part.ends_with(b"\n"));
            let has_stamp = begins_line && self.includes_stamps;
            self.watchers.push(if has_stamp { without_stamp(part) } else { part });
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Whether the lines of a log begin with their time. Watchers never see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stamps {
    None,
    /// The time of writing is added.
    Added,
    /// The stream has them.
    Included,
}

impl LogFile {
    /// A full store affects the nodes too, since it holds their data.
    fn append_or_note(&mut self, bytes: &[u8]) {
        if let Err(error) = self.append(bytes) {
            targets_core::shortage::note(&error, "writing a log");
        }
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Some(file) = &mut self.file else { return Ok(()) };
        // A line that arrives in pieces is masked when the run ends.
        let lines = str::from_utf8(bytes).ok().filter(|text| text.ends_with('\n'));
        let masked = lines.map(secrets::mask_credentials);
        let bytes = masked.as_deref().map_or(bytes, str::as_bytes);
        let room = LOG_BYTES_MAX.saturating_sub(file.metadata()?.len());
        let room = usize::try_from(room).unwrap_or(usize::MAX);
        if room > bytes.len() {
            return file.write_all(bytes);
        }
        self.tail.extend_from_slice(&bytes[room..]);
        if self.tail.len() > 2 * TAIL_BYTES {
            self.tail.drain(..self.tail.len() - TAIL_BYTES);
        }
        if room > 0 {
            file.write_all(&[&bytes[..room], b"\n", LOG_GAP.as_bytes(), b"\n"].concat())?;
        }
        Ok(())
    }
}

impl Write for LogFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.adds_stamps {
            self.append_or_note(bytes);
            return Ok(bytes.len());
        }
        let now = stamp();
        let mut stamped = Vec::with_capacity(bytes.len());
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let begins_line = !std::mem::replace(&mut self.is_in_line, !part.ends_with(b"\n"));
            if begins_line {
                stamped.extend(now.bytes());
            }
            stamped.extend(part);
        }
        self.append_or_note(&stamped);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The last lines of a process usually say why it ended.
impl Drop for LogFile {
    fn drop(&mut self) {
        if let Some(file) = &mut self.file
            && file.metadata().is_ok_and(|metadata| metadata.len() < WITH_TAILS_BYTES_MAX)
        {
            let _ = file.write_all(&self.tail[self.tail.len().saturating_sub(TAIL_BYTES)..]);
        }
    }
}

/// The current time, as it stands before a line of a log.
pub fn stamp() -> String {
    jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.6fZ ").to_string()
}

/// A line of a log without the time before it.
pub fn without_stamp(line: &[u8]) -> &[u8] {
    let end = line.iter().position(|byte| *byte == b' ').unwrap_or(0);
    let is_stamp = end > 20 && line[10] == b'T' && line[end - 1] == b'Z' && line[4] == b'-';
    if is_stamp { &line[end + 1..] } else { line }
}

/// A writer for one stream of output, which it appends to this log.
pub fn open(path: &Path) -> LogStream {
    open_with(path, Stamps::None)
}

/// The same, with times or without.
pub fn open_with(path: &Path, stamps: Stamps) -> LogStream {
    let (file, adds_stamps) = (open_for_append(path).ok(), stamps == Stamps::Added);
    LogStream {
        log: MaskingWriter::new(LogFile { file, tail: Vec::new(), adds_stamps, is_in_line: false }),
        watchers: Watchers::of(path),
        includes_stamps: stamps == Stamps::Included,
        is_in_line: false,
    }
}

fn open_for_append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Replaces a log by the copy that was fetched from a host. Watchers get it unmasked.
pub fn replace(path: &Path, text: &Arc<str>) {
    Watchers::of(path).set_copy(text);
    // A log that cannot be written must not stop the run.
    let _ = std::fs::write(path, secrets::mask(text).as_bytes());
}

/// Where a child process writes so that its output is appended to this log.
pub fn stdio(path: &Path) -> io::Result<Stdio> {
    let file = open_for_append(path)?;
    if secrets::registered().is_none() {
        return Ok(file.into());
    }
    let ((mut reader, writer), mut log) = (io::pipe()?, open(path));
    Copying::spawn("log", move || drop(io::copy(&mut reader, &mut log)))?;
    Ok(writer.into())
}

/// The same, with the time before each line.
pub fn stamped_stdio(path: &Path) -> io::Result<Stdio> {
    let (reader, writer) = io::pipe()?;
    Copying::stream("log", reader, path).map(|_| writer.into())
}

/// Appends to a log: masked, bounded, and with the time before each line.
pub fn stamped_log(path: &Path) -> impl Write + use<> {
    open_with(path, Stamps::Added)
}

/// A thread that copies output to a log.
#[derive(Debug)]
pub struct Copying(Receiver<()>);

impl Copying {
    /// Appends a stream to a log, each line with its time, until the stream is closed.
    pub(crate) fn stream(
        name: &str,
        mut stream: impl Read + Send + 'static,
        path: &Path,
    ) -> io::Result<Self> {
        let mut log = open_with(path, Stamps::Added);
        Self::spawn(name, move || drop(io::copy(&mut stream, &mut log)))
    }

    pub fn spawn(name: &str, copy: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let (running, ended) = channel();
        threads::try_spawn(name, move || {
            copy();
            drop(running);
        })?;
        Ok(Self(ended))
    }

    /// Waits for the last output of a process that has ended: it usually says why.
    pub fn drain(self) {
        // A descendant that survived may keep the stream open.
        let _ = self.0.recv_timeout(DRAINED_WITHIN);
    }
}

#[cfg(test)]
mod tests {
    use super::{LOG_BYTES_MAX, LOG_GAP, TAIL_BYTES, WITH_TAILS_BYTES_MAX, open};
    use crate::cluster::LogWatch;
    use std::io::Write;
    use std::sync::mpsc::channel;

    #[test]
    fn a_log_is_bounded_over_all_starts_and_says_where_output_is_missing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stderr.log");
        open(&path).write_all(&vec![b'x'; LOG_BYTES_MAX as usize + 1]).unwrap();
        for _ in 0..100 {
            open(&path).write_all(&vec![b'x'; 3 * TAIL_BYTES]).unwrap();
        }
        let log = std::fs::read_to_string(&path).unwrap();
        assert!(log.len() as u64 <= WITH_TAILS_BYTES_MAX + TAIL_BYTES as u64);
        assert_eq!(log.matches(LOG_GAP).count(), 1);
    }

    #[test]
    fn a_full_log_keeps_the_last_words_and_its_watcher_sees_every_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stderr.log");
        let (sender, lines) = channel();
        let _watch = LogWatch::new(&path, move |line| {
            if line.starts_with(b"ERROR") {
                sender.send(line.to_vec()).unwrap();
            }
        });
        let chatter = "chatter\n".repeat(LOG_BYTES_MAX as usize / 8 + 1);
        let mut log = open(&path);
        for part in [&chatter, "ERR", "OR one\r\n", &chatter[..1 << 20], "ERROR two"] {
            log.write_all(part.as_bytes()).unwrap();
        }
        drop(log);
        assert_eq!(Vec::from_iter(lines.try_iter()), [b"ERROR one", b"ERROR two"]);
        assert!(std::fs::read(&path).unwrap().ends_with(b"chatter\nERROR two"));
    }
}
