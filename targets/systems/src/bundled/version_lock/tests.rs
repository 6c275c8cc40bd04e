//! Versions by themselves: what clients are answered.

use super::Versions;
use crate::machine::StateMachine;
use checkers_core::history::{Datum, Op, Outcome};
use targets_core::interfaces::{Answer, Interface, Reply, Request};

fn asked(f: &'static str, value: &str) -> (Op, Request) {
    let op = Op { f, key: Some(3), value: Datum::from_json_text(value) };
    let request = Interface::Lock.request(&op).expect("the interface has it");
    (op, request)
}

fn ask(versions: &mut Versions, f: &'static str, value: &str) -> String {
    let (op, request) = asked(f, value);
    match request.answer(&op, versions.apply(0, &request)) {
        Answer::Settled(Outcome::Ok(value)) => value.to_json().to_string(),
        Answer::Settled(Outcome::Fail(why)) => why.into_owned(),
        other => format!("{other:?}"),
    }
}

#[test]
fn of_two_who_know_a_version_one_may_write() {
    let versions = &mut Versions::default();
    let script = [
        ("acquire", "1", "[0,0]"),
        ("acquire", "2", "[0,0]"),
        ("write", "[0,5]", "[0,5]"),
        ("write", "[0,6]", "changed"),
        ("renew", "0", "changed"),
        ("read", "null", "5"),
        ("acquire", "3", "[1,0]"),
        ("write", "[1,7]", "[1,7]"),
        ("release", "1", "1"),
        ("read", "null", "7"),
    ];
    for (f, value, answer) in script {
        assert_eq!(ask(versions, f, value), answer, "{f} {value}");
    }
}

#[test]
fn a_version_that_is_compared_too_early_lets_both_write() {
    let versions = &mut Versions::default();
    let early = ["[0,5]", "[0,6]"].map(|value| versions.decide_early(asked("write", value).1));
    for request in early {
        let request = request.expect("the version is the newest so far");
        assert_eq!(versions.apply(0, &request), Reply::Done);
    }
    assert!(versions.decide_early(asked("write", "[0,7]").1).is_err());
}
