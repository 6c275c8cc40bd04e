//! The signals that end a run, before anybody listens for them.

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use std::os::fd::AsFd;
use std::time::Duration;

pub fn heard() -> SigSet {
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect()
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
