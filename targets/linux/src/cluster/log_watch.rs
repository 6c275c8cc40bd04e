//! Shows the lines of a log to a callback while they are written, also those that a full log leaves
//! out. Watches are found by the log's path, so that no environment has to pass them on.

use parking_lot::Mutex;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

/// A longer line is shown in pieces.
const LINE_BYTES_MAX: usize = 1 << 20;

type Callback = dyn Fn(&[u8]) + Send + Sync;

static WATCHES: Mutex<Vec<(PathBuf, Weak<Watch>)>> = Mutex::new(Vec::new());

struct Watch {
    on_line: Box<Callback>,
    copy: Mutex<Option<Arc<str>>>,
}

/// Watches a log until it is dropped.
pub struct LogWatch(Arc<Watch>);

impl LogWatch {
    /// Calls `on_line` with each unmasked line, without its line ending, of the streams that are
    /// opened from now on.
    pub fn new(log: &Path, on_line: impl Fn(&[u8]) + Send + Sync + 'static) -> Self {
        let watch = Arc::new(Watch { on_line: Box::new(on_line), copy: Mutex::default() });
        let mut watches = WATCHES.lock();
        watches.retain(|(_, watch)| watch.strong_count() > 0);
        watches.push((absolute(log), Arc::downgrade(&watch)));
        Self(watch)
    }

    /// The unmasked text of a log that is not streamed, but copied from another host.
    pub fn take_copy(&self) -> Option<Arc<str>> {
        self.0.copy.lock().take()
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
    watches: Vec<Weak<Watch>>,
    line: Vec<u8>,
}

impl Watchers {
    pub(super) fn of(log: &Path) -> Self {
        let (log, watches) = (absolute(log), WATCHES.lock());
        let of_log = watches.iter().filter(|(path, _)| *path == log);
        Self { watches: of_log.map(|(_, watch)| watch.clone()).collect(), line: Vec::new() }
    }

    /// Gives them the whole log, in place of an earlier copy.
    pub(super) fn set_copy(&self, text: &Arc<str>) {
        for watch in self.watches.iter().filter_map(Weak::upgrade) {
            *watch.copy.lock() = Some(Arc::clone(text));
        }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        if self.watches.is_empty() {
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
        for watch in self.watches.iter().filter_map(Weak::upgrade) {
            (watch.on_line)(self.line.trim_ascii_end());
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
