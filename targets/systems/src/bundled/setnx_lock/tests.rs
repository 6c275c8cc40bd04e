//! A server and a client library by themselves; whole clusters are tried by hunts.

use super::Bug;
use super::calls::{Call, Standing};
use super::message::{Answer, Command, SetnxRecord};
use super::server::{Server, Setting};
use targets_core::interfaces::lock::LockRequest;
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

const LOCK: i64 = 3;

fn set(token: i64) -> Command {
    Command::Set { lock: LOCK, token, expires: true }
}

fn delete(token: i64) -> Command {
    Command::Delete { lock: LOCK, token }
}

fn extend(token: i64) -> Command {
    Command::Extend { lock: LOCK, token }
}

/// What a server answers whose keys live for 100 ns.
fn plays(bug: Option<Bug>, script: &[(u64, Command, Answer)]) -> Vec<SetnxRecord> {
    let mut server = Server::default();
    let mut records = Vec::new();
    for (now_ns, command, expected) in script {
        let setting = Setting { now_ns: *now_ns, expiry_ns: 100, bug };
        let (answer, record) = server.execute(setting, *command);
        assert_eq!(answer, *expected, "{command:?} at {now_ns} ns");
        records.extend(record);
    }
    records
}

#[test]
fn a_key_lives_until_it_expires_or_its_holder_deletes_it() {
    use Answer::{No, Yes};
    plays(
        None,
        &[
            (0, set(1), Yes),
            (50, set(2), No),
            (90, extend(1), Yes),
            (189, set(2), No),
            (190, set(2), Yes),
            (191, delete(1), No),
            (192, extend(1), No),
            (193, delete(2), Yes),
            (194, set(3), Yes),
        ],
    );
}

#[test]
fn without_a_comparison_the_late_one_deletes_what_is_anothers() {
    use Answer::Yes;
    let late = [(0, set(1), Yes), (100, set(2), Yes), (101, delete(1), Yes), (102, set(3), Yes)];
    plays(Some(Bug::ReleasesAnyones), &late);
}

#[test]
fn two_who_see_an_expired_key_both_take_it() {
    use Answer::{Expired, Yes};
    let take = |token| Command::Overwrite { lock: LOCK, token };
    let both = [
        (0, set(1), Yes),
        (100, set(2), Expired),
        (100, set(3), Expired),
        (101, take(2), Yes),
        (102, take(3), Yes),
    ];
    plays(Some(Bug::AllTakeTheExpired), &both);
}

#[test]
fn a_restarted_server_keeps_its_keys_for_their_whole_time() {
    let records = plays(None, &[(0, set(1), Answer::Yes)]);
    let mut server = Server::recover(&records);
    let at = |now_ns| Setting { now_ns, expiry_ns: 100, bug: None };
    server.start(at(5_000));
    assert_eq!(server.execute(at(5_099), set(2)).0, Answer::No);
    assert_eq!(server.execute(at(5_100), set(2)).0, Answer::Yes);
}

#[test]
fn a_majority_of_the_servers_decides_and_a_doubled_answer_counts_once() {
    let servers: Vec<NodeId> = (0..5).map(NodeId).collect();
    let acquire = LockRequest::Acquire { lock: LOCK, owner: 1 };
    let call = || Call::new((RequestId(1), acquire), 7, 0, servers.clone());
    let after = |answers: &[(u8, Answer)]| {
        let mut call = call();
        answers.iter().for_each(|(node, answer)| call.hear(NodeId(*node), *answer));
        call.standing()
    };
    let (yes, no) = (Answer::Yes, Answer::No);
    assert_eq!(after(&[(0, yes), (1, yes), (1, yes)]), Standing::Open);
    assert_eq!(after(&[(0, yes), (1, yes), (2, no), (3, yes)]), Standing::Done);
    assert_eq!(after(&[(0, yes), (1, no), (2, no), (3, no)]), Standing::Refused);
}
