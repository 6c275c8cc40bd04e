//! Finds the servers that a test has contacted on its own loopback interface. Their calls do not
//! pass through the cluster's network, so they get no faults.

use harness_case::TestCase;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use targets_linux::socket_tables::{TcpState, tcp_sockets};

const TEMPORARY_PORT_MIN: u16 = 32_768;

/// To be called in the clients' network, whose table keeps closed connections for a minute.
pub(super) fn contacted(case: &TestCase) -> BTreeSet<String> {
    let roles = case.system.configuration.iter().flat_map(|it| it.description.roles.values());
    let published =
        roles.filter_map(|it| Some((it.publish?..=u16::MAX).take(it.count.unwrap_or(1).into())));
    let sockets = tcp_sockets("thread-self");
    let rows = sockets
        .iter()
        .map(|it| (it.local_address.port(), it.remote_address, it.state == TcpState::Listen));
    servers_in(&Vec::from_iter(rows), &published.flatten().collect())
}

/// Each socket has its local port, its peer, and whether it listens.
fn servers_in(sockets: &[(u16, SocketAddr, bool)], published: &BTreeSet<u16>) -> BTreeSet<String> {
    let listeners = sockets.iter().filter(|(.., listens)| *listens);
    let listening = BTreeSet::from_iter(listeners.map(|(port, ..)| *port));
    let is_of_server = |port: &u16| listening.contains(port) || *port < TEMPORARY_PORT_MIN;
    sockets
        .iter()
        .filter(|(_, peer, _)| peer.ip().to_canonical().is_loopback())
        .map(|(port, peer, _)| [*port, peer.port()])
        .filter(|ports| !ports.iter().any(|it| published.contains(it)))
        .map(|ports| match ports.into_iter().find(is_of_server) {
            Some(port) => format!("localhost:{port}"),
            None => "a temporary port of localhost".to_owned(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_contacted_ports_without_a_role_are_listed() {
        let sockets = [
            (36_864, "0.0.0.0:0", true),
            (80, "0.0.0.0:0", true),
            (34_816, "127.0.0.1:36864", false),
            (34_817, "127.0.0.1:5432", false),
            (34_818, "10.77.0.1:8080", false),
        ];
        let sockets = sockets.map(|(port, peer, listens)| (port, peer.parse().unwrap(), listens));
        assert_eq!(
            Vec::from_iter(super::servers_in(&sockets, &[5432].into())),
            ["localhost:36864"]
        );
    }
}
