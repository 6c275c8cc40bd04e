//! A caller that runs transactions against a server, under each kind of fault.

use super::protocols::tests::{Dialogue, Sample, samples};
use super::*;
use crate::links::NodeId;
use crate::seed::{Seed, Stream};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

const SERVER: Endpoint = Endpoint::Node(NodeId(0));
const REQUESTS: [&str; 6] = ["BEGIN", "insert key", "COMMIT", "BEGIN", "insert charge", "COMMIT"];

/// Runs 100 transactions, and gives the position of each request whose reply was hit.
fn hit_requests(mut fault: ConnectionFault, link: (Endpoint, Endpoint)) -> Vec<usize> {
    let mut interceptor = Interceptor::default();
    fault.links.push(link);
    interceptor.begin(1, fault);
    let (mut hit, server) = (Vec::new(), SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 5432));
    for now_ns in (0..100).map(|turn| turn * 40_000_000) {
        let caller = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 40_000 + hit.len() as u16);
        let mut send = |link, from, to, text: &str| {
            let segment = TcpSegment {
                from,
                to,
                opens: false,
                finishes: false,
                resets: false,
                sequence: None,
                acknowledgment: None,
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
fn a_named_fault_counts_repetitions_once() {
    let poll = "*2\r\n$4\r\nLPOP\r\n$4\r\njobs\r\n";
    let exchanges = [
        (poll, "$-1\r\n"),
        (poll, "$-1\r\n"),
        (poll, "$2\r\n17\r\n"),
        ("insert into orders values (17)\n", "ok"),
        ("insert into orders values (180)", "ok"),
        ("commit", "ok"),
        ("insert into outbox values (17)", "ok"),
        ("commit", "ok"),
    ];
    let [caller, server] = [40_000, 5432].map(|it| SocketAddr::new(Ipv4Addr::LOCALHOST.into(), it));
    for (effect, name, expected) in [
        (ConnectionEffect::DropReply, "LPOP", Some(2)),
        (ConnectionEffect::DropRequest, "LPOP", None),
        (ConnectionEffect::DropRequest, "INSERT", Some(6)),
        (ConnectionEffect::KillCaller, "COMMIT", Some(7)),
    ] {
        let mut fault = ConnectionFault::new(effect, Replies::Nth(2));
        (fault.links, fault.named) = (vec![(SERVER, Endpoint::Clients)], Some(name.to_owned()));
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, fault);
        let mut is_hit = |link, from, to, text: &str| {
            let ((opens, finishes, resets, sequence), payload) = (<_>::default(), text.as_bytes());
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
            interceptor.inspect(link, segment, 0) != Decision::Pass
        };
        let hit = exchanges.iter().position(|(request, reply)| {
            is_hit((Endpoint::Clients, SERVER), caller, server, request)
                || is_hit((SERVER, Endpoint::Clients), server, caller, reply)
        });
        assert_eq!(hit, expected, "{effect:?} {name}");
    }
}

const INCREMENT: &str = "*2\r\n$4\r\nINCR\r\n$1\r\na\r\n";
const NEW_VALUE: &str = ":1\r\n";

/// Plays one observed connection. Each segment has a time in milliseconds, a sequence number and an
/// acknowledgment number. Returns the decisions and the calls.
fn play_segments(
    fault: Option<ConnectionFault>,
    segments: &[(u64, usize, usize, &str)],
) -> (Vec<Decision>, Vec<Call>) {
    let [caller, server] = [40_000, 6379].map(|it| SocketAddr::new(Ipv4Addr::LOCALHOST.into(), it));
    let mut interceptor = observing_interceptor(fault);
    let decisions = segments.iter().map(|&(time_ms, sequence, acknowledgment, text)| {
        let mut ends = [(Endpoint::Clients, caller), (SERVER, server)];
        ends.rotate_left((text == NEW_VALUE).into());
        let [(sender, from), (receiver, to)] = ends;
        let ((opens, finishes, resets), payload) = (Default::default(), text.as_bytes());
        let [sequence, acknowledgment] = [sequence, acknowledgment].map(|it| Some(it as u32));
        let segment =
            TcpSegment { from, to, opens, finishes, resets, sequence, acknowledgment, payload };
        interceptor.inspect((sender, receiver), segment, time_ms * 1_000_000)
    });
    (decisions.collect(), interceptor.end(OBSERVER_ID, 0).calls)
}

#[test]
fn the_reset_after_a_lost_reply_is_immediate_unless_it_awaits_a_pipeline() {
    use Decision::{Drop, Pass, Reset};
    let length = INCREMENT.len();
    let segments = [
        (0, 0, 0, INCREMENT),
        (1, 0, length, NEW_VALUE),
        (20, length, 0, INCREMENT),
        (201, 0, 2 * length, NEW_VALUE),
    ];
    for (awaits_pipeline, expected) in
        [(false, [Pass, Reset, Reset, Reset]), (true, [Pass, Drop, Pass, Reset])]
    {
        let mut fault = ConnectionFault::new(ConnectionEffect::DropReply, Replies::Nth(1));
        (fault.named, fault.awaits_pipeline) = (Some("INCR".to_owned()), awaits_pipeline);
        assert_eq!(play_segments(Some(fault), &segments).0, expected);
    }
}

#[test]
fn a_request_is_pipelined_if_it_does_not_acknowledge_the_previous_reply() {
    let length = INCREMENT.len();
    for (received, is_pipelined) in [(0, true), (NEW_VALUE.len(), false)] {
        let segments = [
            (0, 0, 0, INCREMENT),
            (1, 0, length, NEW_VALUE),
            (2, length, received, INCREMENT),
            (3, NEW_VALUE.len(), 2 * length, NEW_VALUE),
        ];
        assert_eq!(play_segments(None, &segments).1[0].is_pipelined, is_pipelined);
    }
}

#[test]
fn the_pause_before_a_request_is_measured_from_the_latest_reply() {
    let (request, reply) = (INCREMENT.len(), NEW_VALUE.len());
    let segments = [
        (500, 0, 0, INCREMENT),
        (530, 0, request, NEW_VALUE),
        (610, request, reply, INCREMENT),
        (611, reply, 2 * request, NEW_VALUE),
        (612, 2 * request, 2 * reply, INCREMENT),
    ];
    assert_eq!(play_segments(None, &segments).1[0].longest_pause_ms, 80);
}

#[test]
fn a_request_is_pipelined_even_if_its_caller_leaves_before_its_reply() {
    let length = INCREMENT.len();
    let segments = [(0, 0, 0, INCREMENT), (1, length, 0, INCREMENT), (2, 0, length, NEW_VALUE)];
    assert!(play_segments(None, &segments).1[0].is_pipelined);
}

#[test]
fn no_handshake_of_a_protocol_makes_later_requests_look_pipelined() {
    let in_turns = Vec::from_iter(samples().iter().map(Sample::in_turns));
    let calls = observe(&in_turns, None, &mut Seed(1).stream("traffic")).0;
    let pipelined = calls.iter().filter(|it| it.is_pipelined).map(|it| it.name.as_str());
    // The samples send Redis transactions in one piece, and AMQP messages before their confirms.
    assert_eq!(Vec::from_iter(pipelined), ["EXEC", "INCR", "basic.publish"]);
}

#[test]
fn a_request_is_pipelined_if_it_shares_its_segment_with_an_earlier_one() {
    let (requests, length) = (INCREMENT.repeat(2), 2 * INCREMENT.len());
    let segments = [
        (0, 0, 0, requests.as_str()),
        (1, 0, length, NEW_VALUE),
        (1, NEW_VALUE.len(), length, NEW_VALUE),
    ];
    assert!(play_segments(None, &segments).1[0].is_pipelined);
}

/// The fault has the id 1.
fn observing_interceptor(fault: Option<ConnectionFault>) -> Interceptor {
    let (mut interceptor, links) = (Interceptor::default(), vec![(SERVER, Endpoint::Clients)]);
    let observer = ConnectionFault::new(ConnectionEffect::Observe, Replies::All);
    for (id, fault) in [(OBSERVER_ID, observer)].into_iter().chain(fault.map(|it| (1, it))) {
        interceptor.begin(id, ConnectionFault { links: links.clone(), ..fault });
    }
    interceptor
}

/// Plays interleaved connections, with retransmissions. Returns their calls, and the number of
/// hits of a fault.
fn observe(
    dialogues: &[Dialogue],
    fault: Option<ConnectionFault>,
    stream: &mut Stream,
) -> (Vec<Call>, u64) {
    let mut interceptor = observing_interceptor(fault);
    let open = |dialogue: &Dialogue| [(false, Vec::new())].into_iter().chain(dialogue.clone());
    let mut open =
        Vec::from_iter((40_000..).zip(dialogues).map(|it| (it.0, open(it.1), [u32::MAX - 40; 2])));
    while !open.is_empty() {
        let position = stream.below(open.len() as u64) as usize;
        let (port, segments, sequences) = &mut open[position];
        let Some((is_reply, payload)) = &segments.next() else {
            drop(open.remove(position));
            continue;
        };
        let mut ends = [(Endpoint::Clients, *port), (SERVER, 80)];
        ends.rotate_left((*is_reply).into());
        let [from, to] = ends.map(|it| SocketAddr::new(Ipv4Addr::LOCALHOST.into(), it.1));
        let next = &mut sequences[usize::from(*is_reply)];
        let sequence = Some(std::mem::replace(next, next.wrapping_add(payload.len() as u32)));
        let segment = TcpSegment {
            from,
            to,
            opens: payload.is_empty(),
            finishes: false,
            resets: false,
            sequence,
            acknowledgment: None,
            payload,
        };
        for _ in 0..stream.between(1, 2) {
            interceptor.inspect((ends[0].0, ends[1].0), segment, 0);
        }
    }
    (interceptor.end(OBSERVER_ID, 0).calls, interceptor.end(1, 0).count)
}

#[test]
fn each_protocol_has_its_names_and_its_steps() {
    for sample in samples() {
        let (calls, _) = observe(&[sample.in_turns()], None, &mut Seed(1).stream("order"));
        let steps = calls
            .iter()
            .map(|it| format!("{} {}/{}", it.name, it.requests.len(), it.replies.len()));
        assert_eq!(Vec::from_iter(steps).join(", "), sample.steps);
    }
}

#[test]
fn segmentation_pipelining_and_concurrency_never_change_the_steps() {
    let (samples, stream) = (samples(), &mut Seed(1).stream("traffic"));
    let without_pipelines = |calls: Vec<Call>| {
        let without_timing = |call| Call { is_pipelined: false, longest_pause_ms: 0, ..call };
        Vec::from_iter(calls.into_iter().map(without_timing))
    };
    let in_turns = Vec::from_iter(samples.iter().map(Sample::in_turns));
    let expected = without_pipelines(observe(&in_turns, None, stream).0);
    for _ in 0..300 {
        let dialogues = Vec::from_iter(samples.iter().map(|it| it.rearranged(stream)));
        assert_eq!(without_pipelines(observe(&dialogues, None, stream).0), expected);
        let call = stream.pick(&expected).unwrap();
        for (effect, variants) in [
            (ConnectionEffect::DropRequest, &call.requests),
            (ConnectionEffect::DropReply, &call.replies),
        ] {
            let mut last = ConnectionFault::new(effect, Replies::Nth(variants.len() as u32));
            last.named = Some(call.name.clone());
            assert_eq!(
                observe(&dialogues, Some(last), stream).1,
                variants.len().min(1) as u64,
                "{call:?}"
            );
        }
    }
}

#[test]
fn a_verb_matches_only_its_statements_and_former_names_still_select() {
    let dialogues = Vec::from_iter(samples().iter().map(Sample::in_turns));
    for (matching, named, expected) in [
        ("commit", None, "COMMIT of INSERT orders, COMMIT of UPDATE jobs"),
        ("", Some("COMMIT"), "COMMIT of INSERT orders, COMMIT of UPDATE jobs"),
        ("", Some("INSERT"), "INSERT orders (in a transaction)"),
        ("", Some("EXECUTE"), "DELETE jobs, INSERT logs"),
        ("charge", Some("POST /?"), "POST /graphql"),
    ] {
        let mut fault = ConnectionFault::new(ConnectionEffect::DropReply, Replies::All);
        (fault.matching, fault.named) = (matching.to_owned(), named.map(String::from));
        let (mut calls, _) = observe(&dialogues, Some(fault), &mut Seed(1).stream("order"));
        calls.retain(|it| !it.hits.is_empty());
        assert_eq!(Vec::from_iter(calls.into_iter().map(|it| it.name)).join(", "), expected);
    }
}

#[test]
fn only_calls_that_cannot_write_are_reads() {
    let query = |sql: &str| [&[b'Q', 0, 0, 0, sql.len() as u8 + 5], sql.as_bytes(), b"\0"].concat();
    let command = |name: &str| format!("*1\r\n${}\r\n{name}\r\n", name.len()).into_bytes();
    for (requests, name, may_write) in [
        (vec![query("SELECT count(*) FROM jobs")], "SELECT jobs", false),
        (vec![query("SELECT enqueue(1)")], "SELECT enqueue", true),
        (vec![query("SELECT * FROM enqueue(1)")], "SELECT enqueue", true),
        (vec![query("SELECT charge(id) FROM jobs WHERE id IN (1)")], "SELECT jobs", true),
        (vec![query("SET STATEMENT a=5 FOR INSERT INTO jobs VALUES (1)")], "INSERT jobs", true),
        (vec![query("SELECT * INTO copy FROM jobs")], "SELECT jobs", true),
        (vec![query("SELECT a FROM jobs; TRUNCATE jobs")], "SELECT jobs", true),
        (vec![query("BEGIN; SELECT a FROM jobs"), query("COMMIT")], "COMMIT of SELECT jobs", false),
        (
            vec![query("BEGIN; SELECT a FROM jobs; CALL pay()"), query("COMMIT")],
            "COMMIT of SELECT jobs",
            true,
        ),
        (["MULTI", "GET", "EXEC"].map(command).into(), "EXEC", false),
        (["MULTI", "GET", "GETDEL", "EXEC"].map(command).into(), "EXEC", true),
    ] {
        let dialogue = Vec::from_iter(requests.into_iter().map(|it| (false, it)));
        let (calls, _) = observe(&[dialogue], None, &mut Seed(1).stream("order"));
        let call = calls.iter().find(|it| it.name == name);
        assert_eq!(call.map(|it| it.may_write), Some(may_write), "{calls:?}");
    }
}

#[test]
fn a_token_selects_one_of_two_requests_that_are_otherwise_the_same() {
    let (dialogues, stream) = ([samples()[2].in_turns()], &mut Seed(1).stream("order"));
    let (calls, _) = observe(&dialogues, None, stream);
    let commits = calls.iter().find(|it| it.name == "EXEC").unwrap();
    let [tokens] = &commits.tokens_of_repetitions[..] else { panic!("{commits:?}") };
    let mut fault = ConnectionFault::new(ConnectionEffect::DropReply, Replies::All);
    fault.named = Some(name_with_token("EXEC", tokens[0]));
    // A stored step has to keep its meaning, so the digest of `order-2` must never change.
    assert_eq!(fault.named.as_deref(), Some("EXEC with 79ba2e"));
    assert_eq!(observe(&dialogues, Some(fault), stream).1, 1);
}

#[test]
fn damaged_traffic_has_short_printable_names() {
    let stream = &mut Seed(1).stream("damage");
    for sample in samples().iter().cycle().take(5000) {
        let mut dialogue = sample.in_turns();
        for _ in 0..3 {
            let position = stream.below(dialogue.len() as u64) as usize;
            let at = stream.below(dialogue[position].1.len() as u64) as usize;
            dialogue[position].1[at] = stream.draw() as u8;
        }
        for Call { name, .. } in observe(&[dialogue], None, stream).0 {
            assert!(name.chars().count() <= 100 && !name.contains(char::is_control), "{name}");
        }
    }
}
