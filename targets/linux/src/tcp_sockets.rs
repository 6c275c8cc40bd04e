//! Lists and closes the TCP sockets in the network namespace of the calling thread, also those that
//! no process holds any more. See sock_diag(7).

use crate::netlink::{Batch, NetlinkSocket, SOCK_DIAG_BY_FAMILY};
use nix::errno::Errno;
use std::collections::BTreeSet;
use std::io;

const SOCK_DESTROY: u16 = 21;
/// Where `struct inet_diag_msg` has the `struct inet_diag_sockid`, which begins with the own port.
const SOCKET_ID: std::ops::Range<usize> = 4..52;
/// Sets of states, with a bit for each.
const ALL_STATES: u32 = u32::MAX;
const LISTENING: u32 = 1 << 10;

type SocketId = [u8; SOCKET_ID.end - SOCKET_ID.start];

pub(crate) fn destroy_all() -> io::Result<()> {
    let tables = NetlinkSocket::socket_tables().map_err(io::Error::other)?;
    for (family, id) in list(&tables, ALL_STATES)? {
        let (mut batch, request) = (Batch::default(), request(family, ALL_STATES, &id));
        batch.request("a socket".to_owned(), SOCK_DESTROY, 0, |b| b.fixed(&request));
        match tables.commit(&batch).map_err(|error| error.errno) {
            // It has ended by itself since it was listed.
            Ok(()) | Err(Errno::ENOENT | Errno::ESTALE) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    Ok(())
}

pub(crate) fn listening_ports() -> io::Result<BTreeSet<u16>> {
    let tables = NetlinkSocket::socket_tables().map_err(io::Error::other)?;
    let sockets = list(&tables, LISTENING)?;
    Ok(sockets.iter().map(|(_, id)| u16::from_be_bytes([id[0], id[1]])).collect())
}

/// The sockets in these states, each with its address family.
fn list(tables: &NetlinkSocket, states: u32) -> Result<Vec<(i32, SocketId)>, Errno> {
    let mut sockets = Vec::new();
    for family in [libc::AF_INET, libc::AF_INET6] {
        for message in tables.dump(SOCK_DIAG_BY_FAMILY, &request(family, states, &[0; _]))? {
            let id = message.get(SOCKET_ID).and_then(<[u8]>::as_array).ok_or(Errno::EPROTO)?;
            sockets.push((family, *id));
        }
    }
    Ok(sockets)
}

/// `struct inet_diag_req_v2`: family, protocol, extensions, padding, states, socket.
fn request(family: i32, states: u32, id: &SocketId) -> Vec<u8> {
    [&[family as u8, libc::IPPROTO_TCP as u8, 0, 0], &states.to_ne_bytes(), &id[..]].concat()
}
