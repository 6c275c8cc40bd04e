//! A machine's namespaces, and the start of a program in them. They make process ids and paths the
//! same in every run. They are not a sandbox: a program sees the user's files.

use super::{policy, sys};
use crate::virtual_time::wire::{ASSERTIONS, DATA_DIRECTORY, Launch, MachineError, ProcessSpec};
use nix::errno::Errno;
use nix::fcntl::AT_FDCWD;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, raise};
use nix::sys::stat::{Mode, UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use nix::unistd::{self, getegid, geteuid};
use std::ffi::CString;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};
use targets_linux::refusal::{Facts, Piece, Refused};

/// A file system of its own: MariaDB takes that of `/dev/shm` for persistent memory, and then
/// never syncs.
pub(super) const DISK: &str = "/dev/shm/disk";

/// Programs see the size of their disk, so it must not depend on the machine's memory.
const DISK_SIZE: &str = "size=2g,nr_inodes=1m";
const HOSTS_FILE: &str = "/dev/shm/.hosts";

const MOUNT_HELP: &str = "in Docker, add `--cap-add SYS_ADMIN --security-opt apparmor=unconfined`; \
    on Ubuntu, run `sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`";

const STACK_BYTES: u64 = 8 << 20;
const DESCRIPTORS_MAX: u64 = 4096;

/// Returns only in process 1 of new namespaces, whose end kills everything in them.
pub(super) fn enter_namespaces() -> Result<(), MachineError> {
    nix::sys::stat::umask(Mode::from_bits_truncate(0o022));
    let (user, group) = (geteuid(), getegid());
    let mut kinds = CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWUTS
        | CloneFlags::CLONE_NEWIPC;
    kinds.set(CloneFlags::CLONE_NEWUSER, !user.is_root());
    let facts = Facts::read();
    let explain = |piece, errno| {
        MachineError::Namespaces(Refused::explain(piece, "", errno, &facts).to_string())
    };
    let first = if user.is_root() { Piece::ProcessNamespace } else { Piece::UserNamespace };
    unshare(kinds).map_err(|errno| explain(first, errno))?;
    if !user.is_root() {
        fs::write("/proc/self/setgroups", "deny")
            .and_then(|()| fs::write("/proc/self/uid_map", format!("{user} {user} 1")))
            .and_then(|()| fs::write("/proc/self/gid_map", format!("{group} {group} 1")))
            .map_err(|error| {
                explain(Piece::IdentityMap, error.try_into().unwrap_or(Errno::EPERM))
            })?;
    }
    set_pdeathsig(Signal::SIGKILL)?;
    if sys::fork()?.is_some() {
        // The simulator must see the end of the pipes when the child closes them.
        let _ = (unistd::close(0), unistd::close(1), sys::wait_for_any());
        sys::exit_now(0);
    }
    set_pdeathsig(Signal::SIGKILL)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NOATIME;
    let in_memory = |path| mount(Some("tmpfs"), path, Some("tmpfs"), flags, Some(DISK_SIZE));
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>)
        .and_then(|()| mount(Some("proc"), "/proc", Some("proc"), MsFlags::MS_NOSUID, None::<&str>))
        .and_then(|()| in_memory("/dev/shm"))
        .and_then(|()| unistd::mkdir(DISK, Mode::S_IRWXU))
        .and_then(|()| in_memory(DISK))
        .map_err(|errno| {
            MachineError::Namespaces(format!(
                "cannot mount /proc and /dev/shm ({errno}); {MOUNT_HELP}"
            ))
        })?;
    // A new network queues only ten datagrams for a socket. If this fails, bursts lose more.
    let _ = fs::write("/proc/sys/net/unix/max_dgram_qlen", "256");
    // The tracer holds the other end of every connection.
    let (_, descriptors_max) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, descriptors_max, descriptors_max)?;
    unistd::sethostname("localhost")?;
    Ok(())
}

/// Returns their devices and inodes.
pub(super) fn create_assertion_files() -> io::Result<Vec<(u64, u64)>> {
    fs::create_dir(ASSERTIONS.0)?;
    let create = |path| {
        fs::File::create(path)?.set_permissions(PermissionsExt::from_mode(0o666))?;
        // A mount point cannot be replaced by a file that nobody reads.
        mount(Some(path), path, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
        fs::metadata(path).map(|it| (it.dev(), it.ino()))
    };
    ASSERTIONS.1.into_iter().map(create).collect()
}

pub(super) fn prepare_files(launch: &Launch, now: SystemTime) -> io::Result<()> {
    let create = |path: &Path, text: Option<&str>| {
        let new: Vec<&Path> = path.ancestors().take_while(|it| !it.exists()).collect();
        fs::create_dir_all(path.parent().filter(|_| text.is_some()).unwrap_or(path))?;
        text.filter(|_| !new.is_empty()).map(|text| fs::write(path, text)).transpose()?;
        path.ancestors()
            .take(new.len() + 1)
            .filter(|_| !new.is_empty())
            .for_each(|it| set_file_time(it, now));
        io::Result::Ok(())
    };
    create(Path::new(DATA_DIRECTORY), None)?;
    launch
        .replaced_files
        .iter()
        .filter(|it| Path::new(it).exists())
        .try_for_each(fs::remove_file)?;
    launch.files.iter().try_for_each(|(path, text)| create(Path::new(path), Some(text)))?;
    if launch.hosts.is_empty() || Path::new(HOSTS_FILE).exists() || !fs::exists("/etc/hosts")? {
        return Ok(());
    }
    let lines = launch.hosts.iter().map(|(address, name)| format!("{address} {name}\n"));
    create(Path::new(HOSTS_FILE), Some(&(lines.collect::<String>() + "127.0.0.1 localhost\n")))?;
    Ok(mount(Some(HOSTS_FILE), "/etc/hosts", None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// Replaces the real times that the kernel has given a file, except that of its last change.
pub(super) fn set_file_time(path: &Path, time: SystemTime) {
    let time =
        TimeSpec::from_duration(time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default());
    // A time is not worth a failure.
    let _ = utimensat(AT_FDCWD, path, &time, &time, UtimensatFlags::NoFollowSymlink);
}

/// Forks a child that stops for its tracer, and then becomes the program.
pub(super) fn fork_program(
    process: &ProcessSpec,
    stdio: [BorrowedFd<'_>; 3],
) -> Result<i32, Errno> {
    if let Some(pid) = sys::fork()? {
        return Ok(pid);
    }
    let prepared = unistd::dup2_stdin(stdio[0])
        .and_then(|()| unistd::dup2_stdout(stdio[1]))
        .and_then(|()| unistd::dup2_stderr(stdio[2]))
        .and_then(|()| unistd::setsid());
    // Before it stops: the tracer's sockets must close when the tracer closes them.
    sys::close_other_descriptors();
    if prepared.and_then(|_| sys::trace_me()).is_err() {
        sys::exit_now(1);
    }
    let Err(error) =
        raise(Signal::SIGSTOP).map_err(io::Error::from).and_then(|()| execute(process));
    eprintln!("tribunal: cannot start {}: {error}", process.words[0]);
    sys::exit_now(127)
}

fn execute(process: &ProcessSpec) -> io::Result<!> {
    let strings = |texts: &[String]| -> io::Result<Vec<CString>> {
        texts.iter().map(|text| Ok(CString::new(text.as_str())?)).collect()
    };
    let (words, environment) = (strings(&process.words)?, strings(&process.environment)?);
    std::env::set_current_dir(&process.directory)?;
    let program = CString::new(find_program(process)?.into_os_string().into_encoded_bytes())?;
    // The size of the stack moves every mapping.
    for (resource, wanted) in [
        (Resource::RLIMIT_STACK, STACK_BYTES),
        (Resource::RLIMIT_NOFILE, DESCRIPTORS_MAX),
        (Resource::RLIMIT_CORE, 0),
    ] {
        let limit = getrlimit(resource)?.1.min(wanted);
        setrlimit(resource, limit, limit)?;
    }
    targets_linux::sys::drop_capabilities();
    process.user.map(become_user).transpose()?;
    let refused = |what| move |errno| io::Error::other(MachineError::refused(what)(errno));
    sys::forget_origin().map_err(refused("fixed addresses"))?;
    sys::trap_calls_except(policy::native_calls()).map_err(refused("seccomp"))?;
    let Err(errno) = unistd::execve(&program, &words, &environment);
    Err(errno.into())
}

/// Also gives that user the node's data directory and configuration files.
fn become_user((user, group): (u32, u32)) -> io::Result<()> {
    let entries = |directory: &Path| {
        fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path())
    };
    let data = Path::new(DATA_DIRECTORY);
    for directory in entries(data.parent().unwrap_or(data)) {
        let mut paths =
            entries(&directory).filter(|_| directory != data).chain([directory.clone()]);
        paths.try_for_each(|path| std::os::unix::fs::lchown(path, Some(user), Some(group)))?;
    }
    unistd::setgroups(&[])?;
    unistd::setgid(group.into())?;
    Ok(unistd::setuid(user.into())?)
}

fn find_program(process: &ProcessSpec) -> io::Result<PathBuf> {
    let name = &process.words[0];
    if name.contains('/') {
        return Ok(name.into());
    }
    let path = process.environment.iter().find_map(|variable| variable.strip_prefix("PATH="));
    let is_executable = |file: &PathBuf| {
        file.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
    };
    let files = std::env::split_paths(path.unwrap_or_default()).map(|it| it.join(name));
    files.into_iter().find(is_executable).ok_or_else(|| io::Error::other("it is not on the PATH"))
}
