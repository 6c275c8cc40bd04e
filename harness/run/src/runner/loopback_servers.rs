//! Finds the servers that a test has contacted on its own loopback interface. Their calls do not
//! pass through the cluster's network, so they get no faults.

use harness_case::TestCase;
use std::collections::BTreeSet;

/// As the kernel prints `127.0.0.1` (also within IPv6), `::1`, and the state of a listener.
const LOOPBACK: [&str; 2] = ["0100007F", "00000000000000000000000001000000"];
const LISTENING: &str = "0A";
const TEMPORARY_PORT_MIN: u16 = 32_768;

/// To be called in the clients' network, whose table keeps closed connections for a minute.
pub(super) fn contacted(case: &TestCase) -> BTreeSet<String> {
    let roles = case.system.configuration.iter().flat_map(|it| it.description.roles.values());
    let published =
        roles.filter_map(|it| Some((it.publish?..=u16::MAX).take(it.count.unwrap_or(1).into())));
    let read = |name| std::fs::read_to_string(format!("/proc/thread-self/net/{name}"));
    let table = String::from_iter(["tcp", "tcp6"].into_iter().flat_map(read));
    servers_in(&table, &published.flatten().collect())
}

fn servers_in(table: &str, published: &BTreeSet<u16>) -> BTreeSet<String> {
    let port = |address: &str| u16::from_str_radix(address.split_once(':')?.1, 16).ok();
    let rows = table.lines().filter_map(|line| match Vec::from_iter(line.split_whitespace())[..] {
        [_, local, remote, state, ..] => {
            Some(([port(local)?, port(remote)?], remote.split_once(':')?.0, state))
        }
        _ => None,
    });
    let listening =
        BTreeSet::from_iter(rows.clone().filter(|it| it.2 == LISTENING).map(|it| it.0[0]));
    let is_of_server = |port: &u16| listening.contains(port) || *port < TEMPORARY_PORT_MIN;
    rows.filter(|(_, host, _)| LOOPBACK.iter().any(|it| host.ends_with(it)))
        .filter(|(ports, ..)| !ports.iter().any(|it| published.contains(it)))
        .map(|(ports, ..)| match ports.into_iter().find(is_of_server) {
            Some(port) => format!("localhost:{port}"),
            None => "a temporary port of localhost".to_owned(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_contacted_ports_without_a_role_are_listed() {
        let table = "sl local_address rem_address st
            0: 00000000:9000 00000000:0000 0A
            1: 0100007F:0050 00000000:0000 0A
            2: 0100007F:8800 0100007F:9000 06
            3: 0100007F:8801 0100007F:1538 01
            4: FE004D0A:8802 01004D0A:1F90 01";
        assert_eq!(Vec::from_iter(super::servers_in(table, &[5432].into())), ["localhost:36864"]);
    }
}
