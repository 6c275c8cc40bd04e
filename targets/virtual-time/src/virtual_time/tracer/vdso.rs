//! A replacement for the kernel's vDSO, through which programs read the virtual clock without a
//! stop. Runtimes read the clock more often than they make all other calls together.
//!
//! ```text
//!   page 0   an ELF object that exports the functions that read the clock
//!   page 1   reads left, the node's time, and what each of the clocks 0 to 7 adds to it
//! ```

use super::sys::{self, PAGE_BYTES};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The file that the tracer and all its programs map.
pub(super) const PATH: &str = "/dev/shm/vdso";

/// Far from where programs and the kernel put anything.
pub(super) const ADDRESS: u64 = 0x6f00_0000_0000;
pub(super) const BYTES: usize = 2 * PAGE_BYTES;

/// The file that stands in for one under `/proc`, and where a program's memory has this path.
pub(super) const SUBSTITUTE: (&str, u64) = ("/dev/shm/.proc", ADDRESS + 0x600);
/// Addresses at which a program reads only zeroes.
pub(super) const ZEROES: std::ops::Range<u64> = ADDRESS + 0x700..ADDRESS + 0xf00;

/// Each read takes this long. After so many, the next is a system call, so that a thread that
/// watches the clock can be preempted.
const READ_NS: u64 = 50;
const READS_MAX: u64 = 200;

#[rustfmt::skip]
const CLOCK_GETTIME: &[u8] = &[
    0x4c, 0x8d, 0x05, 0xf9, 0x0b, 0x00, 0x00,  // lea r8,[the clock page]
    0x83, 0xff, 0x07,                          // cmp edi,0x7
    0x77, 0x2c,                                // ja fallback
    0x49, 0xff, 0x08,                          // dec [r8]
    0x78, 0x27,                                // js fallback
    0x49, 0x8b, 0x40, 0x08,                    // mov rax,[r8+0x8]
    0x48, 0x83, 0xc0, 0x32,                    // add rax,READ_NS
    0x49, 0x89, 0x40, 0x08,                    // mov [r8+0x8],rax
    0x89, 0xfa,                                // mov edx,edi
    0x49, 0x03, 0x44, 0xd0, 0x10,              // add rax,[r8+rdx*8+0x10]
    0x31, 0xd2,                                // xor edx,edx
    0xb9, 0x00, 0xca, 0x9a, 0x3b,              // mov ecx,1000000000
    0x48, 0xf7, 0xf1,                          // div rcx
    0x48, 0x89, 0x06,                          // mov [rsi],rax
    0x48, 0x89, 0x56, 0x08,                    // mov [rsi+0x8],rdx
    0x31, 0xc0,                                // xor eax,eax
    0xc3,                                      // ret
    0xb8, 0xe4, 0x00, 0x00, 0x00,              // fallback: mov eax,SYS_clock_gettime
    0x0f, 0x05,                                // syscall
    0xc3,                                      // ret
];

#[rustfmt::skip]
const GETTIMEOFDAY: &[u8] = &[
    0x4c, 0x8d, 0x05, 0x79, 0x0b, 0x00, 0x00,  // lea r8,[the clock page]
    0x48, 0x85, 0xf6,                          // test rsi,rsi
    0x75, 0x36,                                // jne fallback
    0x48, 0x85, 0xff,                          // test rdi,rdi
    0x74, 0x31,                                // je fallback
    0x49, 0xff, 0x08,                          // dec [r8]
    0x78, 0x2c,                                // js fallback
    0x49, 0x83, 0x40, 0x08, 0x32,              // add [r8+0x8],READ_NS
    0x49, 0x8b, 0x40, 0x08,                    // mov rax,[r8+0x8]
    0x49, 0x03, 0x40, 0x10,                    // add rax,[r8+0x10]
    0x31, 0xd2,                                // xor edx,edx
    0xb9, 0x00, 0xca, 0x9a, 0x3b,              // mov ecx,1000000000
    0x48, 0xf7, 0xf1,                          // div rcx
    0x48, 0x89, 0x07,                          // mov [rdi],rax
    0x89, 0xd0,                                // mov eax,edx
    0x31, 0xd2,                                // xor edx,edx
    0xb9, 0xe8, 0x03, 0x00, 0x00,              // mov ecx,1000
    0xf7, 0xf1,                                // div ecx
    0x48, 0x89, 0x47, 0x08,                    // mov [rdi+0x8],rax
    0x31, 0xc0,                                // xor eax,eax
    0xc3,                                      // ret
    0xb8, 0x60, 0x00, 0x00, 0x00,              // fallback: mov eax,SYS_gettimeofday
    0x0f, 0x05,                                // syscall
    0xc3,                                      // ret
];

#[rustfmt::skip]
const TIME: &[u8] = &[
    0x4c, 0x8d, 0x05, 0xf9, 0x0a, 0x00, 0x00,  // lea r8,[the clock page]
    0x49, 0xff, 0x08,                          // dec [r8]
    0x78, 0x20,                                // js fallback
    0x49, 0x83, 0x40, 0x08, 0x32,              // add [r8+0x8],READ_NS
    0x49, 0x8b, 0x40, 0x08,                    // mov rax,[r8+0x8]
    0x49, 0x03, 0x40, 0x10,                    // add rax,[r8+0x10]
    0x31, 0xd2,                                // xor edx,edx
    0xb9, 0x00, 0xca, 0x9a, 0x3b,              // mov ecx,1000000000
    0x48, 0xf7, 0xf1,                          // div rcx
    0x48, 0x85, 0xff,                          // test rdi,rdi
    0x74, 0x03,                                // je done
    0x48, 0x89, 0x07,                          // mov [rdi],rax
    0xc3,                                      // done: ret
    0xb8, 0xc9, 0x00, 0x00, 0x00,              // fallback: mov eax,SYS_time
    0x0f, 0x05,                                // syscall
    0xc3,                                      // ret
];

/// Each function's name, the offset for which it was assembled, and its code.
const FUNCTIONS: [(&str, u64, &[u8]); 3] = [
    ("__vdso_clock_gettime", 0x400, CLOCK_GETTIME),
    ("__vdso_gettimeofday", 0x480, GETTIMEOFDAY),
    ("__vdso_time", 0x500, TIME),
];

/// The tracer's view of page 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClockPage(&'static [AtomicU64]);

impl ClockPage {
    pub(super) fn create() -> io::Result<Self> {
        fs::write(PATH, image())?;
        // A program may change its user.
        fs::set_permissions(PATH, PermissionsExt::from_mode(0o666))?;
        let file = File::options().read(true).write(true).open(PATH)?;
        Ok(Self(&sys::map_shared(&file, BYTES)?[PAGE_BYTES / 8..]))
    }

    pub(super) fn set_bases(self, base_ns: impl Fn(i32) -> u64) {
        (0..8).zip(&self.0[2..]).for_each(|(clock, word)| word.store(base_ns(clock), Relaxed));
    }

    /// Before a thread is resumed, with the CPU time of its process and its own.
    pub(super) fn publish(self, now_ns: u64, cpu_ns: [u64; 2]) {
        for (word, ns) in self.0[2 + libc::CLOCK_PROCESS_CPUTIME_ID as usize..].iter().zip(cpu_ns) {
            word.store(ns.wrapping_sub(now_ns), Relaxed);
        }
        self.0[0].store(READS_MAX, Relaxed);
        self.0[1].store(now_ns, Relaxed);
    }

    /// How long its reads have taken since.
    pub(super) fn elapsed_ns(self) -> u64 {
        let left = self.0[0].load(Relaxed).cast_signed().max(0).cast_unsigned();
        READS_MAX.saturating_sub(left) * READ_NS
    }
}

/// The least that the loaders of glibc, musl and Go accept: one segment, and versioned symbols.
fn image() -> Vec<u8> {
    const HEADERS: u64 = 0x40;
    const DYNAMIC: u64 = 0x100;
    const HASH: u64 = 0x200;
    const SYMBOLS: u64 = 0x240;
    const VERSIONS: u64 = 0x2a0;
    const SYMBOL_VERSIONS: u64 = 0x2c0;
    const STRINGS: u64 = 0x300;
    let strings = FUNCTIONS.iter().fold("\0LINUX_2.6\0".to_owned(), |all, it| all + it.0 + "\0");
    let mut image = vec![0; BYTES];
    let mut put = |offset: u64, bytes: &[u8]| {
        image[offset as usize..][..bytes.len()].copy_from_slice(bytes);
    };
    // Each field is its value and its size in bytes.
    let record = |fields: &[(u64, usize)]| -> Vec<u8> {
        fields
            .iter()
            .flat_map(|(value, size)| value.to_le_bytes().into_iter().take(*size))
            .collect()
    };
    let segment = |kind: u32, offset, bytes| {
        let flags = u64::from(libc::PF_R | libc::PF_X);
        let places = [offset, offset, offset, bytes, bytes, 8].map(|value| (value, 8));
        [record(&[(kind.into(), 4), (flags, 4)]), record(&places)].concat()
    };
    // 64 bits, little-endian; a shared object for x86-64, with two program headers and no section.
    put(0, b"\x7fELF\x02\x01\x01");
    put(16, &record(&[(libc::ET_DYN.into(), 2), (libc::EM_X86_64.into(), 2), (1, 4), (0, 8)]));
    put(32, &record(&[(HEADERS, 8), (0, 8), (0, 4), (64, 2), (56, 2), (2, 2), (64, 2)]));
    put(HEADERS, &segment(libc::PT_LOAD, 0, PAGE_BYTES as u64));
    put(HEADERS + 56, &segment(libc::PT_DYNAMIC, DYNAMIC, 144));
    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ and DT_SYMENT.
    let tags = [4, HASH, 5, STRINGS, 6, SYMBOLS, 10, strings.len() as u64, 11, 24];
    put(DYNAMIC, &record(&tags.map(|value| (value, 8))));
    // DT_VERDEF, DT_VERDEFNUM and DT_VERSYM.
    let tags = [0x6fff_fffc, VERSIONS, 0x6fff_fffd, 1, 0x6fff_fff0, SYMBOL_VERSIONS];
    put(DYNAMIC + 80, &record(&tags.map(|value| (value, 8))));
    // Version 2, with the ELF hash of its name and where that name is; all symbols have it.
    put(VERSIONS, &record(&[(1, 4), (2, 2), (1, 2), (0x03ae_75f6, 4), (20, 8), (1, 8)]));
    put(SYMBOL_VERSIONS, &record(&[(0, 2), (2, 2), (2, 2), (2, 2)]));
    // One bucket, whose chain leads through symbols 1 to 3.
    put(HASH, &record(&[1, 4, 1, 0, 2, 3, 0].map(|value| (value, 4))));
    for (number, (name, offset, code)) in (1..).zip(FUNCTIONS) {
        let (name, size) = (strings.find(name).unwrap_or(0) as u64, code.len() as u64);
        // A global function.
        put(
            SYMBOLS + 24 * number,
            &record(&[(name, 4), (0x12, 2), (1, 2), (offset, 8), (size, 8)]),
        );
        put(offset, code);
    }
    put(SUBSTITUTE.1 - ADDRESS, SUBSTITUTE.0.as_bytes());
    put(STRINGS, strings.as_bytes());
    image
}
