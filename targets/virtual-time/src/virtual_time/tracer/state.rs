//! A traced program: its threads, what each waits for, its clocks, sockets and disk.

use super::connections::{Connections, Ends};
use super::in_process::InProcess;
use super::isolation::DISK;
use super::memory::{Memory, SECOND_NS};
use super::socket_table::Sockets;
use super::sys::Registers;
use super::timer_table::Timers;
use super::vdso::ClockPage;
use crate::virtual_time::wire::{DATA_DIRECTORY, MachineError, Report};
use nix::errno::Errno;
use nix::poll::PollFlags;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::io::{self, BufReader};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use targets_core::persistence::{Mark, SyncScope};
use targets_core::seed::{Seed, Stream};
use targets_core::simulation::ProgramOutput;
use targets_core::vec_map::VecMap;
use targets_linux::disk;

pub(super) const NEVER: u64 = u64::MAX;

/// The most that one call for randomness gets.
pub(super) const RANDOM_BYTES_MAX: u64 = 1 << 20;

/// What the clocks show when the simulation begins.
const UPTIME_NS: u64 = 86_400 * SECOND_NS;
const EPOCH_NS: u64 = ProgramOutput::EPOCH_SECONDS * SECOND_NS;

/// What a thread does when it is scheduled.
#[derive(Clone, Copy, Debug)]
pub(super) enum Next {
    /// Goes on, and takes this signal unless it is 0.
    Resume(i32),
    /// The system call at which it stands is handled, perhaps once more.
    Call,
    /// That call is skipped, and has this result.
    Return(i64),
    /// A signal interrupts that call, which its handler may have restarted.
    Restart,
    /// It stands behind a wait that has found no child, and repeats it unless a signal ends it.
    RepeatWait,
}

#[derive(Debug)]
pub(super) enum Awaited {
    Time,
    /// Waiters are woken in the order of their tickets.
    Futex {
        address: u64,
        value: u32,
        mask: u32,
        ticket: u64,
    },
    /// Copies of the thread's descriptors. A read or a write is restarted after a signal.
    Descriptors {
        copies: Vec<(OwnedFd, PollFlags)>,
        is_restarted: bool,
    },
    /// A read of the empty standard input into this buffer, which the tracer fills itself.
    Input {
        address: u64,
        length: usize,
    },
    ChildExit,
    /// Requests of asynchronous I/O.
    Completions,
    /// A fault holds it back.
    Stall,
    /// A file lock, which is tried again after each wake-up.
    Lock,
    /// A parent waits until this child has called `exec`, or has ended.
    Vfork(i32),
    /// The main thread has called `exit`, which is reported only after all others have ended.
    LastThread,
    Sync,
    /// The simulator holds its file operation.
    Release,
    /// Any signal, after which the call is handled again.
    Signal,
}

/// How far a file operation is, whose call is handled again after each wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileProgress {
    Begun,
    /// Its event was reported.
    Admitted,
    /// It has taken the time of a sync.
    Delayed,
    /// Only opening the file is left.
    Truncated,
}

#[derive(Debug)]
pub(super) struct Wait {
    pub(super) on: Awaited,
    pub(super) until_ns: u64,
}

/// What becomes of a system call.
#[derive(Debug)]
pub(super) enum Handled {
    Now(Next),
    Later(Wait, Next),
}

impl Handled {
    /// The kernel executes it, or has done so.
    pub(super) const NATIVELY: Self = Self::Now(Next::Resume(0));

    pub(super) fn returns(result: u64) -> Self {
        Self::Now(Next::Return(result.cast_signed()))
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    /// The program gets it.
    #[error(transparent)]
    Errno(#[from] Errno),
    /// The run ends.
    #[error(transparent)]
    Machine(#[from] MachineError),
}

impl From<io::Error> for CallError {
    fn from(error: io::Error) -> Self {
        match (error.raw_os_error(), error.kind()) {
            (Some(errno), _) => Errno::from_raw(errno).into(),
            (None, io::ErrorKind::DirectoryNotEmpty) => Errno::ENOTEMPTY.into(),
            (None, _) => MachineError::from(error).into(),
        }
    }
}

pub(super) type CallResult = Result<Handled, CallError>;

pub(super) fn unsupported(what: impl Into<String>) -> CallError {
    MachineError::Unsupported(what.into()).into()
}

#[derive(Debug)]
pub(super) struct Thread {
    pub(super) pid: i32,
    pub(super) registers: Registers,
    pub(super) next: Next,
    pub(super) wait: Option<Wait>,
    /// Of the current call, which is handled again after each wake-up.
    pub(super) deadline_ns: Option<u64>,
    /// Calls since it last waited or did I/O.
    pub(super) busy_calls: u64,
    pub(super) file_progress: FileProgress,
    /// Where its current sync began.
    pub(super) sync_mark: Mark,
    /// A signal was sent while it did not wait, and it has not run since.
    pub(super) may_have_signal: bool,
    /// It repeats a call for a lock that was busy, in order to wait for it.
    pub(super) was_refused_lock: bool,
    /// When it stops repeating a `semtimedop`.
    pub(super) semaphore_deadline_ns: Option<u64>,
    pub(super) cpu_ns: u64,
    /// The bytes or requests of the current call that are done.
    pub(super) transferred: u64,
    /// The signals that the current call blocks in place of the thread's own mask.
    pub(super) signal_mask: Option<u64>,
    /// Where an interrupted wait writes its remaining time, when it would end, and the unit.
    pub(super) remainder: Option<(u64, u64, u64)>,
}

impl Thread {
    pub(super) fn new(pid: i32, registers: Registers) -> Self {
        let (next, file_progress) = (Next::Resume(0), FileProgress::Begun);
        let (wait, deadline_ns, busy_calls, may_have_signal) = Default::default();
        Self {
            pid,
            registers,
            was_refused_lock: false,
            semaphore_deadline_ns: None,
            cpu_ns: 0,
            transferred: 0,
            signal_mask: None,
            remainder: None,
            next,
            wait,
            deadline_ns,
            busy_calls,
            file_progress,
            sync_mark: 0,
            may_have_signal,
        }
    }

    pub(super) fn wake_with(&mut self, next: Next) {
        (self.wait, self.next) = (None, next);
    }
}

/// The system call at which a thread stands.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub(super) thread: i32,
    pub(super) pid: i32,
    pub(super) arguments: [u64; 6],
    pub(super) memory: Memory,
}

/// The pipes of a program's standard streams.
#[derive(Debug)]
pub(super) struct Streams {
    pub(super) stdin: File,
    pub(super) stdin_inode: u64,
    /// What does not fit into that pipe yet.
    pub(super) pending: VecDeque<u8>,
    /// Standard output and error, with their inodes. Writes to them never reach the kernel.
    pub(super) outputs: [(OwnedFd, u64); 2],
}

#[derive(Debug)]
pub(super) struct Program {
    pub(super) orders: BufReader<File>,
    pub(super) replies: File,
    /// The processes that were launched and still run.
    pub(super) node_pids: Vec<i32>,
    /// Whether they were asked to end, so that the node waits for all of them.
    pub(super) is_terminating: bool,
    /// The id and the output of each command, by its process.
    pub(super) commands: VecMap<i32, (u64, File)>,
    /// When each process gets `SIGALRM`, and at what interval afterwards.
    pub(super) alarms: BTreeMap<i32, (u64, u64)>,
    pub(super) connections: Connections,
    pub(super) sockets: Sockets,
    pub(super) timers: Timers,
    /// By inode: the process that last used it, and its mask.
    pub(super) signal_descriptors: VecMap<u64, (i32, u64)>,
    pub(super) stalls: Option<super::stalls::Stalls>,
    /// The completed requests of asynchronous I/O, by process and context.
    pub(super) io_contexts: VecMap<(i32, u64), VecDeque<[u64; 4]>>,
    /// By inode, each with its ends if it is connected.
    pub(super) udp_sockets: BTreeMap<u64, Option<Ends>>,
    /// What its own processes have bound Unix sockets to.
    pub(super) unix_names: BTreeSet<Vec<u8>>,
    /// The device number of the disk.
    pub(super) device: u64,
    pub(super) disk: disk::State,
    pub(super) damaged: Option<disk::Damaged>,
    /// By inode.
    pub(super) open_files: BTreeMap<u64, Arc<File>>,
    /// The sync that the simulator holds, and may fail.
    pub(super) held_sync: Option<SyncScope>,
    pub(super) watches_files: bool,
    /// A file operation was held in this step, which the simulator has to hear of at once.
    pub(super) has_held: bool,
    pub(super) directory: String,
    /// Ordered by id, because choices among them must be repeatable.
    pub(super) threads: BTreeMap<i32, Thread>,
    /// The executable of each descendant of the node's own processes.
    pub(super) children: BTreeMap<i32, (String, Option<targets_core::child_exits::CommandHash>)>,
    /// Of the node's processes and their descendants, for those that have used any.
    pub(super) socket_use: BTreeMap<i32, targets_core::child_exits::SocketUse>,
    /// A pidfd for each process.
    pub(super) processes: BTreeMap<i32, OwnedFd>,
    /// New threads whose first stop came before their creator's.
    pub(super) unclaimed: BTreeSet<i32>,
    /// A signal was sent or a process has ended. Looking for signals is slow.
    pub(super) may_have_signals: bool,
    pub(super) streams: Option<Streams>,
    pub(super) clock_page: ClockPage,
    pub(super) in_process: InProcess,
    pub(super) now_ns: u64,
    pub(super) process_cpu_ns: BTreeMap<i32, u64>,
    /// The devices and inodes of the files for assertions.
    pub(super) assertion_files: Vec<(u64, u64)>,
    pub(super) wall_ahead_ns: i64,
    pub(super) sync_us: (u32, u32),
    pub(super) schedule: Stream,
    pub(super) randomness: Stream,
    pub(super) last_ticket: u64,
    pub(super) seen_files: BTreeSet<String>,
    refusals: BTreeSet<String>,
    pub(super) report: Report,
}

impl Program {
    /// A machine in which nothing runs yet.
    pub(super) fn new(clock_page: ClockPage) -> io::Result<Self> {
        // Not `Stdout`, which would write a frame line by line.
        let replies = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let (node_pids, is_terminating, commands, alarms, connections) = Default::default();
        let (unix_names, damaged, open_files, watches_files, has_held) = Default::default();
        let (directory, threads, processes, unclaimed, may_have_signals) = Default::default();
        let (streams, now_ns, wall_ahead_ns, sync_us, last_ticket) = Default::default();
        Ok(Self {
            orders: BufReader::new(io::stdin().as_fd().try_clone_to_owned()?.into()),
            replies,
            node_pids,
            children: BTreeMap::new(),
            socket_use: BTreeMap::new(),
            is_terminating,
            commands,
            alarms,
            connections,
            udp_sockets: BTreeMap::new(),
            sockets: Sockets::default(),
            timers: Timers::default(),
            stalls: None,
            signal_descriptors: VecMap::new(),
            in_process: InProcess::create()?,
            process_cpu_ns: BTreeMap::new(),
            assertion_files: super::isolation::create_assertion_files()?,
            io_contexts: VecMap::new(),
            refusals: BTreeSet::new(),
            unix_names,
            device: std::fs::metadata(DISK)?.dev(),
            disk: disk::State::new(
                DISK.as_ref(),
                DATA_DIRECTORY.into(),
                format!("{DISK}/removed").into(),
                0,
            )?,
            damaged,
            open_files,
            held_sync: None,
            watches_files,
            has_held,
            directory,
            threads,
            processes,
            unclaimed,
            may_have_signals,
            streams,
            clock_page,
            now_ns,
            wall_ahead_ns,
            sync_us,
            schedule: Seed(0).stream("threads"),
            randomness: Seed(0).stream("randomness"),
            last_ticket,
            seen_files: BTreeSet::new(),
            report: Report::default(),
        })
    }

    pub(super) fn thread(&mut self, id: i32) -> &mut Thread {
        self.threads.get_mut(&id).expect("only a known thread is scheduled")
    }

    pub(super) fn thread_count(&self, pid: i32) -> usize {
        self.threads.values().filter(|thread| thread.pid == pid).count()
    }

    /// What a clock shows at time zero of the node. Only those of CPU time show 0.
    pub(super) fn clock_base_ns(&self, clock: i32) -> u64 {
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
                EPOCH_NS.saturating_add_signed(self.wall_ahead_ns)
            }
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 => 0,
            _ => UPTIME_NS,
        }
    }

    pub(super) fn clock_ns(&self, clock: i32) -> u64 {
        self.clock_base_ns(clock) + self.now_ns
    }

    pub(super) fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let words = std::iter::repeat_with(|| self.randomness.draw().to_le_bytes());
        words.flatten().take(length).collect()
    }

    /// Tells the user of a call, option or file that does not work as on Linux.
    pub(super) fn note_refusal(&mut self, what: &str) {
        const REFUSALS_MAX: usize = 100;
        if self.refusals.len() < REFUSALS_MAX && self.refusals.insert(what.to_owned()) {
            self.report.refusals.push(what.to_owned());
        }
    }

    pub(super) fn refuse<T>(&mut self, what: &str, errno: Errno) -> Result<T, CallError> {
        if !self.refusals.contains(what) {
            self.report.failed_call = Some(what.to_owned());
        }
        self.note_refusal(what);
        Err(errno.into())
    }

    /// Frees what ends with a process, and at `exec`.
    pub(super) fn forget_program(&mut self, pid: i32) {
        self.timers.forget_process(pid);
        self.in_process.stops.retain(|(owner, _), _| *owner != pid);
        self.io_contexts.retain(|(owner, _), _| *owner != pid);
    }

    pub(super) fn note_file(&mut self, path: String) {
        const FILES_MAX: usize = 1000;
        if self.seen_files.len() < FILES_MAX && self.seen_files.insert(path.clone()) {
            self.report.files.push(path);
        }
    }
}
