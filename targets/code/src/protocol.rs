//! What the controller and a tracer tell each other.
//!
//! A tracer has one [`Job`], and prints a [`Message`] on each line. On its input, it gets the id of
//! each thread that may go on after a reported call. It detaches when that input ends.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The first argument with which this executable is a tracer.
pub const FLAG: &str = "--trace-code";
/// The environment variable with which a node waits for its tracer before it starts its program.
pub const AWAITS_TRACER: &str = "TRIBUNAL_AWAITS_TRACER";
/// There are four debug registers, and parking needs one.
pub const PROBES_MAX: usize = 3;
const TRACER_WITHIN: Duration = Duration::from_secs(10);

/// Identifies one version of an executable.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileId(pub(crate) String);

impl FileId {
    pub fn of(path: &Path) -> std::io::Result<Self> {
        let file = path.metadata()?;
        Ok(Self(format!("{:x}-{:x}-{:x}", file.ino(), file.size(), file.mtime())))
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Job {
    pub processes: Vec<i32>,
    /// The executable that has the probes, or is profiled.
    pub program: Option<FileId>,
    pub probes: Vec<Probe>,
    /// Whether it only finds [`Message::FrequentFunctions`], and then ends.
    pub profiles: bool,
    pub coverage: Option<CoverageFiles>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CoverageFiles {
    pub directory: PathBuf,
    /// It exists once the run's first fault has begun.
    pub fault_marker: PathBuf,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Probe {
    pub site: Site,
    pub wait: Wait,
}

/// How long each call waits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    pub delay_ms: u64,
    pub needs_release: bool,
}

/// Where a call is stopped. Addresses are those of the file.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Site {
    /// The entry of a function, or the jump of its stack check if it has `parking`.
    pub address: u64,
    pub parking: Option<Parking>,
}

/// The path of a Go function that grows its stack, and the functions that replace that.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Parking {
    /// From here, the function saves its arguments where the garbage collector finds them.
    pub spill: u64,
    pub call: u64,
    pub after_call: u64,
    pub enter_syscall: u64,
    pub exit_syscall: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Message {
    Attached,
    Refused(String),
    Called {
        probe: usize,
        thread: i32,
    },
    /// One for each kind of goroutine or thread.
    FrequentFunctions(BTreeMap<String, String>),
}

/// Lets coverage include the first instructions of the program that this process will become.
pub fn await_tracer_if_asked() {
    let is_untraced = || {
        std::fs::read_to_string("/proc/self/status").is_ok_and(|it| it.contains("TracerPid:\t0\n"))
    };
    let began = Instant::now();
    while std::env::var_os(AWAITS_TRACER).is_some()
        && is_untraced()
        && began.elapsed() < TRACER_WITHIN
    {
        std::thread::sleep(Duration::from_millis(2));
    }
}
