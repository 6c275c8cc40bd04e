//! Any traffic of one connection. The bytes 0xFE and 0xFD end a segment; 0xFD also changes sides.
//!
//! `scripts/fuzz connections`

#![no_main]

use libfuzzer_sys::fuzz_target;
use std::net::{Ipv4Addr, SocketAddr};
use targets_core::connections::{
    ConnectionEffect, ConnectionFault, Decision, Interceptor, OBSERVER_ID, Replies, TcpSegment,
};
use targets_core::links::{Endpoint, NodeId};

fuzz_target!(|bytes: &[u8]| {
    let end = |endpoint, port| (endpoint, SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port));
    let mut ends = [end(Endpoint::Clients, 40_000), end(Endpoint::Node(NodeId(0)), 80)];
    let mut observer = ConnectionFault::new(ConnectionEffect::Observe, Replies::All);
    observer.links.extend([(ends[1].0, ends[0].0)]);
    let mut interceptor = Interceptor::default();
    interceptor.begin(OBSERVER_ID, observer);
    for turn in bytes.split(|it| *it == 0xFD) {
        let [(sender, from), (receiver, to)] = ends;
        for payload in turn.split(|it| *it == 0xFE) {
            let (opens, finishes, resets, sequence) = Default::default();
            let segment = TcpSegment {
                from,
                to,
                opens,
                finishes,
                resets,
                sequence,
                acknowledgment: None,
                payload,
            };
            assert_eq!(interceptor.inspect((sender, receiver), segment, 0), Decision::Pass);
        }
        ends.reverse();
    }
    for call in interceptor.end(OBSERVER_ID, 0).calls {
        assert!(call.name.len() < 500 && !call.name.contains(char::is_control));
    }
});
