//! Stops one thread at the calls of some functions, with hardware breakpoints.
//!
//! A stopped Go thread would stall the whole process at the next garbage collection. So its
//! goroutine takes the function's path for growing the stack, calls `entersyscallblock` in place of
//! `morestack`, and waits as in a system call. After `exitsyscall`, the function begins again.

use super::sys::Tracee;
use crate::protocol::Probe;
use libc::user_regs_struct;
use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

/// The carry flag and the zero flag.
const BELOW_OR_EQUAL: u64 = 0x41;
/// Lets the next instruction pass a hardware breakpoint.
pub(super) const RESUME_FLAG: u64 = 1 << 16;

/// Each stage after the first has the position of its probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Running,
    Spilling(usize),
    Entering(usize),
    Held { probe: usize, until: Instant, needs_release: bool },
}

pub(super) struct Probes {
    all: Vec<Probe>,
    /// The goroutines that have waited, and may pass once, each with its process.
    passes: BTreeSet<(u64, u64)>,
}

pub(super) struct Thread {
    pub(super) tracee: Tracee,
    pub(super) process: u64,
    /// How far its program is loaded from the addresses of its file.
    pub(super) bias: u64,
    pub(super) stage: Stage,
}

impl Probes {
    pub(super) fn new(all: Vec<Probe>) -> Self {
        Self { all, passes: BTreeSet::new() }
    }

    pub(super) fn arm(&self, thread: &Thread, extra: Option<u64>) -> io::Result<()> {
        let addresses = self.all.iter().map(|it| it.site.address).chain(extra);
        thread.tracee.set_breakpoints(&Vec::from_iter(addresses.map(|it| it + thread.bias)))
    }

    /// Takes a thread at a hardware breakpoint to its next stage.
    pub(super) fn advance(&mut self, thread: &mut Thread) -> io::Result<()> {
        let mut registers = thread.tracee.registers()?;
        let address = registers.rip.wrapping_sub(thread.bias);
        let probe = match thread.stage {
            Stage::Spilling(probe) | Stage::Entering(probe) => Some(probe),
            _ => self.all.iter().position(|it| it.site.address == address),
        };
        let Some(probe) = probe else { return Ok(()) };
        let Probe { site, wait } = self.all[probe];
        let until = Instant::now() + Duration::from_millis(wait.delay_ms);
        let held = Stage::Held { probe, until, needs_release: wait.needs_release };
        let (stage, next) = match (site.parking, thread.stage) {
            (None, _) => {
                thread.stage = held;
                return Ok(());
            }
            // If the stack has to grow first, the function comes here again.
            (Some(parking), Stage::Running)
                if registers.eflags & BELOW_OR_EQUAL == 0
                    && !self.passes.remove(&(thread.process, registers.r14)) =>
            {
                registers.rip = parking.spill + thread.bias;
                (Stage::Spilling(probe), Some(parking.call))
            }
            (Some(parking), Stage::Spilling(_)) if address == parking.call => {
                thread.call(&mut registers, parking.enter_syscall, parking.after_call)?;
                (Stage::Entering(probe), Some(parking.after_call))
            }
            (Some(parking), Stage::Entering(_)) if address == parking.after_call => {
                thread.call(&mut registers, parking.exit_syscall, parking.after_call)?;
                self.passes.insert((thread.process, registers.r14));
                (held, None)
            }
            _ => return Ok(()),
        };
        thread.stage = stage;
        registers.eflags &= !RESUME_FLAG;
        self.arm(thread, next).and_then(|()| thread.tracee.set_registers(&registers))
    }
}

impl Thread {
    fn call(&self, registers: &mut user_regs_struct, function: u64, from: u64) -> io::Result<()> {
        (registers.rsp, registers.rip) = (registers.rsp - 8, function + self.bias);
        self.tracee.write(registers.rsp, from + self.bias)
    }
}
