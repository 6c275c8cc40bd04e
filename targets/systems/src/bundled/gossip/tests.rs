//! Changes and rumours by themselves; whole clusters are tried by hunts.

use super::changes::{Change, Changes, Taken, Update};
use super::members::{Health, Member, Members};
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

fn update(by: u8, number: u64, change: Change) -> Update {
    Update { by: NodeId(by), number, change }
}

fn sum(changes: &Changes) -> Reply {
    changes.look(&Request::Counter(CounterRequest::Read { key: 1 }))
}

#[test]
fn changes_come_to_the_same_in_whatever_order_and_however_often_they_come() {
    let count = |by| Change::Count { key: 1, by };
    let all = [
        update(0, 1, count(5)),
        update(0, 2, count(7)),
        update(1, 1, count(-2)),
        update(1, 2, count(-9)),
    ];
    for first in 0..all.len() {
        let mut changes = Changes::default();
        for at in 0..3 * all.len() {
            changes.take(all[(first + at * 3) % all.len()], false);
        }
        assert_eq!(sum(&changes), Reply::Value(Value::Int(1)), "{first}");
        assert_eq!(changes.vector(), VecMap::from([(NodeId(0), 2), (NodeId(1), 2)]));
    }
}

#[test]
fn a_change_without_the_one_before_it_is_left_for_later() {
    let mut changes = Changes::default();
    let [first, second] = [1, 2].map(|number| update(0, number, Change::Count { key: 1, by: 1 }));
    assert_eq!(changes.take(second, false), Taken::TooEarly);
    assert_eq!(
        [first, second, first].map(|one| changes.take(one, false)),
        [Taken::New, Taken::New, Taken::Known]
    );
    assert_eq!(changes.take(first, true), Taken::New, "the planted mistake");
    assert_eq!(sum(&changes), Reply::Value(Value::Int(3)));
    assert_eq!(changes.lacking(&VecMap::from([(NodeId(0), 1)]), 9), [second]);
}

#[test]
fn a_living_member_has_the_last_word() {
    let nodes: Vec<NodeId> = (0..3).map(NodeId).collect();
    let (me, other) = (NodeId(0), NodeId(1));
    let mut members = Members::new(me, &nodes);
    let dead = Member { incarnation: 4, health: Health::Dead };
    let rumours = VecMap::from([(me, dead), (NodeId(2), dead)]);
    assert!(members.hear(other, &rumours, true));
    assert_eq!(members.rumours()[&me], Member { incarnation: 5, health: Health::Alive });
    assert!(!members.hear(other, &rumours, true), "it has objected already");
    assert_eq!((members.is_dead(NodeId(2)), members.others(false)), (true, vec![other]));
    let mut meek = Members::new(me, &nodes);
    assert!(!meek.hear(other, &rumours, false));
    assert_eq!(meek.rumours()[&me].incarnation, 0);
}

#[test]
fn whoever_is_silent_is_suspected_and_then_dead() {
    let mut members = Members::new(NodeId(0), &[NodeId(0), NodeId(1), NodeId(2)]);
    let mut lost = Vec::new();
    for _ in 0..40 {
        members.hear(NodeId(2), &VecMap::new(), true);
        lost.extend(members.pass());
    }
    assert_eq!(lost, [Health::Suspect, Health::Dead]);
    assert_eq!(members.others(false), [NodeId(2)]);
}
