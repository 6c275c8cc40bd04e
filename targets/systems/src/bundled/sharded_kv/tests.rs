//! The rules of a group's state machine. Whole clusters are tried by hunts.

use super::{Bug, Command, Outcome, SLOTS, Shard, ShardConfig, Slot, TxnId};
use crate::bundled::raft::{RaftConfig, Replicated};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::txn::Micro;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;

/// A group that has all slots, or none.
fn group(group: u8, owner: u8, bug: Option<Bug>) -> Shard {
    let slots = vec![Slot { group: owner, moves: 0 }; SLOTS];
    Shard::new(&ShardConfig { log: RaftConfig::of(vec![NodeId(0)]), group, slots, bug })
}

fn write(shard: &mut Shard, key: i64, value: i64) -> Outcome {
    shard.apply(0, &Command::Run(Request::Kv(KvRequest::Write { key, value })))
}

fn read(shard: &Shard, key: i64) -> Outcome {
    shard.look(&Request::Kv(KvRequest::Read { key }))
}

fn value(value: Option<i64>) -> Outcome {
    Outcome::Reply(Reply::Value(value.into()))
}

const DONE: Outcome = Outcome::Reply(Reply::Done);

fn give(to: u8) -> Command {
    Command::Give { slots: vec![3], to, copied: None }
}

fn txn(number: u64) -> TxnId {
    TxnId { node: NodeId(0), number }
}

#[test]
fn a_slot_is_served_by_one_group_at_a_time() {
    let (mut first, mut second) = (group(0, 0, None), group(1, 0, None));
    assert_eq!(write(&mut first, 3, 7), DONE);
    assert_eq!(first.apply(0, &give(1)), DONE);
    let news = Slot { group: 1, moves: 1 };
    assert_eq!(
        (read(&first, 3), write(&mut first, 3, 8)),
        (Outcome::Moved(3, news), Outcome::Moved(3, news))
    );
    let leaving = first.leaving()[0].clone();
    let take = Command::Take { slots: leaving.slots.clone(), data: leaving.data };
    assert_eq!(second.apply(0, &take), DONE);
    assert_eq!(read(&second, 3), value(Some(7)));
    write(&mut second, 3, 8);
    second.apply(0, &take);
    assert_eq!(read(&second, 3), value(Some(8)), "the same message comes late");
    first.apply(0, &Command::Given { slots: leaving.slots, back: false });
    assert_eq!(first.leaving(), []);
}

#[test]
fn a_read_of_a_key_that_has_gone_is_sent_on() {
    let mut buggy = group(0, 0, Some(Bug::AnswersAfterSplit));
    write(&mut buggy, 3, 7);
    buggy.apply(0, &give(1));
    assert_eq!(read(&buggy, 3), value(None));
}

#[test]
fn a_slot_that_came_back_is_not_removed_by_late_news_of_its_first_move() {
    let mut first = group(0, 0, None);
    write(&mut first, 3, 7);
    first.apply(0, &give(1));
    let back = group(1, 0, None).copy(&[3]);
    first.apply(0, &Command::Take { slots: vec![(3, 2)], data: back });
    write(&mut first, 3, 9);
    first.apply(0, &Command::Given { slots: vec![(3, 1)], back: false });
    assert_eq!(read(&first, 3), value(Some(9)));
}

#[test]
fn what_a_transaction_has_locked_waits_for_its_end() {
    for commit in [true, false] {
        let mut shard = group(0, 0, None);
        write(&mut shard, 3, 7);
        let steps = vec![Micro::Read(3), Micro::Write(3, 8)];
        let prepare = Command::Prepare { txn: txn(1), anchor: 0, steps };
        let found = [Micro::Read(3).done(Value::Int(7)), Micro::Write(3, 8).done(Value::Nil)];
        let found = Outcome::Reply(Reply::Value(Value::List(found.to_vec())));
        assert_eq!(shard.apply(0, &prepare), found);
        let locked = Outcome::Reply(Reply::Refused("locked".into()));
        assert_eq!((read(&shard, 3), write(&mut shard, 3, 9)), (locked.clone(), locked));
        assert_ne!(shard.apply(0, &give(1)), DONE, "its slot has to stay");
        shard.apply(0, &Command::Finish { txn: txn(1), commit });
        assert_eq!(read(&shard, 3), value(Some(if commit { 8 } else { 7 })));
        assert!(matches!(shard.apply(0, &prepare), Outcome::Reply(Reply::Refused(_))), "late");
    }
}

#[test]
fn the_anchor_keeps_to_its_first_word() {
    let mut anchor = group(0, 0, None);
    let decide = |commit| Command::Decide { txn: txn(1), commit };
    assert_eq!(anchor.apply(0, &decide(false)), Outcome::Decided(false));
    assert_eq!(anchor.apply(0, &decide(true)), Outcome::Decided(false));
}
