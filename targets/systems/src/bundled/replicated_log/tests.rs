//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::state::State;
use super::{
    Applied, Batch, Bug, Command, Config, Message, Positions, ReplicatedLog, Stamp, TxnId,
};
use crate::parts::by_hand::{self, answers, sent, step};
use crate::parts::history::Position;
use crate::parts::observer::{News, View};
use targets_core::interfaces::log::LogRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol, RequestId};

/// A partition on three nodes, led by the first, and the controller.
fn node(me: u8, bug: Option<Bug>) -> ReplicatedLog {
    let nodes = (0..4).map(NodeId).collect();
    let config =
        Config { nodes, partitions: 1, failover_ms: 250, heartbeat_ms: 50, timeout_ms: 500, bug };
    let mut node = ReplicatedLog::recover(NodeId(me), config, Vec::new());
    step(&mut node, 0, Input::Start);
    node
}

/// What a node says when it hears something.
fn hear(node: &mut ReplicatedLog, from: u8, message: Message) -> Vec<(u8, Message)> {
    sent(&by_hand::hear(node, from, message))
}

fn place(epoch: u64, index: u64) -> Position {
    Position { epoch, index }
}

fn batch(epoch: u64, value: i64) -> Batch {
    let stamp = Stamp { producer: 9, sequence: value as u64 };
    let commands = vec![Command::Client(Request::Log(LogRequest::Append { key: 0, value }))];
    Batch { epoch, stamp, commands }
}

fn produce(value: i64) -> Message {
    let Batch { stamp, commands, .. } = batch(1, value);
    Message::Produce { partition: 0, stamp, commands }
}

fn fetch(epoch: u64, last: Position) -> Message {
    Message::Fetch { partition: 0, epoch, last, committed: 0 }
}

fn fetched(epoch: u64, after: Position, batches: Vec<Batch>, committed: u64) -> Message {
    Message::Fetched { partition: 0, epoch, after, batches, committed }
}

fn leads(epoch: u64, members: &[u8]) -> Message {
    let members = members.iter().copied().map(NodeId).collect();
    let news = News { view: View { epoch, members }, alive: Vec::new(), sent_ns: None };
    Message::News(vec![(0, news)])
}

/// The offsets that a producer hears of.
fn offsets(said: &[(u8, Message)]) -> Vec<Reply> {
    let replies = said.iter().filter_map(|(_, message)| match message {
        Message::Produced { replies, .. } => Some(replies.clone()),
        _ => None,
    });
    let reply = |applied| match applied {
        Applied::Client(reply) => reply,
        other => panic!("{other:?} answers no append"),
    };
    replies.flatten().map(reply).collect()
}

fn polled(node: &mut ReplicatedLog) -> Option<Reply> {
    let request = Request::Log(LogRequest::Poll { key: 0, from: 0 });
    answers(&by_hand::ask(node, 1, request)).pop()
}

fn entries(values: &[(i64, i64)]) -> Option<Reply> {
    let entry =
        |(offset, value): &(i64, i64)| Value::List(vec![Value::Int(*offset), Value::Int(*value)]);
    Some(Reply::Value(Value::List(values.iter().map(entry).collect())))
}

#[test]
fn a_batch_is_acknowledged_when_every_replica_in_sync_has_asked_for_the_next() {
    let mut leader = node(0, None);
    assert_eq!(offsets(&hear(&mut leader, 3, produce(1))), []);
    assert_eq!(offsets(&hear(&mut leader, 1, fetch(1, place(1, 1)))), []);
    assert_eq!(polled(&mut leader), entries(&[]), "nobody sees what may still be lost");
    let offset = [Reply::Value(Value::Int(0))];
    assert_eq!(offsets(&hear(&mut leader, 2, fetch(1, place(1, 1)))), offset);
    assert_eq!(polled(&mut leader), entries(&[(0, 1)]));
}

#[test]
fn a_batch_that_comes_again_is_answered_again_and_not_appended() {
    let again = |bug| {
        let mut leader = node(0, bug);
        for value in [1, 2] {
            hear(&mut leader, 3, produce(value));
            for follower in [1, 2] {
                hear(&mut leader, follower, fetch(1, place(1, value as u64)));
            }
        }
        let offsets = offsets(&hear(&mut leader, 3, produce(2)));
        (offsets, polled(&mut leader))
    };
    let log = entries(&[(0, 1), (1, 2)]);
    assert_eq!(again(None), (vec![Reply::Value(Value::Int(1))], log.clone()));
    assert_eq!(again(Some(Bug::OffsetZero)), (vec![Reply::Value(Value::Int(0))], log));
}

#[test]
fn a_follower_gives_up_what_its_leader_does_not_have_and_nothing_else() {
    let kept = |bug| {
        let mut follower = node(1, bug);
        hear(&mut follower, 0, fetched(1, place(0, 0), vec![batch(1, 1), batch(1, 2)], 1));
        let said = hear(&mut follower, 3, leads(2, &[2, 1]));
        let asked = said.iter().find_map(|(_, message)| match message {
            Message::Fetch { last, .. } => Some(*last),
            _ => None,
        });
        asked.map(|last| last.index)
    };
    assert_eq!((kept(None), kept(Some(Bug::CutsAtTheWatermark))), (Some(2), Some(1)));

    let mut follower = node(1, None);
    hear(&mut follower, 0, fetched(1, place(0, 0), vec![batch(1, 1), batch(1, 2)], 1));
    let diverged = Message::Diverged { partition: 0, epoch: 1, last: place(1, 2), to: place(1, 1) };
    let after_cut = hear(&mut follower, 0, diverged.clone());
    assert!(matches!(&after_cut[..], [(0, Message::Fetch { last, .. })] if last.index == 1));
    hear(&mut follower, 0, fetched(1, place(1, 1), vec![batch(1, 3), batch(1, 4)], 1));
    assert_eq!(hear(&mut follower, 0, diverged), [], "it comes twice, and is of the past");
}

#[test]
fn a_leader_compares_epochs_and_not_only_where_they_end() {
    let answer = |bug| {
        let mut leader = node(2, bug);
        hear(&mut leader, 0, fetched(1, place(0, 0), vec![batch(1, 1), batch(1, 2)], 0));
        hear(&mut leader, 3, leads(3, &[2, 1]));
        // The follower has led in epoch 2, of which this node never heard.
        hear(&mut leader, 1, fetch(3, place(2, 2)))
    };
    let to = place(1, 2);
    let diverged = Message::Diverged { partition: 0, epoch: 3, last: place(2, 2), to };
    assert_eq!(answer(None), [(1, diverged)]);
    let wrong = answer(Some(Bug::TwoQuickElections));
    assert!(matches!(&wrong[..], [(1, Message::Fetched { .. })] | []), "{wrong:?}");
}

#[test]
fn a_producer_sends_to_the_next_leader_under_the_same_number() {
    let stamps = |bug| {
        let mut node = node(1, bug);
        let request = Request::Log(LogRequest::Append { key: 0, value: 5 });
        let mut effects = step(&mut node, 1, Input::Request { id: RequestId(1), request });
        let message = leads(2, &[2, 1]);
        effects.extend(step(&mut node, 1, Input::Message { from: NodeId(3), message }));
        let sent = effects.into_iter().filter_map(|effect| match effect {
            Effect::Send { to, message: Message::Produce { stamp, .. } } => Some((to.0, stamp)),
            _ => None,
        });
        sent.collect::<Vec<_>>()
    };
    let stamp = Stamp { producer: 7, sequence: 1 };
    assert_eq!(stamps(None), [(0, stamp), (2, stamp)]);
    let forgotten = Stamp { producer: 8, sequence: 1 };
    assert_eq!(stamps(Some(Bug::SequenceForgotten)), [(0, stamp), (2, forgotten)]);
}

fn txn(epoch: u64) -> TxnId {
    TxnId { producer: 9, epoch }
}

fn send(epoch: u64, value: i64) -> Command {
    Command::Send(txn(epoch), 0, value)
}

fn marker(epoch: u64, commits: bool) -> Command {
    Command::Marker { txn: txn(epoch), commits }
}

/// What comes of the last of these commands, where there are two partitions.
fn after(bug: Option<Bug>, commands: &[Command]) -> Applied {
    let mut state = State::new(2, bug);
    let mut all: Vec<_> = commands.iter().map(|command| state.apply(1, command)).collect();
    all.pop().expect("a command")
}

/// The values that a consumer gets after these commands.
fn consumed(bug: Option<Bug>, commands: &[Command]) -> Vec<i64> {
    match after(bug, &[commands, &[Command::Consume(0)]].concat()) {
        Applied::Records(records, _) => records.iter().map(|record| record.value).collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn consumers_stop_at_the_first_open_transaction_and_pass_over_aborted_ones() {
    let commands = [send(1, 10), send(2, 20), marker(2, true), marker(1, false)];
    assert!(consumed(None, &commands[..3]).is_empty());
    assert_eq!(consumed(Some(Bug::ReadsPastStable), &commands[..3]), [10, 20]);
    assert_eq!(consumed(None, &commands), [20]);
}

#[test]
fn a_late_marker_leaves_the_next_transaction_alone() {
    let commands = [send(1, 10), send(2, 20), marker(1, true), marker(2, false)];
    assert_eq!(consumed(None, &commands), [10]);
    assert_eq!(consumed(Some(Bug::LateCommit), &commands), [10, 20]);
}

#[test]
fn a_record_behind_its_marker_is_refused_and_holds_nobody_up() {
    let commands = [marker(1, false), send(1, 10), send(2, 20), marker(2, true)];
    assert_eq!(after(None, &commands[..2]), Applied::TimedOut);
    assert_eq!(consumed(None, &commands), [20]);
    assert!(consumed(Some(Bug::HangingTransaction), &commands).is_empty());
}

#[test]
fn a_member_that_joins_takes_a_partition_and_fences_whoever_had_it() {
    let begin =
        |epoch, id| Command::Begin { txn: txn(epoch), partitions: vec![], member: Some(id) };
    let consumed = Positions { generation: 1, offsets: vec![(0, 4), (1, 5)] };
    let commands = [begin(1, 7), begin(2, 8), Command::Commit(txn(1), Some(consumed)), begin(3, 8)];
    assert_eq!(after(None, &commands[..3]), Applied::Fenced);
    assert_eq!(after(Some(Bug::ZombieCommits), &commands[..3]), Applied::Done);
    let from =
        |offset| Applied::Begun(Some(Positions { generation: 2, offsets: vec![(1, offset)] }));
    assert_eq!(after(None, &commands), from(0));
    assert_eq!(after(Some(Bug::AbortKeepsPosition), &commands), from(5));
}

#[test]
fn a_transaction_that_timed_out_cannot_commit() {
    let begin = Command::Begin { txn: txn(1), partitions: vec![1], member: None };
    let commands = [begin, Command::Abort(txn(1)), Command::Commit(txn(1), None)];
    assert_eq!(after(None, &commands), Applied::TimedOut);
}
