//! Which calls make an outsider a relay.

use super::call_log::CallLog;
use super::{Member, Outsider, Parties};
use crate::ip_packet::{IpPacket, TCP, UDP};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};

const SERVER: u16 = 80;
const CLIENT: u16 = 40_000;
const PUBLISHED: u16 = 81;

/// A host and its port. The hosts `x` and `y` are nodes, and `z` is not watched.
type End = (char, u16);

fn address(host: char) -> IpAddr {
    [10, 0, 0, host as u8].into()
}

fn request(from: char, to: char) -> (End, End) {
    ((from, CLIENT), (to, SERVER))
}

fn answer(from: char, to: char) -> (End, End) {
    ((from, SERVER), (to, CLIENT))
}

/// The paths that these packets show across a cut of `y` from `x`.
fn paths(protocol: u8, packets: impl IntoIterator<Item = (End, End)>) -> Vec<String> {
    let log = || CallLog::new(BTreeSet::from([SERVER]), 32_768..=60_999, BTreeSet::new());
    let mut logs = BTreeMap::from(['a', 'b', 'x', 'y'].map(|host| (host, log())));
    for (at_ns, (from, to)) in (0..).zip(packets) {
        let mut transport = [0; 21];
        transport[..4].copy_from_slice([from.1, to.1].map(u16::to_be_bytes).as_flattened());
        let (source, destination) = (address(from.0), address(to.0));
        let packet = IpPacket { source, destination, protocol, transport: &transport };
        for (host, is_incoming) in [(from.0, false), (to.0, true)] {
            if let Some(log) = logs.get_mut(&host) {
                log.record(&packet, is_incoming, at_ns);
            }
        }
    }
    let mut calls_of = |host| logs.get_mut(&host).unwrap().take(u64::MAX);
    let members = [(0, 'x'), (1, 'y')].map(|(node, host)| Member {
        endpoint: Endpoint::Node(NodeId(node)),
        addresses: vec![address(host)],
        published: vec![(protocol, SocketAddr::new(address('z'), PUBLISHED))],
        calls: calls_of(host),
    });
    let watched = ['a', 'b'].map(|host| Outsider {
        name: host.into(),
        addresses: vec![address(host)],
        calls: Some(calls_of(host)),
    });
    let addresses = vec![address('v'), address('w')];
    let outsiders = [&watched[..], &[Outsider { name: "vw".into(), addresses, calls: None }]];
    let mut matrix = LinkMatrix::clear(2);
    *matrix.link_mut(members[1].endpoint, members[0].endpoint) = Link::CUT;
    let crossings =
        Parties { members: &members, outsiders: &outsiders.concat() }.crossings(&matrix);
    crossings.into_iter().map(|it| it.path.replace("a relay through ", "")).collect()
}

#[test]
fn whoever_calls_a_node_while_the_other_waits_is_a_relay() {
    for protocol in [TCP, UDP] {
        assert_eq!(
            paths(protocol, [request('y', 'a'), request('a', 'x'), answer('a', 'y')]),
            ["a"]
        );
        assert_eq!(paths(protocol, [request('x', 'a'), request('a', 'y')]), ["a"]);
        assert_eq!(paths(protocol, [request('y', 'z'), request('z', 'x')]), ["10.0.0.122"]);
        assert_eq!(paths(protocol, [request('y', 'v'), request('w', 'x')]), ["vw"]);
        let tunnel = [request('y', 'a'), request('a', 'b'), request('b', 'x')];
        assert_eq!(paths(protocol, tunnel), ["a and b"]);
    }
    let gossip = [('x', 'a'), ('a', 'y'), ('y', 'a'), ('a', 'x')];
    assert_eq!(paths(UDP, gossip.map(|(from, to)| ((from, SERVER), (to, SERVER)))), ["a", "a"]);
}

#[test]
fn a_shared_service_a_monitor_and_a_published_port_are_no_relays() {
    for protocol in [TCP, UDP] {
        for it in ['a', 'z'] {
            let database = [request('x', it), request('y', it), answer(it, 'x'), answer(it, 'y')];
            let collector = [request('y', it), answer(it, 'y'), request(it, 'x')];
            let earlier_call = [request(it, 'x'), request('y', it)];
            let other_caller = [request('y', it), request('b', 'x')];
            for packets in [&database[..], &collector, &earlier_call, &other_caller] {
                assert_eq!(paths(protocol, packets.iter().copied()), [""; 0], "{packets:?}");
            }
        }
        let published = [(('y', CLIENT), ('z', PUBLISHED)), request('z', 'x')];
        assert_eq!(paths(protocol, published), [""; 0]);
        let resolver = [request('b', 'a'), answer('a', 'b'), request('y', 'a'), request('b', 'x')];
        assert_eq!(paths(protocol, resolver), [""; 0]);
    }
    let scraper = [request('a', 'y'), answer('y', 'a'), request('a', 'x'), answer('x', 'a')];
    assert_eq!(paths(TCP, scraper), [""; 0]);
}

#[test]
fn one_relayed_request_is_found_after_any_amount_of_other_traffic() {
    let other_traffic = (0..200_000_u32).flat_map(|number| {
        let caller = ('y', CLIENT + (number % 20_000) as u16);
        [(caller, ('a', SERVER)), (('a', SERVER), caller)]
    });
    let last_caller = ('y', CLIENT - 1);
    let relayed = [(last_caller, ('a', SERVER)), request('a', 'x')];
    assert_eq!(paths(TCP, other_traffic.chain(relayed)), ["a"]);
}
