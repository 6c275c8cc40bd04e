//! Shows on standard error what the program is doing whenever it has been silent for a while.
//!
//! Each [`Activity`] has a thread, so work that blocks needs no callback. None may exist before a
//! backend forks.

use crate::terminal::{Progress, inert, preferences};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use nix::sys::signal::{SigSet, SigmaskHow};
use parking_lot::{Mutex, MutexGuard};
use std::io::{IsTerminal, Write};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const LOG_INTERVAL_MIN: Duration = Duration::from_secs(10);
const LOG_INTERVAL_MAX: Duration = Duration::from_secs(60);

static SCREEN: Mutex<Screen> = Mutex::new(Screen::EMPTY);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    Live,
    /// Lines that become rarer, so that a hunt of hours does not flood a log.
    Log,
    Plain,
}

#[derive(Debug)]
struct Status {
    style: Style,
    began: Instant,
    /// It has its own lock, so that an update never waits for a blocked terminal.
    text: Mutex<String>,
}

struct Screen {
    /// Only the last is shown, since it is a part of those before it.
    activities: Vec<Arc<Status>>,
    silent_since: Option<Instant>,
    live_line: Option<ProgressBar>,
}

/// Work that is shown until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Activity {
    status: Arc<Status>,
    reporter: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Activity {
    pub fn begin(requested: Progress, text: &str) -> Self {
        let progress = preferences::progress(requested);
        let style = match progress {
            Progress::Auto if std::io::stderr().is_terminal() => Style::Live,
            Progress::Auto => Style::Log,
            Progress::Plain | Progress::None => Style::Plain,
        };
        let status =
            Arc::new(Status { style, began: Instant::now(), text: text.to_owned().into() });
        let mut reporter = None;
        if progress != Progress::None {
            lock(&SCREEN).add(&status);
            reporter = spawn_reporter(Arc::clone(&status));
        }
        Self { status, reporter }
    }

    pub fn update(&self, text: String) {
        *lock(&self.status.text) = text;
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.reporter.take() {
            drop(running);
            let _ = thread.join();
        }
        lock(&SCREEN).remove(&self.status);
    }
}

/// Removes the live line while `print` writes other output, which also ends a silence.
pub(super) fn make_room<T>(print: impl FnOnce() -> T) -> T {
    let mut screen = lock(&SCREEN);
    screen.clear_live_line();
    screen.silent_since = Some(Instant::now());
    print()
}

/// Nothing if no thread can start; the work then goes on without progress.
fn spawn_reporter(status: Arc<Status>) -> Option<(Sender<()>, JoinHandle<()>)> {
    let (running, ended) = mpsc::channel();
    // The thread inherits the mask. It must not take a signal that another thread waits for.
    let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_BLOCK).ok()?;
    let builder = std::thread::Builder::new().name("progress".into());
    let thread = builder.spawn(move || report_until_ended(&status, &ended));
    let _ = mask.thread_set_mask();
    Some((running, thread.ok()?))
}

fn report_until_ended(status: &Arc<Status>, ended: &Receiver<()>) {
    while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let mut screen = lock(&SCREEN);
        match screen.take_due_line(status, Instant::now()) {
            Some(line) if status.style == Style::Live => screen.draw_live_line(line),
            Some(line) => drop(writeln!(anstream::stderr().lock(), "{line}")),
            None => {}
        }
    }
}

impl Screen {
    const EMPTY: Self = Self { activities: Vec::new(), silent_since: None, live_line: None };

    fn add(&mut self, status: &Arc<Status>) {
        self.silent_since.get_or_insert(status.began);
        self.activities.push(Arc::clone(status));
    }

    fn remove(&mut self, status: &Arc<Status>) {
        self.activities.retain(|other| !Arc::ptr_eq(other, status));
        if self.activities.is_empty() {
            self.clear_live_line();
        }
    }

    fn take_due_line(&mut self, status: &Arc<Status>, now: Instant) -> Option<String> {
        let elapsed = now - status.began;
        let interval = match status.style {
            Style::Live => POLL_INTERVAL,
            Style::Log => (elapsed / 10).clamp(LOG_INTERVAL_MIN, LOG_INTERVAL_MAX),
            Style::Plain => LOG_INTERVAL_MIN,
        };
        if !Arc::ptr_eq(self.activities.last()?, status) || now - self.silent_since? < interval {
            return None;
        }
        self.silent_since = Some(now);
        let text = inert::output(&targets_core::secrets::mask_declared(&lock(&status.text)));
        Some(format!("[{}:{:02}] {text}", elapsed.as_secs() / 60, elapsed.as_secs() % 60))
    }

    fn draw_live_line(&mut self, line: String) {
        let bar = self.live_line.get_or_insert_with(|| {
            let style = ProgressStyle::with_template("{spinner} {wide_msg}");
            ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr())
                .with_style(style.expect("the template is well-formed"))
        });
        bar.set_message(line);
        bar.tick();
    }

    fn clear_live_line(&mut self) {
        if let Some(bar) = self.live_line.take() {
            bar.finish_and_clear();
        }
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

#[cfg(test)]
mod tests {
    use super::{Arc, Duration, Instant, Screen, Status, Style};

    fn begin(screen: &mut Screen, text: &str, began: Instant) -> Arc<Status> {
        let status = Arc::new(Status { style: Style::Log, began, text: text.to_owned().into() });
        screen.add(&status);
        status
    }

    #[test]
    fn a_log_gets_a_line_every_ten_seconds_at_first_and_every_minute_later() {
        let (mut screen, began) = (Screen::EMPTY, Instant::now());
        let status = begin(&mut screen, "checking", began);
        let seconds = Vec::from_iter((0..3600).filter(|second| {
            screen.take_due_line(&status, began + Duration::from_secs(*second)).is_some()
        }));
        assert_eq!(seconds[..3], [10, 20, 30]);
        assert_eq!(seconds.windows(2).map(|pair| pair[1] - pair[0]).max(), Some(60));
    }

    #[test]
    fn an_inner_activity_hides_the_outer_one_until_it_ends() {
        let (mut screen, began) = (Screen::EMPTY, Instant::now());
        let [outer, inner] = ["outer", "inner"].map(|text| begin(&mut screen, text, began));
        let at = |second| began + Duration::from_secs(second);
        assert_eq!(screen.take_due_line(&outer, at(10)), None);
        assert_eq!(screen.take_due_line(&inner, at(10)).unwrap(), "[0:10] inner");
        screen.remove(&inner);
        assert_eq!(screen.take_due_line(&outer, at(65)).unwrap(), "[1:05] outer");
    }
}
