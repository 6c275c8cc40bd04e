//! Which calls make an outsider a relay.

use super::call_log::CallLog;
use super::{Member, Outsider, Parties, Scope, SharedHost};
use crate::ip_packet::{IpPacket, TCP, UDP};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};

const SERVER: u16 = 80;
const CLIENT: u16 = 40_000;
const PUBLISHED: u16 = 81;
const MILLISECOND: u64 = 1_000_000;

/// A host and its port. The hosts `x` and `y` are nodes, `a` and `b` are watched, `v` and `w` are
/// known to be one machine, `c` is the controller, and `l` is the loopback of the other end.
type End = (char, u16);

#[derive(Clone, Debug)]
struct Packet {
    from: End,
    to: End,
    /// By default, no two packets have the same data.
    data: Option<String>,
    protocol: Option<u8>,
    after_ms: u64,
}

impl Packet {
    fn new(from: End, to: End) -> Self {
        Self { from, to, data: None, protocol: None, after_ms: 1 }
    }

    fn with(self, data: impl Into<String>) -> Self {
        Self { data: Some(data.into()), ..self }
    }
}

fn address(host: char) -> IpAddr {
    [if host == 'l' { 127 } else { 10 }, 0, 0, host as u8].into()
}

fn request(from: char, to: char) -> Packet {
    Packet::new((from, CLIENT), (to, SERVER))
}

fn answer(from: char, to: char) -> Packet {
    Packet::new((from, SERVER), (to, CLIENT))
}

/// The paths that these packets show across a cut of `y` from `x`.
fn paths(protocol: u8, packets: impl IntoIterator<Item = Packet>) -> Vec<String> {
    let log = |host| {
        let ports = BTreeSet::from([SERVER]);
        let shared = SharedHost { own_ports: ports.clone(), ports_of_all_nodes: ports.clone() };
        let scope = match host {
            'x' | 'y' => Scope { peers: ['x', 'y'].map(address).into(), shared_host: Some(shared) },
            _ => Scope::default(),
        };
        CallLog::new(ports, 32_768..=60_999, scope)
    };
    let mut logs = BTreeMap::from(['a', 'b', 'x', 'y'].map(|host| (host, log(host))));
    let mut now_ns = 0;
    for Packet { from, to, data, protocol: own_protocol, after_ms } in packets {
        now_ns += after_ms * MILLISECOND;
        let protocol = own_protocol.unwrap_or(protocol);
        let mut transport = vec![0; if protocol == TCP { 20 } else { 8 }];
        transport[..4].copy_from_slice([from.1, to.1].map(u16::to_be_bytes).as_flattened());
        transport.extend(data.unwrap_or_else(|| now_ns.to_string()).bytes());
        let (source, destination) = (address(from.0), address(to.0));
        let packet = IpPacket { source, destination, protocol, transport: &transport };
        for (host, is_incoming) in [(from.0, false), (to.0, true)] {
            if let Some(log) = logs.get_mut(&host) {
                log.record(&packet, is_incoming, now_ns);
            }
        }
    }
    let mut calls_of = |host| logs.get_mut(&host).map_or_default(CallLog::take);
    let nodes = [0, 1].map(|it| Endpoint::Node(NodeId(it)));
    let members = [(nodes[0], 'x'), (nodes[1], 'y'), (Endpoint::Clients, 'c')];
    let members = members.map(|(endpoint, host)| Member {
        endpoint,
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
    let paths = crossings.into_iter().map(|it| it.path.replace("a relay through ", ""));
    Vec::from_iter(BTreeSet::from_iter(paths))
}

/// `y` calls one host and another calls `x`, several times. Both get the answer `done`.
fn rounds(called: End, sender: char, data: impl Fn(u32) -> [String; 2]) -> Vec<Packet> {
    let round = |number| {
        let [sent, received] = data(number);
        [
            Packet::new(('y', CLIENT), called).with(sent),
            request(sender, 'x').with(received),
            answer('x', sender).with("done"),
            Packet::new(called, ('y', CLIENT)).with("done"),
        ]
    };
    (0..5).flat_map(round).collect()
}

fn unchanged(number: u32) -> [String; 2] {
    [format!("append {number}"), format!("append {number}")]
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
    assert_eq!(
        paths(UDP, gossip.map(|(from, to)| Packet::new((from, SERVER), (to, SERVER)))),
        ["a"]
    );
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
                assert_eq!(paths(protocol, packets.to_vec()), [""; 0], "{packets:?}");
            }
        }
        let published = [Packet::new(('y', CLIENT), ('z', PUBLISHED)), request('z', 'x')];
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
        [Packet::new(caller, ('a', SERVER)), Packet::new(('a', SERVER), caller)]
    });
    let last_caller = ('y', CLIENT - 1);
    let relayed = [Packet::new(last_caller, ('a', SERVER)), request('a', 'x')];
    assert_eq!(paths(TCP, other_traffic.chain(relayed)), ["a"]);
}

#[test]
fn data_that_arrives_as_it_was_sent_shows_a_relay_on_any_way() {
    let other_port = 81;
    for protocol in [TCP, UDP] {
        for (called, sender, path) in [
            (('p', SERVER), 'q', "10.0.0.112 and 10.0.0.113"),
            (('c', SERVER), 'c', "10.0.0.99"),
            (('x', other_port), 'l', "10.0.0.120 and 127.0.0.108"),
            (('l', other_port), 'l', "127.0.0.108"),
        ] {
            assert_eq!(paths(protocol, rounds(called, sender, unchanged)), [path]);
            let unrelated = |number| [format!("select {number}"), format!("metrics {number}")];
            assert_eq!(paths(protocol, rounds(called, sender, unrelated)), [""; 0]);
        }
    }
}

#[test]
fn a_proxy_of_http_may_rewrite_headers_or_the_target() {
    let through_proxy = |data: fn(u32) -> [String; 2]| paths(TCP, rounds(('p', SERVER), 'q', data));
    let poll = |_| ["1.1\r\nHost: p", "1.0\r\nVia: q"].map(|it| format!("GET /log HTTP/{it}"));
    assert_eq!(through_proxy(poll).len(), 1);
    let post =
        |term| ["/x", "/"].map(|it| format!("POST {it} HTTP/1.1\r\n\r\nvote in term {term:04}"));
    assert_eq!(through_proxy(post).len(), 1);
    let same_library =
        |_| ["/s3", "/up"].map(|it| format!("GET {it} HTTP/1.1\r\nAccept: */*\r\n\r\n"));
    assert_eq!(through_proxy(same_library), [""; 0]);
}

#[test]
fn clients_that_send_what_a_node_sends_are_no_relay() {
    let forwarded = rounds(('p', SERVER), 'c', unchanged);
    let to_same_backend = (0..5).map(|it| request('x', 'p').with(format!("append {it}")));
    assert_eq!(paths(TCP, forwarded.iter().cloned().chain(to_same_backend)), [""; 0]);

    let refuse =
        |it: &Packet| if it.from.0 == 'p' { it.clone().with("no route") } else { it.clone() };
    assert_eq!(paths(TCP, forwarded.iter().map(refuse)), [""; 0]);

    let reads = rounds(('p', SERVER), 'c', |_| ["read".to_owned(), "read".to_owned()]);
    let other_reads = (0..9).flat_map(|_| [request('c', 'x').with("read"), answer('x', 'c')]);
    assert_eq!(paths(TCP, reads.into_iter().chain(other_reads)), [""; 0]);
}

#[test]
fn a_monitor_is_no_relay_although_a_node_waits_for_its_machine() {
    for it in ['a', 'z'] {
        let check = || [request(it, 'x').with("health"), answer('x', it)];
        let statistics = Packet { protocol: Some(UDP), ..request('y', it) };
        let late_answer = Packet { after_ms: 5000, ..answer(it, 'y') };
        let datagrams = [&[statistics], &check()[..1]].concat();
        let logs = [&[request('y', it)], &check()[..]].concat();
        let long_poll = [&logs[..], &[late_answer]].concat();
        let coincidence = [&logs[..], &[answer(it, 'y')], &check()].concat();
        for packets in [datagrams, logs, long_poll, coincidence] {
            assert_eq!(paths(TCP, packets.clone()), [""; 0], "{packets:?}");
        }
    }
}

#[test]
fn a_relay_is_found_among_the_clients_of_a_load_balancer() {
    let of_client = [Packet::new(('z', CLIENT + 1), ('x', SERVER))];
    let encrypted = rounds(('z', SERVER), 'z', |it| [format!("a{it}"), format!("b{it}")]);
    assert_eq!(paths(TCP, of_client.into_iter().cycle().take(99).chain(encrypted)), ["10.0.0.122"]);
}
