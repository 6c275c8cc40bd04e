//! A cell by itself: what clients are answered at which time of the log.

use super::{Bug, Cell, Rules};
use crate::machine::StateMachine;
use checkers_core::history::{Datum, Op, Outcome};
use targets_core::interfaces::{Answer, Interface};

/// A lease of a second, and so a lock delay of half a second.
fn cell(bug: Option<Bug>) -> Cell {
    Cell::new(&Rules { lease_ms: 1000, bug })
}

/// What a client is answered at a time in milliseconds, as it stands in the history.
fn ask(cell: &mut Cell, at_ms: u64, f: &'static str, value: &str) -> String {
    let op = Op { f, key: Some(3), value: Datum::from_json_text(value) };
    let request = Interface::Lock.request(&op).expect("the interface has it");
    match request.answer(&op, cell.apply(at_ms * 1_000_000, &request)) {
        Answer::Settled(Outcome::Ok(value)) => value.to_json().to_string(),
        Answer::Settled(Outcome::Fail(why)) => why.into_owned(),
        other => format!("{other:?}"),
    }
}

fn plays(bug: Option<Bug>, script: &[(u64, &'static str, &str, &str)]) {
    let cell = &mut cell(bug);
    for (at_ms, f, value, answer) in script {
        assert_eq!(ask(cell, *at_ms, f, value), *answer, "{f} {value} at {at_ms} ms");
    }
}

#[test]
fn a_lock_is_taken_until_its_session_and_the_lock_delay_are_over() {
    plays(
        None,
        &[
            (0, "acquire", "17", "[1,1000]"),
            (100, "acquire", "18", "held"),
            (900, "renew", "1", "1"),
            (2399, "acquire", "19", "held"),
            (2400, "acquire", "19", "[2,1000]"),
            (2500, "renew", "1", "not held"),
            (2500, "release", "1", "not held"),
            (2600, "release", "2", "2"),
            (2600, "acquire", "20", "[3,1000]"),
        ],
    );
    plays(
        Some(Bug::NoLockDelay),
        &[(0, "acquire", "17", "[1,1000]"), (1000, "acquire", "18", "[2,1000]")],
    );
}

#[test]
fn whoever_comes_back_has_its_lock_for_a_whole_lease_again() {
    let comes_back = [(0, "acquire", "17", "[1,1000]"), (1400, "acquire", "17", "[1,1000]")];
    let later = |answer| [(1600, "acquire", "18", answer)];
    plays(None, &[&comes_back[..], &later("held")].concat());
    plays(Some(Bug::OwnGhost), &[&comes_back[..], &later("[2,1000]")].concat());
}

#[test]
fn whoever_waited_for_a_lock_has_it_for_a_whole_lease() {
    let waits = [
        (0, "acquire", "17", "[1,1000]"),
        (100, "acquire", "18", "held"),
        (1200, "release", "1", "1"),
        (1300, "acquire", "18", "[2,1000]"),
    ];
    let later = |answer| [(1700, "acquire", "19", answer)];
    plays(None, &[&waits[..], &later("held")].concat());
    plays(Some(Bug::GrantedAfterExpiry), &[&waits[..], &later("[3,1000]")].concat());
}

#[test]
fn the_guarded_store_takes_only_the_newest_sequencer() {
    let script = |old| {
        [
            (0, "acquire", "17", "[1,1000]"),
            (0, "write", "[1,5]", "[1,5]"),
            (1500, "acquire", "18", "[2,1000]"),
            (1600, "write", "[1,6]", old),
            (1700, "write", "[2,7]", "[2,7]"),
            (1700, "read", "null", "7"),
        ]
    };
    plays(None, &script("old sequencer"));
    plays(Some(Bug::SequencerIgnored), &script("[1,6]"));
}

#[test]
fn a_holder_whose_lock_is_gone_hears_that_when_it_renews() {
    let renews = |answer| {
        [
            (0, "acquire", "17", "[1,1000]"),
            (1500, "acquire", "18", "[2,1000]"),
            (1600, "renew", "1", answer),
        ]
    };
    plays(None, &renews("not held"));
    plays(Some(Bug::HolderNotTold), &renews("1"));
}

#[test]
fn a_late_release_frees_the_lock_all_the_same() {
    let late = |released, later| {
        [
            (0, "acquire", "17", "[1,1000]"),
            (1200, "release", "1", released),
            (90_000, "acquire", "18", later),
        ]
    };
    plays(None, &late("1", "[2,1000]"));
    plays(Some(Bug::HalfReleased), &late("session expired", "held"));
}
