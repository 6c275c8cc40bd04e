//! The inside of a machine: it traces one node's program with ptrace and seccomp.
//!
//! ```text
//!   isolation   namespaces, and the start      policy        the calls that the kernel answers
//!   state       threads, waits and clocks      scheduler     which thread runs next
//!   actions     starts, kills and commands     calls         time, futexes, randomness, processes
//!   lifecycle   births and ends of threads     descriptors   reads, writes and polls
//!   signals     timers, and waits for signals  files         the node's disk
//!   memory      a thread's memory              sockets       addresses and options
//!   sys         all `unsafe`                   connections   TCP
//!   vdso        the clock, without a stop      datagrams     UDP
//!   locks       waits for file locks
//!   syncs       what each kind of sync covers
//! ```

mod actions;
mod calls;
mod connections;
mod datagrams;
mod descriptors;
mod files;
mod isolation;
mod lifecycle;
mod locks;
mod memory;
mod policy;
mod scheduler;
mod signals;
mod sockets;
mod state;
mod syncs;
mod sys;
mod vdso;

use super::wire::{self, MachineError, Reply, Step};
use state::Program;
use vdso::ClockPage;

pub(super) fn serve() -> Result<(), MachineError> {
    isolation::enter_namespaces()?;
    sys::start_ticking()?;
    // Also in the tracer: if it differed from its programs, every context switch would write a
    // control register, which is slow in a virtual machine.
    sys::trap_time_stamp_counter().map_err(MachineError::refused("trapping rdtsc"))?;
    let mut program = Program::new(ClockPage::create()?)?;
    while let Ok(step) = wire::receive::<Step>(&mut program.orders) {
        let report = program.run_step(step)?;
        wire::send(&mut program.replies, &Reply::Done(report.into()))?;
    }
    Ok(program.kill_everything()?)
}
