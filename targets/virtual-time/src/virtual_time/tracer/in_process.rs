//! Answers frequent system calls without a stop: futex wake-ups, and transfers on non-blocking
//! streams. They count against a thread's slice and take time like any other call.
//!
//! As in rr, the instruction before a frequent `syscall` becomes a jump. The `syscall` itself
//! stays, and takes every call that needs the tracer, so threads stop only in their own code.
//!
//! ```text
//!   page 0   in_process.s, and a trampoline for each patched site
//!   page 1   calls left, allowed calls, used calls, scratch space, the futexes of waiting threads
//! ```

use super::memory::Memory;
use super::sys::{self, IN_PROCESS_ADDRESSES, IN_PROCESS_BYTES, PAGE_BYTES};
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::sync::atomic::AtomicU64;

pub(super) const PATH: &str = "/dev/shm/.calls";
pub(super) const BYTES: usize = 2 * PAGE_BYTES;
const TRAMPOLINE_BYTES: usize = 32;

/// A site is patched at its stop of this number.
const FREQUENT_STOPS: u32 = 32;

pub(super) const READS: u64 = 1 << libc::SYS_read | 1 << libc::SYS_readv | 1 << libc::SYS_recvfrom;
pub(super) const WRITES: u64 = 1 << libc::SYS_write | 1 << libc::SYS_writev | 1 << libc::SYS_sendto;

/// Beside `mov eax, NUMBER`, what can be moved from before a `syscall`.
const MOVABLE: [&[u8]; 2] = [
    &[0x48, 0x89, 0xce, 0x48, 0x89, 0xdf], // Go: mov rsi, rcx; mov rdi, rbx
    &[0x8b, 0x7c, 0x24, 0x08, 0x31, 0xc0], // glibc's read: mov edi, [rsp + 8]; xor eax, eax
];

#[derive(Debug)]
pub(super) struct InProcess {
    file: File,
    pub(super) words: &'static [AtomicU64],
    /// By process and site.
    pub(super) stops: BTreeMap<(i32, u64), u32>,
    /// The site and the moved instructions of each trampoline.
    trampolines: Vec<(u64, Vec<u8>)>,
    /// The ticket, the id and the futex of each waiter that the running thread was told of.
    pub(super) waiters: Vec<(u64, i32, u64)>,
    pub(super) granted_calls: u64,
}

impl InProcess {
    pub(super) fn create() -> io::Result<Self> {
        let file = File::create_new(PATH)?;
        file.set_permissions(PermissionsExt::from_mode(0o666))?;
        file.set_len(BYTES as u64)?;
        file.write_all_at(sys::in_process_code(), 0)?;
        let words = &sys::map_shared(&file, BYTES)?[PAGE_BYTES / 8..];
        let (stops, trampolines, waiters, granted_calls) = Default::default();
        Ok(Self { file, words, stops, trampolines, waiters, granted_calls })
    }

    /// Counts a stop, and patches its site if that is frequent.
    pub(super) fn note_stop(&mut self, pid: i32, registers: &sys::Registers) {
        let (number, site) = (registers.orig_rax, registers.rip - 2);
        if number == libc::SYS_futex as u64 || number < 64 && (READS | WRITES) >> number & 1 == 1 {
            let stops = self.stops.entry((pid, site)).or_default();
            *stops = stops.saturating_add(1);
            if *stops == FREQUENT_STOPS {
                self.patch(pid, site, number as u8);
            }
        }
    }

    /// Nothing if the site has to keep stopping.
    fn patch(&mut self, pid: i32, site: u64, number: u8) -> Option<()> {
        let (before, load) = (Memory(pid).read(site - 6, 6).ok()?, [0xb8, number, 0, 0, 0]);
        // After this prefix, the same bytes load r8.
        let load = (before[0] != 0x41).then_some(&load[..]);
        let moved = MOVABLE.into_iter().chain(load).find(|it| before.ends_with(it))?;
        let base = IN_PROCESS_ADDRESSES.into_iter().min_by_key(|it| it.abs_diff(site))?;
        let known = self.trampolines.iter().position(|it| it.0 == site && it.1 == moved);
        let offset = IN_PROCESS_BYTES + known.unwrap_or(self.trampolines.len()) * TRAMPOLINE_BYTES;
        let address = (offset < PAGE_BYTES).then_some(base + offset as u64)?;
        let code = trampoline(moved, address, site, base)?;
        self.file.write_all_at(&code, offset as u64).ok()?;
        self.trampolines.extend(known.is_none().then(|| (site, moved.to_vec())));
        // The program may have something else at that address.
        Memory(pid).read(address, code.len()).ok().filter(|it| *it == code)?;
        let (start, mut jump) = (site - moved.len() as u64, Vec::new());
        push_relative(&mut jump, start, &[0xe9], address)?;
        File::options()
            .write(true)
            .open(format!("/proc/{pid}/mem"))
            .ok()?
            .write_all_at(&jump, start)
            .ok()
    }
}

fn trampoline(moved: &[u8], address: u64, site: u64, base: u64) -> Option<Vec<u8>> {
    let mut code = moved.to_vec();
    push_relative(&mut code, address, &[0x4c, 0x8d, 0x1d], site)?; // lea r11, [site]
    code.extend([0x48, 0x8d, 0x0d, 5, 0, 0, 0]); // lea rcx, [the syscall below]
    push_relative(&mut code, address, &[0xe9], base)?; // jmp in_process.s
    push_relative(&mut code, address, &[0x0f, 0x05, 0xe9], site + 2)?; // syscall; jmp back
    Some(code)
}

/// Adds an instruction to the code at `start`; nothing if its target is out of reach.
fn push_relative(code: &mut Vec<u8>, start: u64, opcode: &[u8], target: u64) -> Option<()> {
    code.extend(opcode);
    let distance = target.wrapping_sub(start + code.len() as u64 + 4).cast_signed();
    code.extend(i32::try_from(distance).ok()?.to_le_bytes());
    Some(())
}
