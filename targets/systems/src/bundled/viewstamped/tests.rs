//! The rules of the protocol, message by message. Whole clusters are tried by scripts and hunts.

use super::{Body, Bug, Config, Message, Record, State, Viewstamped};
use crate::parts::by_hand::{replies, step};
use crate::parts::data::Saved;
use crate::parts::history::{Entry, Position};
use crate::parts::lives::Lives;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol, RequestId};

type Effects = Vec<Effect<Viewstamped>>;

fn config(bug: Option<Bug>) -> Config {
    let nodes = (0..3).map(NodeId).collect();
    Config { nodes, election_timeout_ms: 250, heartbeat_ms: 50, snapshot_every: 100, bug }
}

/// One of three nodes that has been in a view before, with what its log holds: the view and value
/// of each write. Node 1 is the primary of view 1, node 2 that of view 2, node 0 that of view 3.
fn node(me: u8, bug: Option<Bug>, view: u64, log: &[(u64, i64)]) -> Viewstamped {
    let mut records = vec![Record::View(view)];
    records.extend((1..).zip(log).map(|(index, (view, value))| {
        Record::Data(Saved::Entry(index, Entry { epoch: *view, request: Some(write(*value)) }))
    }));
    let mut node = Viewstamped::recover(NodeId(me), config(bug), records);
    step(&mut node, 0, Input::Start);
    node
}

fn hear(node: &mut Viewstamped, from: u8, view: u64, body: Body) -> Effects {
    let message = Message { view, lives: Lives::default(), body };
    step(node, 1, Input::Message { from: NodeId(from), message })
}

fn write(value: i64) -> Request {
    Request::Kv(KvRequest::Write { key: 1, value })
}

fn place(epoch: u64, index: u64) -> Position {
    Position { epoch, index }
}

/// What was sent to a node, in order.
fn sent(effects: &Effects, receiver: u8) -> Vec<Body> {
    let body = |effect: &Effect<Viewstamped>| match effect {
        Effect::Send { to, message } if *to == NodeId(receiver) => Some(message.body.clone()),
        _ => None,
    };
    effects.iter().filter_map(body).collect()
}

fn ask(node: &mut Viewstamped, id: u64, request: Request) -> Vec<(u64, Reply)> {
    replies(&step(node, 1, Input::Request { id: RequestId(id), request }))
}

#[test]
fn a_request_is_done_when_a_majority_has_it() {
    let mut primary = node(1, None, 1, &[(1, 5)]);
    assert_eq!(ask(&mut primary, 1, write(6)), []);
    assert_eq!(replies(&hear(&mut primary, 0, 1, Body::PrepareOk { index: 1 })), []);
    let effects = hear(&mut primary, 0, 1, Body::PrepareOk { index: 2 });
    assert_eq!(replies(&effects), [(1, Reply::Done)]);
}

#[test]
fn what_an_earlier_view_left_is_committed_with_the_first_entry_of_this_one() {
    let mut primary = node(2, None, 2, &[(1, 5)]);
    hear(&mut primary, 0, 2, Body::DoViewChange { last: place(1, 1) });
    hear(&mut primary, 0, 2, Body::PrepareOk { index: 1 });
    assert_eq!(primary.data.done().index, 0, "another log without it may still win");
    hear(&mut primary, 0, 2, Body::PrepareOk { index: 2 });
    assert_eq!(primary.data.done(), place(2, 2));
}

#[test]
fn the_next_primary_takes_over_the_log_that_ends_in_the_latest_view() {
    let mut next = node(0, None, 3, &[(1, 5), (1, 6), (1, 7)]);
    let vote = Body::DoViewChange { last: place(2, 2) };
    let known = vec![place(1, 3), place(0, 0)];
    assert_eq!(sent(&hear(&mut next, 2, 3, vote), 2), [Body::GetState { known }]);
    let entries = vec![
        Entry { epoch: 1, request: Some(write(5)) },
        Entry { epoch: 2, request: Some(write(8)) },
    ];
    let state = State::Entries { after: place(0, 0), entries };
    let effects = hear(&mut next, 2, 3, Body::NewState(state));
    assert_eq!(next.data.history().last(), place(3, 3), "its view begins behind the entry of 2");
    assert!(
        matches!(&sent(&effects, 1)[..], [Body::Prepare { after, .. }] if *after == place(2, 2))
    );
}

#[test]
fn nobody_hears_of_a_view_before_it_is_on_disk() {
    let is_saved_first = |bug| {
        let mut backup = node(0, bug, 1, &[(1, 5)]);
        let entries = vec![Entry { epoch: 2, request: None }];
        let begins = Body::Prepare { after: place(1, 1), entries, committed: 0 };
        let effects = hear(&mut backup, 2, 2, begins);
        assert_eq!(sent(&effects, 2), [Body::PrepareOk { index: 2 }]);
        let is_sent = |effect: &Effect<_>| matches!(effect, Effect::Send { .. });
        effects.iter().take_while(|effect| !is_sent(effect)).any(|effect| {
            matches!(effect, Effect::Persist { records, durable: true }
                if records.contains(&Record::View(2)))
        })
    };
    assert!(is_saved_first(None));
    assert!(!is_saved_first(Some(Bug::WorksBeforeTheViewIsSaved)));
}

#[test]
fn what_a_backup_has_stays_when_a_later_view_begins_behind_it() {
    let left = |bug| {
        let mut backup = node(0, bug, 1, &[(1, 5), (1, 6)]);
        let alive = Body::Prepare { after: place(2, 4), entries: Vec::new(), committed: 0 };
        assert!(matches!(&sent(&hear(&mut backup, 2, 2, alive), 2)[..], [Body::GetState { .. }]));
        backup.data.history().last().index
    };
    assert_eq!((left(None), left(Some(Bug::CutsBeforeItAsks))), (2, 0));
}

#[test]
fn whoever_hears_the_primary_does_not_want_another_view() {
    let mut backup = node(0, None, 1, &[(1, 5)]);
    hear(&mut backup, 2, 1, Body::StartViewChange { wanted: 2 });
    assert_eq!(backup.view, 1);
    let effects = step(&mut backup, 250, Input::Timer(super::Timer::Tick));
    assert_eq!(backup.view, 2, "two of three miss the primary");
    let last = place(1, 1);
    assert!(sent(&effects, 2).contains(&Body::DoViewChange { last }));
}

#[test]
fn equal_reads_share_a_place_as_long_as_the_view_lasts() {
    let read = || Request::Kv(KvRequest::Read { key: 1 });
    let answers = |bug| {
        let mut primary = node(1, bug, 1, &[(1, 5)]);
        assert_eq!([ask(&mut primary, 1, read()), ask(&mut primary, 2, read())].concat(), []);
        let value = Reply::Value(Value::Int(5));
        let mut other = primary.clone();
        let effects = hear(&mut other, 0, 1, Body::PrepareOk { index: 2 });
        assert_eq!(replies(&effects), [(1, value.clone()), (2, value.clone())]);
        // It is the primary once more in view 4, which begins without the read.
        let begins = Body::Prepare {
            after: place(1, 1),
            entries: vec![Entry { epoch: 2, request: None }],
            committed: 0,
        };
        let effects = hear(&mut primary, 2, 2, begins);
        assert_eq!(replies(&effects), [(1, Reply::Unknown), (2, Reply::Unknown)]);
        hear(&mut primary, 2, 4, Body::DoViewChange { last: place(2, 2) });
        assert_eq!(ask(&mut primary, 3, read()), []);
        replies(&hear(&mut primary, 2, 4, Body::PrepareOk { index: 4 }))
    };
    assert_eq!(answers(None), [(3, Reply::Value(Value::Int(5)))]);
    assert_eq!(answers(Some(Bug::AnsweredBeforeCommitted)), []);
}

#[test]
fn a_node_without_its_disk_is_told_the_view_and_counts_when_it_has_everything() {
    let mut node = Viewstamped::recover(NodeId(0), config(None), Vec::new());
    step(&mut node, 0, Input::Start);
    for from in [1, 2] {
        hear(&mut node, from, 1, Body::HelloReply { nonce: 7, is_member: true });
    }
    let begin = |node: &mut Viewstamped| {
        let entries = vec![Entry { epoch: 4, request: None }];
        let effects = hear(node, 1, 4, Body::Prepare { after: place(0, 0), entries, committed: 0 });
        sent(&effects, 1)
    };
    assert_eq!(begin(&mut node), [], "it may have promised a later view");
    hear(&mut node, 1, 4, Body::RecoveryResponse { nonce: 7 });
    hear(&mut node, 2, 3, Body::RecoveryResponse { nonce: 7 });
    assert_eq!((node.view, begin(&mut node)), (4, vec![]), "the primary may have more");
    let alive = Body::Prepare { after: place(4, 1), entries: Vec::new(), committed: 0 };
    assert_eq!(
        sent(&hear(&mut node, 1, 4, alive.clone()), 1),
        [],
        "it was sent to the former life"
    );
    let message = Message { view: 4, lives: node.lives.clone(), body: alive };
    let effects = step(&mut node, 2, Input::Message { from: NodeId(1), message });
    assert_eq!(sent(&effects, 1), [Body::PrepareOk { index: 1 }]);
}
