//! Whether the processes that faults hit are the server on a port. Only the host can tell: from
//! outside, a tunnel, a proxy or a supervisor's new process may answer in their place.

use super::discovery::{self, Socket};
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// The listening TCP sockets of this network namespace, at one moment.
pub(super) struct Listeners(Vec<Socket>);

impl Listeners {
    pub(super) fn now() -> Self {
        Self(discovery::sockets("self").into_iter().filter(|it| it.is_tcp && it.listens).collect())
    }

    pub(super) fn address_of(&self, port: u16) -> Option<SocketAddr> {
        self.0.iter().map(|it| it.local).find(|it| it.port() == port)
    }

    /// The ports that have lost all these sockets since, even if a new process listens there. This
    /// needs no access to the processes.
    pub(super) fn closed_ports(&self) -> BTreeSet<u16> {
        let now = Self::now();
        let mut ports: BTreeSet<u16> = self.0.iter().map(|it| it.local.port()).collect();
        for kept in self.0.iter().filter(|it| now.0.contains(it)) {
            ports.remove(&kept.local.port());
        }
        ports
    }
}

#[cfg(test)]
mod tests {
    use super::Listeners;
    use std::net::{Shutdown, TcpListener, TcpStream};
    use std::os::fd::OwnedFd;

    #[test]
    fn a_port_was_closed_even_if_a_new_socket_listens_there() {
        let [kept, replaced] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let (address, before) = (replaced.local_addr().unwrap(), Listeners::now());
        // Closing is not enough while another test's child has a copy of the descriptor.
        TcpStream::from(OwnedFd::from(replaced)).shutdown(Shutdown::Both).unwrap();
        let _successor = TcpListener::bind(address).unwrap();
        let closed = before.closed_ports();
        assert!(closed.contains(&address.port()));
        assert!(!closed.contains(&kept.local_addr().unwrap().port()));
    }
}
