//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Bug, Cache, Config, Message, Record, Writes};
use crate::parts::by_hand::{answers, step};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol, RequestId};

type Effects = Vec<Effect<Cache>>;

/// One of two caches, or the store behind them. A lease lasts for 100 ms.
fn node(me: u8, bug: Option<Bug>, records: Vec<Record>) -> Cache {
    let nodes = (0..3).map(NodeId).collect();
    let config = Config { nodes, writes: Writes::Wait, lease_ms: 100, snapshot_every: 100, bug };
    let mut node = Cache::recover(NodeId(me), config, records);
    step(&mut node, 0, Input::Start);
    node
}

fn hear(node: &mut Cache, now_ms: u64, from: u8, message: Message) -> Effects {
    step(node, now_ms, Input::Message { from: NodeId(from), message })
}

fn ask(node: &mut Cache, now_ms: u64, request: KvRequest) -> Vec<Reply> {
    let request = Request::Kv(request);
    answers(&step(node, now_ms, Input::Request { id: RequestId(1), request }))
}

const READ: KvRequest = KvRequest::Read { key: 1 };
const WRITE: KvRequest = KvRequest::Write { key: 1, value: 5 };

fn found(round: u64, value: i64) -> Message {
    Message::Found { round, value: Value::Int(value), is_leased: true }
}

#[test]
fn a_write_waits_until_whoever_holds_the_key_has_let_it_go() {
    let mut store = node(2, None, Vec::new());
    hear(&mut store, 0, 0, Message::Read { round: 1, key: 1 });
    assert_eq!(ask(&mut store, 1, WRITE), []);
    assert_eq!(ask(&mut store, 1, READ), [Reply::Value(Value::Nil)]);
    let gone = Message::Invalidated { key: 1, round: 1 };
    assert_eq!(answers(&hear(&mut store, 2, 0, gone)), [Reply::Done]);
    assert_eq!(ask(&mut store, 3, READ), [Reply::Value(Value::Int(5))]);
}

#[test]
fn a_write_waits_for_the_lease_of_a_cache_that_is_silent() {
    let answered_at = |bug| {
        let mut store = node(2, bug, Vec::new());
        hear(&mut store, 0, 0, Message::Read { round: 1, key: 1 });
        ask(&mut store, 1, WRITE);
        let tick = || Input::Timer(super::Timer::Tick);
        [50, 99, 100].map(|now_ms| answers(&step(&mut store, now_ms, tick())).len())
    };
    assert_eq!(answered_at(None), [0, 0, 1]);
    assert_eq!(answered_at(Some(Bug::EvictionFailsSilently)), [1, 0, 0]);
}

#[test]
fn a_store_that_was_down_waits_for_leases_that_it_has_forgotten() {
    let answered = |bug, records| ask(&mut node(2, bug, records), 99, WRITE).len();
    assert_eq!(answered(None, Vec::new()), 1, "nobody can hold a lease yet");
    assert_eq!(answered(None, vec![Record::Begun]), 0);
    assert_eq!(answered(Some(Bug::ForgetsLeases), vec![Record::Begun]), 1);
}

#[test]
fn an_answer_that_an_invalidation_has_overtaken_is_not_kept() {
    let kept = |bug| {
        let mut cache = node(0, bug, Vec::new());
        ask(&mut cache, 0, READ);
        hear(&mut cache, 1, 2, Message::Invalidate { key: 1, round: 1 });
        let first = answers(&hear(&mut cache, 2, 2, found(8, 4)));
        assert_eq!(first, [Reply::Value(Value::Int(4))], "whoever asked before may see it");
        ask(&mut cache, 3, READ).len()
    };
    assert_eq!((kept(None), kept(Some(Bug::StaleFill))), (0, 1));
}

#[test]
fn a_cache_counts_its_lease_from_when_it_asked() {
    let lasts_until = |bug, now_ms| {
        let mut cache = node(0, bug, Vec::new());
        ask(&mut cache, 0, READ);
        hear(&mut cache, 50, 2, found(8, 4));
        ask(&mut cache, now_ms, READ).len()
    };
    assert_eq!((lasts_until(None, 59), lasts_until(None, 60)), (1, 0));
    assert_eq!(lasts_until(Some(Bug::LeaseFromTheAnswer), 149), 1);
}
