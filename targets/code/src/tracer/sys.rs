//! The system calls of a tracer.

use libc::{c_uint, user_regs_struct};
use std::io;
use std::mem::offset_of;

/// A thread, which most requests need to be stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tracee(pub(super) i32);

pub(super) enum Status {
    Exited,
    Signal(i32),
    /// A stop of its whole process, as by a pause.
    GroupStop,
    Exec,
    /// It has been interrupted or created, or has created another.
    OtherStop,
}

/// Nothing if no tracee has news. It is an error if none is left.
pub(super) fn next_status() -> io::Result<Option<(Tracee, Status)>> {
    let mut status = 0;
    // SAFETY: the pointer is to an integer that outlives the call.
    let id = unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL | libc::WNOHANG) };
    let status = match (status >> 16, libc::WSTOPSIG(status)) {
        _ if id < 0 => return Err(io::Error::last_os_error()),
        _ if !libc::WIFSTOPPED(status) => Status::Exited,
        (0, signal) => Status::Signal(signal),
        (libc::PTRACE_EVENT_EXEC, _) => Status::Exec,
        (libc::PTRACE_EVENT_STOP, signal) if signal != libc::SIGTRAP => Status::GroupStop,
        _ => Status::OtherStop,
    };
    Ok((id > 0).then_some((Tracee(id), status)))
}

impl Tracee {
    /// # Safety
    /// If the request takes a pointer, `data` has to be a valid one.
    unsafe fn request(self, request: c_uint, address: u64, data: u64) -> io::Result<()> {
        // SAFETY: the caller vouches for the pointer, and `address` is never one of this process.
        let result = unsafe {
            libc::syscall(libc::SYS_ptrace, u64::from(request), i64::from(self.0), address, data)
        };
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Breakpoints are fatal without a tracer, so the process is killed if this one dies.
    pub(super) fn seize(self) -> io::Result<()> {
        let children =
            libc::PTRACE_O_TRACECLONE | libc::PTRACE_O_TRACEFORK | libc::PTRACE_O_TRACEVFORK;
        let options = children | libc::PTRACE_O_TRACEEXEC | libc::PTRACE_O_EXITKILL;
        // SAFETY: no pointer.
        unsafe { self.request(libc::PTRACE_SEIZE, 0, options as u64) }
    }

    pub(super) fn interrupt(self) -> io::Result<()> {
        // SAFETY: no pointer.
        unsafe { self.request(libc::PTRACE_INTERRUPT, 0, 0) }
    }

    pub(super) fn resume(self, signal: i32) -> io::Result<()> {
        // SAFETY: no pointer.
        unsafe { self.request(libc::PTRACE_CONT, 0, signal as u64) }
    }

    pub(super) fn stay_stopped(self) -> io::Result<()> {
        // SAFETY: no pointer.
        unsafe { self.request(libc::PTRACE_LISTEN, 0, 0) }
    }

    pub(super) fn detach(self, signal: i32) -> io::Result<()> {
        // SAFETY: no pointer.
        unsafe { self.request(libc::PTRACE_DETACH, 0, signal as u64) }
    }

    pub(super) fn registers(self) -> io::Result<user_regs_struct> {
        // SAFETY: the struct consists of integers, and is what this request writes.
        unsafe {
            let mut registers: user_regs_struct = std::mem::zeroed();
            self.request(libc::PTRACE_GETREGS, 0, &raw mut registers as u64).map(|()| registers)
        }
    }

    pub(super) fn set_registers(self, registers: &user_regs_struct) -> io::Result<()> {
        // SAFETY: the request only reads this struct.
        unsafe { self.request(libc::PTRACE_SETREGS, 0, std::ptr::from_ref(registers) as u64) }
    }

    /// Why its signal was sent.
    pub(super) fn signal_code(self) -> io::Result<i32> {
        // SAFETY: the struct consists of integers, and is what this request writes.
        unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            self.request(libc::PTRACE_GETSIGINFO, 0, &raw mut info as u64).map(|()| info.si_code)
        }
    }

    pub(super) fn read(self, address: u64) -> io::Result<u64> {
        let mut word = 0_u64;
        // SAFETY: the system call, unlike its wrapper, writes one word to `data`.
        unsafe { self.request(libc::PTRACE_PEEKDATA, address, &raw mut word as u64) }.map(|()| word)
    }

    pub(super) fn write(self, address: u64, word: u64) -> io::Result<()> {
        // SAFETY: no pointer of this process.
        unsafe { self.request(libc::PTRACE_POKEDATA, address, word) }
    }

    /// Replaces its hardware breakpoints, which no other thread and no child shares.
    pub(super) fn set_breakpoints(self, addresses: &[u64]) -> io::Result<()> {
        let enabled = (0..addresses.len()).map(|slot| 1 << (2 * slot)).sum();
        for (slot, value) in addresses.iter().copied().enumerate().chain([(7, enabled)]) {
            let offset = offset_of!(libc::user, u_debugreg) + 8 * slot;
            // SAFETY: no pointer.
            unsafe { self.request(libc::PTRACE_POKEUSER, offset as u64, value) }?;
        }
        Ok(())
    }

    pub(super) fn file(self, name: &str) -> std::path::PathBuf {
        format!("/proc/{}/{name}", self.0).into()
    }

    pub(super) fn status_field(self, name: &str, radix: u32) -> Option<u64> {
        let status = std::fs::read(self.file("status")).ok()?;
        let status = String::from_utf8_lossy(&status);
        u64::from_str_radix(status.lines().find_map(|it| it.strip_prefix(name))?.trim(), radix).ok()
    }
}
