//! The rules of the protocol, message by message.

use super::{
    Accepted, Ballot, Body, Bug, Command, Config, Lives, Message, MultiPaxos, Reads, Record, Slot,
    Stamp, Timer,
};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};

const ME: NodeId = NodeId(0);
const MS: u64 = 1_000_000;

fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

fn write(value: i64) -> Command {
    Command::Do(Request::Kv(KvRequest::Write { key: 1, value }))
}

fn accepted(slot: Slot, round: u64, value: i64) -> (Slot, Accepted) {
    (slot, Accepted { ballot: ballot(round, 1), command: write(value) })
}

fn step(node: &mut MultiPaxos, now_ms: u64, input: Input<MultiPaxos>) -> Vec<Effect<MultiPaxos>> {
    let mut effects = Vec::new();
    node.step(Context { now_ns: now_ms * MS, entropy: 7 }, input, &mut effects);
    effects
}

fn hear(
    node: &mut MultiPaxos,
    now_ms: u64,
    (from, ballot): (u8, Ballot),
    body: Body,
) -> Vec<Effect<MultiPaxos>> {
    let message = Message { ballot, lives: Lives::default(), body };
    step(node, now_ms, Input::Message { from: NodeId(from), message })
}

/// One of three nodes, which has been there before.
fn node(bug: Option<Bug>, reads: Reads, records: &[Record]) -> MultiPaxos {
    let config = Config { bug, reads, ..Config::of((0..3).map(NodeId).collect()) };
    let records = [&[Record::Promised(ballot(2, 1))], records].concat();
    let mut node = MultiPaxos::recover(ME, config, records);
    step(&mut node, 0, Input::Start);
    node
}

/// The node asks for promises at second 10, in round 3.
fn candidate(bug: Option<Bug>, reads: Reads, records: &[Record]) -> MultiPaxos {
    let mut node = node(bug, reads, records);
    step(&mut node, 10_000, Input::Timer(Timer::Election));
    let asked_ns = 10_000 * MS;
    hear(&mut node, 10_001, (1, ballot(2, 1)), Body::PollReply { asked_ns });
    assert_eq!(node.promised(), ballot(3, 0));
    node
}

/// The commands that were sent to be accepted, slot by slot.
fn proposed(effects: &[Effect<MultiPaxos>], to: u8) -> Vec<(Slot, Command)> {
    let mut proposed = Vec::new();
    for effect in effects {
        if let Effect::Send { to: receiver, message } = effect
            && let Body::Accept { first, commands, .. } = &message.body
            && *receiver == NodeId(to)
        {
            proposed.extend((*first..).zip(commands.iter().cloned()));
        }
    }
    proposed
}

fn promise(accepted: Vec<(Slot, Accepted)>, lease_left_ms: u64) -> Body {
    Body::Promise { accepted, lease_left_ns: lease_left_ms * MS }
}

#[test]
fn of_several_commands_for_a_slot_that_of_the_highest_ballot_is_proposed_and_gaps_are_filled() {
    let own = [accepted(1, 1, 10), accepted(2, 2, 21)];
    let records = own.map(|(slot, accepted)| Record::Accepted(slot, accepted));
    let theirs = vec![accepted(1, 2, 11), accepted(2, 1, 20), accepted(4, 1, 40)];
    let mut node = candidate(None, Reads::Log, &records);
    let effects = hear(&mut node, 10_002, (2, ballot(3, 0)), promise(theirs, 0));
    assert!(node.is_leader());
    let expected = [(1, write(11)), (2, write(21)), (3, Command::Noop), (4, write(40))];
    assert_eq!(proposed(&effects, 1), expected);
    assert_eq!(proposed(&effects, 2), expected);
}

#[test]
fn what_a_candidate_has_accepted_itself_does_not_win_over_a_higher_ballot() {
    let first = |bug| {
        let own = accepted(1, 1, 10);
        let mut node = candidate(bug, Reads::Log, &[Record::Accepted(own.0, own.1)]);
        let theirs = vec![accepted(1, 2, 11)];
        proposed(&hear(&mut node, 10_002, (2, ballot(3, 0)), promise(theirs, 0)), 1).pop()
    };
    assert_eq!(first(None), Some((1, write(11))));
    assert_eq!(first(Some(Bug::OwnValueFirst)), Some((1, write(10))));
}

#[test]
fn logs_that_end_at_different_slots_are_merged_slot_by_slot() {
    let last = |bug| {
        let own = accepted(1, 2, 10);
        let mut node = candidate(bug, Reads::Log, &[Record::Accepted(own.0, own.1)]);
        let theirs = vec![accepted(1, 2, 10), accepted(2, 2, 20)];
        let effects = hear(&mut node, 10_002, (2, ballot(3, 0)), promise(theirs, 0));
        proposed(&effects, 1).pop()
    };
    assert_eq!(last(None), Some((2, write(20))));
    assert_eq!(last(Some(Bug::LogsMergedAskew)), Some((1, write(10))), "slot 2 is lost");
}

#[test]
fn a_promise_and_an_acceptance_leave_after_the_records_that_make_them_true() {
    let mut node = node(None, Reads::Log, &[]);
    let stamp = Stamp { sequence: 1, sent_ns: 0 };
    let accept = Body::Accept { stamp, first: 1, commands: vec![write(1)], chosen: 0 };
    for body in [Body::Prepare { chosen: 0 }, accept] {
        let round = node.promised().round + 1;
        let effects = hear(&mut node, 1, (1, ballot(round, 1)), body);
        let promised = Record::Promised(ballot(round, 1));
        let saved = effects.iter().position(|effect| {
            matches!(effect, Effect::Persist { records, durable: true }
                if records.contains(&promised))
        });
        let sent = effects.iter().position(|effect| matches!(effect, Effect::Send { .. }));
        assert!(saved.is_some() && saved < sent, "{effects:?}");
    }
}

#[test]
fn what_was_accepted_in_a_lower_ballot_is_not_taken_for_chosen() {
    let old = accepted(1, 2, 10);
    let chosen = |bug| {
        let mut node = node(bug, Reads::Log, &[Record::Accepted(old.0, old.1.clone())]);
        let stamp = Stamp { sequence: 1, sent_ns: 0 };
        let accept = Body::Accept { stamp, first: 2, commands: vec![write(2)], chosen: 2 };
        hear(&mut node, 1, (2, ballot(5, 2)), accept);
        node.chosen()
    };
    assert_eq!(chosen(None), 0, "the leader of round 5 may have chosen something else");
    assert_eq!(chosen(Some(Bug::ChosenByNumber)), 2);
}

#[test]
fn a_missed_slot_holds_up_those_behind_it() {
    let chosen = |bug| {
        let mut node = node(bug, Reads::Log, &[]);
        for (sequence, first, chosen) in [(1, 2, 0), (2, 3, 3)] {
            let stamp = Stamp { sequence, sent_ns: 0 };
            let accept = Body::Accept { stamp, first, commands: vec![write(2)], chosen };
            hear(&mut node, sequence, (1, ballot(2, 1)), accept);
        }
        node.chosen()
    };
    assert_eq!(chosen(None), 0);
    assert_eq!(chosen(Some(Bug::SkipsTheGap)), 3);
}

#[test]
fn nothing_is_proposed_before_the_latest_lease_that_the_majority_knows_of_has_run_out() {
    let theirs = vec![accepted(1, 2, 10)];
    let mut node = candidate(None, Reads::Lease, &[]);
    let effects = hear(&mut node, 10_002, (1, ballot(3, 0)), promise(theirs, 300));
    assert!(node.is_leader() && proposed(&effects, 1).is_empty());
    assert!(proposed(&step(&mut node, 10_301, Input::Timer(Timer::Heartbeat)), 1).is_empty());
    let effects = step(&mut node, 10_302, Input::Timer(Timer::Leases));
    assert_eq!(proposed(&effects, 1), [(1, write(10))]);
}

#[test]
fn every_sign_of_life_renews_what_an_acceptor_says_of_the_lease() {
    let left_ms = |bug| {
        let mut node = node(bug, Reads::Lease, &[]);
        for (sequence, now_ms) in [(1, 1000), (2, 1500)] {
            let stamp = Stamp { sequence, sent_ns: 0 };
            let accept = Body::Accept { stamp, first: 1, commands: Vec::new(), chosen: 0 };
            hear(&mut node, now_ms, (1, ballot(2, 1)), accept);
        }
        let effects = hear(&mut node, 1600, (2, ballot(3, 2)), Body::Prepare { chosen: 0 });
        effects.into_iter().find_map(|effect| match effect {
            Effect::Send {
                message: Message { body: Body::Promise { lease_left_ns, .. }, .. },
                ..
            } => Some(lease_left_ns / MS),
            _ => None,
        })
    };
    assert_eq!(left_ms(None), Some(650), "of three timeouts of 250 ms, 100 ms are over");
    assert_eq!(left_ms(Some(Bug::OldLeaseUnknown)), Some(150));
}

/// Whether a read of a key that was never written is answered at once.
fn reads_at_once(node: &mut MultiPaxos, now_ms: u64) -> bool {
    let request = Request::Kv(KvRequest::Read { key: 1 });
    let effects = step(node, now_ms, Input::Request { id: RequestId(1), request });
    let is_answer = |effect: &Effect<_>| {
        matches!(effect, Effect::Reply { response: Reply::Value(Value::Nil), .. })
    };
    effects.iter().any(is_answer)
}

/// The answer to a message that was sent at this time.
fn answer(sequence: u64, sent_ms: u64, up_to: Slot) -> Body {
    let stamp = Stamp { sequence, sent_ns: sent_ms * MS };
    Body::Accepted { stamp, first: 1, last: up_to, held: up_to }
}

#[test]
fn a_leader_reads_by_its_lease_until_a_majority_was_silent_for_too_long() {
    let mut node = candidate(None, Reads::Lease, &[]);
    hear(&mut node, 10_002, (1, ballot(3, 0)), promise(Vec::new(), 0));
    assert!(!reads_at_once(&mut node, 10_003), "nobody has granted anything yet");
    hear(&mut node, 10_010, (1, ballot(3, 0)), answer(1, 10_002, 1));
    assert_eq!(node.chosen(), 1, "the first read took a slot");
    assert!(reads_at_once(&mut node, 10_002 + 449), "60 % of three timeouts of 250 ms are 450 ms");
    assert!(!reads_at_once(&mut node, 10_002 + 450));
}

#[test]
fn a_new_leader_does_not_read_before_it_knows_what_earlier_leaders_chose() {
    let reads = |bug| {
        let mut node = candidate(bug, Reads::Lease, &[]);
        let theirs = vec![accepted(1, 2, 10)];
        hear(&mut node, 10_002, (1, ballot(3, 0)), promise(theirs, 0));
        hear(&mut node, 10_003, (1, ballot(3, 0)), answer(1, 10_002, 0));
        reads_at_once(&mut node, 10_004)
    };
    assert!(!reads(None), "the write in slot 1 may have been acknowledged");
    assert!(reads(Some(Bug::ReadsTooEarly)));
}

#[test]
fn a_node_without_records_promises_nothing_before_a_majority_has_told_it_what_it_may_have_done() {
    let config = Config::of((0..3).map(NodeId).collect());
    let mut node = MultiPaxos::recover(ME, config, Vec::new());
    let nonce = 7;
    let prepare = |round| Body::Prepare { chosen: round };
    let is_promise = |effect: &Effect<MultiPaxos>| {
        matches!(effect, Effect::Send { message, .. }
            if matches!(message.body, Body::Promise { .. }))
    };
    step(&mut node, 0, Input::Start);
    assert!(!hear(&mut node, 1, (1, ballot(9, 1)), prepare(0)).iter().any(is_promise));
    for from in [1, 2] {
        let reply = Body::HelloReply { nonce, member: true, untouched: false };
        hear(&mut node, 2, (from, ballot(4, 1)), reply);
    }
    let accepted = vec![accepted(3, 4, 30)];
    for from in [1, 2] {
        assert!(!hear(&mut node, 3, (1, ballot(9, 1)), prepare(0)).iter().any(is_promise));
        let welcome = Body::Welcome { nonce, chosen: 2, accepted: accepted.clone() };
        hear(&mut node, 4, (from, ballot(4, 1)), welcome);
    }
    assert_eq!(node.promised(), ballot(4, 1));
    assert_eq!(node.accepted(3), Some(&accepted[0].1));
    let early = hear(&mut node, 5, (1, ballot(9, 1)), prepare(0));
    assert!(!early.iter().any(is_promise), "it does not know yet what was chosen up to slot 2");
    let stamp = Stamp { sequence: 1, sent_ns: 0 };
    let commands = vec![write(1), write(2)];
    let accept = Body::Accept { stamp, first: 1, commands, chosen: 2 };
    hear(&mut node, 6, (1, ballot(9, 1)), accept);
    assert!(hear(&mut node, 7, (2, ballot(10, 2)), prepare(0)).iter().any(is_promise));
}

#[test]
fn a_wiped_node_with_a_planted_bug_promises_as_soon_as_it_is_asked() {
    let promises = |bug| {
        let config = Config { bug, ..Config::of((0..3).map(NodeId).collect()) };
        let mut node = MultiPaxos::recover(ME, config, Vec::new());
        step(&mut node, 0, Input::Start);
        let effects = hear(&mut node, 2, (2, ballot(3, 2)), Body::Prepare { chosen: 0 });
        !effects.is_empty()
    };
    assert!(!promises(None));
    assert!(promises(Some(Bug::EmptyDiskRejoins)) && promises(Some(Bug::SameNameAfterWipe)));
}

#[test]
fn what_a_node_accepted_before_it_lost_its_disk_does_not_count() {
    let mut node = candidate(None, Reads::Log, &[]);
    hear(&mut node, 10_002, (1, ballot(3, 0)), promise(Vec::new(), 0));
    let request = Request::Kv(KvRequest::Write { key: 1, value: 1 });
    step(&mut node, 10_003, Input::Request { id: RequestId(1), request });
    let mut lives = Lives::default();
    lives.begin_another(NodeId(1));
    let message = Message { ballot: ballot(3, 0), lives, body: Body::Return { nonce: 1 } };
    step(&mut node, 10_004, Input::Message { from: NodeId(1), message });
    let stamp = Stamp { sequence: 2, sent_ns: 10_003 * MS };
    let late = Body::Accepted { stamp, first: 1, last: 1, held: 1 };
    hear(&mut node, 10_005, (1, ballot(3, 0)), late.clone());
    assert_eq!(node.chosen(), 0, "it was sent in a former life");
    hear(&mut node, 10_006, (2, ballot(3, 0)), late);
    assert_eq!(node.chosen(), 1);
}
