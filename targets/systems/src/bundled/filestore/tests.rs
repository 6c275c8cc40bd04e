//! The rules of the protocol, message by message. Whole clusters are tried by hunts.

use super::{Bug, Chunk, Config, FileName, FileStore, Message, Record, Timer};
use crate::parts::by_hand::{ask, hear, replies, sent, step};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::set::SetRequest;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Effect, Input, Protocol};

/// One of three nodes. A chunk is on two of them.
fn node(me: u8, bug: Option<Bug>, records: Vec<Record>) -> FileStore {
    let config = Config { nodes: 3, copies: 2, patience_ms: 100, checkpoint_every: 100, bug };
    let mut node = FileStore::recover(NodeId(me), config, records);
    step(&mut node, 0, Input::Start);
    node
}

/// Two copies, the first of which is on node 1.
fn chunk(version: u64) -> Chunk {
    Chunk { version, copies: vec![NodeId(1), NodeId(2)] }
}

fn append(record: i64) -> Message {
    Message::Append { call: 7, id: 1, version: 2, record }
}

/// A node that comes first, and has brought the other copy to the same.
fn first_copy(bug: Option<Bug>) -> FileStore {
    let mut first = node(1, bug, vec![Record::Copy(1, 1, vec![5])]);
    let copies = sent(&hear(&mut first, 0, Message::Lead { id: 1, chunk: chunk(2) }));
    assert_eq!(copies, [(2, Message::Copy { id: 1, version: 2, records: vec![5] })]);
    let ready = sent(&hear(&mut first, 2, Message::Copied { id: 1, version: 2 }));
    assert_eq!(ready, [(0, Message::Ready { id: 1, version: 2 })]);
    first
}

#[test]
fn a_record_is_acknowledged_when_every_copy_has_it() {
    let mut first = first_copy(None);
    let store = Message::Store { id: 1, version: 2, place: 1, record: 6 };
    assert_eq!(sent(&hear(&mut first, 0, append(6))), [(2, store)]);
    let stored = Message::Stored { id: 1, version: 2, place: 2 };
    let done = [(0, Message::Appended { call: 7, done: true })];
    assert_eq!(sent(&hear(&mut first, 2, stored)), done);
}

#[test]
fn a_copy_that_is_silent_is_reported_and_not_forgiven() {
    let late = |bug| {
        let mut first = first_copy(bug);
        hear(&mut first, 0, append(6));
        sent(&step(&mut first, 200, Input::Timer(Timer::Tick)))
    };
    let done = (0, Message::Appended { call: 7, done: true });
    let silent = (0, Message::Silent { id: 1, version: 2 });
    assert!(late(None).contains(&silent) && !late(None).contains(&done));
    assert!(late(Some(Bug::AcksWithoutReplica)).contains(&done));
}

#[test]
fn nothing_of_a_former_version_is_stored() {
    let mut copy = node(2, None, vec![Record::Copy(1, 2, vec![5])]);
    let store = |place| Message::Store { id: 1, version: 2, place, record: 6 };
    let stored = |place| [(1, Message::Stored { id: 1, version: 2, place })];
    assert_eq!(sent(&hear(&mut copy, 1, store(1))), stored(2));
    assert_eq!(sent(&hear(&mut copy, 1, store(1))), stored(2), "it comes twice");
    assert_eq!(sent(&hear(&mut copy, 1, store(4))), [], "something is missing before it");
    let holding = Message::Holding { id: 1, next: 3, version: Some(2) };
    assert_eq!(sent(&hear(&mut copy, 0, Message::Fence { id: 1, next: 3 })), [(0, holding)]);
    assert_eq!(sent(&hear(&mut copy, 1, store(2))), []);
}

#[test]
fn only_a_copy_of_the_version_that_counts_comes_first() {
    let chosen = |bug| {
        let name = Record::Name(FileName::Log(4), 1);
        let mut master = node(0, bug, vec![Record::Chunk(1, chunk(2)), name]);
        hear(&mut master, 1, Message::Silent { id: 1, version: 2 });
        let holding = |version| Message::Holding { id: 1, next: 3, version };
        // Node 1 was away and has missed a version; node 0 never had the chunk.
        hear(&mut master, 1, holding(Some(1)));
        let effects = hear(&mut master, 2, holding(Some(2)));
        sent(&effects)
            .into_iter()
            .find_map(|(node, message)| matches!(message, Message::Lead { .. }).then_some(node))
    };
    assert_eq!(chosen(None), Some(2));
    assert_eq!(chosen(Some(Bug::StaleCopyCounts)), Some(2), "of two, the second has its turn");
}

#[test]
fn a_version_is_never_begun_twice() {
    let name = Record::Name(FileName::Log(4), 1);
    // The master had begun version 3, and died before it wrote down what became of that.
    let records = vec![Record::Chunk(1, chunk(2)), name, Record::Begun(1, 3)];
    let fences = sent(&hear(&mut node(0, None, records), 1, Message::Silent { id: 1, version: 2 }));
    assert!(fences.contains(&(2, Message::Fence { id: 1, next: 4 })), "{fences:?}");
}

#[test]
fn a_name_changes_at_once_and_a_chunk_gets_it_once() {
    let look = |bug, again: bool| {
        let name = FileName::Whole(4);
        let old = [Record::Chunk(1, chunk(1)), Record::Name(name, 1)];
        let new = [2, 3].map(|id| Record::Chunk(id, Chunk { version: 0, copies: Vec::new() }));
        let mut master = node(0, bug, [&old[..], &new[..]].concat());
        let rename = |id| {
            let (call, copies, expected) = (id, vec![NodeId(1)], None);
            Message::Rename { call, to: name, id, copies, expected }
        };
        hear(&mut master, 1, rename(2));
        if again {
            hear(&mut master, 1, rename(3));
            hear(&mut master, 1, rename(2));
        }
        let locate = Message::Locate { call: 9, file: name, make: false };
        sent(&hear(&mut master, 1, locate)).into_iter().find_map(|(_, message)| match message {
            Message::Located { file, .. } => Some(file.map(|(id, _)| id)),
            _ => None,
        })
    };
    assert_eq!(look(None, false), Some(Some(2)));
    assert_eq!(look(None, true), Some(Some(3)), "the second rename of chunk 2 comes late");
    assert_eq!(look(Some(Bug::DeletesBeforeRename), false), Some(None));
}

#[test]
fn a_repeated_rename_takes_effect_wherever_a_crash_tore_its_records() {
    let name = FileName::Whole(4);
    let new = Record::Chunk(2, Chunk { version: 0, copies: Vec::new() });
    let before = vec![Record::Chunk(1, chunk(1)), Record::Name(name, 1), new];
    let copies = chunk(1).copies;
    let rename = Message::Rename { call: 8, to: name, id: 2, copies, expected: Some(1) };
    let effects = hear(&mut node(0, None, before.clone()), 1, rename.clone());
    let Some(Effect::Persist { records, .. }) = effects.first() else { panic!("{effects:?}") };
    for kept in 0..=records.len() {
        let mut master = node(0, None, [&before[..], &records[..kept]].concat());
        let answers = sent(&hear(&mut master, 1, rename.clone()));
        assert!(answers.contains(&(1, Message::Renamed { call: 8, done: true })), "{kept}");
        let locate = Message::Locate { call: 9, file: name, make: false };
        let located = Message::Located { call: 9, file: Some((2, chunk(1))) };
        assert_eq!(sent(&hear(&mut master, 1, locate)), [(1, located)], "{kept}");
    }
}

#[test]
fn a_compare_and_set_is_refused_if_the_name_leads_elsewhere_meanwhile() {
    let done = |bug| {
        let new = Record::Chunk(3, Chunk { version: 0, copies: Vec::new() });
        let name = FileName::Whole(4);
        let records = vec![Record::Chunk(2, chunk(1)), Record::Name(name, 2), new];
        let mut master = node(0, bug, records);
        let (copies, expected) = (vec![NodeId(1)], Some(1));
        let rename = Message::Rename { call: 8, to: name, id: 3, copies, expected };
        sent(&hear(&mut master, 1, rename)).contains(&(1, Message::Renamed { call: 8, done: true }))
    };
    assert!(!done(None) && done(Some(Bug::RenamesBlindly)));
}

#[test]
fn a_compare_and_set_ignores_a_late_answer_about_a_replaced_chunk() {
    let mut gateway = node(2, None, Vec::new());
    let locating_call = |messages: Vec<(u8, Message)>| {
        let call = messages.into_iter().find_map(|(_, message)| match message {
            Message::Locate { call, .. } => Some(call),
            _ => None,
        });
        call.unwrap()
    };
    let located = |call, id| Message::Located {
        call,
        file: Some((id, Chunk { version: 1, copies: vec![NodeId(1)] })),
    };
    let request = Request::Kv(KvRequest::Cas { key: 4, from: 5, to: 6 });
    let first = locating_call(sent(&ask(&mut gateway, 3, request)));
    hear(&mut gateway, 0, located(first, 1));
    // The only copy is silent, so the gateway locates the file again.
    step(&mut gateway, 200, Input::Timer(Timer::Tick));
    let second = locating_call(sent(&step(&mut gateway, 300, Input::Timer(Timer::Tick))));
    hear(&mut gateway, 0, located(second, 2));
    let got = |call, value| Message::Got { call, records: Some(vec![value]) };
    assert_eq!(sent(&hear(&mut gateway, 1, got(first, 5))), []);
    let answer = replies(&hear(&mut gateway, 1, got(second, 7)));
    assert_eq!(answer, [(3, Reply::Refused("mismatch".into()))]);
}

#[test]
fn a_gateway_finds_the_file_and_answers_its_client() {
    let mut gateway = node(1, None, vec![Record::Copy(1, 1, vec![5])]);
    let request = Request::Kv(KvRequest::Read { key: 4 });
    let asked = sent(&ask(&mut gateway, 3, request));
    let [(0, Message::Locate { call, file: FileName::Whole(4), make: false })] = asked[..] else {
        panic!("{asked:?}");
    };
    let here = Chunk { version: 1, copies: vec![NodeId(1)] };
    let located = Message::Located { call, file: Some((1, here)) };
    let answer = replies(&hear(&mut gateway, 0, located));
    assert_eq!(answer, [(3, Reply::Value(Some(5).into()))]);
    let request = Request::Set(SetRequest::Read { key: 4 });
    assert!(matches!(sent(&ask(&mut gateway, 4, request))[..], [(0, Message::Locate { .. })]));
}
