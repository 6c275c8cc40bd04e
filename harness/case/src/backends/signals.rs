//! The signals that end a run, before anybody listens for them.

use harness_config::exit::Ending;
use harness_config::terminal::output::tell;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use std::os::fd::AsFd;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_millis(50);

pub fn heard() -> SigSet {
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect()
}

/// Does work that blocks in calls which no signal interrupts. If a signal is held back meanwhile,
/// it calls `clean_up` and ends the process, so the work must leave nothing that needs undoing.
pub(super) fn exit_at_signal<T>(work: impl FnOnce() -> T, clean_up: impl FnOnce() + Send) -> T {
    let (working, is_working) = channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while is_working.recv_timeout(POLL_EVERY) == Err(RecvTimeoutError::Timeout) {
                if is_pending_within(Duration::ZERO) {
                    clean_up();
                    tell("\ntribunal: interrupted before the run began");
                    std::process::exit(Ending::Interrupted.code().into());
                }
            }
        });
        let _working = working;
        work()
    })
}

/// Waits so long for a signal that is held back, and leaves it for whoever listens later.
pub fn is_pending_within(time: Duration) -> bool {
    let Ok(signals) = SignalFd::with_flags(&heard(), SfdFlags::SFD_CLOEXEC) else {
        std::thread::sleep(time);
        return false;
    };
    let timeout = PollTimeout::try_from(time).unwrap_or(PollTimeout::MAX);
    poll(&mut [PollFd::new(signals.as_fd(), PollFlags::POLLIN)], timeout).is_ok_and(|it| it > 0)
}
