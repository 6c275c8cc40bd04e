//! The TCP and UDP sockets in the network namespace of a process.

pub use procfs::net::{TcpNetEntry, TcpState, UdpNetEntry, UdpState};

use procfs::net::{TcpNetEntries, UdpNetEntries};
use procfs::{FromReadSI, current_system_info};

/// Those of both IP versions. `process` is the name of its directory in `/proc`.
pub fn tcp_sockets(process: impl std::fmt::Display) -> Vec<TcpNetEntry> {
    let read = |table| {
        TcpNetEntries::from_file(format!("/proc/{process}/net/{table}"), current_system_info())
    };
    ["tcp", "tcp6"].into_iter().flat_map(read).flat_map(|table| table.0).collect()
}

/// The same for UDP.
pub fn udp_sockets(process: impl std::fmt::Display) -> Vec<UdpNetEntry> {
    let read = |table| {
        UdpNetEntries::from_file(format!("/proc/{process}/net/{table}"), current_system_info())
    };
    ["udp", "udp6"].into_iter().flat_map(read).flat_map(|table| table.0).collect()
}

#[cfg(test)]
mod tests {
    use super::{TcpState, tcp_sockets, udp_sockets};
    use std::net::{TcpListener, UdpSocket};

    #[test]
    fn the_sockets_of_this_process_are_listed() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let listed = tcp_sockets("self").into_iter().find(|it| it.local_address == address);
        assert_eq!(listed.unwrap().state, TcpState::Listen);

        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        assert!(udp_sockets("self").iter().any(|it| it.local_address == address));
    }
}
