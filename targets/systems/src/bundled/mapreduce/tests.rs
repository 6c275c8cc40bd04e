//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Bug, Config, MapReduce, Message, Record, TaskId, Timer};
use crate::parts::by_hand::{ask, hear, replies, sent, step};
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Input, Protocol};

/// One of three nodes. A job has two reducers, and a map takes two records.
fn node(me: u8, bug: Option<Bug>, records: Vec<Record>) -> MapReduce {
    let (nodes, split, reducers) = (3, 2, 2);
    let config = Config { nodes, split, reducers, patience_ms: 250, checkpoint_every: 100, bug };
    let mut node = MapReduce::recover(NodeId(me), config, records);
    step(&mut node, 0, Input::Start);
    node
}

const FIRST: TaskId = TaskId { job: 1, number: 0 };
const SECOND: TaskId = TaskId { job: 1, number: 1 };

/// A coordinator with a job of these records, whose first maps were given away.
fn coordinator(bug: Option<Bug>, input: &[(i64, i64)]) -> MapReduce {
    let mut records: Vec<Record> = input.iter().map(|pair| Record::Input(*pair)).collect();
    records.push(Record::Begin);
    node(0, bug, records)
}

fn output(node: &mut MapReduce, task: TaskId, attempt: u64, pairs: &[(i64, i64)]) {
    hear(node, 1, Message::Output { task, attempt, pairs: pairs.to_vec() });
}

fn counted(node: &mut MapReduce, key: i64) -> Reply {
    let read = Request::Counter(CounterRequest::Read { key });
    replies(&ask(node, 1, read)).remove(0).1
}

fn number(number: i64) -> Reply {
    Reply::Value(Value::Int(number))
}

/// Which task of reducing a node was given.
fn reduces(
    effects: &[targets_core::protocol::Effect<MapReduce>],
) -> Vec<(u64, Vec<(u64, NodeId)>)> {
    let sent = sent(effects).into_iter();
    sent.filter_map(|(_, message)| match message {
        Message::Reduce { task, sources, .. } => Some((task.number, sources)),
        _ => None,
    })
    .collect()
}

#[test]
fn a_record_counts_when_its_job_is_over() {
    let mut coordinator = coordinator(None, &[(1, 5), (2, 7)]);
    output(&mut coordinator, FIRST, 1, &[(2, 7)]);
    assert_eq!(counted(&mut coordinator, 2), number(0), "a half of a job is nothing");
    output(&mut coordinator, SECOND, 2, &[(1, 5)]);
    assert_eq!(counted(&mut coordinator, 2), number(7));
    output(&mut coordinator, SECOND, 2, &[(1, 5)]);
    assert_eq!(counted(&mut coordinator, 1), number(5), "its job is over");
}

#[test]
fn the_outputs_of_two_attempts_count_once() {
    let sum = |bug| {
        let mut coordinator = coordinator(bug, &[(1, 5), (2, 7)]);
        for attempt in [1, 2] {
            output(&mut coordinator, FIRST, attempt, &[(2, 7)]);
        }
        output(&mut coordinator, SECOND, 3, &[(1, 5)]);
        counted(&mut coordinator, 2)
    };
    assert_eq!((sum(None), sum(Some(Bug::BothAttemptsCount))), (number(7), number(14)));
}

#[test]
fn nobody_reduces_before_every_map_is_done() {
    let given = |bug| {
        let mut coordinator = coordinator(bug, &[(1, 5), (2, 7), (3, 1)]);
        let mut given = Vec::new();
        for from in [1, 2] {
            given.extend(reduces(&hear(&mut coordinator, from, Message::Mapped { task: FIRST })));
        }
        given.len()
    };
    assert_eq!(given(None), 0);
    assert!(given(Some(Bug::CountsReports)) > 0, "one map was done twice");
}

#[test]
fn a_map_whose_output_is_lost_is_done_again() {
    let mut worker = node(1, None, Vec::new());
    let fetch = Message::Fetch { map: FIRST, reducer: 1 };
    let answer = |pairs| [(2, Message::Fetched { map: FIRST, reducer: 1, pairs })];
    assert_eq!(sent(&hear(&mut worker, 2, fetch.clone())), answer(None));
    let mut other = node(1, Some(Bug::LostIsEmpty), Vec::new());
    assert_eq!(sent(&hear(&mut other, 2, fetch.clone())), answer(Some(vec![])));
    hear(&mut worker, 0, Message::Map { task: FIRST, pairs: vec![(1, 5), (2, 7), (3, 1)] });
    assert_eq!(sent(&hear(&mut worker, 2, fetch)), answer(Some(vec![(1, 5), (3, 1)])));

    let mut coordinator = coordinator(None, &[(1, 5), (2, 7), (3, 1)]);
    for task in [FIRST, SECOND] {
        hear(&mut coordinator, 2, Message::Mapped { task });
    }
    let sources = vec![(0, NodeId(2)), (1, NodeId(2))];
    let again = sent(&hear(&mut coordinator, 1, Message::Missing { task: SECOND, sources }));
    // The coordinator may have taken one of the two itself.
    assert!(again.iter().any(|(_, message)| matches!(message, Message::Map { .. })), "{again:?}");
}

#[test]
fn a_reducer_adds_up_what_all_maps_have_for_it() {
    let mut worker = node(1, None, Vec::new());
    let sources = vec![(0, NodeId(0)), (1, NodeId(2))];
    hear(&mut worker, 0, Message::Reduce { task: SECOND, attempt: 4, sources });
    let fetched = |number, pairs| {
        let map = TaskId { job: 1, number };
        Message::Fetched { map, reducer: 1, pairs: Some(pairs) }
    };
    assert_eq!(sent(&hear(&mut worker, 0, fetched(0, vec![(1, 5), (3, 1)]))), []);
    assert_eq!(sent(&hear(&mut worker, 0, fetched(0, vec![(1, 5)]))), [], "it comes twice");
    let output = Message::Output { task: SECOND, attempt: 4, pairs: vec![(1, 7), (3, 1)] };
    assert_eq!(sent(&hear(&mut worker, 2, fetched(1, vec![(1, 2)]))), [(0, output)]);
}

#[test]
fn a_coordinator_that_was_down_does_only_what_is_missing_of_its_job() {
    let sum = |bug| {
        let file = Record::File((0, 0), vec![(2, 7)]);
        let records = vec![Record::Input((1, 5)), Record::Input((2, 7)), Record::Begin, file];
        let mut coordinator = node(0, bug, records);
        let given = reduces(&hear(&mut coordinator, 2, Message::Mapped { task: FIRST }));
        for (reducer, _) in given {
            let pair = if reducer == 0 { (2, 7) } else { (1, 5) };
            output(&mut coordinator, TaskId { job: 1, number: reducer }, 9, &[pair]);
        }
        // The coordinator works, too: what it gave to itself is finished with the next answer.
        step(&mut coordinator, 300, Input::Timer(Timer::Tick));
        coordinator.state.counted(2)
    };
    assert!(sum(None) <= 7 && sum(Some(Bug::JobRunAgain)) != 7);
}
