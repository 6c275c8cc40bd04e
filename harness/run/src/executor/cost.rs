//! The time that runs have taken.

use harness_store::RunDir;
use nix::unistd::{SysconfVar, sysconf};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use targets_linux::process_stat::ProcessStat;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Cost {
    pub runs: u64,
    pub wall_ms: u64,
    /// Of the controller, with its clients, its packet switch and its file systems.
    pub own_cpu_ms: u64,
    /// Of the processes that it has started and waited for, such as local nodes.
    pub children_cpu_ms: u64,
}

/// The file of a run in which its controller records its CPU time.
const OWN_TIME_FILE: &str = "controller-cpu-ms.txt";

impl Cost {
    /// A local controller is a child of the run's process, whose times count it with the nodes.
    pub(crate) fn record_own_time(run: &RunDir) {
        if let Some(cost) = Self::of_process("self", Duration::ZERO) {
            // Without the file, only the division of the total is wrong.
            let _ = std::fs::write(run.file(OWN_TIME_FILE), cost.own_cpu_ms.to_string());
        }
    }

    /// The same total, with the time that the run's controller has recorded as its own.
    #[must_use]
    pub fn with_own_time_of(self, run: &RunDir) -> Self {
        let recorded = std::fs::read_to_string(run.file(OWN_TIME_FILE)).ok();
        let own_cpu_ms = recorded.and_then(|it| it.parse().ok()).unwrap_or(0).max(self.own_cpu_ms);
        let children_cpu_ms = self.children_cpu_ms.saturating_sub(own_cpu_ms - self.own_cpu_ms);
        Self { own_cpu_ms, children_cpu_ms, ..self }
    }

    /// Of a run whose process has exited, but has not been reaped.
    pub(super) fn of_process(pid: impl std::fmt::Display, wall: Duration) -> Option<Self> {
        let stat = ProcessStat::of(pid)?;
        let ticks_per_second = u64::try_from(sysconf(SysconfVar::CLK_TCK).ok()??).ok()?;
        let in_ms = |ticks: u64| (ticks * 1000).checked_div(ticks_per_second);
        Some(Self {
            runs: 1,
            wall_ms: wall.as_millis() as u64,
            own_cpu_ms: in_ms(stat.cpu_ticks)?,
            children_cpu_ms: in_ms(stat.children_cpu_ticks)?,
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
