//! The processes that look at a thread of a node: this program with ptrace, and `py-spy`.

use crate::sys;
use parking_lot::{RwLock, RwLockReadGuard};
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use targets_code::stacks::{ATTACHED, FLAG};

/// The longest that an operation waits for a helper.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_millis(500);

/// A trigger or a slow disk may hold the operation for long, which the helper does not prolong.
const RETURN_WITHIN: Duration = Duration::from_secs(30);

const POLL: Duration = Duration::from_millis(20);
const OUTPUT_BYTES_MAX: usize = 4 << 20;

/// A thread can have only one tracer, and that of a fault or an event comes first.
static IS_TRACER_WANTED: AtomicBool = AtomicBool::new(false);
static ATTACHED_HELPERS: RwLock<()> = RwLock::new(());
const TRACER_WANTED: &str = "the run traces the functions of the node, which excludes stacks";

/// Ends all helpers, and prevents further ones.
pub(crate) fn make_way_for_tracer() {
    IS_TRACER_WANTED.store(true, Ordering::SeqCst);
    drop(ATTACHED_HELPERS.write());
}

/// A process whose output is read with a deadline. It is killed when this is dropped.
pub(super) struct Reader {
    process: Child,
    socket: UnixStream,
}

impl Reader {
    pub(super) fn spawn(mut command: Command) -> io::Result<Self> {
        let (socket, theirs) = UnixStream::pair()?;
        socket.set_read_timeout(Some(POLL))?;
        command.process_group(0).stdin(Stdio::null()).stderr(Stdio::null());
        command.stdout(OwnedFd::from(theirs));
        sys::between_fork_and_exec(&mut command, || sys::keep_ptrace_capability().or(Ok(())));
        Ok(Self { process: command.spawn()?, socket })
    }

    /// Until the end of the output, or until it has so many bytes.
    fn read(&mut self, bytes_max: usize, within: Duration) -> io::Result<Vec<u8>> {
        let (deadline, mut output) = (Instant::now() + within, Vec::new());
        loop {
            let left = (bytes_max - output.len()) as u64;
            match (&self.socket).take(left).read_to_end(&mut output) {
                Ok(_) => return Ok(output),
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                Err(_) if IS_TRACER_WANTED.load(Ordering::SeqCst) => {
                    return Err(io::Error::other(TRACER_WANTED));
                }
                Err(_) if Instant::now() >= deadline => {
                    return Err(io::Error::other("reading the stack took too long"));
                }
                Err(_) => {}
            }
        }
    }

    pub(super) fn output(mut self) -> io::Result<Vec<u8>> {
        self.read(OUTPUT_BYTES_MAX, ANSWER_WITHIN)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        // The reaper of a PID namespace may have collected it, and then its id is not ours.
        if matches!(self.process.try_wait(), Ok(None)) {
            let _ = self.process.kill().and_then(|()| self.process.wait());
        }
    }
}

/// The process that has attached to a thread.
pub(super) struct Helper {
    reader: Reader,
    /// It is released after the process has ended.
    _attached: RwLockReadGuard<'static, ()>,
}

impl Helper {
    pub(super) fn attach(thread: i32, directory: &Path) -> Result<Self, String> {
        let attached = ATTACHED_HELPERS.read();
        if IS_TRACER_WANTED.load(Ordering::SeqCst) {
            return Err(TRACER_WANTED.to_owned());
        }
        let mut command = Command::new("/proc/self/exe");
        command.arg(FLAG).arg(thread.to_string()).arg(directory);
        let mut reader = Reader::spawn(command).map_err(|error| error.to_string())?;
        let mut answer = reader.read(1, ANSWER_WITHIN).map_err(|error| error.to_string())?;
        if answer == [ATTACHED] {
            return Ok(Self { reader, _attached: attached });
        }
        answer.extend(reader.output().unwrap_or_default());
        Err(String::from_utf8_lossy(&answer).into_owned())
    }

    pub(super) fn output(mut self) -> Result<Vec<u8>, String> {
        self.reader.read(OUTPUT_BYTES_MAX, RETURN_WITHIN).map_err(|error| error.to_string())
    }
}
