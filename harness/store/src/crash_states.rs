//! `crash-states.json`: the crash states that a run has checked, and what its power failures left.

use super::RunDir;
use harness_config::exit::Failure;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::PathBuf;
use targets_core::persistence::DiskModel;

const FILE: &str = "crash-states.json";

/// The directory of a run that holds the data as its power failures left it.
pub const IMAGES: &str = "crash-images";

/// This file exists while a recovery takes long, so that a hunt whose time is up awaits its result.
pub const STALLED: &str = "recovery-stalled";

/// Why neither a run nor its hunt can pass with [`CrashStatesFile::has_unknown_sync_range`].
pub const UNKNOWN_SYNC_RANGE: &str = "a sync of a range may have made its whole file durable: \
    io_uring hides the range, and so does msync if /proc/PID/syscall or maps is not readable; \
    turn io_uring off, allow ptrace, or use --on sim";

/// Where a run keeps the image of this name. Nodes have another working directory.
pub fn image_path(run: Option<&RunDir>, name: &str) -> Option<PathBuf> {
    std::path::absolute(run?.file(IMAGES).join(name)).ok()
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct StateCounts {
    pub tried: u64,
    pub known: u64,
    /// Those that were tried, and have no verdict.
    pub inconclusive: u64,
}

impl std::ops::AddAssign for StateCounts {
    fn add_assign(&mut self, other: Self) {
        self.tried += other.tried;
        self.known += other.known;
        self.inconclusive += other.inconclusive;
    }
}

impl fmt::Display for StateCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} known crash states tried", self.tried, self.known)?;
        if self.inconclusive > 0 {
            write!(f, " ({} inconclusive)", self.inconclusive)
        } else {
            Ok(())
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CrashStatesFile {
    pub model: DiskModel,
    #[serde(flatten)]
    pub counts: StateCounts,
    /// The real time that `--crash-states` took.
    pub wall_ms: u64,
    /// Why the first inconclusive state has no verdict.
    pub doubt: Option<String>,
    /// Whether the state that has failed is one before the first response.
    pub is_of_first_start: bool,
    /// Where a limit has left states out.
    pub limits: Vec<String>,
    /// Whether a sync may have covered more than it would on a real disk.
    #[serde(default)]
    pub has_unknown_sync_range: bool,
    /// Lines that explain the last power failures.
    pub explanation: Vec<String>,
}

impl CrashStatesFile {
    pub fn write(&self, run: &RunDir) -> Result<(), Failure> {
        run.write(FILE, &serde_json::to_vec_pretty(self).expect("it holds nothing but data"))
    }

    /// A run without power failures has none.
    pub fn read(run: &RunDir) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(run.file(FILE)).ok()?).ok()
    }
}
