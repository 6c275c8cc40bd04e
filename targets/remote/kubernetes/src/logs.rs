//! The output of a node's container, over all its starts, with the kubelet's timestamps.
//!
//! `kubectl logs --follow` can end while the container runs. It is then resumed from the last line.
//! Output that cannot be recovered is marked as a gap, so that no log pattern passes unseen.

use super::kubectl::{Kubectl, Process};
use super::pod::{Instance, Pod};
use super::shared::lock;
use jiff::Timestamp;
use parking_lot::Mutex;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_linux::cluster::log::{self, Copying, LOG_GAP, Stamps};

/// A stream also ends with its container, which the pod's status shows a little later.
const RESUME_AFTER: Duration = Duration::from_secs(2);

/// A longer line is copied in pieces.
const LINE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug)]
pub(super) struct PodLog {
    kubectl: Kubectl,
    path: PathBuf,
    container: String,
    last: Option<Instance>,
    following: Option<(Copying, Process)>,
    /// Present until the log of `last` is complete.
    cursor: Option<Arc<Mutex<Cursor>>>,
}

/// How far the log of one start has been copied.
#[derive(Debug, Default)]
struct Cursor {
    /// When the run began, if the container is older.
    since: Option<Instant>,
    last_line: Option<(Timestamp, Vec<u8>)>,
    stream_ended: Option<Instant>,
    /// Whether a stream has ended early, and no later one has delivered a line yet.
    is_behind: bool,
}

impl Cursor {
    /// The flag that makes `kubectl logs` begin at or before the first missing line.
    fn resume_flag(&self) -> String {
        match (&self.last_line, self.since) {
            (Some((time, _)), _) => format!("--since-time={}", time.strftime("%Y-%m-%dT%H:%M:%SZ")),
            // Relative, because the node's clock may differ from this one.
            (None, Some(since)) => format!("--since={}s", since.elapsed().as_secs() + 2),
            (None, None) => "--tail=-1".to_owned(),
        }
    }
}

impl PodLog {
    pub(super) fn new(kubectl: &Kubectl, container: &str, path: PathBuf) -> Self {
        let (kubectl, container) = (kubectl.clone(), container.to_owned());
        Self { kubectl, path, container, last: None, following: None, cursor: None }
    }

    /// Follows this start of the container: the first from now on, later ones from their beginning.
    /// `is_ending` says that the run has ended it, and so its stream.
    pub(super) fn follow(&mut self, instance: &Instance, is_ending: bool) {
        if self.last.as_ref() != Some(instance) {
            self.catch_up(&instance.pod, &instance.uid, instance.restarts);
            let since = self.last.replace(instance.clone()).is_none().then(Instant::now);
            let cursor = Arc::new(Mutex::new(Cursor { since, ..Cursor::default() }));
            self.open(
                &instance.pod,
                if since.is_some() { "--tail=0" } else { "--tail=-1" },
                cursor,
            );
        } else if let Some(cursor) = self.cursor.clone().filter(|_| !is_ending) {
            let mut state = lock(&cursor);
            state.is_behind |= state.stream_ended.is_some();
            if state.stream_ended.take_if(|at| at.elapsed() > RESUME_AFTER).is_some() {
                let flag = state.resume_flag();
                drop(state);
                self.open(&instance.pod, &flag, cursor);
            }
        }
    }

    fn open(&mut self, pod: &str, from: &str, cursor: Arc<Mutex<Cursor>>) {
        let arguments = ["logs", pod, "-c", &self.container, "--timestamps", "--follow", from];
        let (mut log, shared) = (log::open_with(&self.path, Stamps::Included), Arc::clone(&cursor));
        let stream = self.kubectl.stream(&arguments, false).ok();
        self.following = stream.and_then(|(stream, process)| {
            let copying = Copying::spawn("log", move || {
                copy_new_lines(BufReader::new(stream), &mut log, &shared);
                lock(&shared).stream_ended = Some(Instant::now());
            });
            Some((copying.ok()?, process))
        });
        if self.following.is_none() {
            lock(&cursor).stream_ended = Some(Instant::now());
        }
        self.cursor = Some(cursor);
    }

    /// Fetches the start before `next`, if it ended before it could be followed.
    pub(super) fn catch_up(&mut self, pod: &str, uid: &str, next: u64) {
        let Some(last) = &mut self.last else { return };
        let missed = next.saturating_sub(if last.uid == uid { last.restarts + 1 } else { 0 });
        if missed == 0 {
            return;
        }
        (last.uid, last.restarts) = (uid.to_owned(), next - 1);
        // The kubelet keeps only one earlier start.
        if !self.fetch(pod, true, &Mutex::default()) || missed > 1 {
            mark_gap(&self.path);
        }
    }

    /// Completes the log of the start that was followed. `pod` is the node's pod now.
    pub(super) fn finish(&mut self, pod: Option<&Pod>) {
        if let Some((copying, _process)) = self.following.take() {
            copying.drain();
        }
        let cursor = self.cursor.take().filter(|it| lock(it).is_behind);
        let (Some(cursor), Some(last)) = (cursor, &self.last) else { return };
        let is_fetched = pod.filter(|pod| pod.uid() == last.uid).is_some_and(|pod| {
            let is_previous = pod.status(&self.container)["restartCount"] != last.restarts;
            self.fetch(&last.pod, is_previous, &cursor)
        });
        if !is_fetched {
            mark_gap(&self.path);
        }
    }

    /// Copies what is missing without following, and says whether that succeeded.
    fn fetch(&self, pod: &str, is_previous: bool, cursor: &Mutex<Cursor>) -> bool {
        let (from, previous) = (lock(cursor).resume_flag(), format!("--previous={is_previous}"));
        let arguments = ["logs", pod, "-c", &self.container, "--timestamps", &previous, &from];
        let Ok(text) = self.kubectl.run(&arguments, "") else { return false };
        copy_new_lines(&text[..], &mut log::open_with(&self.path, Stamps::Included), cursor);
        // The kubelet reports a log that it has removed as output, without a timestamp.
        time_of(&text).is_some() || text.is_empty() && lock(cursor).last_line.is_none()
    }
}

/// Records in a log that some of the node's output is missing.
pub(super) fn mark_gap(path: &Path) {
    write_gap(&mut log::open_with(path, Stamps::Included));
}

fn write_gap(log: &mut impl Write) {
    let _ = log.write_all(format!("{:.6} {LOG_GAP}\n", Timestamp::now()).as_bytes());
}

fn time_of(line: &[u8]) -> Option<Timestamp> {
    str::from_utf8(line.split(|byte| *byte == b' ').next()?).ok()?.parse().ok()
}

/// A resumed stream repeats the last line. If it begins later, the log was rotated meanwhile.
fn copy_new_lines(mut stream: impl BufRead, log: &mut impl Write, cursor: &Mutex<Cursor>) {
    let (mut awaited, mut line) = (lock(cursor).last_line.clone(), Vec::new());
    let mut is_in_line = false;
    while let Ok(1..) = stream.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line) {
        let (time, line) = (time_of(&line), std::mem::take(&mut line));
        lock(cursor).is_behind &= time.is_none();
        if let Some((last_time, last_line)) = &awaited {
            if time.is_none_or(|time| time <= *last_time) {
                let is_last = line == *last_line;
                awaited.take_if(|_| is_last);
                continue;
            }
            awaited = None;
            write_gap(log);
        }
        let _ = log.write_all(&line);
        is_in_line = !line.ends_with(b"\n");
        if let Some(time) = time.filter(|_| !is_in_line) {
            lock(cursor).last_line = Some((time, line));
        }
    }
    if is_in_line {
        let _ = log.write_all(b"\n");
    }
}

#[cfg(test)]
mod tests {
    use super::{LOG_GAP, copy_new_lines};
    use parking_lot::Mutex;

    fn lines(numbers: &[u8]) -> String {
        Vec::from_iter(numbers.iter().map(|n| format!("2025-01-01T00:00:00.{n}Z line\n"))).concat()
    }

    fn log_of(streams: [&[u8]; 2]) -> String {
        let (cursor, mut log) = (Mutex::default(), Vec::new());
        for stream in streams {
            copy_new_lines(lines(stream).as_bytes(), &mut log, &cursor);
        }
        String::from_utf8(log).unwrap()
    }

    #[test]
    fn a_resumed_stream_adds_each_line_once_and_marks_what_it_cannot_recover() {
        assert_eq!(log_of([&[2, 3], &[1, 2, 3, 4]]), lines(&[2, 3, 4]));
        assert!(log_of([&[2, 3], &[5]]).ends_with(&format!("{LOG_GAP}\n{}", lines(&[5]))));
    }
}
