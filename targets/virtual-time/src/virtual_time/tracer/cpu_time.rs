//! Clocks of CPU time, which count the virtual time that passes while a thread runs.

use super::state::{Call, Program};
use nix::errno::Errno;

impl Program {
    /// Lets time pass in a thread, unless that has ended.
    pub(super) fn spend(&mut self, id: i32, elapsed_ns: u64) {
        self.now_ns += elapsed_ns;
        if let Some(thread) = self.threads.get_mut(&id) {
            thread.cpu_ns += elapsed_ns;
            *self.process_cpu_ns.entry(thread.pid).or_default() += elapsed_ns;
        }
    }

    /// Gives a thread that is about to be resumed its clocks.
    pub(super) fn publish_clocks(&self, id: i32) {
        let thread = &self.threads[&id];
        let process_ns = self.process_cpu_ns.get(&thread.pid).unwrap_or(&0);
        self.clock_page.publish(self.now_ns, [*process_ns, thread.cpu_ns]);
    }

    /// Any clock, as the calling thread sees it.
    pub(super) fn read_clock(&self, call: &Call, clock: i32) -> Result<u64, Errno> {
        // A negative clock holds the complement of an id, and a bit that says if it is a thread's.
        let (owner, is_thread) = match clock {
            libc::CLOCK_PROCESS_CPUTIME_ID => (0, false),
            libc::CLOCK_THREAD_CPUTIME_ID => (0, true),
            ..0 => (!(clock >> 3), clock & 4 != 0),
            0..=libc::CLOCK_TAI => return Ok(self.clock_ns(clock)),
            _ => return Err(Errno::EINVAL),
        };
        let own = if is_thread { call.thread } else { call.pid };
        let owner = if owner == 0 { own } else { owner };
        let thread = self.threads.get(&owner).ok_or(Errno::EINVAL)?;
        Ok(if is_thread {
            thread.cpu_ns
        } else {
            self.process_cpu_ns.get(&owner).copied().unwrap_or(0)
        })
    }

    /// `getrusage`, of which only the user time is not zero.
    pub(super) fn write_usage(&self, call: &Call) -> Result<(), Errno> {
        let [who, address, ..] = call.arguments;
        let used_ns = match who as i32 {
            libc::RUSAGE_SELF => self.read_clock(call, libc::CLOCK_PROCESS_CPUTIME_ID)?,
            libc::RUSAGE_THREAD => self.read_clock(call, libc::CLOCK_THREAD_CPUTIME_ID)?,
            libc::RUSAGE_CHILDREN => 0,
            _ => return Err(Errno::EINVAL),
        };
        call.memory.write(address, &[0; size_of::<libc::rusage>()])?;
        call.memory.write_time(address, used_ns, 1000)
    }
}
