//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Bug, Chain, Config, Message};
use crate::parts::by_hand::{answers, hear, step};
use crate::parts::history::{Entry, Position};
use crate::parts::observed::Word;
use crate::parts::observer::{News, View};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol, RequestId};

type Effects = Vec<Effect<Chain>>;

/// A chain of three, and the observer.
fn node(me: u8, bug: Option<Bug>) -> Chain {
    let nodes = (0..4).map(NodeId).collect();
    let config = Config { nodes, failover_ms: 250, heartbeat_ms: 50, snapshot_every: 100, bug };
    let mut node = Chain::recover(NodeId(me), config, Vec::new());
    step(&mut node, 0, Input::Start);
    node
}

/// The observer has answered the report of the beginning.
fn observed(node: &mut Chain, view: View) -> Effects {
    let news = News { view, alive: Vec::new(), sent_ns: Some(0) };
    hear(node, 3, Message::Watch(Word::News(news)))
}

fn chain(epoch: u64, members: &[u8]) -> View {
    View { epoch, members: members.iter().copied().map(NodeId).collect() }
}

fn write(value: i64) -> Request {
    Request::Kv(KvRequest::Write { key: 1, value })
}

fn ask(node: &mut Chain, now_ms: u64, request: Request) -> Vec<Reply> {
    answers(&step(node, now_ms, Input::Request { id: RequestId(1), request }))
}

fn read(node: &mut Chain, now_ms: u64, key: i64) -> Vec<Reply> {
    ask(node, now_ms, Request::Kv(KvRequest::Read { key }))
}

/// The head's first entry, which says that it has begun, and a write that follows it.
fn forwarded(committed: u64) -> Message {
    let entries = [None, Some(write(5))].map(|request| Entry { epoch: 1, request }).to_vec();
    Message::Forward { epoch: 1, after: Position::default(), entries, committed }
}

#[test]
fn the_head_answers_when_the_whole_chain_has_the_write() {
    let answers = |bug| {
        let mut head = node(0, bug);
        let early = ask(&mut head, 1, write(5)).len();
        let stored = |committed| Message::Stored { epoch: 1, index: 2, committed };
        let half = answers(&hear(&mut head, 1, stored(1))).len();
        [early, half, answers(&hear(&mut head, 1, stored(2))).len()]
    };
    assert_eq!(answers(None), [0, 0, 1]);
    assert_eq!(answers(Some(Bug::HeadAnswers)), [1, 0, 0]);
}

#[test]
fn the_tail_has_the_last_word_on_a_key_with_a_write_under_way() {
    let mut middle = node(1, None);
    observed(&mut middle, chain(1, &[0, 1, 2]));
    hear(&mut middle, 0, forwarded(1));
    assert_eq!(read(&mut middle, 1, 2), [Reply::Value(Value::Nil)], "nobody writes that key");
    assert_eq!(read(&mut middle, 1, 1), []);
    let newest = |index| Message::Newest { epoch: 1, round: 1, index };
    let mut other = middle.clone();
    assert_eq!(answers(&hear(&mut middle, 2, newest(1))), [Reply::Value(Value::Nil)]);
    assert_eq!(answers(&hear(&mut other, 2, newest(2))), [Reply::Value(Value::Int(5))]);
    let mut wrong = node(1, Some(Bug::DirtyRead));
    observed(&mut wrong, chain(1, &[0, 1, 2]));
    hear(&mut wrong, 0, forwarded(1));
    assert_eq!(read(&mut wrong, 1, 1), [Reply::Value(Value::Int(5))]);
}

#[test]
fn a_node_that_the_observer_may_have_taken_out_does_not_read() {
    let mut middle = node(1, None);
    assert!(matches!(&read(&mut middle, 1, 2)[..], [Reply::Refused(_)]), "never heard");
    observed(&mut middle, chain(1, &[0, 1, 2]));
    assert_eq!(read(&mut middle, 149, 2), [Reply::Value(Value::Nil)]);
    assert!(matches!(&read(&mut middle, 150, 2)[..], [Reply::Refused(_)]));
    observed(&mut middle, chain(2, &[0, 2]));
    assert_eq!(read(&mut middle, 1, 2), [Reply::Elsewhere(NodeId(0))]);
}

#[test]
fn a_new_tail_waits_until_the_node_before_it_knows() {
    let mut tail = node(2, None);
    observed(&mut tail, chain(2, &[0, 2]));
    assert!(matches!(&read(&mut tail, 1, 2)[..], [Reply::Refused(_)]));
    let (after, entries) = (Position::default(), Vec::new());
    hear(&mut tail, 0, Message::Forward { epoch: 2, after, entries, committed: 0 });
    assert_eq!(read(&mut tail, 1, 2), [Reply::Value(Value::Nil)]);
}
