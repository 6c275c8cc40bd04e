//! The sockets of a process, from `/proc`. They tell a server from a helper beside it.

use crate::process_stat::ProcessStat;
use crate::relatives::is_ours;
use crate::socket_tables::{TcpState, tcp_sockets};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// The flags of a listening socket in `/proc/net/unix`.
const UNIX_LISTENING: &str = "00010000";

/// The state of a connected socket there.
const UNIX_CONNECTED: &str = "03";

/// The inodes of some of the sockets that a process holds.
#[derive(Debug)]
pub(crate) struct Sockets {
    process: i32,
    inodes: BTreeSet<u64>,
}

impl Sockets {
    /// Those that it does not share with its parent. Nothing if it has none, or may not be
    /// inspected.
    pub(crate) fn opened_by(process: i32) -> Option<Self> {
        Self::select(process, |held, of_parent| held - of_parent)
    }

    /// The others.
    pub(crate) fn inherited_by(process: i32) -> Option<Self> {
        Self::select(process, |held, of_parent| held & of_parent)
    }

    fn select(
        process: i32,
        choose: fn(&BTreeSet<u64>, &BTreeSet<u64>) -> BTreeSet<u64>,
    ) -> Option<Self> {
        let held = Some(socket_inodes(process)).filter(|inodes| !inodes.is_empty())?;
        let inodes = choose(&held, &socket_inodes(ProcessStat::of(process)?.parent));
        (!inodes.is_empty()).then_some(Self { process, inodes })
    }

    /// The lowest TCP port on which one of them listens.
    pub(crate) fn listening_port(&self) -> Option<u16> {
        let own =
            tcp_sockets(self.process).into_iter().filter(|it| self.inodes.contains(&it.inode));
        own.filter(|it| it.state == TcpState::Listen).map(|it| it.local_address.port()).min()
    }

    /// Whether one of them is a listening Unix socket, as a server behind a proxy may have.
    pub(crate) fn has_unix_listener(&self) -> bool {
        let table = fs::read_to_string(format!("/proc/{}/net/unix", self.process));
        let table = table.unwrap_or_default();
        table.lines().filter_map(parse_unix_listener).any(|inode| self.inodes.contains(&inode))
    }
}

/// The socket files through which the nodes of this run have open connections. Unlike a port, such
/// a file is shared with every other run on the machine.
pub fn connected_socket_files() -> BTreeSet<PathBuf> {
    let network_of = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).ok();
    let (mut networks, mut files) = (BTreeSet::from([network_of("self")]), BTreeSet::new());
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    for process in entries.filter_map(|it| it.file_name().to_str()?.parse::<i32>().ok()) {
        if is_ours("/proc".as_ref(), process) && networks.insert(network_of(&process.to_string())) {
            let table = fs::read_to_string(format!("/proc/{process}/net/unix")).unwrap_or_default();
            files.extend(table.lines().filter_map(parse_connected_file));
        }
    }
    files
}

/// A socket that a server has accepted bears the path of its listener.
fn parse_connected_file(line: &str) -> Option<PathBuf> {
    let (fields, path) = line.split_once(" /")?;
    let state = fields.split_ascii_whitespace().nth(5)?;
    (state == UNIX_CONNECTED).then(|| format!("/{path}").into())
}

/// The inodes of the sockets that a process holds.
pub fn socket_inodes(process: i32) -> BTreeSet<u64> {
    let descriptors = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    let inode = |descriptor: fs::DirEntry| {
        let target = fs::read_link(descriptor.path()).ok()?;
        target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    };
    descriptors.filter_map(inode).collect()
}

fn parse_unix_listener(line: &str) -> Option<u64> {
    let mut fields = line.split_ascii_whitespace();
    fields.nth(3).filter(|flags| *flags == UNIX_LISTENING)?;
    fields.nth(2)?.parse().ok()
}

#[cfg(test)]
mod tests {

    #[test]
    fn a_unix_socket_that_is_only_connected_is_no_listener() {
        let line = "0000000000000000: 00000002 00000000 00010000 0001 01 77 /run/db.sock";
        assert_eq!(super::parse_unix_listener(line), Some(77));
        assert_eq!(super::parse_unix_listener(&line.replace("00010000", "00000000")), None);
    }
}
