//! A thread that reads assertions while programs write them.
//!
//! Some SDKs truncate their file when a program starts, so a restarted node, or the second program
//! of a script, would erase the failures before it. Each writer therefore gets a file of its own
//! under the same name: a lease holds its `open` until a new file has taken the name. Writers that
//! arrive together are made to repeat their `open`. Where the file system has no leases, writers
//! share a file, which is read often.

use super::output::{FALLBACK_FILE, SDK_FILE};
use super::records::{Findings, Satisfied};
use super::sys;
use super::tail::Tail;
use checkers_core::assertions::Finding;
use nix::fcntl::{OFlag, openat, renameat};
use nix::sys::stat::{Mode, fchmod};
use nix::unistd::{Pid, UnlinkatFlags, gettid, unlinkat};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::time::{Duration, Instant};

const READ_EVERY: Duration = Duration::from_millis(20);

/// The same while there is no writer, and the first one would wake the thread.
const READ_IDLE_EVERY: Duration = Duration::from_millis(500);

/// How long a replaced file stays open in any case: a writer may have found it by its name and
/// not have opened it yet.
const KEPT_AT_LEAST: Duration = Duration::from_secs(1);

/// How many replaced files of one name stay open. Beyond that, writers share a file.
const REPLACED_MAX: usize = 64;

/// How long writers that opened a file together may take to turn to the next one.
const TURNED_WITHIN: Duration = Duration::from_secs(1);

const SHARED_FILE: &str = "programs that started concurrently shared an assertion file and may \
                           have overwritten each other's records; start them sequentially";

/// Reads on a thread of its own, until it is dropped.
#[derive(Debug)]
pub struct Collector {
    source: String,
    requests: Sender<Request>,
    thread: Pid,
    pub satisfied: Satisfied,
}

/// Asks for the findings so far.
#[derive(Debug)]
struct Request {
    is_last: bool,
    reply: Sender<Vec<Finding>>,
}

/// Somewhere to read assertions from.
pub trait Source {
    /// Reads what is new.
    fn read(&mut self, findings: &mut Findings);
    /// Reads unfinished lines, and cleans up.
    fn finish(&mut self, findings: &mut Findings);
    /// Whether nothing can be written without waking the thread.
    fn is_idle(&self) -> bool {
        false
    }
}

impl Collector {
    /// Collects in a directory that writers know from [`super::output::variables`].
    pub fn in_directory(source: &str, directory: File) -> io::Result<Self> {
        Self::start(source, move || {
            let spool = |name| Spool::open(directory.try_clone()?, name);
            [SDK_FILE, FALLBACK_FILE].map(spool).into_iter().collect()
        })
    }

    /// Returns when `open` has run on the new thread, which the signals of leases go to.
    pub fn start<S: Source>(
        source: &str,
        open: impl FnOnce() -> io::Result<Vec<S>> + Send + 'static,
    ) -> io::Result<Self> {
        let ((requests, inbox), (opened, ready)) = (channel(), channel());
        let findings = Findings::new(source);
        let satisfied = Satisfied::clone(&findings.satisfied);
        targets_core::threads::try_spawn("assertions", move || {
            sys::hold_signals();
            match open() {
                Ok(sources) => {
                    let _ = opened.send(Ok(gettid()));
                    serve(sources, findings, &inbox);
                }
                Err(error) => _ = opened.send(Err(error)),
            }
        })?;
        let thread = ready.recv().map_err(io::Error::other)??;
        Ok(Self { source: source.to_owned(), requests, thread, satisfied })
    }

    /// The findings since the last call.
    pub fn take(&self) -> Vec<Finding> {
        self.request(false)
    }

    /// The last findings. The files that were created for writers are removed.
    pub fn finish(self) -> Vec<Finding> {
        self.request(true)
    }

    fn request(&self, is_last: bool) -> Vec<Finding> {
        let (reply, findings) = channel();
        let _ = self.requests.send(Request { is_last, reply });
        sys::wake(self.thread);
        let lost = |_| vec![Finding::unchecked(&self.source, "the assertion reader died")];
        findings.recv().unwrap_or_else(lost)
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        // The thread cleans up when it finds its channel closed.
        self.requests = channel().0;
        sys::wake(self.thread);
    }
}

fn serve(mut sources: Vec<impl Source>, mut findings: Findings, inbox: &Receiver<Request>) {
    loop {
        // Taken before the files are read, so that the reply covers all that came before it.
        let request = inbox.try_recv();
        let is_last = match &request {
            Ok(request) => request.is_last,
            Err(error) => *error == TryRecvError::Disconnected,
        };
        for source in &mut sources {
            source.read(&mut findings);
            if is_last {
                source.finish(&mut findings);
            }
        }
        if let Ok(request) = request {
            let _ = request.reply.send(findings.take());
        }
        if is_last {
            return;
        }
        let is_idle = sources.iter().all(Source::is_idle);
        sys::wait_for_writer(if is_idle { READ_IDLE_EVERY } else { READ_EVERY });
    }
}

/// One file name, and the files that have had it.
struct Spool {
    directory: File,
    name: &'static str,
    current: (File, Tail),
    /// Whether the file system has leases, and new files can be created.
    can_replace: bool,
    replaced: Vec<(File, Tail, Instant)>,
    /// Whether several writers are known to have opened one file since the last read.
    is_shared: bool,
    /// Whether a new name in the directory wakes the thread.
    is_watched: bool,
}

impl Spool {
    fn open(directory: File, name: &'static str) -> io::Result<Self> {
        let (fresh, can_replace) = Self::create(&directory, name)?;
        // A service starts before the run does.
        let earlier = openat(&directory, name, READ_ONLY, Mode::empty()).map(File::from);
        let current = match earlier {
            Ok(earlier) => {
                unlinkat(&directory, temporary(name).as_str(), UnlinkatFlags::NoRemoveDir)?;
                earlier
            }
            Err(_) => {
                renameat(&directory, temporary(name).as_str(), &directory, name)?;
                fresh
            }
        };
        let current = (current, Tail::default());
        let (replaced, is_shared) = (Vec::new(), false);
        let mut spool =
            Self { directory, name, current, can_replace, replaced, is_shared, is_watched: false };
        spool.replace_if_opened()?;
        Ok(spool)
    }

    /// Creates a file under a temporary name, and says whether it has a lease.
    fn create(directory: &File, name: &str) -> io::Result<(File, bool)> {
        let flags = READ_ONLY | OFlag::O_CREAT | OFlag::O_EXCL;
        let file = File::from(openat(directory, temporary(name).as_str(), flags, Mode::S_IRUSR)?);
        // Services run as any user.
        fchmod(&file, Mode::from_bits_truncate(0o666))?;
        let is_leased = sys::lease(&file);
        Ok((file, is_leased))
    }

    fn replace_if_opened(&mut self) -> io::Result<()> {
        if !self.can_replace || sys::is_leased(&self.current.0) {
            return Ok(());
        }
        self.is_shared |= self.replaced.len() >= REPLACED_MAX;
        let replaced = (self.replaced.len() < REPLACED_MAX).then(|| self.replace());
        if !matches!(replaced, Some(Ok(()))) {
            // The writer goes on in any case.
            sys::release(&self.current.0);
        }
        replaced.unwrap_or(Ok(()))
    }

    fn replace(&mut self) -> io::Result<()> {
        let (fresh, _) = Self::create(&self.directory, self.name)?;
        renameat(&self.directory, temporary(self.name).as_str(), &self.directory, self.name)?;
        // Only the SDKs write without appending.
        if self.name == SDK_FILE {
            self.is_shared |= !send_writers_to_new_file(&self.current.0);
        }
        self.switch_to(fresh);
        Ok(())
    }

    fn switch_to(&mut self, named: File) {
        let (file, tail) = std::mem::replace(&mut self.current, (named, Tail::default()));
        sys::release(&file);
        self.replaced.push((file, tail, Instant::now()));
    }

    /// Follows a file that a program moved to the name, or created after it removed ours.
    fn adopt_foreign_file(&mut self) {
        let Ok(named) = openat(&self.directory, self.name, READ_ONLY, Mode::empty()) else {
            return;
        };
        let named = File::from(named);
        let identity = |file: &File| {
            let metadata = file.metadata().ok().filter(std::fs::Metadata::is_file)?;
            Some(metadata.ino())
        };
        let is_foreign = identity(&named).is_some_and(|it| Some(it) != identity(&self.current.0));
        if is_foreign && self.replaced.len() < REPLACED_MAX {
            self.switch_to(named);
        }
    }
}

impl Source for Spool {
    fn is_idle(&self) -> bool {
        self.is_watched && self.replaced.is_empty() && sys::is_leased(&self.current.0)
    }

    fn read(&mut self, findings: &mut Findings) {
        self.is_watched = sys::watch_names(&self.directory);
        self.adopt_foreign_file();
        if self.replace_if_opened().is_err() {
            // Writers share the file from now on.
            self.can_replace = false;
        }
        if std::mem::take(&mut self.is_shared) && self.name == SDK_FILE {
            findings.note_unchecked(SHARED_FILE);
        }
        self.current.1.read(&self.current.0, findings);
        self.replaced.retain_mut(|(file, tail, since)| {
            // A lease is granted only if no writer is left.
            let is_over = since.elapsed() > KEPT_AT_LEAST && sys::lease(file);
            tail.read(file, findings);
            if is_over {
                tail.finish(findings);
            }
            !is_over
        });
    }

    fn finish(&mut self, findings: &mut Findings) {
        self.current.1.finish(findings);
        for (_, tail, _) in &mut self.replaced {
            tail.finish(findings);
        }
        // The details of assertions may hold secrets, which a stored run must not.
        let _ = unlinkat(&self.directory, self.name, UnlinkatFlags::NoRemoveDir);
    }
}

/// Leaves one of the writers that wait for a file which has lost its name, and makes the others
/// open the name again. Says whether that worked.
pub(super) fn send_writers_to_new_file(file: &File) -> bool {
    let began = Instant::now();
    loop {
        // A writer that found the old name just in time needs a moment to begin waiting.
        std::thread::sleep(Duration::from_millis(1));
        let writers = sys::waiting_writers(file);
        if writers.len() <= 1 || began.elapsed() > TURNED_WITHIN {
            return writers.len() <= 1;
        }
        for writer in &writers[1..] {
            sys::restart_system_call(writer);
        }
    }
}

/// The directory is the system's to write in, so a name may be a link or a pipe.
const READ_ONLY: OFlag =
    OFlag::O_RDONLY.union(OFlag::O_NOFOLLOW).union(OFlag::O_NONBLOCK).union(OFlag::O_CLOEXEC);

fn temporary(name: &str) -> String {
    format!(".{name}.new")
}
