//! Which system calls the kernel may answer. It is a list of what is allowed, so that an unknown
//! call ends the run instead of making it silently irreproducible.

use nix::errno::Errno;
use syscalls::Sysno;

/// These neither block nor tell the time, and their results follow from what the program did.
const NATIVE: &str = "
    access arch_prctl brk capget capset chdir chmod chown clone clone3 close close_range dup dup2
    dup3 epoll_create epoll_create1 epoll_ctl eventfd eventfd2 faccessat faccessat2 fadvise64
    fchdir fchmod fchmodat fchown fchownat fgetxattr flistxattr fork fstatfs
    get_mempolicy getcwd getdents getdents64 getegid geteuid getgid getgroups getpgid getpgrp
    getpid getppid getpriority getresgid getresuid getrlimit getsid gettid getuid getxattr
    lchown lgetxattr listen listxattr lseek lstat madvise mbind membarrier memfd_create mincore
    mlock mlockall mprotect mremap munlock munlockall munmap pipe pipe2 pkey_alloc
    pkey_free pkey_mprotect prctl prlimit64 readahead readlink readlinkat restart_syscall
    rt_sigaction rt_sigpending rt_sigprocmask rt_sigreturn sched_get_priority_max
    sched_get_priority_min sched_getparam sched_getscheduler set_mempolicy set_robust_list
    set_tid_address setgid setgroups setpgid setpriority setregid setresgid setresuid setreuid
    setrlimit setsid setuid shmat shmctl shmdt shmget shutdown sigaltstack signalfd signalfd4
    socketpair stat statfs umask uname utimensat vfork
    futimesat get_robust_list mlock2 setfsgid setfsuid utime utimes";

/// Calls that fail as they may on Linux, so that programs use their fallbacks.
const REFUSED: [(Errno, &str); 3] = [
    // An older or a smaller kernel lacks these.
    (
        Errno::ENOSYS,
        "cachestat copy_file_range epoll_pwait2 fanotify_init fchmodat2 futex_requeue futex_wait
         futex_waitv futex_wake inotify_init inotify_init1 io_pgetevents io_uring_setup kcmp keyctl
         landlock_create_ruleset listmount map_shadow_stack memfd_secret migrate_pages move_pages
         mseal name_to_handle_at openat2 perf_event_open pidfd_open pidfd_send_signal
         process_madvise recvmmsg sched_getattr sched_setattr sendmmsg splice statmount tee
         userfaultfd vmsplice",
    ),
    // A local node lacks the capabilities for these.
    (
        Errno::EPERM,
        "acct bpf chroot clock_settime delete_module finit_module init_module ioperm iopl mount
         pivot_root reboot setdomainname sethostname setns settimeofday swapoff swapon umount2",
    ),
    // The disk model has no extended attributes.
    (Errno::EOPNOTSUPP, "fremovexattr fsetxattr lremovexattr lsetxattr removexattr setxattr"),
];

pub(super) fn refusal_of(call: Sysno) -> Option<Errno> {
    REFUSED
        .iter()
        .find(|(_, names)| names.split_whitespace().any(|it| it == call.name()))
        .map(|it| it.0)
}

/// Files under `/proc` with figures of the real machine.
const VOLATILE_FILES: [&str; 12] = [
    "cgroup",
    "cpuinfo",
    "io",
    "loadavg",
    "meminfo",
    "mountinfo",
    "smaps",
    "stat",
    "statm",
    "status",
    "uptime",
    "uuid",
];

pub(super) fn native_calls() -> Vec<u32> {
    let number = |name: &str| name.parse::<Sysno>().expect("a test reads every name").id() as u32;
    NATIVE.split_whitespace().map(number).collect()
}

/// Whether the program must not see the real file.
pub(super) fn is_hidden(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    // JVMs keep a file there for each process id, which is the same on all nodes.
    path.starts_with("/tmp/hsperfdata_")
        || path.starts_with("/sys/fs/cgroup")
        || path.starts_with("/proc/") && VOLATILE_FILES.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::{is_hidden, native_calls};
    use syscalls::Sysno;

    #[test]
    fn every_refused_call_exists_and_is_trapped() {
        for name in super::REFUSED.iter().flat_map(|(_, names)| names.split_whitespace()) {
            assert!(!native_calls().contains(&(name.parse::<Sysno>().expect(name).id() as u32)));
        }
    }

    #[test]
    fn no_source_of_time_or_randomness_reaches_the_kernel() {
        let native = native_calls();
        for call in [Sysno::clock_gettime, Sysno::getrandom, Sysno::futex, Sysno::read] {
            assert!(!native.contains(&(call.id() as u32)), "{call}");
        }
        assert!(is_hidden("/proc/self/stat") && is_hidden("/proc/sys/kernel/random/uuid"));
        assert!(!is_hidden("/proc/self/maps") && !is_hidden("/home/stat"));
    }
}
