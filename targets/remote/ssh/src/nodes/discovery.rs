//! Finds a service that runs on this host already: its processes, and the ports that it listens on.
//! Faults must touch nothing else, so a name that stands for several services is refused.

use super::command::ScriptError;
use procfs::Current;
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use targets_linux::ip_packet::{ICMP, ICMPV6, TCP, UDP};
use targets_linux::process_stat::ProcessStat;
use targets_linux::socket_tables::{TcpState, UdpState, tcp_sockets, udp_sockets};

/// The kernel keeps so many bytes of a process's name.
const NAME_BYTES_MAX: usize = 15;

/// How many matches an error lists.
const LISTED_MAX: usize = 8;

/// What works without access to the sockets of the service.
const OTHER_SELECTORS: &str = "set `runs` to its process name, pid-file:/PATH, unit:NAME or \
                               container:NAME, or install the agent";

/// Why a name does not stand for one service.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DiscoveryError {
    #[error("no process is named {0}: start the service, or correct `runs`")]
    NotRunning(String),
    #[error(
        "{count} unrelated processes are named {name} ({listed}), and a fault would hit all of \
         them: `runs` must match one service"
    )]
    Ambiguous { name: String, count: usize, listed: String },
    #[error("{0} is not running: start the service, or correct `runs`")]
    Stopped(String),
    #[error("the process that listens on port {0} is hidden from this login: {OTHER_SELECTORS}")]
    Hidden(u16),
    #[error(
        "another user's process listens on port {port}, and `sudo -n` could not identify it: \
         {OTHER_SELECTORS} ({source})"
    )]
    SudoFailed { port: u16, source: ScriptError },
    #[error("`runs` matches process 1 or the run's own login, which faults must not touch")]
    OwnLogin,
    #[error(transparent)]
    Script(#[from] ScriptError),
}

impl DiscoveryError {
    /// Whether it is certain that the service has no process.
    pub(super) fn is_down(&self) -> bool {
        matches!(self, Self::NotRunning(_) | Self::Stopped(_))
    }
}

pub(super) fn all_processes() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .filter(|pid| is_alive(*pid))
}

pub(super) fn ancestors(pid: i32) -> impl Iterator<Item = i32> {
    std::iter::successors(parent_of(pid), |pid| parent_of(*pid))
}

/// These processes, and after them all that descend from them.
pub(super) fn with_descendants(roots: &[i32]) -> Vec<i32> {
    let descends =
        |pid: &i32| !roots.contains(pid) && ancestors(*pid).any(|it| roots.contains(&it));
    roots.iter().copied().chain(all_processes().filter(descends)).collect()
}

/// The processes of a control group of systemd, and of those below it.
pub(super) fn in_control_group(group: &str) -> Vec<i32> {
    let is_member = |pid: &i32| {
        control_group(*pid).is_some_and(|own| std::path::Path::new(&own).starts_with(group))
    };
    all_processes().filter(|pid| group.len() > 1 && is_member(pid)).collect()
}

pub(super) fn control_group(pid: i32) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    let of = |controller: &str| text.lines().find_map(|line| line.split_once(controller));
    Some(of(":name=systemd:").or_else(|| of("0::"))?.1.to_owned())
}

/// The process of a PID file, unless it began after the file was written: then it has only
/// inherited the id.
pub(super) fn of_pid_file(path: &str) -> Option<i32> {
    const TICKS_PER_SECOND: u64 = 100;
    let text = fs::read_to_string(path).ok().or_else(|| {
        let script =
            format!("{}head -n 1 {}", super::command::sudo(), shlex::try_quote(path).ok()?);
        super::command::run_script(&script).ok()
    })?;
    let pid = text.lines().next()?.trim().parse().ok().filter(|pid| is_alive(*pid))?;
    let uptime_s = procfs::Uptime::current().ok()?.uptime_duration().as_secs();
    let age_s = uptime_s.saturating_sub(ProcessStat::of(pid)?.start_ticks / TICKS_PER_SECOND);
    let written = fs::metadata(path).and_then(|file| file.modified());
    let file_age_s =
        written.ok().and_then(|time| time.elapsed().ok()).unwrap_or_default().as_secs();
    (file_age_s <= age_s + 2).then_some(pid)
}

/// The processes that this user can see listening on a TCP port; nothing if the port is closed.
pub(super) fn visible_listeners(port: u16) -> Option<Vec<i32>> {
    let mut listeners = sockets("self");
    listeners.retain(|it| it.is_tcp && it.listens && it.local.port() == port);
    if listeners.is_empty() {
        return None;
    }
    let listens = |pid: &i32| {
        socket_inodes(&[*pid]).iter().any(|inode| listeners.iter().any(|it| it.inode == *inode))
    };
    Some(all_processes().filter(listens).collect())
}

/// The processes of this name in this network namespace, if they are one process tree.
pub(super) fn processes(name: &str) -> Result<Vec<i32>, DiscoveryError> {
    let ours = network_namespace("self");
    let kept = &name.as_bytes()[..name.len().min(NAME_BYTES_MAX)];
    let matches = |pid: &i32| {
        let called = fs::read(format!("/proc/{pid}/comm")).unwrap_or_default();
        called.strip_suffix(b"\n") == Some(kept)
            && is_alive(*pid)
            && network_namespace(&pid.to_string()) == ours
    };
    one_tree(name, all_processes().filter(matches).collect())
}

pub(super) fn one_tree(name: &str, pids: Vec<i32>) -> Result<Vec<i32>, DiscoveryError> {
    // One that has just exited has no parent any more.
    let is_root = |pid: &i32| !ancestors(*pid).any(|it| pids.contains(&it)) && is_alive(*pid);
    let roots: Vec<i32> = pids.iter().copied().filter(is_root).collect();
    match roots.len() {
        0 => Err(DiscoveryError::NotRunning(name.to_owned())),
        1 => Ok(pids),
        count => {
            let listed: Vec<String> = roots.into_iter().take(LISTED_MAX).map(describe).collect();
            let (name, listed) = (name.to_owned(), listed.join(", "));
            Err(DiscoveryError::Ambiguous { name, count, listed })
        }
    }
}

/// The TCP and UDP ports on which these processes listen. For those of another user it takes root.
pub(super) fn listening_ports(pids: &[i32]) -> BTreeSet<u16> {
    let own = socket_inodes(pids);
    let listeners = sockets("self").into_iter().filter(|it| it.listens && own.contains(&it.inode));
    listeners.map(|socket| socket.local.port()).collect()
}

/// The inodes of the sockets that any of these processes holds.
pub(super) fn socket_inodes(pids: &[i32]) -> BTreeSet<u64> {
    pids.iter().copied().flat_map(targets_linux::socket_inodes).collect()
}

/// A line of `/proc/net/tcp` and its like.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Socket {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
    pub(super) listens: bool,
    pub(super) is_tcp: bool,
    pub(super) inode: u64,
}

/// The listening and the connected sockets in the network namespace of a process.
pub(super) fn sockets(process: &str) -> Vec<Socket> {
    let canonical = |it: SocketAddr| SocketAddr::new(it.ip().to_canonical(), it.port());
    let socket = |[local, remote]: [SocketAddr; 2], inode, listens, is_tcp| Socket {
        local: canonical(local),
        remote: canonical(remote),
        listens,
        is_tcp,
        inode,
    };
    let tcp = tcp_sockets(process).into_iter().filter_map(|it| {
        let listens = it.state == TcpState::Listen;
        let is_connected = matches!(it.state, TcpState::Established | TcpState::SynRecv);
        (listens || is_connected)
            .then(|| socket([it.local_address, it.remote_address], it.inode, listens, true))
    });
    // A UDP socket without a peer counts as closed.
    let udp = udp_sockets(process).into_iter().map(|it| {
        socket([it.local_address, it.remote_address], it.inode, it.state == UdpState::Close, false)
    });
    tcp.chain(udp).collect()
}

/// The IP protocols without ports for which this host has sockets, each with the socket's inode.
pub(super) fn portless_sockets() -> Vec<(u8, u64)> {
    let tables = ["raw", "raw6", "icmp", "icmp6", "sctp/eps"].into_iter().flat_map(|name| {
        let text = fs::read_to_string(format!("/proc/self/net/{name}")).unwrap_or_default();
        Vec::from_iter(text.lines().filter_map(|line| portless_socket(name, line)))
    });
    tables.filter(|(protocol, _)| ![TCP, UDP].contains(protocol)).collect()
}

fn portless_socket(table: &str, line: &str) -> Option<(u8, u64)> {
    let fields = Vec::from_iter(line.split_whitespace());
    let (protocol, inode) = match table {
        "icmp" => (ICMP, 9),
        "icmp6" => (ICMPV6, 9),
        "sctp/eps" => (libc::IPPROTO_SCTP as u8, 7),
        // A raw socket has its protocol in place of a port.
        _ => (u8::from_str_radix(fields.get(1)?.split_once(':')?.1, 16).ok()?, 9),
    };
    Some((protocol, fields.get(inode)?.parse().ok()?))
}

/// Identifies a process's network namespace. Unlike `/proc/PID/ns/net`, this can be read for the
/// processes of other users.
fn network_namespace(process: &str) -> Option<u64> {
    Some(fs::metadata(format!("/proc/{process}/net/dev")).ok()?.ino())
}

/// Command lines are left out, since they may hold passwords.
pub(super) fn describe(pid: i32) -> String {
    let owner = fs::metadata(format!("/proc/{pid}")).map(|process| process.uid());
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    owner.map_or_else(
        |_| format!("PID {pid}"),
        |uid| format!("PID {pid} of user {uid}, {}", name.trim()),
    )
}

/// `R`, `S`, `T` and so on, as proc(5) has it.
pub(super) fn state_of(pid: i32) -> Option<char> {
    Some(ProcessStat::of(pid)?.state)
}

fn parent_of(pid: i32) -> Option<i32> {
    Some(ProcessStat::of(pid)?.parent).filter(|parent| *parent > 0)
}

pub(super) fn is_alive(pid: i32) -> bool {
    state_of(pid).is_some_and(|state| state != 'Z')
}

/// Whether a service accepts connections, or has no port to show it.
pub(super) fn accepts(address: SocketAddr) -> bool {
    let timeout = std::time::Duration::from_millis(200);
    address.port() == 0 || std::net::TcpStream::connect_timeout(&address, timeout).is_ok()
}

#[cfg(test)]
mod tests {
    use super::{DiscoveryError, portless_socket, processes, sockets};
    use std::io::{BufRead, BufReader};
    use std::process::{Child, Command, Stdio};

    #[test]
    fn a_socket_without_a_port_has_its_protocol() {
        let raw =
            "112: 00000000:0070 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 77 2";
        assert_eq!(portless_socket("raw", raw), Some((112, 77)));
        assert_eq!(portless_socket("sctp/eps", "0 0 2 10 29 9000 0 77 10.0.0.1"), Some((132, 77)));
        let heading = "ENDPT SOCK STY SST HBKT LPORT UID INODE LADDRS";
        assert_eq!(portless_socket("sctp/eps", heading), None);
    }

    #[test]
    fn a_process_tree_is_one_service_and_two_trees_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let name = format!("svc{}", std::process::id());
        let program = directory.path().join(&name);
        std::os::unix::fs::symlink("/bin/sh", &program).unwrap();
        // A shell and a subshell of the same name, which end with their input.
        let start = || -> Child {
            let mut command = Command::new(&program);
            command.args(["-c", "(echo ready; read line); true"]);
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
            child
        };
        assert_eq!(processes(&name), Err(DiscoveryError::NotRunning(name.clone())));
        let mut first = start();
        assert_eq!(processes(&name).unwrap().len(), 2);
        let mut second = start();
        let refusal = processes(&name).unwrap_err().to_string();
        for child in [&mut first, &mut second] {
            assert!(refusal.contains(&format!("PID {} of user", child.id())), "{refusal}");
            child.wait().unwrap();
        }
    }

    #[test]
    fn only_listening_sockets_of_the_kernels_table_count() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let client = std::net::TcpStream::connect(address).unwrap();
        let listens = |local| {
            let own = sockets("self").into_iter().filter(|it| it.is_tcp && it.local == local);
            own.map(|it| it.listens).max()
        };
        assert_eq!(listens(address), Some(true));
        assert_eq!(listens(client.local_addr().unwrap()), Some(false));
    }
}
