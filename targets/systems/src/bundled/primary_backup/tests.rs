//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Asked, Bug, Config, Message, PrimaryBackup, Reads, Record, Replication, Told};
use crate::parts::by_hand::{answers, hear, step};
use crate::parts::history::{Entry, Position};
use crate::parts::observed::Word;
use crate::parts::observer::{News, View};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol, RequestId};

/// Four nodes, the last of which is the observer.
fn node(me: u8, replication: Replication, reads: Reads, bug: Option<Bug>) -> PrimaryBackup {
    let nodes = (0..4).map(NodeId).collect();
    let (failover_ms, heartbeat_ms, snapshot_every) = (250, 50, 100);
    let config =
        Config { nodes, replication, reads, failover_ms, heartbeat_ms, snapshot_every, bug };
    let mut node = PrimaryBackup::recover(NodeId(me), config, Vec::new());
    step(&mut node, 0, Input::Start);
    node
}

/// The observer says who belongs to the cluster.
fn observed(node: &mut PrimaryBackup, view: View) {
    let news = News { view, alive: Vec::new(), sent_ns: None };
    hear(node, 3, Message::Watch(Word::News(news)));
}

fn place(epoch: u64, index: u64) -> Position {
    Position { epoch, index }
}

fn write(value: i64) -> Request {
    Request::Kv(KvRequest::Write { key: 1, value })
}

fn ask(node: &mut PrimaryBackup, seen: Position, request: Request) -> Vec<Told> {
    let asked = Asked { seen, request };
    answers(&step(node, 1, Input::Request { id: RequestId(1), request: asked }))
}

fn read(node: &mut PrimaryBackup, seen: Position) -> Vec<Told> {
    ask(node, seen, Request::Kv(KvRequest::Read { key: 1 }))
}

/// A backup has everything up to an index, and answers a round.
fn stored(node: &mut PrimaryBackup, from: u8, round: u64, index: u64) -> Vec<Told> {
    answers(&hear(node, from, Message::Stored { epoch: 1, round, index }))
}

fn found(at: Position, value: Option<i64>) -> Vec<Told> {
    vec![Told::Reply(at, Reply::Value(Value::from(value)))]
}

/// The first entry of a primary says only that it has begun.
const BEGUN: u64 = 1;

#[test]
fn a_write_is_acknowledged_when_those_have_it_who_are_waited_for() {
    let answered_after = |replication, bug| {
        let mut node = node(0, replication, Reads::Primary, bug);
        let mut answers = ask(&mut node, Position::default(), write(5)).len();
        let mut after = vec![answers];
        for backup in [1, 2] {
            answers += stored(&mut node, backup, 2, BEGUN + 1).len();
            after.push(answers);
        }
        after
    };
    assert_eq!(answered_after(Replication::Async, None), [1, 1, 1]);
    assert_eq!(answered_after(Replication::SemiSync, None), [0, 1, 1]);
    assert_eq!(answered_after(Replication::Sync, None), [0, 0, 1]);
}

#[test]
fn a_synchronous_primary_reads_when_the_backups_say_that_it_still_is_one() {
    let mut node = node(0, Replication::Sync, Reads::Primary, None);
    // Two rounds went out when it began.
    stored(&mut node, 1, 2, BEGUN);
    stored(&mut node, 2, 2, BEGUN);
    assert_eq!(read(&mut node, Position::default()), []);
    assert_eq!(stored(&mut node, 1, 3, BEGUN), []);
    assert_eq!(stored(&mut node, 2, 2, BEGUN), [], "an answer from before the read");
    assert_eq!(stored(&mut node, 2, 3, BEGUN), found(place(1, BEGUN), None));
}

#[test]
fn a_replica_answers_a_session_only_if_it_has_what_that_has_seen() {
    let seen = place(1, 2);
    let answer = |bug| {
        let mut node = node(1, Replication::Async, Reads::Replicas, bug);
        let entries = vec![Entry { epoch: 1, request: None }];
        let after = Position::default();
        let message = Message::Entries { epoch: 1, round: 1, after, entries, committed: 1 };
        hear(&mut node, 0, message);
        read(&mut node, seen)
    };
    assert_eq!(answer(None), [Told::Reply(seen, Reply::Elsewhere(NodeId(0)))]);
    assert_eq!(answer(Some(Bug::SessionIgnored)), found(place(1, 1), None));
}

#[test]
fn a_session_is_over_when_the_history_went_on_without_what_it_has_seen() {
    let mut node = node(1, Replication::Async, Reads::Replicas, None);
    let view = View { epoch: 2, members: vec![NodeId(1), NodeId(2)] };
    observed(&mut node, view);
    for request in [write(5), Request::Kv(KvRequest::Read { key: 1 })] {
        assert_eq!(ask(&mut node, place(1, 7), request), [Told::SessionLost]);
    }
    assert_eq!(read(&mut node, place(2, 1)), found(place(2, 1), None));
    assert!(matches!(&read(&mut node, place(3, 2))[..], [Told::Reply(_, Reply::Refused(_))]));
}

#[test]
fn an_old_primary_is_told_so_and_leaves_its_writes_unknown() {
    let mut backup = node(1, Replication::Sync, Reads::Primary, None);
    let view = View { epoch: 2, members: vec![NodeId(1), NodeId(2)] };
    observed(&mut backup, view);
    let (after, entries) = (Position::default(), Vec::new());
    let message = Message::Entries { epoch: 1, round: 1, after, entries, committed: 0 };
    let answer = hear(&mut backup, 0, message);
    let is_outdated = |effect: &Effect<PrimaryBackup>| {
        matches!(effect, Effect::Send { message: Message::Outdated { epoch: 2 }, .. })
    };
    assert!(answer.iter().any(is_outdated), "{answer:?}");
    let mut primary = node(0, Replication::Sync, Reads::Primary, None);
    assert_eq!(ask(&mut primary, Position::default(), write(5)), []);
    let answer = answers(&hear(&mut primary, 1, Message::Outdated { epoch: 2 }));
    assert_eq!(answer, [Told::Reply(Position::default(), Reply::Unknown)]);
    assert!(matches!(
        &read(&mut primary, Position::default())[..],
        [Told::Reply(_, Reply::Refused(_))]
    ));
}

#[test]
fn a_promise_leaves_after_the_records_that_make_it_true() {
    let mut node = node(1, Replication::Sync, Reads::Primary, None);
    let entries = vec![Entry { epoch: 2, request: Some(write(5)) }];
    let after = Position::default();
    let message = Message::Entries { epoch: 2, round: 1, after, entries, committed: 0 };
    let effects = hear(&mut node, 0, message);
    let [Effect::Persist { records, durable: true }, Effect::Send { message, .. }] = &effects[..]
    else {
        panic!("{effects:?}")
    };
    assert!(matches!(&records[..], [Record::Epoch(2), Record::Data(_)]), "{records:?}");
    assert_eq!(*message, Message::Stored { epoch: 2, round: 1, index: 1 });
}
