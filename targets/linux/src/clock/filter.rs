//! The filter that picks the system calls of a node which have to do with its clock or disk. Pure.
//!
//! Everything else passes at no cost: the kernel knows for each system call that the filter always
//! lets it pass, and does not ask again.

use super::sys::OURS;
use super::sys::calls::Instruction;
use nix::libc;

/// Places in what the kernel tells a filter of a call (seccomp(2), `struct seccomp_data`).
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const FIRST_ARGUMENT: u32 = 16;
const SECOND_ARGUMENT: u32 = 24;
const THIRD_ARGUMENT: u32 = 32;
const FOURTH_ARGUMENT: u32 = 40;
const FIFTH_ARGUMENT: u32 = 48;
const LAST_ARGUMENT: u32 = 56;
const IS_ARM64: bool = cfg!(target_arch = "aarch64");
/// `AUDIT_ARCH_AARCH64` or `AUDIT_ARCH_X86_64`. The filter picks no call of another architecture.
const NATIVE: u32 = if IS_ARM64 { 0xc000_00b7 } else { 0xc000_003e };
/// System calls that only x86-64 has. On arm64, they get numbers that no call has.
const ABSENT: i64 = if IS_ARM64 { 1 << 20 } else { 0 };
const SYS_ARCH_PRCTL: i64 = 158 + ABSENT;
pub(super) const SYS_OPEN: i64 = 2 + ABSENT;
pub(super) const SYS_TIME: i64 = 201 + ABSENT;

/// A program makes one of these calls before it can ask for the time. On arm64, the thread pointer
/// is set without a call, but C libraries begin with the second one, and Go with the third.
pub(super) const STARTUP_CALLS: [i64; 3] =
    [SYS_ARCH_PRCTL, libc::SYS_set_tid_address, libc::SYS_sched_getaffinity];

/// Where the parts of [`time_rules`] begin.
const SETS_UP: u8 = 9;
const WHICH: u8 = 11;
const WHO: u8 = 15;
const PASS: u8 = 17;
const TELL: u8 = 18;

/// What the processor is told where a thread keeps its data (arch_prctl(2)).
const ARCH_SET_FS: u32 = 0x1002;

/// The whole filter.
pub(super) fn filter(has_clocks: bool, has_disk: bool) -> Vec<Instruction> {
    let mut rules = if has_disk { sync_rules() } else { Vec::new() };
    match has_clocks {
        true => rules.extend([deadline_rules(), uptime_rules(), time_rules()].concat()),
        false => rules.push(answer(libc::SECCOMP_RET_ALLOW)),
    }
    rules
}

/// Tells of `sync`, `syncfs` and `O_TMPFILE`. Other calls go on to the rules behind these.
fn sync_rules() -> Vec<Instruction> {
    let (tell, next) = (11, 12);
    let unnamed = (libc::O_TMPFILE & !libc::O_DIRECTORY) as u32;
    vec![
        load(ARCHITECTURE),
        jump(1, libc::BPF_JEQ, NATIVE, 2, next),
        load(NUMBER),
        jump(3, libc::BPF_JEQ, libc::SYS_sync as u32, tell, 4),
        jump(4, libc::BPF_JEQ, libc::SYS_syncfs as u32, tell, 5),
        jump(5, libc::BPF_JEQ, SYS_OPEN as u32, 7, 6),
        jump(6, libc::BPF_JEQ, libc::SYS_openat as u32, 9, next),
        load(SECOND_ARGUMENT),
        jump(8, libc::BPF_JSET, unnamed, tell, next),
        load(THIRD_ARGUMENT),
        jump(10, libc::BPF_JSET, unnamed, tell, next),
        answer(libc::SECCOMP_RET_USER_NOTIF),
    ]
}

/// Tells of calls that wait until an absolute time. Other calls go on to the rules behind these.
fn deadline_rules() -> Vec<Instruction> {
    let (tell, pass) = (answer(libc::SECCOMP_RET_USER_NOTIF), answer(libc::SECCOMP_RET_ALLOW));
    let is_absolute = vec![
        load(SECOND_ARGUMENT),
        jump(1, libc::BPF_JSET, libc::TIMER_ABSTIME as u32, 2, 3),
        tell,
        pass,
    ];
    let has_timeout = |argument: u32| {
        let (low, high) = (jump(1, libc::BPF_JEQ, 0, 2, 4), jump(3, libc::BPF_JEQ, 0, 5, 4));
        vec![load(argument), low, load(argument + 4), high, tell, pass]
    };
    let is_operation = |at, operation: i32, no| jump(at, libc::BPF_JEQ, operation as u32, 7, no);
    let futex_is_absolute = vec![
        load(SECOND_ARGUMENT),
        Instruction {
            code: (libc::BPF_ALU | libc::BPF_AND | libc::BPF_K) as u16,
            ..load(libc::FUTEX_CMD_MASK as u32)
        },
        is_operation(2, libc::FUTEX_WAIT_BITSET, 3),
        is_operation(3, libc::FUTEX_LOCK_PI, 4),
        is_operation(4, libc::FUTEX_LOCK_PI2, 5),
        is_operation(5, libc::FUTEX_WAIT_REQUEUE_PI, 6),
        pass,
    ];
    let rules = [
        (libc::SYS_futex, [futex_is_absolute, has_timeout(FOURTH_ARGUMENT)].concat()),
        (libc::SYS_clock_nanosleep, is_absolute.clone()),
        (libc::SYS_timerfd_settime, is_absolute.clone()),
        (libc::SYS_timer_settime, is_absolute),
        (libc::SYS_futex_waitv, has_timeout(FOURTH_ARGUMENT)),
        (libc::SYS_mq_timedsend, has_timeout(FIFTH_ARGUMENT)),
        (libc::SYS_mq_timedreceive, has_timeout(FIFTH_ARGUMENT)),
    ];
    let only_if = |value: u32, rule: Vec<Instruction>| {
        [vec![jump(0, libc::BPF_JEQ, value, 1, 1 + rule.len() as u8)], rule].concat()
    };
    let rules = rules.into_iter().flat_map(|(call, rule)| only_if(call as u32, rule));
    let rules = std::iter::once(load(NUMBER)).chain(rules).collect();
    [vec![load(ARCHITECTURE)], only_if(NATIVE, rules)].concat()
}

/// Tells of `times` and `sysinfo`. Other calls go on to the rules behind these.
fn uptime_rules() -> Vec<Instruction> {
    let (tell, next) = (5, 6);
    vec![
        load(ARCHITECTURE),
        jump(1, libc::BPF_JEQ, NATIVE, 2, next),
        load(NUMBER),
        jump(3, libc::BPF_JEQ, libc::SYS_times as u32, tell, 4),
        jump(4, libc::BPF_JEQ, libc::SYS_sysinfo as u32, tell, next),
        answer(libc::SECCOMP_RET_USER_NOTIF),
    ]
}

/// Tells of programs that begin, and of questions for the time that do not come from our
/// instructions.
fn time_rules() -> Vec<Instruction> {
    let next = |at: u8| at + 1;
    let number = |call: i64| call as u32;
    let is = |at, value, yes, no| jump(at, libc::BPF_JEQ, value, yes, no);
    let [(first, after_first), (second, after_second)] = match IS_ARM64 {
        true => [(libc::SYS_set_tid_address, TELL), (libc::SYS_sched_getaffinity, TELL)],
        false => [(SYS_ARCH_PRCTL, SETS_UP), (SYS_TIME, WHO)],
    };
    vec![
        load(ARCHITECTURE),
        is(1, NATIVE, next(1), PASS),
        load(NUMBER),
        is(3, number(first), after_first, next(3)),
        is(4, number(second), after_second, next(4)),
        is(5, number(libc::SYS_gettimeofday), WHO, next(5)),
        is(6, number(libc::SYS_adjtimex), TELL, next(6)),
        is(7, number(libc::SYS_clock_adjtime), TELL, next(7)),
        is(8, number(libc::SYS_clock_gettime), WHICH, PASS),
        // A program that begins says where its first thread keeps its data.
        load(FIRST_ARGUMENT),
        is(10, ARCH_SET_FS, TELL, PASS),
        // Clocks that count what a process has used are left alone.
        load(FIRST_ARGUMENT),
        jump(12, libc::BPF_JGT, 11, PASS, next(12)),
        is(13, libc::CLOCK_PROCESS_CPUTIME_ID as u32, PASS, next(13)),
        is(14, libc::CLOCK_THREAD_CPUTIME_ID as u32, PASS, WHO),
        load(LAST_ARGUMENT),
        is(16, OURS, PASS, TELL),
        answer(libc::SECCOMP_RET_ALLOW),
        answer(libc::SECCOMP_RET_USER_NOTIF),
    ]
}

fn load(place: u32) -> Instruction {
    Instruction {
        code: (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16,
        jt: 0,
        jf: 0,
        k: place,
    }
}

/// Compares what was loaded, at this place of the filter, and goes on at one of two others.
fn jump(at: u8, how: u32, value: u32, yes: u8, no: u8) -> Instruction {
    let code = (libc::BPF_JMP | how | libc::BPF_K) as u16;
    Instruction { code, jt: yes - at - 1, jf: no - at - 1, k: value }
}

fn answer(action: u32) -> Instruction {
    Instruction { code: (libc::BPF_RET | libc::BPF_K) as u16, jt: 0, jf: 0, k: action }
}
