//! A caller that runs transactions against a server, under each kind of fault.

use super::*;
use crate::links::NodeId;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

const SERVER: Endpoint = Endpoint::Node(NodeId(0));
const REQUESTS: [&str; 6] = ["BEGIN", "insert key", "COMMIT", "BEGIN", "insert charge", "COMMIT"];

/// Runs 100 transactions, and gives the position of each request whose reply was hit.
fn hit_requests(mut fault: ConnectionFault, link: (Endpoint, Endpoint)) -> Vec<usize> {
    let mut interceptor = Interceptor::default();
    fault.links.push(link);
    interceptor.begin(1, fault);
    let (mut hit, server) = (Vec::new(), SocketAddrV4::new(Ipv4Addr::LOCALHOST, 5432));
    for now_ns in (0..100).map(|turn| turn * 40_000_000) {
        let caller = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 40_000 + hit.len() as u16);
        let mut send = |link, from, to, text: &str| {
            let segment = TcpSegment {
                from,
                to,
                opens: false,
                finishes: false,
                resets: false,
                sequence: None,
                payload: text.as_bytes(),
            };
            interceptor.inspect(link, segment, now_ns)
        };
        hit.extend(REQUESTS.iter().position(|request| {
            assert_eq!(send((Endpoint::Clients, SERVER), caller, server, request), Decision::Pass);
            send((SERVER, Endpoint::Clients), server, caller, "ok") != Decision::Pass
        }));
    }
    assert_eq!(interceptor.end(1, u64::MAX).count, hit.len() as u64);
    hit
}

#[test]
fn a_sweep_reaches_every_exchange_and_lets_most_pass() {
    for seed in 0..20 {
        let fault = ConnectionFault::new(ConnectionEffect::DropReply, Replies::EachKind(seed));
        let hit = hit_requests(fault, (SERVER, Endpoint::Clients));
        // Both BEGINs follow a COMMIT, so they are of one kind.
        let kinds = BTreeSet::from_iter(hit.iter().map(|at| if *at == 3 { 0 } else { *at }));
        assert!(kinds.len() == REQUESTS.len() - 1 && hit.len() <= 25, "{hit:?}");
    }
}

#[test]
fn only_the_selected_reply_is_hit() {
    let mut fault = ConnectionFault::new(ConnectionEffect::HoldReply, Replies::Nth(2));
    fault.matching = "commit".to_owned();
    assert_eq!(hit_requests(fault.clone(), (SERVER, Endpoint::Clients)), [5]);
    assert!(hit_requests(fault, (Endpoint::Clients, SERVER)).is_empty());
}

#[test]
fn an_observer_counts_calls_and_lets_a_fault_match_an_indexed_method() {
    let mut interceptor = Interceptor::default();
    let mut begin = |id, effect, replies, matching: &str| {
        let mut fault = ConnectionFault::new(effect, replies);
        (fault.links, fault.matching) = (vec![(SERVER, Endpoint::Clients)], matching.to_owned());
        interceptor.begin(id, fault);
    };
    begin(OBSERVER_ID, ConnectionEffect::Observe, Replies::All, "");
    begin(1, ConnectionEffect::DropReply, Replies::Nth(2), "charge");
    let [caller, server] = [40_000, 50_051].map(|it| SocketAddrV4::new(Ipv4Addr::LOCALHOST, it));
    let paths = ["/Ledger/Charge", "/Ledger/List", "/Ledger/Charge"];
    let mut next_sequence = u32::MAX - 40;
    let decisions = http2::tests::segments(&paths).into_iter().map(|request| {
        let (opens, finishes, resets) = Default::default();
        let sequence = Some(next_sequence);
        next_sequence = next_sequence.wrapping_add(request.len() as u32);
        let mut send = |link, from, to, payload| {
            let segment = TcpSegment { from, to, opens, finishes, resets, sequence, payload };
            interceptor.inspect(link, segment, 0)
        };
        // The second is a retransmission.
        for _ in 0..2 {
            send((Endpoint::Clients, SERVER), caller, server, &request[..]);
        }
        send((SERVER, Endpoint::Clients), server, caller, b"ok") == Decision::Reset
    });
    assert_eq!(Vec::from_iter(decisions), [false, false, false, true]);
    let calls = interceptor.end(OBSERVER_ID, 0).calls;
    let rows = Vec::from_iter(calls.iter().map(|it| (it.name.as_str(), it.count, it.hits.len())));
    assert_eq!(rows, [("POST /Ledger/Charge", 2, 1), ("POST /Ledger/List", 1, 0)]);
}

#[test]
fn a_named_fault_counts_repetitions_once() {
    let poll = "*2\r\n$4\r\nLPOP\r\n$4\r\njobs\r\n";
    let exchanges = [
        (poll, "$-1\r\n"),
        (poll, "$-1\r\n"),
        (poll, "$2\r\n17\r\n"),
        ("insert into orders values (17)", "ok"),
        ("insert into orders values (180)", "ok"),
        ("commit", "ok"),
        ("insert into outbox values (17)", "ok"),
        ("commit", "ok"),
        ("B\0\0\0\x11\0_pg3_0\0\0\0 17", "ok"),
        ("B\0\0\0\x11\0_pg3_0\0\0\0 18", "ok"),
        ("B\0\0\0\x11\0_pg3_1\0\0\0 18", "ok"),
        ("\x17\x03\x03\0\x04qzkv", "ok"),
        ("\x17\x03\x03\0\x04wxyj", "ok"),
    ];
    let [caller, server] = [40_000, 5432].map(|it| SocketAddrV4::new(Ipv4Addr::LOCALHOST, it));
    for (effect, name, expected) in [
        (ConnectionEffect::DropReply, "LPOP", Some(2)),
        (ConnectionEffect::DropRequest, "LPOP", None),
        (ConnectionEffect::DropRequest, "INSERT", Some(6)),
        (ConnectionEffect::KillCaller, "COMMIT", Some(7)),
        (ConnectionEffect::DropRequest, "EXECUTE", Some(10)),
        (ConnectionEffect::DropReply, "a request", Some(12)),
    ] {
        let mut fault = ConnectionFault::new(effect, Replies::Nth(2));
        (fault.links, fault.named) = (vec![(SERVER, Endpoint::Clients)], Some(name.to_owned()));
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, fault);
        let mut is_hit = |link, from, to, text: &str| {
            let ((opens, finishes, resets, sequence), payload) = (<_>::default(), text.as_bytes());
            let segment = TcpSegment { from, to, opens, finishes, resets, sequence, payload };
            interceptor.inspect(link, segment, 0) != Decision::Pass
        };
        let hit = exchanges.iter().position(|(request, reply)| {
            is_hit((Endpoint::Clients, SERVER), caller, server, request)
                || is_hit((SERVER, Endpoint::Clients), server, caller, reply)
        });
        assert_eq!(hit, expected, "{effect:?} {name}");
    }
}

#[test]
fn a_handshake_in_a_pipeline_does_not_hide_a_request_or_its_reply() {
    let metadata: &[u8] = b"\0\0\0\x0b\0\x03\0\x02\0\0\0\x01\0\x01a";
    let produce: &[u8] = b"\0\0\0\x0b\0\0\0\x02\0\0\0\x02\0\x01a";
    let [caller, server] = [40_000, 9092].map(|it| SocketAddrV4::new(Ipv4Addr::LOCALHOST, it));
    for requests in [[metadata, produce], [produce, metadata]] {
        let mut fault = ConnectionFault::new(ConnectionEffect::DropReply, Replies::Nth(1));
        (fault.links, fault.named) = (vec![(SERVER, Endpoint::Clients)], Some("Produce".into()));
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, fault);
        let mut send = |link, from, to, payload| {
            let (opens, finishes, resets, sequence) = Default::default();
            let segment = TcpSegment { from, to, opens, finishes, resets, sequence, payload };
            interceptor.inspect(link, segment, 0)
        };
        for request in requests {
            send((Endpoint::Clients, SERVER), caller, server, request);
        }
        assert_eq!(send((SERVER, Endpoint::Clients), server, caller, b"ok"), Decision::Reset);
    }
}
