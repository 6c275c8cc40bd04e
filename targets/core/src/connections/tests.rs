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
