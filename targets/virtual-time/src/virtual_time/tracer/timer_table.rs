//! The state of timer descriptors and POSIX timers.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    /// Its number when it was last seen.
    Descriptor(i32),
    Signal {
        number: i32,
        value: u64,
        thread: Option<i32>,
    },
    Nobody,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Timer {
    pub(super) pid: i32,
    pub(super) target: Target,
    pub(super) clock: i32,
    /// While it is armed: a clock, and its reading at the next expiration.
    pub(super) due: Option<(i32, u64)>,
    pub(super) interval_ns: u64,
    /// Those that a descriptor has not read, or that the last signal stands for.
    pub(super) expirations: u64,
}

#[derive(Debug, Default)]
pub(super) struct Timers {
    /// A descriptor is here only while it is armed.
    pub(super) by_id: BTreeMap<i64, Timer>,
    pub(super) last_id: i64,
}

impl Timer {
    pub(super) fn new(pid: i32, target: Target, clock: i32) -> Self {
        Self { pid, target, clock, due: None, interval_ns: 0, expirations: 0 }
    }

    pub(super) fn is_posix(&self) -> bool {
        !matches!(self.target, Target::Descriptor(_))
    }
}

impl Timers {
    /// POSIX timers end with their process, and at `exec`.
    pub(super) fn forget_process(&mut self, pid: i32) {
        self.by_id.retain(|_, it| it.pid != pid || !it.is_posix());
    }

    pub(super) fn store(&mut self, id: i64, timer: Timer) {
        if timer.is_posix() || timer.due.is_some() {
            self.by_id.insert(id, timer);
        } else {
            self.by_id.remove(&id);
        }
    }
}
