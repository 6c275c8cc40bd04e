//! The time that runs have taken.

use nix::unistd::{Pid, SysconfVar, sysconf};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// In `/proc/PID/stat`, so many fields stand between the name and the four CPU times.
const FIELDS_BEFORE_TIMES: usize = 11;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Cost {
    pub runs: u64,
    pub wall_ms: u64,
    /// Of the controller, with its clients, its packet switch and its file systems.
    pub own_cpu_ms: u64,
    /// Of the processes that it has started and waited for, such as local nodes.
    pub children_cpu_ms: u64,
}

impl Cost {
    /// Of a run whose process has exited, but has not been reaped.
    pub(super) fn of_process(pid: Pid, wall: Duration) -> Option<Self> {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let ticks_per_second = u64::try_from(sysconf(SysconfVar::CLK_TCK).ok()??).ok()?;
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(FIELDS_BEFORE_TIMES);
        let mut next_ms =
            || (fields.next()?.parse::<u64>().ok()? * 1000).checked_div(ticks_per_second);
        Some(Self {
            runs: 1,
            wall_ms: wall.as_millis() as u64,
            own_cpu_ms: next_ms()? + next_ms()?,
            children_cpu_ms: next_ms()? + next_ms()?,
        })
    }
}

impl std::ops::AddAssign for Cost {
    fn add_assign(&mut self, other: Self) {
        self.runs += other.runs;
        self.wall_ms += other.wall_ms;
        self.own_cpu_ms += other.own_cpu_ms;
        self.children_cpu_ms += other.children_cpu_ms;
    }
}
