//! Closes every TCP socket of a network namespace, also those that no process holds any more. See
//! sock_diag(7).

use crate::netlink::{Batch, NetlinkSocket, SOCK_DIAG_BY_FAMILY};
use nix::errno::Errno;
use std::io;

const SOCK_DESTROY: u16 = 21;
/// Where `struct inet_diag_msg` has the `struct inet_diag_sockid`.
const SOCKET_ID: std::ops::Range<usize> = 4..52;

/// Acts on the namespace of the calling thread.
pub(crate) fn destroy_tcp_sockets() -> io::Result<()> {
    let tables = NetlinkSocket::socket_tables().map_err(io::Error::other)?;
    for family in [libc::AF_INET, libc::AF_INET6] {
        // struct inet_diag_req_v2: family, protocol, extensions, padding, states, socket
        let request = |id: &[u8]| {
            [&[family as u8, libc::IPPROTO_TCP as u8, 0, 0], &u32::MAX.to_ne_bytes(), id].concat()
        };
        for socket in
            tables.dump(SOCK_DIAG_BY_FAMILY, &request(&[0; SOCKET_ID.end - SOCKET_ID.start]))?
        {
            let id = socket.get(SOCKET_ID).ok_or(Errno::EPROTO)?;
            let mut batch = Batch::default();
            batch.request("a socket".to_owned(), SOCK_DESTROY, 0, |b| b.fixed(&request(id)));
            match tables.commit(&batch).map_err(|error| error.errno) {
                // It has ended by itself since it was listed.
                Ok(()) | Err(Errno::ENOENT | Errno::ESTALE) => {}
                Err(errno) => return Err(errno.into()),
            }
        }
    }
    Ok(())
}
