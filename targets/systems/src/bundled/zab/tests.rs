//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Asked, Body, Bug, Config, Message, Past, Reads, Record, Told, Vote, Zab};
use crate::parts::by_hand::{ask, hear, replies, sent, step};
use crate::parts::data::Saved;
use crate::parts::history::{Entry, Position};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::lock::LockRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input};

fn write(value: i64) -> Request {
    Request::Kv(KvRequest::Write { key: 1, value })
}

fn place(epoch: u64, index: u64) -> Position {
    Position { epoch, index }
}

/// One of three nodes, with what its log holds: the epoch and value of each write. The last one's
/// epoch is the current one.
fn node(me: u8, bug: Option<Bug>, log: &[(u64, i64)]) -> Zab {
    let current = log.last().map_or(0, |(epoch, _)| *epoch);
    let mut records = vec![Record::Accepted(current), Record::Current(current)];
    records.extend((1..).zip(log).map(|(index, (epoch, value))| {
        Record::Data(Saved::Entry(index, Entry { epoch: *epoch, request: Some(write(*value)) }))
    }));
    let nodes = (0..3).map(NodeId).collect();
    let (election_timeout_ms, heartbeat_ms, snapshot_every) = (250, 50, 100);
    let (reads, session_ms) = (Reads::Local, 1000);
    let config =
        Config { nodes, reads, election_timeout_ms, heartbeat_ms, session_ms, snapshot_every, bug };
    let mut node = targets_core::protocol::Protocol::recover(NodeId(me), config, records);
    step(&mut node, 0, Input::Start);
    node
}

fn told(node: &mut Zab, from: u8, epoch: u64, body: Body) -> Vec<Effect<Zab>> {
    hear(node, from, Message { epoch, body })
}

fn vote(node: &mut Zab, from: u8, vote: Vote) {
    told(node, from, 0, Body::Ballot { round: 1, vote, is_looking: true });
}

/// Lets node 0 win an election with its own vote, and a second node follow it.
fn leader(bug: Option<Bug>, log: &[(u64, i64)]) -> Zab {
    let mut leader = node(0, bug, log);
    let (epoch, last) = (leader.current, leader.data.history().last());
    vote(&mut leader, 1, Vote { current: epoch, last, leader: NodeId(0) });
    for _ in 0..2 {
        step(&mut leader, 1, Input::Timer(super::Timer::Tick));
    }
    let asked = sent(&told(&mut leader, 1, epoch, Body::FollowerInfo));
    assert_eq!(asked, [(1, Message { epoch: epoch + 1, body: Body::LeaderInfo })]);
    leader
}

/// Lets node 1 follow node 0, which begins an epoch.
fn follower(bug: Option<Bug>, log: &[(u64, i64)], epoch: u64) -> Zab {
    let mut follower = node(1, bug, log);
    let last = place(epoch, 9);
    for from in [0, 2] {
        vote(&mut follower, from, Vote { current: epoch - 1, last, leader: NodeId(0) });
    }
    for _ in 0..2 {
        step(&mut follower, 1, Input::Timer(super::Timer::Tick));
    }
    told(&mut follower, 0, epoch, Body::LeaderInfo);
    assert_eq!(follower.accepted, epoch);
    follower
}

#[test]
fn the_latest_history_wins_and_its_epoch_counts_before_its_length() {
    let chosen = |votes: &[Vote]| {
        let mut node = node(0, None, &[(2, 1), (2, 2)]);
        for vote in votes {
            self::vote(&mut node, vote.leader.0, *vote);
        }
        let effects = step(&mut node, 1, Input::Timer(super::Timer::Tick));
        sent(&effects).into_iter().find_map(|(_, message)| match message.body {
            Body::Ballot { vote, .. } => Some(vote.leader.0),
            _ => None,
        })
    };
    let vote = |node, current, last| Vote { current, last, leader: NodeId(node) };
    assert_eq!(chosen(&[vote(1, 2, place(2, 1))]), Some(0));
    assert_eq!(chosen(&[vote(1, 2, place(2, 3)), vote(2, 2, place(2, 2))]), Some(1));
    assert_eq!(chosen(&[vote(1, 2, place(2, 3)), vote(2, 3, place(2, 1))]), Some(2));
}

#[test]
fn an_epoch_begins_when_a_majority_has_the_whole_history() {
    let mut leader = leader(None, &[(1, 5), (1, 6)]);
    let past = Past { last: place(1, 1), known: vec![place(1, 1)] };
    let info = Body::AckEpoch { current: 1, past, is_promise: true };
    let bodies: Vec<_> =
        sent(&told(&mut leader, 1, 2, info)).into_iter().map(|(_, m)| m.body).collect();
    let missing = Entry { epoch: 1, request: Some(write(6)) };
    let sync = Body::Sync { after: place(1, 1), entries: vec![missing] };
    assert_eq!(bodies, [sync, Body::NewLeader { last: place(1, 2) }]);
    assert_eq!(leader.data.done().index, 0, "another history may still win");
    told(&mut leader, 1, 2, Body::Ack { index: 2 });
    assert_eq!(leader.data.done(), place(1, 2));
    let asked = Asked { seen: Position::default(), request: write(7) };
    assert_eq!(replies(&ask(&mut leader, 4, asked)), []);
    let effects = told(&mut leader, 1, 2, Body::Ack { index: 3 });
    assert_eq!(replies(&effects), [(4, Told::Reply(place(2, 3), Reply::Done))]);
}

#[test]
fn a_leader_that_hears_of_a_later_history_gives_up() {
    let mut leader = leader(None, &[(1, 5)]);
    let past = Past { last: place(1, 2), known: vec![] };
    told(&mut leader, 1, 2, Body::AckEpoch { current: 1, past, is_promise: true });
    assert!(matches!(leader.role, super::Role::Looking(_)));
}

#[test]
fn an_epoch_is_current_when_its_history_is_on_disk() {
    let after_info = |bug| follower(bug, &[(1, 5)], 2).current;
    assert_eq!((after_info(None), after_info(Some(Bug::EpochBeforeLog))), (1, 2));
    let confirmed = |bug| {
        let mut follower = follower(bug, &[(1, 5)], 2);
        let entries = vec![Entry { epoch: 1, request: Some(write(6)) }];
        let effects = told(&mut follower, 0, 2, Body::Sync { after: place(1, 1), entries });
        let saved = effects.iter().any(|effect| matches!(effect, Effect::Persist { .. }));
        let effects = told(&mut follower, 0, 2, Body::NewLeader { last: place(1, 2) });
        let ack = Message { epoch: 2, body: Body::Ack { index: 2 } };
        assert_eq!(sent(&effects), [(0, ack)]);
        saved
    };
    assert!(confirmed(None) && !confirmed(Some(Bug::AcksBeforeDisk)));
}

#[test]
fn a_read_with_sync_waits_for_a_majority() {
    let answers = |bug| {
        let mut leader = leader(bug, &[(1, 5)]);
        leader.config.reads = Reads::Sync;
        let past = Past { last: place(1, 1), known: vec![place(1, 1)] };
        told(&mut leader, 1, 2, Body::AckEpoch { current: 1, past, is_promise: true });
        told(&mut leader, 1, 2, Body::Ack { index: 1 });
        let request = Request::Kv(KvRequest::Read { key: 1 });
        let seen = Position::default();
        let at_once = replies(&ask(&mut leader, 3, Asked { seen, request }));
        (at_once, replies(&told(&mut leader, 1, 2, Body::Ack { index: 2 })))
    };
    let shown = |seen| vec![(3, Told::Reply(seen, Reply::Value(Value::Int(5))))];
    assert_eq!(answers(None), (vec![], shown(place(2, 2))));
    assert_eq!(answers(Some(Bug::SyncWithoutQuorum)), (shown(place(1, 1)), vec![]));
}

#[test]
fn what_came_while_a_node_joined_is_a_part_of_its_history() {
    let hole = |bug| {
        let mut follower = follower(bug, &[(1, 5)], 2);
        let entries = vec![Entry { epoch: 1, request: Some(write(6)) }];
        told(&mut follower, 0, 2, Body::Sync { after: place(1, 1), entries });
        assert_eq!(follower.data.history().last(), place(1, 2));
        follower.holes.contains(&2)
    };
    assert!(!hole(None) && hole(Some(Bug::HoleInRecent)));
}

#[test]
fn a_node_that_is_behind_a_session_sends_it_on() {
    let mut follower = follower(None, &[(1, 5)], 2);
    told(&mut follower, 0, 2, Body::NewLeader { last: place(1, 1) });
    told(&mut follower, 0, 2, Body::Commit { index: 1 });
    let request = Request::Kv(KvRequest::Read { key: 1 });
    let seen = place(2, 2);
    let answer = replies(&ask(&mut follower, 3, Asked { seen, request }));
    assert_eq!(answer, [(3, Told::Reply(seen, Reply::Elsewhere(NodeId(0))))]);
}

/// A leader whose followers confirm at once, and what clients 1, 2, 3, ... are answered who want
/// lock 7 one after the other.
fn lock_server(bug: Option<Bug>, clients: u64) -> (Zab, Vec<(u64, Reply)>) {
    let mut leader = leader(bug, &[(1, 5)]);
    let past = Past { last: place(1, 1), known: vec![place(1, 1)] };
    told(&mut leader, 1, 2, Body::AckEpoch { current: 1, past, is_promise: true });
    told(&mut leader, 1, 2, Body::Ack { index: 1 });
    let acquire = |client| LockRequest::Acquire { lock: 7, owner: client as i64 };
    let answers = (1..=clients).flat_map(|client| want(&mut leader, client, acquire(client)));
    let answers = answers.collect();
    (leader, answers)
}

/// What clients are answered when one of them has asked and a follower has confirmed.
fn want(leader: &mut Zab, client: u64, request: LockRequest) -> Vec<(u64, Reply)> {
    let asked = Asked { seen: Position::default(), request: Request::Lock(request) };
    ask(leader, client, asked);
    confirmed(leader, 1)
}

fn confirmed(leader: &mut Zab, at_ms: u64) -> Vec<(u64, Reply)> {
    let index = leader.data.history().last().index;
    let message = Message { epoch: 2, body: Body::Ack { index } };
    let effects = step(leader, at_ms, Input::Message { from: NodeId(1), message });
    let reply = |(client, told)| match told {
        Told::Reply(_, reply) => (client, reply),
        Told::SessionLost => panic!("no session is lost"),
    };
    replies(&effects).into_iter().map(reply).collect()
}

fn granted(client: u64, number: i64) -> (u64, Reply) {
    (client, Reply::Value(Value::List(vec![Value::Int(number), Value::Int(1000)])))
}

#[test]
fn whoever_waits_for_a_lock_gets_it_when_its_turn_comes() {
    let (mut leader, answers) = lock_server(None, 3);
    assert_eq!(answers, [granted(1, 1)]);
    let release = LockRequest::Release { lock: 7, token: 1 };
    assert_eq!(want(&mut leader, 4, release), [(4, Reply::Done), granted(2, 2)]);
}

#[test]
fn a_number_that_is_gone_need_not_have_held_the_lock() {
    let after_the_second = |bug| {
        let (mut leader, _) = lock_server(bug, 3);
        let given_up = LockRequest::Release { lock: 7, token: 2 };
        want(&mut leader, 4, given_up)
    };
    let ended = [(2, Reply::Refused("held".into())), (4, Reply::Done)];
    assert_eq!(after_the_second(None), ended);
    let wrong = [&ended[..], &[granted(3, 3)]].concat();
    assert_eq!(after_the_second(Some(Bug::WatchIsAGrant)), wrong);
}

#[test]
fn a_lock_comes_free_when_its_session_is_over_and_not_before() {
    let taken_away = |bug, at_ms| {
        let (mut leader, _) = lock_server(bug, 2);
        for now_ms in (0..=at_ms).step_by(50) {
            step(&mut leader, now_ms, Input::Timer(super::Timer::Tick));
            confirmed(&mut leader, now_ms);
        }
        leader.data.store().locks().numbers().map(|(_, number)| number).collect::<Vec<_>>()
    };
    assert_eq!(taken_away(None, 150), [1, 2]);
    assert_eq!(taken_away(None, 1450), [1], "the second one has waited too long");
    assert!(taken_away(None, 1600).is_empty());
    assert_eq!(taken_away(Some(Bug::WaiterLeavesNumber), 5000), [2]);
}

#[test]
fn a_number_that_is_about_to_go_is_given_to_nobody() {
    let (mut leader, _) = lock_server(None, 2);
    let release = LockRequest::Release { lock: 7, token: 1 };
    let again = LockRequest::Acquire { lock: 7, owner: 2 };
    for (client, request) in [(3, release), (4, again)] {
        let asked = Asked { seen: Position::default(), request: Request::Lock(request) };
        ask(&mut leader, client, asked);
    }
    let too_long = step(&mut leader, 250, Input::Timer(super::Timer::Tick));
    assert_eq!(replies(&too_long).len(), 1, "client 2 waits no more, and its number goes");
    let refused = Reply::Refused("held".into());
    assert_eq!(confirmed(&mut leader, 251), [(3, Reply::Done), (4, refused)]);
}
