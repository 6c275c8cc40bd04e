//! The process that attaches to the processes of one node. It is not the controller, which is their
//! parent and waits for them too.

mod one_shots;
mod probes;
mod profile;
mod sys;

use crate::CodeError;
use crate::coverage::BlockMap;
use crate::program::Program;
use crate::protocol::{FileId, Job, Message};
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use one_shots::OneShots;
use probes::{Probes, Stage, Thread};
use profile::Profile;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};
use sys::{Status, Tracee};

/// Go starts a thread for each parked goroutine, and aborts at 10,000 threads.
const THREADS_MAX: usize = 2000;
const ENTRY_OFFSET_IN_ELF: u64 = 24;

struct Tracer {
    job: Job,
    probes: Probes,
    profile: Option<Profile>,
    /// Those that have stopped at least once, each with its executable.
    threads: BTreeMap<Tracee, (Thread, FileId)>,
    programs: BTreeMap<FileId, (OneShots, Option<BlockMap>)>,
    /// The processes that have one-shot breakpoints.
    patched: BTreeSet<u64>,
    follows_fault: bool,
    is_detaching: bool,
}

pub(crate) fn run(job: Job) -> Result<(), CodeError> {
    let signals = SigSet::from(Signal::SIGCHLD);
    let news = signals
        .thread_block()
        .and_then(|()| SignalFd::with_flags(&signals, SfdFlags::SFD_NONBLOCK));
    let (news, input) =
        (news.map_err(io::Error::from)?, File::from(io::stdin().as_fd().try_clone_to_owned()?));
    send(
        &attach(&job.processes)
            .map_or_else(|it| Message::Refused(it.to_string()), |()| Message::Attached),
    );
    let (probes, (profile, threads, programs, patched, follows_fault, is_detaching)) =
        (Probes::new(job.probes.clone()), Default::default());
    let mut tracer =
        Tracer { job, probes, profile, threads, programs, patched, follows_fault, is_detaching };
    while let Ok(status) = sys::next_status() {
        let is_busy = status.is_some();
        status
            .into_iter()
            .try_for_each(|(tracee, status)| unless_dead(tracee, tracer.handle(tracee, &status)))?;
        let due = tracer.run_timers()?.map(|it| it - Instant::now());
        let mut files = [news.as_fd(), input.as_fd()].map(|it| PollFd::new(it, PollFlags::POLLIN));
        let timeout = if is_busy { Some(Duration::ZERO) } else { due };
        let _ = ppoll(
            &mut files[..if tracer.is_detaching { 1 } else { 2 }],
            timeout.map(Into::into),
            None,
        );
        let _ = news.read_signal();
        if files[1].any() == Some(true) {
            tracer.read_order(&input);
        }
    }
    Ok(())
}

fn send(message: &Message) {
    // Without a controller, the input ends too.
    let _ = writeln!(io::stdout(), "{}", serde_json::json!(message));
}

/// Any request may fail because its thread has just been killed.
fn unless_dead(tracee: Tracee, result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| tracee.registers().map_or(Ok(()), |_| Err(error)))
}

fn attach(processes: &[i32]) -> io::Result<()> {
    if fs::read_link("/proc/self")? != Path::new(&std::process::id().to_string()) {
        return Err(io::Error::other("/proc shows another process namespace"));
    }
    let (mut tried, mut result) = (BTreeSet::new(), Err(io::ErrorKind::NotFound.into()));
    // A thread that is not attached yet may start another.
    loop {
        let tasks =
            processes.iter().flat_map(|it| fs::read_dir(Tracee(*it).file("task"))).flatten();
        let threads =
            tasks.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok().map(Tracee));
        let new = Vec::from_iter(threads.filter(|it| tried.insert(*it)));
        if new.is_empty() {
            return result;
        }
        for tracee in new {
            result = result.or(tracee.seize().and_then(|()| tracee.interrupt()));
        }
    }
}

/// Calls such as `epoll_wait` fail after any stop, even one that only tracing causes. With this
/// result the kernel restarts them instead, unless a signal handler runs.
fn restart_interrupted_call(tracee: Tracee) -> io::Result<()> {
    const ERESTARTNOHAND: i64 = 514;
    let mut registers = tracee.registers()?;
    let (call, result) = (registers.orig_rax.cast_signed(), registers.rax.cast_signed());
    // An interrupted `close` has taken effect.
    if call < 0 || call == libc::SYS_close || result != -i64::from(libc::EINTR) {
        return Ok(());
    }
    registers.rax = (-ERESTARTNOHAND).cast_unsigned();
    tracee.set_registers(&registers)
}

fn load_bias(tracee: Tracee) -> io::Result<u64> {
    let mut entry = [0; 8];
    File::open(tracee.file("exe"))?.read_exact_at(&mut entry, ENTRY_OFFSET_IN_ELF)?;
    let vector = fs::read(tracee.file("auxv"))?;
    let mut pairs = vector.as_chunks().0.as_chunks().0.iter().map(|it| it.map(u64::from_le_bytes));
    let loaded = pairs.find_map(|[key, value]| (key == libc::AT_ENTRY).then_some(value));
    Ok(loaded.unwrap_or(0).wrapping_sub(u64::from_le_bytes(entry)))
}

impl Tracer {
    fn handle(&mut self, tracee: Tracee, status: &Status) -> io::Result<()> {
        if let Status::Exited | Status::Exec = status {
            self.threads.remove(&tracee);
            self.patched.remove(&(tracee.0 as u64));
        }
        match status {
            Status::Exited => return Ok(()),
            _ if self.threads.contains_key(&tracee) => {}
            _ => self.add_thread(tracee)?,
        }
        if let Status::OtherStop | Status::Signal(_) = status {
            restart_interrupted_call(tracee)?;
        }
        match *status {
            Status::GroupStop if !self.is_detaching => tracee.stay_stopped(),
            Status::Signal(libc::SIGTRAP) if self.handle_trap(tracee)? => self.resume(tracee, 0),
            Status::Signal(signal) => self.resume(tracee, signal),
            _ => self.resume(tracee, 0),
        }
    }

    fn add_thread(&mut self, tracee: Tracee) -> io::Result<()> {
        let (executable, process) =
            (tracee.file("exe"), tracee.status_field("Tgid:", 10).unwrap_or(0));
        let thread = Thread { tracee, process, bias: load_bias(tracee)?, stage: Stage::Running };
        let id = FileId::of(&executable)?;
        if self.job.program.as_ref() == Some(&id) {
            self.probes.arm(&thread, None)?;
        }
        if !self.programs.contains_key(&id) {
            let sites = self.find_sites(&id, &executable).unwrap_or_default();
            self.programs.insert(id.clone(), sites);
        }
        // Other threads of a process may have been detached already.
        if self.patched.insert(process) && !self.is_detaching {
            self.programs.entry(id.clone()).or_default().0.write(&thread, true)?;
        }
        self.threads.insert(tracee, (thread, id));
        Ok(())
    }

    /// The report of the coverage says why a program has none.
    fn find_sites(
        &mut self,
        id: &FileId,
        executable: &Path,
    ) -> Option<(OneShots, Option<BlockMap>)> {
        if self.job.profiles && self.job.program.as_ref() == Some(id) {
            let program = Program::read(executable).ok()?;
            let functions = program.own_functions().filter(|it| !it.is_of_standard_library());
            let entries = OneShots::new(functions.map(|it| it.range.start));
            self.profile = Some(Profile::new(program));
            return Some((entries, None));
        }
        FileId::of("/proc/self/exe".as_ref()).ok().filter(|own| own != id)?;
        let (map, blocks) =
            BlockMap::open(&self.job.coverage.as_ref()?.directory, executable).ok()?;
        Some((OneShots::new(blocks), Some(map)))
    }

    /// Returns whether the trap is one of this tracer.
    fn handle_trap(&mut self, tracee: Tracee) -> io::Result<bool> {
        let lets_calls_pass = self.is_detaching || self.threads.len() > THREADS_MAX;
        let Some((thread, id)) = self.threads.get_mut(&tracee) else { return Ok(false) };
        let (one_shots, map) = &self.programs[&*id];
        match tracee.signal_code()? {
            libc::TRAP_HWBKPT if lets_calls_pass && thread.stage == Stage::Running => {}
            libc::TRAP_HWBKPT => {
                self.probes.advance(thread)?;
                if let Stage::Held { probe, .. } = thread.stage {
                    send(&Message::Called { probe, thread: tracee.0 });
                }
            }
            libc::SI_KERNEL if let Some(address) = one_shots.take_hit(thread)? => match map {
                Some(map) => {
                    let mut files = self.job.coverage.iter();
                    self.follows_fault =
                        self.follows_fault || files.any(|it| it.fault_marker.exists());
                    // A full disk is no reason to kill the node.
                    let _ = map.record(address, self.follows_fault);
                }
                None => self.profile.iter_mut().for_each(|it| it.record(thread, address)),
            },
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Lets a stopped thread go on, unless it is held.
    fn resume(&mut self, tracee: Tracee, signal: i32) -> io::Result<()> {
        let Some((thread, id)) = self.threads.get(&tracee) else { return Ok(()) };
        // An interruption may have overtaken a trap, which would be fatal without the tracer.
        let has_trap = || {
            tracee.status_field("SigPnd:", 16).is_some_and(|it| it & 1 << (libc::SIGTRAP - 1) != 0)
        };
        match thread.stage {
            Stage::Held { .. } => Ok(()),
            Stage::Running if self.is_detaching && !has_trap() => {
                if self.patched.contains(&thread.process) {
                    self.programs.entry(id.clone()).or_default().0.write(thread, false)?;
                    self.patched.remove(&thread.process);
                }
                self.threads.remove(&tracee);
                tracee.set_breakpoints(&[]).and_then(|()| tracee.detach(signal))
            }
            _ => tracee.resume(signal),
        }
    }

    /// Returns when the next one is due.
    fn run_timers(&mut self) -> io::Result<Option<Instant>> {
        let now = Instant::now();
        if let Some(profile) = self.profile.as_mut().filter(|it| it.round_end <= now) {
            if profile.begin_round() {
                self.replant();
            } else {
                send(&Message::FrequentFunctions(profile.frequent_functions()));
                self.begin_detaching();
            }
        }
        let (mut released, mut due) = (Vec::new(), self.profile.as_ref().map(|it| it.round_end));
        for (thread, _) in self.threads.values_mut() {
            let Stage::Held { until, needs_release, .. } = thread.stage else { continue };
            if self.is_detaching || until <= now && !needs_release {
                thread.stage = Stage::Running;
                released.push(thread.tracee);
            } else if !needs_release {
                due = Some(due.unwrap_or(until).min(until));
            }
        }
        released.into_iter().try_for_each(|it| unless_dead(it, self.resume(it, 0)))?;
        // The last thread may just have been detached, after which no signal comes.
        Ok(due.or(self.is_detaching.then(|| now + Duration::from_millis(1))))
    }

    fn replant(&mut self) {
        for (thread, id) in self.threads.values().filter(|(it, _)| it.process == it.tracee.0 as u64)
        {
            // The process is running, so it may have exited or become another program.
            if FileId::of(&thread.tracee.file("exe")).is_ok_and(|it| it == *id) {
                let _ = self.programs.entry(id.clone()).or_default().0.write(thread, true);
            }
        }
    }

    fn read_order(&mut self, mut input: &File) {
        let mut id = [0; 4];
        if input.read_exact(&mut id).is_err() {
            self.begin_detaching();
        } else if let Some((thread, _)) = self.threads.get_mut(&Tracee(i32::from_ne_bytes(id)))
            && let Stage::Held { needs_release, .. } = &mut thread.stage
        {
            *needs_release = false;
        }
    }

    fn begin_detaching(&mut self) {
        (self.is_detaching, self.profile, self.job.profiles) = (true, None, false);
        self.threads.keys().for_each(|tracee| _ = tracee.interrupt());
    }
}
