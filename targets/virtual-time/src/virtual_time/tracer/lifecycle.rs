//! Waiting for the kernel's reports on threads: their stops, births, ends and signals.

use super::memory::Memory;
use super::state::{Awaited, Next, Program, Thread};
use super::sys::{self, Registers};
use super::{in_process, vdso};
use crate::virtual_time::wire::{ChildEvent, MachineError};
use nix::errno::Errno;
use std::fs;
use std::os::unix::fs::FileExt;
use syscalls::Sysno;
use targets_core::child_exits::SocketUse;
use targets_linux::child_watch::{command_hash, program_name};
use targets_linux::process_stat::ProcessStat;

/// So long a thread may compute, or block in the kernel, between two stops.
const STUCK_SECONDS: u64 = 10;

const TICKS_PER_SECOND: u64 = 100;

impl Program {
    /// The raw status of a resumed thread's next stop; nothing if it has ended instead.
    pub(super) fn await_stop(&mut self, id: i32) -> Result<Option<i32>, MachineError> {
        let mut watchdog = Watchdog::default();
        loop {
            match self.next_report() {
                Ok((thread, status)) if thread == id => {
                    self.unclaimed.remove(&id);
                    return Ok(libc::WIFSTOPPED(status).then_some(status));
                }
                Ok(_) => {}
                Err(Errno::EINTR) => watchdog.check(id)?,
                Err(errno) => return Err(errno.into()),
            }
        }
    }

    fn next_report(&mut self) -> Result<(i32, i32), Errno> {
        let (thread, status) = sys::wait_for_any()?;
        if libc::WIFSTOPPED(status) {
            self.unclaimed.insert(thread);
        } else if self.threads.remove(&thread).is_some() && self.processes.remove(&thread).is_some()
        {
            self.may_have_signals = true;
            self.alarms.remove(&thread);
            self.process_cpu_ns.remove(&thread);
            self.forget_program(thread);
            self.end_command(thread, status);
            self.socket_use.remove(&thread);
            if let Some((program, command)) = self.children.remove(&thread) {
                let others_have_sockets = !self.socket_use.is_empty();
                let exit = ChildEvent::Exited { program, command, status, others_have_sockets };
                self.report.children.push(exit);
            }
            if let Some(at) = self.node_pids.iter().position(|pid| *pid == thread) {
                self.node_pids.remove(at);
                if !self.is_terminating || self.node_pids.is_empty() || status != 0 {
                    self.report.end.get_or_insert(status);
                }
            }
        }
        Ok((thread, status))
    }

    /// Lets the kernel execute the call at which a thread stands; nothing if that ends the thread.
    pub(super) fn execute_call(&mut self, id: i32) -> Result<Option<i64>, MachineError> {
        sys::finish_call(id)?;
        if self.await_stop(id)?.is_none() {
            return Ok(None);
        }
        let registers = sys::registers(id)?;
        self.thread(id).registers = registers;
        Ok(Some(registers.rax.cast_signed()))
    }

    /// The same with other arguments, which the program does not get to see.
    pub(super) fn execute_changed(
        &mut self,
        id: i32,
        change: impl FnOnce(Registers) -> Registers,
    ) -> Result<Option<i64>, MachineError> {
        let before = self.thread(id).registers;
        sys::set_registers(id, &change(before))?;
        let Some(result) = self.execute_call(id)? else { return Ok(None) };
        let after = Registers { rax: result.cast_unsigned(), ..before };
        self.thread(id).registers = after;
        sys::set_registers(id, &after)?;
        Ok(Some(result))
    }

    /// Takes charge of a new thread, which has not run yet.
    pub(super) fn adopt(&mut self, id: i32, creator_pid: i32) -> Result<(), MachineError> {
        if !self.unclaimed.remove(&id) && self.await_stop(id)?.is_none() {
            return Err(MachineError::refused("ptrace")("a new process could not be traced"));
        }
        let is_thread = id != creator_pid && sys::is_thread_of(creator_pid, id);
        if !is_thread {
            let process = sys::open_process(id).map_err(MachineError::refused("pidfd_open"))?;
            self.processes.insert(id, process);
            if self.node_pids.contains(&creator_pid) || self.children.contains_key(&creator_pid) {
                self.children.insert(id, (program_name(id).unwrap_or_default(), None));
            }
        }
        let pid = if is_thread { creator_pid } else { id };
        self.threads.insert(id, Thread::new(pid, sys::registers(id)?));
        Ok(())
    }

    /// After a thread's end or a signal: waits for every thread that is dying, because the kernel
    /// ends them in no fixed order, and then wakes whoever is affected.
    pub(super) fn settle(&mut self) -> Result<(), MachineError> {
        // ptrace refuses a thread from the moment at which it is sent SIGKILL.
        while self.threads.keys().any(|id| sys::registers(*id).is_err()) {
            match self.next_report() {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(errno) => return Err(errno.into()),
            }
        }

        let ids: Vec<i32> = self.threads.keys().copied().collect();
        for id in ids {
            let thread = &self.threads[&id];
            let next = match thread.wait.as_ref().map(|wait| &wait.on) {
                // The kernel clears the word on which `pthread_join` waits.
                Some(Awaited::Futex { address, value, .. })
                    if Memory(id).word32(*address) != Ok(*value) =>
                {
                    Next::Return(0)
                }
                Some(Awaited::ChildExit | Awaited::Signal) => thread.next,
                Some(Awaited::Vfork(child)) if !self.threads.contains_key(child) => thread.next,
                Some(Awaited::LastThread) if self.thread_count(thread.pid) == 1 => thread.next,
                _ => continue,
            };
            self.thread(id).wake_with(next);
        }
        if std::mem::take(&mut self.may_have_signals) {
            Vec::from_iter(self.processes.keys().copied())
                .into_iter()
                .for_each(|pid| self.interrupt_process(pid));
        }
        Ok(())
    }

    /// Records what tells a node's server from its helpers.
    pub(super) fn note_socket_use(&mut self, pid: i32, sockets: SocketUse) {
        let child = self.children.get(&pid);
        let is_of_node = child.is_some() || self.node_pids.contains(&pid);
        if is_of_node && self.socket_use.get(&pid) < Some(&sockets) {
            self.socket_use.insert(pid, sockets);
            let command = child.and_then(|(_, command)| *command);
            self.report.children.extend(command.map(|it| ChildEvent::UsedSockets(it, sockets)));
        }
    }

    /// Prepares a new program before its first instruction.
    pub(super) fn after_exec(&mut self, id: i32) -> Result<(), MachineError> {
        self.execute_call(id)?.ok_or(MachineError::Lost("it was killed during exec".to_owned()))?;
        self.forget_program(id);
        self.socket_use.remove(&id);
        if let Some(child) = self.children.get_mut(&id) {
            *child = (program_name(id).unwrap_or_default(), command_hash(id));
            self.report.children.extend(child.1.map(ChildEvent::Executed));
        }
        self.map_vdso(id)?;
        let (memory, stack) = (Memory(id), self.thread(id).registers.rsp);
        // The stack holds argc, argv, the environment, and then the auxiliary vector.
        let mut entry = stack + 8 * (memory.word(stack)? + 2);
        while memory.word(entry)? != 0 {
            entry += 8;
        }
        entry += 8;
        while let [kind, value] = memory.words(entry, 2)?[..]
            && kind != libc::AT_NULL
        {
            match kind {
                libc::AT_SYSINFO_EHDR => memory.write_words(entry + 8, &[vdso::ADDRESS])?,
                libc::AT_RANDOM => memory.write(value, &self.random_bytes(16))?,
                _ => {}
            }
            entry += 16;
        }
        self.note_file(fs::read_link(format!("/proc/{id}/exe"))?.to_string_lossy().into_owned());
        for thread in self.threads.values_mut() {
            thread.wait.take_if(|wait| matches!(wait.on, Awaited::Vfork(child) if child == id));
        }
        Ok(())
    }

    /// Makes a thread map the vDSO, with instructions that replace its next ones for a moment.
    fn map_vdso(&mut self, id: i32) -> Result<(), MachineError> {
        const SYSCALL_AND_TRAP: [u8; 3] = [0x0f, 0x05, 0xcc];
        let saved = self.thread(id).registers;
        // Unlike `Memory`, this file can write to code.
        let code = fs::File::options().read(true).write(true).open(format!("/proc/{id}/mem"))?;
        let (mut original, path) = ([0; 3], saved.rsp - 64);
        code.read_exact_at(&mut original, saved.rip)?;
        code.write_all_at(&SYSCALL_AND_TRAP, saved.rip)?;
        code.write_all_at(format!("{}\0", vdso::PATH).as_bytes(), path)?;
        let mut call = |name: Sysno, [rdi, rsi, rdx, r10, r8]: [u64; 5]| {
            let rax = name.id() as u64;
            sys::set_registers(id, &Registers { rax, rdi, rsi, rdx, r10, r8, r9: 0, ..saved })?;
            sys::resume(id, 0)?;
            while self.await_stop(id)?.is_some_and(|status| status >> 8 != libc::SIGTRAP) {
                sys::resume(id, 0)?;
            }
            let result = sys::registers(id)?.rax.cast_signed();
            let refusal = |_| MachineError::refused("a vDSO")(Errno::from_raw(-result as i32));
            u64::try_from(result).map_err(refusal)
        };
        let file = call(Sysno::open, [path, libc::O_RDWR as u64, 0, 0, 0])?;
        let rights = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
        let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
        call(Sysno::mmap, [vdso::ADDRESS, vdso::BYTES as u64, rights, flags, file])?;
        call(Sysno::close, [file, 0, 0, 0, 0])?;
        code.write_all_at(format!("{}\0", in_process::PATH).as_bytes(), path)?;
        let file = call(Sysno::open, [path, libc::O_RDWR as u64, 0, 0, 0])?;
        for address in sys::IN_PROCESS_ADDRESSES {
            // If it is taken, the calls near it keep stopping.
            let _ = call(Sysno::mmap, [address, in_process::BYTES as u64, rights, flags, file]);
        }
        call(Sysno::close, [file, 0, 0, 0, 0])?;
        code.write_all_at(&original, saved.rip)?;
        Ok(sys::set_registers(id, &saved)?)
    }
}

/// Counts CPU time and not real time, so that a loaded machine does not end a run.
#[derive(Debug, Default)]
struct Watchdog {
    first_ticks: Option<u64>,
    seconds_asleep: u64,
}

impl Watchdog {
    /// Called once a second while a thread runs.
    fn check(&mut self, id: i32) -> Result<(), MachineError> {
        let stat = ProcessStat::read(format!("/proc/{id}/task/{id}").as_ref());
        let ticks = stat.as_ref().map_or(0, |it| it.cpu_ticks);
        if ticks.saturating_sub(*self.first_ticks.get_or_insert(ticks))
            > STUCK_SECONDS * TICKS_PER_SECOND
        {
            return Err(MachineError::Spins(STUCK_SECONDS));
        }
        self.seconds_asleep += u64::from(!stat.is_some_and(|it| matches!(it.state, 'R' | 'D')));
        if self.seconds_asleep < STUCK_SECONDS {
            return Ok(());
        }
        let call = fs::read_to_string(format!("/proc/{id}/syscall")).unwrap_or_default();
        let call = call.split(' ').next().and_then(|it| Sysno::new(it.parse().ok()?));
        let name = call.map_or("system call", |it| it.name());
        Err(MachineError::Unsupported(format!("a blocking {name}")))
    }
}
