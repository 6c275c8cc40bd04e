//! One tracer process, and what it has reported.

use crate::nursery::Nursery;
use crate::sys;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use targets_code::CodeError;
use targets_code::protocol::{FLAG, Job, Message};
use targets_core::events::{Event, EventHub};
use targets_core::links::NodeId;

/// A thread that waits for a slow disk delays the detach, which then ends in the background.
const DETACHED_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Reports {
    /// How often each function was stopped.
    pub(super) calls: BTreeMap<String, u64>,
    /// By kind of goroutine or thread.
    pub(super) frequent_functions: Option<BTreeMap<String, String>>,
}

/// Where the messages of a tracer go.
pub(super) struct Recipient {
    pub(super) node: NodeId,
    /// The name of each probe.
    pub(super) functions: Vec<String>,
    pub(super) hub: Weak<EventHub>,
    pub(super) reports: Arc<Mutex<Reports>>,
}

#[derive(Debug)]
pub(super) struct Session {
    process: Child,
    socket: Arc<UnixStream>,
    ending_since: Option<Instant>,
}

impl Session {
    /// Returns once the tracer has attached.
    pub(super) fn start(
        nursery: &Nursery,
        job: Job,
        recipient: Recipient,
    ) -> Result<Self, CodeError> {
        crate::disk::make_way_for_tracer();
        let (socket, theirs) = UnixStream::pair()?;
        let mut command = Command::new("/proc/self/exe");
        command.arg(FLAG).arg(serde_json::to_string(&job).map_err(io::Error::from)?);
        // Ctrl-C must not reach it, since its nodes would die with it.
        command
            .process_group(0)
            .stdin(OwnedFd::from(theirs.try_clone()?))
            .stdout(OwnedFd::from(theirs));
        sys::between_fork_and_exec(&mut command, || sys::keep_ptrace_capability().or(Ok(())));
        let lines = BufReader::new(socket.try_clone()?).lines();
        let mut messages = lines.map_while(|line| serde_json::from_str(&line.ok()?).ok());
        let (process, socket) = (nursery.run(move || command.spawn())??, Arc::new(socket));
        let session = Self { process, socket: Arc::clone(&socket), ending_since: None };
        match messages.next() {
            Some(Message::Attached) => {}
            Some(Message::Refused(why)) => return Err(CodeError::Attach(why)),
            _ => return Err(CodeError::Attach("the tracer has exited".to_owned())),
        }
        let listen = move || messages.for_each(|it| recipient.receive(it, &job, &socket));
        targets_core::threads::try_spawn("tracer", listen)?;
        Ok(session)
    }

    /// Lets the tracer detach. Once it has exited, returns whether it did so without an error.
    pub(super) fn end(&mut self) -> Option<bool> {
        let _ = self.socket.shutdown(std::net::Shutdown::Write);
        let since = *self.ending_since.get_or_insert_with(Instant::now);
        loop {
            match self.process.try_wait() {
                Ok(None) if since.elapsed() < DETACHED_WITHIN => {
                    std::thread::sleep(Duration::from_millis(1));
                }
                Ok(status) => return status.map(|it| it.success()),
                Err(_) => return Some(false),
            }
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.end();
    }
}

impl Recipient {
    fn receive(&self, message: Message, job: &Job, mut socket: &UnixStream) {
        let reports = || self.reports.lock();
        match message {
            Message::Called { probe, thread } => {
                let function = self.functions[probe].clone();
                *reports().calls.entry(function.clone()).or_default() += 1;
                if job.probes[probe].wait.needs_release {
                    let (event, hub) = (Event::Call { function }, self.hub.upgrade());
                    if let Some(held) =
                        hub.and_then(|it| it.observe_held(self.node, &event, Some(thread)))
                    {
                        held.wait();
                    }
                    // A tracer that is detaching releases every thread.
                    let _ = socket.write_all(&thread.to_ne_bytes());
                }
            }
            Message::FrequentFunctions(all) => reports().frequent_functions = Some(all),
            Message::Attached | Message::Refused(_) => {}
        }
    }
}
