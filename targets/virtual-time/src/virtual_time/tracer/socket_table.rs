//! The family and the options of each TCP or UDP socket, which its Unix socket cannot hold.

use nix::sys::stat::fstat;
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::AsFd;

/// `close` is not trapped, so closed sockets are removed whenever so many have been added.
const PRUNED_EVERY: usize = 4096;

#[derive(Clone, Debug)]
pub(super) struct InternetSocket {
    pub(super) family: i32,
    /// By level and name.
    pub(super) options: BTreeMap<(i32, i32), Vec<u8>>,
}

impl InternetSocket {
    pub(super) fn new(family: i32) -> Self {
        Self { family, options: BTreeMap::new() }
    }

    pub(super) fn is_set(&self, level: i32, option: i32) -> bool {
        self.options
            .get(&(level, option))
            .is_some_and(|value| value.iter().take(4).any(|it| *it != 0))
    }
}

/// By inode.
#[derive(Debug, Default)]
pub(super) struct Sockets(BTreeMap<u64, InternetSocket>);

impl Sockets {
    pub(super) fn add(&mut self, inode: u64, socket: InternetSocket) {
        self.0.insert(inode, socket);
        if self.0.len().is_multiple_of(PRUNED_EVERY)
            && let Ok(table) = std::fs::read("/proc/net/unix")
        {
            let inode = |line: &str| line.split_whitespace().nth(6)?.parse().ok();
            let open: BTreeSet<u64> =
                String::from_utf8_lossy(&table).lines().filter_map(inode).collect();
            self.0.retain(|inode, _| open.contains(inode));
        }
    }

    pub(super) fn get(&self, socket: &impl AsFd) -> Option<&InternetSocket> {
        self.0.get(&inode_of(socket)?)
    }

    pub(super) fn get_mut(&mut self, socket: &impl AsFd) -> Option<&mut InternetSocket> {
        self.0.get_mut(&inode_of(socket)?)
    }

    pub(super) fn is_ipv6(&self, socket: &impl AsFd) -> bool {
        self.get(socket).is_some_and(|it| it.family == libc::AF_INET6)
    }
}

fn inode_of(socket: &impl AsFd) -> Option<u64> {
    fstat(socket).ok().filter(|it| it.st_mode & libc::S_IFMT == libc::S_IFSOCK).map(|it| it.st_ino)
}
