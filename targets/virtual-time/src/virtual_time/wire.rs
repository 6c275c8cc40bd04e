//! What the simulator and a machine tell each other. A frame is a length (4 bytes) and `postcard`.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4};
use targets_core::child_exits::{CommandHash, SocketUse};
use targets_core::environment::Disk;
use targets_core::events::{FileDamage, FileOperation};
use targets_core::persistence::{DiskReply, DiskRequest, Survivors};

/// Where every node sees its own data. It is in memory, and survives the node's restarts.
pub const DATA_DIRECTORY: &str = "/dev/shm/disk/node/data";

/// The directory for Antithesis assertions, and its files. What is written to them is reported.
pub const ASSERTIONS: (&str, [&str; 2]) = (
    "/dev/shm/assertions",
    ["/dev/shm/assertions/sdk-local.jsonl", "/dev/shm/assertions/sdk.jsonl"],
);

/// The most that a program may write to its standard output between two waits.
#[cfg(target_arch = "x86_64")]
pub(super) const OUTPUT_BYTES_MAX: usize = 64 << 20;

/// A process to start.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ProcessSpec {
    pub words: Vec<String>,
    pub directory: String,
    /// The whole environment, as `NAME=VALUE`.
    pub environment: Vec<String>,
    /// The user and the group that root changes to.
    pub user: Option<(u32, u32)>,
}

/// How to start a node. It lasts as long as all its processes do.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Launch {
    pub processes: Vec<ProcessSpec>,
    /// Paths and contents, written unless they exist.
    pub files: Vec<(String, String)>,
    /// The paths among them that are written in any case, because a setting has changed them.
    pub replaced_files: Vec<String>,
    /// The least and the most time that a sync takes.
    pub sync_us: (u32, u32),
    pub seed: u64,
    /// Without one, a network socket ends the run.
    pub address: Option<Ipv4Addr>,
    /// The addresses and names of all hosts that it can reach.
    pub hosts: Vec<(Ipv4Addr, String)>,
    /// Whether standard output is reported as standard error.
    pub logs_stdout: bool,
}

/// What is done to a machine at the beginning of a step.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Action {
    /// Kills what runs, and starts this.
    Launch(Launch),
    Kill,
    /// Kills what runs, and takes back what was not synced.
    PowerOff(Survivors),
    AskDisk(DiskRequest),
    Terminate,
    Wipe,
    /// A [`Disk`] as JSON: `postcard` cannot read its optional fields.
    SetDisk(String),
    Damage {
        damage: FileDamage,
        pattern: String,
        seed: u64,
    },
    Restore,
    /// Draws schedules and random numbers from another seed.
    Reseed(u64),
    /// Stalls threads as this seed decides; without one, no longer.
    Stall(Option<u64>),
    /// Lets the held file operation go on.
    Release {
        must_fail: bool,
    },
    /// Starts a command beside the node.
    Run {
        id: u64,
        process: ProcessSpec,
    },
    Cancel {
        id: u64,
    },
    /// Copies the node's files to this directory.
    Export(OsString),
    /// Stops the node's processes, and no longer traces them.
    Detach,
}

impl Action {
    pub(crate) fn set_disk(disk: &Disk) -> Self {
        Self::SetDisk(serde_json::to_string(disk).expect("it holds only numbers"))
    }
}

/// A UDP datagram, a line, or a part of a TCP connection. The simulator delivers the parts of one
/// direction once, and in order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Segment {
    pub(crate) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    pub(crate) content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Content {
    Open,
    Accepted,
    Data(Vec<u8>),
    /// The receiver has room for so many more bytes.
    Window(usize),
    /// A keepalive probe, which an empty window answers.
    Probe,
    Finish,
    Reset,
    Datagram(Vec<u8>),
    /// A message between standard streams. It has no addresses, and no machine gets it as such.
    Line(String),
}

impl Content {
    pub(crate) fn payload(&self) -> &[u8] {
        match self {
            Self::Data(bytes) | Self::Datagram(bytes) => bytes,
            Self::Line(line) => line.as_bytes(),
            _ => &[],
        }
    }
}

/// Lets the program run at one moment, until all its threads wait.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Step {
    /// The node's monotonic clock.
    pub(crate) now_ns: u64,
    /// How far its wall clock is ahead of that.
    pub(crate) wall_ahead_ns: i64,
    /// No thread runs, but connections are still accepted and data is buffered.
    pub(crate) is_paused: bool,
    /// Whether each [`FileEvent`] is reported.
    pub(crate) watches_files: bool,
    pub(crate) actions: Vec<Action>,
    pub(crate) stdin: Vec<u8>,
    pub(crate) segments: Vec<Segment>,
}

/// What a machine sends during a step.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    /// The simulator answers whether the operation is held.
    Event(FileEvent),
    Done(Box<Report>),
    Failed(MachineError),
}

/// An operation on a file, with its path below the data directory.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FileEvent {
    pub(crate) is_after: bool,
    pub(crate) operation: FileOperation,
    pub(crate) path: String,
}

/// What happened in a step.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) stdout: Vec<u8>,
    pub(crate) stderr: Vec<u8>,
    pub(crate) segments: Vec<Segment>,
    /// The node's clock at the end, before which nobody may see the output.
    pub(crate) until_ns: u64,
    /// When a thread can run next without any input.
    pub(crate) wake_ns: Option<u64>,
    /// How the program has ended: `exit code 1`, `signal 11`.
    pub(crate) end: Option<i32>,
    /// Commands that have ended: their ids, their wait statuses, and the end of their output.
    pub(crate) commands: Vec<(u64, i32, String)>,
    /// What the descendants of the program have done, in order.
    pub(crate) children: Vec<ChildEvent>,
    /// The path and the offset of the damage that was asked for.
    pub(crate) damaged: Option<(String, u64)>,
    pub(crate) disk_reply: Option<DiskReply>,
    /// Executables that it started, and what it opened in its own directory.
    pub(crate) files: Vec<String>,
    /// Calls, options and files that were refused or had no effect, each only once.
    pub(crate) refusals: Vec<String>,
    /// The last of those that has returned an error.
    pub(crate) failed_call: Option<String>,
    pub(crate) assertions: Vec<u8>,
    /// Which threads have begun to stall, and where.
    pub(crate) stalls: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ChildEvent {
    Executed(CommandHash),
    /// With the file name of its executable, and its wait status.
    Exited {
        program: String,
        command: Option<CommandHash>,
        status: i32,
        others_have_sockets: bool,
    },
    /// A child with this command has done more with sockets than before.
    UsedSockets(CommandHash, SocketUse),
}

impl Report {
    /// Whether nobody else could react to it.
    pub(crate) fn is_silent(&self) -> bool {
        self.stdout.is_empty()
            && self.segments.is_empty()
            && self.commands.is_empty()
            && self.end.is_none()
    }
}

/// Why a program cannot be simulated.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum MachineError {
    #[error("programs can be simulated only on x86-64")]
    Architecture,
    #[error(
        "this machine does not allow {what}: {reason}\nin Docker, add `--cap-add SYS_PTRACE \
         --security-opt seccomp=unconfined`; see \"Permissions\" in \
         docs/guides/simulate-your-program.md"
    )]
    Refused { what: String, reason: String },
    #[error("{0}")]
    Namespaces(String),
    #[error("it uses {0}, which the simulator does not support")]
    Unsupported(String),
    #[error(
        "a thread computed for {0} s without a system call, as in a spin loop; only one thread runs \
         at a time, so nothing can end such a loop"
    )]
    Spins(u64),
    #[error("the simulator lost control of it: {0}")]
    Lost(String),
}

#[cfg(target_arch = "x86_64")]
impl MachineError {
    pub(super) fn refused<E: ToString>(what: &'static str) -> impl Fn(E) -> Self {
        move |error| Self::Refused { what: what.to_owned(), reason: error.to_string() }
    }
}

impl From<io::Error> for MachineError {
    fn from(error: io::Error) -> Self {
        Self::Lost(error.to_string())
    }
}

impl From<nix::errno::Errno> for MachineError {
    fn from(errno: nix::errno::Errno) -> Self {
        io::Error::from(errno).into()
    }
}

pub(super) fn send(out: &mut impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut frame = vec![0; 4];
    postcard::to_extend(message, &mut frame).map_err(io::Error::other)?;
    let length = u32::try_from(frame.len() - 4).map_err(io::Error::other)?;
    frame[..4].copy_from_slice(&length.to_le_bytes());
    out.write_all(&frame).and_then(|()| out.flush())
}

pub(super) fn receive<T: DeserializeOwned>(input: &mut impl Read) -> io::Result<T> {
    let (mut length, mut frame) = ([0; 4], Vec::new());
    input.read_exact(&mut length)?;
    frame.resize(u32::from_le_bytes(length) as usize, 0);
    input.read_exact(&mut frame)?;
    postcard::from_bytes(&frame).map_err(io::Error::other)
}
