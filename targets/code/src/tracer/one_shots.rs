//! Breakpoints in the code of a program, each of which is removed when it is hit.

use super::probes::{RESUME_FLAG, Thread};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

const INT3: u8 = 0xcc;
/// Code is rewritten in pieces, since a system call for each byte would take seconds.
const PIECE_BYTES: u64 = 1 << 18;

#[derive(Default)]
pub(super) struct OneShots {
    /// In order, each with the byte that it replaces.
    sites: Vec<(u64, u8)>,
}

impl OneShots {
    pub(super) fn new(addresses: impl IntoIterator<Item = u64>) -> Self {
        Self { sites: addresses.into_iter().map(|address| (address, INT3)).collect() }
    }

    /// Sets or removes all of them in a process. Its threads may run meanwhile, because only the
    /// first bytes of instructions change.
    pub(super) fn write(&mut self, thread: &Thread, are_set: bool) -> io::Result<()> {
        let memory = File::options().read(true).write(true).open(thread.tracee.file("mem"))?;
        let mut code = Vec::new();
        for sites in self.sites.chunk_by_mut(|a, b| a.0 / PIECE_BYTES == b.0 / PIECE_BYTES) {
            let start = sites[0].0;
            code.resize((sites[sites.len() - 1].0 - start) as usize + 1, 0);
            memory.read_exact_at(&mut code, start + thread.bias)?;
            for (address, original) in sites {
                let byte = &mut code[(*address - start) as usize];
                if *byte != INT3 {
                    *original = *byte;
                }
                *byte = if are_set { INT3 } else { *original };
            }
            memory.write_all_at(&code, start + thread.bias)?;
        }
        Ok(())
    }

    /// Removes the one at which a thread has stopped, and returns its address. Another thread may
    /// have done so already, and a forked process has its own copy.
    pub(super) fn take_hit(&self, thread: &Thread) -> io::Result<Option<u64>> {
        let (tracee, mut registers) = (thread.tracee, thread.tracee.registers()?);
        registers.rip -= 1;
        let address = registers.rip.wrapping_sub(thread.bias);
        let site = self.sites.binary_search_by_key(&address, |it| it.0).map(|at| self.sites[at]);
        // The program may have a breakpoint of its own there.
        let Some((_, original)) = site.ok().filter(|it| it.1 != INT3) else { return Ok(None) };
        let mut word = tracee.read(registers.rip & !7)?.to_le_bytes();
        word[registers.rip as usize % 8] = original;
        tracee.write(registers.rip & !7, u64::from_le_bytes(word))?;
        // A hardware breakpoint at this address has come first.
        registers.eflags |= RESUME_FLAG;
        tracee.set_registers(&registers).map(|()| Some(address))
    }
}
