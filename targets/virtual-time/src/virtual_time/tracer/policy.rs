//! Which system calls the kernel may answer. It is a list of what is allowed, so that an unknown
//! call ends the run instead of making it silently irreproducible.

use nix::errno::Errno;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use syscalls::Sysno;

/// These neither block nor tell the time, and their results follow from what the program did.
const NATIVE: &str = "
    access arch_prctl brk capget capset chdir chmod chown clone clone3 close close_range dup
    dup2 dup3 epoll_create epoll_create1 epoll_ctl eventfd eventfd2 faccessat faccessat2
    fremovexattr fsetxattr lremovexattr lsetxattr removexattr setxattr
    fadvise64 fchdir fchmod fchmodat fchown fchownat fgetxattr flistxattr fork fstatfs futimesat
    get_mempolicy get_robust_list get_thread_area getcwd getdents getdents64 getegid geteuid
    getgid getgroups getpgid getpgrp getpid getppid getpriority getresgid getresuid getrlimit
    getsid gettid getuid getxattr inotify_init inotify_init1 inotify_rm_watch lchown lgetxattr
    listen listxattr llistxattr lseek madvise mbind membarrier memfd_create mincore mlock
    mlock2 mlockall mprotect mremap munlock munlockall munmap personality pipe pipe2 pkey_alloc
    pkey_free pkey_mprotect prctl prlimit64 readahead readlink readlinkat restart_syscall
    rt_sigaction rt_sigpending rt_sigprocmask rt_sigreturn sched_get_priority_max
    sched_get_priority_min sched_getparam sched_getscheduler semctl semget set_mempolicy
    set_robust_list set_thread_area set_tid_address setfsgid setfsuid setgid setgroups setpgid
    setpriority setregid setresgid setresuid setreuid setrlimit setsid setuid shmat shmctl shmdt
    shmget shutdown sigaltstack socketpair statfs umask uname utime utimensat utimes vfork";

/// Calls that fail as they may on Linux, so that programs use their fallbacks.
const REFUSED: [(Errno, &str); 3] = [
    // An older or a smaller kernel lacks these.
    (
        Errno::ENOSYS,
        "_sysctl add_key afs_syscall cachestat copy_file_range create_module epoll_ctl_old
         epoll_pwait2 epoll_wait_old fanotify_init fanotify_mark fchmodat2 file_getattr
         file_setattr futex_requeue futex_wait futex_waitv futex_wake get_kernel_syms getpmsg
         getxattrat io_pgetevents io_uring_enter io_uring_register io_uring_setup kcmp keyctl
         landlock_add_rule landlock_create_ruleset landlock_restrict_self listmount listxattrat
         lookup_dcookie lsm_get_self_attr lsm_list_modules lsm_set_self_attr map_shadow_stack
         memfd_secret migrate_pages modify_ldt move_pages mseal name_to_handle_at nfsservctl
         open_tree_attr openat2 perf_event_open pidfd_getfd pidfd_open pidfd_send_signal
         process_madvise process_mrelease process_vm_readv process_vm_writev putpmsg
         query_module quotactl quotactl_fd removexattrat request_key sched_getattr sched_setattr
         seccomp security set_mempolicy_home_node setxattrat statmount sysfs tuxcall
         uprobe uretprobe uselib userfaultfd vmsplice vserver",
    ),
    // A local node lacks the capabilities for these.
    (
        Errno::EPERM,
        "acct bpf chroot clock_settime delete_module finit_module fsconfig fsmount fsopen fspick
         init_module ioperm iopl kexec_file_load kexec_load mount mount_setattr move_mount
         open_by_handle_at open_tree pivot_root ptrace reboot setdomainname sethostname setns
         settimeofday swapoff swapon syslog umount2 unshare vhangup",
    ),
    // Linux says this of descriptors that it cannot splice, and Go falls back only then.
    (Errno::EINVAL, "splice tee"),
];

pub(super) fn refusal_of(call: Sysno) -> Option<Errno> {
    static ERRORS: LazyLock<BTreeMap<u32, Errno>> = LazyLock::new(|| {
        REFUSED.iter().flat_map(|(errno, names)| numbers(names).map(|it| (it, *errno))).collect()
    });
    ERRORS.get(&(call.id() as u32)).copied()
}

fn numbers(names: &str) -> impl Iterator<Item = u32> {
    names
        .split_whitespace()
        .map(|it| it.parse::<Sysno>().expect("a test reads every name").id() as u32)
}

/// Files under `/proc` with figures of the real machine.
const VOLATILE_FILES: [&str; 16] = [
    "cgroup",
    "cpuinfo",
    "diskstats",
    "io",
    "loadavg",
    "meminfo",
    "mountinfo",
    "smaps",
    "stat",
    "statm",
    "status",
    "tcp",
    "udp",
    "uptime",
    "uuid",
    "vmstat",
];

pub(super) fn native_calls() -> &'static [u32] {
    static CALLS: LazyLock<Vec<u32>> = LazyLock::new(|| numbers(NATIVE).collect());
    &CALLS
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

    /// Programs have no fallback for these, so they end the run.
    const UNSUPPORTED: &str = "
        mq_getsetattr mq_notify mq_open mq_timedreceive mq_timedsend mq_unlink msgctl msgget msgrcv
        msgsnd remap_file_pages ustat";

    #[test]
    fn every_call_is_either_native_emulated_refused_or_unsupported() {
        let patterns = include_str!("calls.rs").split("Sysno::");
        let emulated = Vec::from_iter(patterns.filter_map(|it| it.split([' ', '\n', ')']).next()));
        for call in Sysno::iter() {
            let decisions = [
                native_calls().contains(&(call.id() as u32)),
                emulated.contains(&call.name()),
                super::refusal_of(call).is_some(),
                UNSUPPORTED.split_whitespace().any(|it| it == call.name()),
            ];
            assert_eq!(decisions.iter().filter(|it| **it).count(), 1, "{call}: {decisions:?}");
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
