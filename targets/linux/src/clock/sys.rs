//! The instructions that run in a node when it asks for the time, and the true clocks.
//!
//! They follow the System V calling convention and use no register that a caller expects to keep.
//! They reach their settings by their own position, so they run wherever they are put.
//!
//! ```text
//!   in_use       which of the two settings counts                        8 bytes
//!   settings     twice: monotonic clocks, wall clocks                    2 x 128 bytes
//!                each: set at, ahead, rate, period, strobe, floor,
//!                never back                                              64 bytes
//!   gettime, gettimeofday, time
//!   true         leads back into the library's own code                  room for 24 bytes
//! ```
//!
//! What the words mean is said in [`super::settings`].

pub(super) mod calls;
pub(super) mod timers;

use std::io;
use std::os::fd::{FromRawFd, OwnedFd};

/// What our instructions hold in the last argument of a system call, which the kernel does not read
/// there. It tells their calls from those of a program that asks the kernel by itself.
pub(super) const OURS: u32 = 0x7472_6962;

/// The true clocks that settings count from.
pub(super) const MONOTONIC: nix::time::ClockId = nix::time::ClockId::CLOCK_MONOTONIC;
pub(super) const WALL: nix::time::ClockId = nix::time::ClockId::CLOCK_REALTIME;

/// What a clock of this process shows, which nobody changes.
pub(super) fn now_ns(clock: nix::time::ClockId) -> i64 {
    let now = nix::time::clock_gettime(clock).expect("every Linux has this clock");
    now.tv_sec() * 1_000_000_000 + now.tv_nsec()
}

/// The size of `struct timex`.
pub(super) const TIMEX_BYTES: usize = size_of::<libc::timex>();

/// The size of `struct sysinfo` in a 64-bit kernel.
const SYSINFO_BYTES: usize = 112;

/// Calls adjtimex(2) with modes that only read. Returns the state of the clock and the structure.
pub(super) fn read_timex(modes: u32) -> nix::Result<(i64, [u8; TIMEX_BYTES])> {
    let mut timex = [0; TIMEX_BYTES];
    timex[..4].copy_from_slice(&modes.to_ne_bytes());
    // SAFETY: the buffer has the size of the structure, and outlives the call.
    let state = unsafe { libc::syscall(libc::SYS_adjtimex, timex.as_mut_ptr()) };
    nix::errno::Errno::result(state).map(|state| (state, timex))
}

/// What times(2) returns: clock ticks since some moment.
pub(super) fn read_ticks() -> i64 {
    // SAFETY: Linux allows a null pointer, and then stores nothing.
    unsafe { libc::syscall(libc::SYS_times, std::ptr::null_mut::<libc::tms>()) }
}

/// The `struct sysinfo` of sysinfo(2), which begins with the uptime in seconds.
pub(super) fn read_sysinfo() -> nix::Result<[u8; SYSINFO_BYTES]> {
    // The structure of a C library may have more padding than the kernel's.
    let mut info = [0; SYSINFO_BYTES];
    // SAFETY: the buffer has the size of the kernel's structure, and outlives the call.
    let result = unsafe { libc::syscall(libc::SYS_sysinfo, info.as_mut_ptr()) };
    nix::errno::Errno::result(result).map(|_| info)
}

/// A descriptor of a process, or of one of its threads (Linux 6.9).
pub(super) fn open_process(pid: i32, is_thread: bool) -> io::Result<OwnedFd> {
    let flags = if is_thread { libc::O_EXCL } else { 0 };
    // SAFETY: the call takes two numbers and touches no memory; a number that it gives back is a
    // descriptor that nobody else has.
    unsafe {
        let descriptor = libc::syscall(libc::SYS_pidfd_open, pid, flags);
        match i32::try_from(descriptor) {
            Ok(descriptor) if descriptor >= 0 => Ok(OwnedFd::from_raw_fd(descriptor)),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

/// The room for the way back into the library's own code.
pub(super) const TRUTH_BYTES: usize = 24;

/// The instructions with what has to be known of them. Places count from their beginning.
pub(super) struct Code {
    pub(super) bytes: Vec<u8>,
    /// Where the first of the two settings is.
    pub(super) settings: usize,
    /// Where the true time comes from: there is room for [`TRUTH_BYTES`].
    /// Nothing if it always comes from a system call.
    pub(super) truth: Option<usize>,
    /// The functions of the kernel's library, and what takes their place.
    pub(super) functions: Vec<(&'static str, usize)>,
}

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
pub(super) fn code() -> Option<Code> {
    None
}

#[cfg(target_arch = "x86_64")]
std::arch::global_asm!(
    r#"
    .pushsection .text.tribunal_clock, "ax", @progbits
    .balign 64
tribunal_clock_begin:
    .quad 0                              # in use
tribunal_clock_settings:
    .zero 256

tribunal_clock_gettime:                  # edi: which clock, rsi: where the answer goes
    push    rdi
    push    rsi
    sub     rsp, 8
    cmp     edi, 6
    ja      9f
    mov     eax, 0x63                    # 0, 1, 5, 6: every kernel's library knows them
    bt      eax, edi
    jnc     9f
    call    tribunal_clock_true
    jmp     7f
9:  call    tribunal_clock_asked
7:  add     rsp, 8
    pop     rsi
    pop     rdi
    test    eax, eax
    jnz     2f
    cmp     edi, 11
    ja      2f                           # clocks of processes are left alone
    mov     eax, [rip + tribunal_clock_begin]
    and     eax, 1
    shl     eax, 7
    lea     r8, [rip + tribunal_clock_settings]
    add     r8, rax
    mov     eax, 0x2d2                   # 1, 4, 6, 7, 9: monotonic, raw, coarse, boot time
    bt      eax, edi
    jc      8f
    mov     eax, 0x921                   # 0, 5, 8, 11: wall, coarse, alarm, atomic time
    bt      eax, edi
    jnc     3f
    add     r8, 64
8:  imul    r9, [rsi], 1000000000
    add     r9, [rsi + 8]                # r9: the true time
    mov     r10, r9
    sub     r10, [r8]                    # r10: since it was set
    add     r9, [r8 + 8]
    mov     rax, r10
    imul    qword ptr [r8 + 16]          # rdx:rax: since * rate
    shrd    rax, rdx, 32
    add     r9, rax
    mov     r11, [r8 + 24]
    test    r11, r11
    jz      4f
    mov     rax, r10
    xor     edx, edx
    div     r11                          # rdx: how far the period has come
    shr     r11, 1
    sub     rdx, r11
    jb      5f                           # in its first half: ahead
    cmp     qword ptr [r8 + 48], 0
    je      4f
    mov     rax, rdx                     # rdx: how far it has come beyond the half
    mov     r10, rdx
    imul    qword ptr [r8 + 16]
    shrd    rax, rdx, 32
    add     r10, rax                     # r10: what the clock has gained meanwhile
    mov     rax, [r8 + 32]
    sub     rax, r10
    jle     4f
    add     r9, rax                      # it stands where it was at the half
    jmp     4f
5:  add     r9, [r8 + 32]
4:  cmp     r9, [r8 + 40]
    cmovl   r9, [r8 + 40]
    mov     rax, r9
    xor     edx, edx
    mov     ecx, 1000000000
    div     rcx
    mov     [rsi], rax
    mov     [rsi + 8], rdx
3:  xor     eax, eax
2:  ret

tribunal_clock_timeofday:                # rdi: where the answer goes, rsi: time zone
    push    rdi
    test    rsi, rsi
    jz      5f
    xor     edi, edi
    mov     r9d, {ours}
    mov     eax, 96                      # gettimeofday, for the zone alone
    syscall
5:  mov     rsi, [rsp]
    test    rsi, rsi
    jz      6f
    xor     edi, edi
    call    tribunal_clock_gettime
    mov     rdi, [rsp]
    mov     rax, [rdi + 8]
    xor     edx, edx
    mov     ecx, 1000
    div     rcx
    mov     [rdi + 8], rax
6:  pop     rdi
    xor     eax, eax
    ret

tribunal_clock_time:                     # rdi: where the answer goes, too, if anywhere
    push    rdi
    sub     rsp, 16
    xor     edi, edi
    mov     rsi, rsp
    call    tribunal_clock_gettime
    mov     rax, [rsp]
    add     rsp, 16
    pop     rdi
    test    rdi, rdi
    jz      7f
    mov     [rdi], rax
7:  ret

tribunal_clock_asked:                    # asks the kernel
    mov     r9d, {ours}
    mov     eax, 228                     # clock_gettime
    syscall
    ret

tribunal_clock_true:                     # the same, if the library's own code is not led to here
    jmp     tribunal_clock_asked
    .zero   27
tribunal_clock_end:
    .popsection
"#,
    ours = const OURS,
);

#[cfg(target_arch = "aarch64")]
std::arch::global_asm!(include_str!("sys/aarch64.s"), ours = const OURS);

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
pub(super) fn code() -> Option<Code> {
    unsafe extern "C" {
        static tribunal_clock_begin: u8;
        static tribunal_clock_settings: u8;
        static tribunal_clock_gettime: u8;
        static tribunal_clock_timeofday: u8;
        #[cfg(target_arch = "x86_64")]
        static tribunal_clock_time: u8;
        #[cfg(target_arch = "x86_64")]
        static tribunal_clock_true: u8;
        static tribunal_clock_end: u8;
    }
    let begin = &raw const tribunal_clock_begin;
    let place = |symbol: *const u8| symbol as usize - begin as usize;
    let length = place(&raw const tribunal_clock_end);
    // SAFETY: the instructions lie between the two symbols, in memory that is never written.
    let bytes = unsafe { std::slice::from_raw_parts(begin, length) }.to_vec();
    let gettime = place(&raw const tribunal_clock_gettime);
    let timeofday = place(&raw const tribunal_clock_timeofday);
    #[cfg(target_arch = "x86_64")]
    let (truth, functions) = (
        Some(place(&raw const tribunal_clock_true)),
        vec![
            ("__vdso_clock_gettime", gettime),
            ("__vdso_gettimeofday", timeofday),
            ("__vdso_time", place(&raw const tribunal_clock_time)),
        ],
    );
    #[cfg(target_arch = "aarch64")]
    let (truth, functions) =
        (None, vec![("__kernel_clock_gettime", gettime), ("__kernel_gettimeofday", timeofday)]);
    Some(Code { bytes, settings: place(&raw const tribunal_clock_settings), truth, functions })
}
