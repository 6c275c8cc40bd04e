//! Lists the Unix sockets of a process's network namespace. See sock_diag(7).
//!
//! Processes are named by their ids in `/proc`.

mod file;
mod mounts;

pub(crate) use file::{LookupWatch, SocketFile};

use crate::namespace::run_in;
use crate::netlink::{NetlinkSocket, SOCK_DIAG_BY_FAMILY, find_attribute};
use crate::process_sockets::socket_inodes;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

/// The attributes that are asked for, from `linux/unix_diag.h`.
const NAME: u16 = 0;
const PEER: u16 = 2;
/// The size of `struct unix_diag_msg`.
const MESSAGE_BYTES: usize = 16;
const LISTENING: u8 = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnixSocket {
    pub(crate) inode: u64,
    /// As it was given to bind(2). A socket that a server has accepted has that of its listener.
    pub(crate) path: Option<PathBuf>,
    /// The inode of the socket to which it is connected.
    pub(crate) peer: Option<u64>,
    /// Whether it takes connections or datagrams from anybody.
    pub(crate) is_open: bool,
}

impl UnixSocket {
    pub(crate) fn in_network_of(process: i32) -> io::Result<Vec<Self>> {
        // struct unix_diag_req: family, protocol, padding, states, inode, attributes, cookie
        let words = [u32::MAX, 0, 1 << NAME | 1 << PEER, 0, 0].map(u32::to_ne_bytes);
        let request = [&[libc::AF_UNIX as u8, 0, 0, 0], words.as_flattened()].concat();
        let network = File::open(format!("/proc/{process}/ns/net"))?;
        let tables =
            run_in(network.as_fd(), || NetlinkSocket::socket_tables().map_err(io::Error::other))?;
        let messages = tables.dump(SOCK_DIAG_BY_FAMILY, &request)?;
        Ok(messages.iter().filter_map(|message| Self::parse(message)).collect())
    }

    fn parse(message: &[u8]) -> Option<Self> {
        let (header, attributes) = message.split_first_chunk::<MESSAGE_BYTES>()?;
        let number = |bytes: &[u8]| Some(u64::from(u32::from_ne_bytes(*bytes.first_chunk()?)));
        // An abstract name begins with a zero, and does not reach beyond its network.
        let name =
            find_attribute(attributes, NAME).and_then(|it| it.split(|byte| *byte == 0).next());
        Some(Self {
            inode: number(&header[4..])?,
            path: name.filter(|it| !it.is_empty()).map(|it| OsStr::from_bytes(it).into()),
            peer: find_attribute(attributes, PEER).and_then(number),
            is_open: header[1] == libc::SOCK_DGRAM as u8 || header[2] == LISTENING,
        })
    }
}

/// Undoes what a controller that was killed during a cut has left among the mounts of a process.
pub fn remove_socket_watches(process: i32) -> io::Result<()> {
    LookupWatch::remove_leftovers(process)
}

/// For each socket that is held in the network of one of these processes, the key of that process,
/// and a process that holds the socket.
pub(crate) fn holders<K: Copy>(processes: &BTreeMap<K, i32>) -> BTreeMap<u64, (K, i32)> {
    let network_of = |process: i32| fs::read_link(format!("/proc/{process}/ns/net")).ok();
    let networks = BTreeMap::from_iter(
        processes.iter().filter_map(|(key, it)| Some((network_of(*it)?, *key))),
    );
    let mut holders = BTreeMap::new();
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    for process in entries.filter_map(|it| it.file_name().to_str()?.parse::<i32>().ok()) {
        if let Some(key) = network_of(process).and_then(|it| networks.get(&it)) {
            holders.extend(socket_inodes(process).into_iter().map(|it| (it, (*key, process))));
        }
    }
    holders
}

#[cfg(test)]
mod tests {
    use super::UnixSocket;

    proptest::proptest! {
        #[test]
        fn a_short_message_is_no_socket(bytes in proptest::collection::vec(0..9_u8, 0..60)) {
            assert_eq!(UnixSocket::parse(&bytes).is_some(), bytes.len() >= super::MESSAGE_BYTES);
        }
    }
}
