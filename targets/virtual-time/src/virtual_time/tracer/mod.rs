//! The inside of a machine: it traces one node's program with ptrace and seccomp.
//!
//! ```text
//!   isolation   namespaces, and the start      policy        the calls that the kernel answers
//!   state       threads, waits and clocks      scheduler     which thread runs next
//!   actions     starts, kills and commands     calls         time, randomness, processes
//!   lifecycle   births and ends of threads     descriptors   reads, writes and polls
//!   signals     timers, and waits for signals  files         the node's disk
//!   memory      a thread's memory              sockets       addresses
//!   sys         all `unsafe`                   connections   TCP
//!   vdso        the clock, without a stop      datagrams     UDP
//!   locks       waits for file locks           timers        timer descriptors and POSIX timers
//!   syncs       what each kind of sync covers  transfers     calls that block until they are whole
//!   async_io    `io_submit` and its like       proc_files    virtual files under `/proc`
//!   identity    host name and interface        stalls        when a thread is held back
//!   futexes     waits and wake-ups             cpu_time      clocks of CPU time
//!   keepalive   when a silent peer is probed   file_status   `stat` of files on the disk
//!   in_process, granted_calls                  frequent calls, without a stop
//!   signal_descriptors                         signals that are read
//!   socket_options, socket_table, timer_table  what the kernel does not keep for a program
//! ```

mod actions;
mod async_io;
mod calls;
mod connections;
mod cpu_time;
mod datagrams;
mod descriptors;
mod file_status;
mod files;
mod futexes;
mod granted_calls;
mod identity;
mod in_process;
mod isolation;
mod keepalive;
mod lifecycle;
mod locks;
mod memory;
mod policy;
mod proc_files;
mod scheduler;
mod signal_descriptors;
mod signals;
mod socket_options;
mod socket_table;
mod sockets;
mod stalls;
mod state;
mod syncs;
mod sys;
mod timer_table;
mod timers;
mod transfers;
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
