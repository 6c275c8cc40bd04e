//! Shows the lines of a log to a callback while they are written, also those that a full log leaves
//! out. Watches are found by the log's path, so that no environment has to pass them on.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// A longer line is shown in pieces.
const LINE_BYTES_MAX: usize = 1 << 20;

type Callback = dyn Fn(&[u8]) + Send + Sync;

static WATCHES: Mutex<Vec<(PathBuf, Weak<Callback>)>> = Mutex::new(Vec::new());

/// Watches a log until it is dropped.
pub struct LogWatch {
    _callback: Arc<Callback>,
}

impl LogWatch {
    /// Calls `on_line` with each unmasked line, without its line ending, of the streams that are
    /// opened from now on. Logs that are copied from another host are not seen.
    pub fn new(log: &Path, on_line: impl Fn(&[u8]) + Send + Sync + 'static) -> Self {
        let callback: Arc<Callback> = Arc::new(on_line);
        let mut watches = WATCHES.lock().unwrap_or_else(PoisonError::into_inner);
        watches.retain(|(_, callback)| callback.strong_count() > 0);
        watches.push((absolute(log), Arc::downgrade(&callback)));
        Self { _callback: callback }
    }
}

impl fmt::Debug for LogWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LogWatch")
    }
}

/// The watches of one stream, and its unfinished line.
#[derive(Debug)]
pub(super) struct Watchers {
    callbacks: Vec<Weak<Callback>>,
    line: Vec<u8>,
}

impl Watchers {
    pub(super) fn of(log: &Path) -> Self {
        let (log, watches) =
            (absolute(log), WATCHES.lock().unwrap_or_else(PoisonError::into_inner));
        let of_log = watches.iter().filter(|(path, _)| *path == log);
        Self { callbacks: of_log.map(|(_, callback)| callback.clone()).collect(), line: Vec::new() }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        if self.callbacks.is_empty() {
            return;
        }
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") || self.line.len() >= LINE_BYTES_MAX {
                self.end_line();
            }
        }
    }

    fn end_line(&mut self) {
        for callback in self.callbacks.iter().filter_map(Weak::upgrade) {
            callback(self.line.trim_ascii_end());
        }
        self.line.clear();
    }
}

impl Drop for Watchers {
    fn drop(&mut self) {
        if !self.line.is_empty() {
            self.end_line();
        }
    }
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
