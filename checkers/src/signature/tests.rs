//! Histories that fail the same check for different reasons.

use super::{Anomaly, Signature, Violation, violations};
use crate::final_state::DataModel;
use checkers_core::budget::Budget;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::notes::{FaultNote, FaultStep, Note};
use checkers_core::verdict::OrderEvidence;
use checkers_linearizable::{Object, Semantics};
use test_support::test_history::Builder;

/// The worst signature of these steps on a register, after writes of 1 and 2 on the leader n1.
fn signature(steps: &str) -> Signature {
    let mut run = Builder::default();
    run.note(&Note::Leader { node: "n1".to_owned(), term: 1 });
    for step in ["write 1", "write 2"].into_iter().chain(steps.split("; ")) {
        match step.split_once(' ').unwrap() {
            ("write", value) => run.ok("n1", "write", 0, value, value),
            ("attempt", value) => run.time_out("n1", "write", 0, value),
            ("reject", value) => run.fail("n1", "write", 0, value),
            ("elect", node) => run.note(&Note::Leader { node: node.to_owned(), term: 2 }),
            (kind @ ("crash" | "pause"), node) => {
                for step in [FaultStep::Asked, FaultStep::Installed] {
                    let seen =
                        serde_json::json!({ "fault_action": { "kind": kind, "nodes": [node] } });
                    let (fault, text) = Default::default();
                    run.note(&Note::Fault(FaultNote { id: 1, fault, step, text, seen }));
                }
            }
            (node, value) => run.ok(node, "read", 0, "null", value),
        }
    }
    let judgement = checkers_linearizable::check(
        "",
        &run.history,
        Object::CasRegister,
        &Semantics::default(),
        &Budget::default(),
    );
    let all = violations(&judgement, &run.history, Some(DataModel::Register), true);
    all.into_iter().map(|it| it.signature).min_by_key(Signature::severity).unwrap()
}

#[test]
fn a_stale_read_does_not_hide_a_worse_read_of_the_same_run() {
    assert_eq!(signature("n1 1").anomaly, Anomaly::Stale);
    assert_eq!(signature("n1 1; n1 7").anomaly, Anomaly::NeverWritten);
    assert_eq!(signature("n1 1; reject 7; n1 7").anomaly, Anomaly::FailedWriteApplied);
}

#[test]
fn stale_reads_differ_by_the_role_of_their_node() {
    assert!(signature("n2 1").covers(&signature("n3 1; n1 2")));
    assert!(!signature("n2 1").covers(&signature("n1 1")));
}

#[test]
fn a_missed_write_that_is_never_seen_again_is_neither_a_loss_nor_only_a_stale_read() {
    let (lost, stale) = (Signature::new(Anomaly::Lost, None), signature("n1 1; n1 2"));
    assert!(!stale.may_be_lost && !lost.covers(&stale));
    for steps in ["n1 1; write 3", "n1 1; write 2; n1 2", "write 3; n1 2; n1 1"] {
        let ambiguous = signature(steps);
        assert!(ambiguous.may_be_lost && !ambiguous.covers(&lost), "{steps}");
        assert!(!lost.covers(&ambiguous) && !stale.covers(&ambiguous), "{steps}");
    }
}

#[test]
fn an_unacknowledged_write_that_a_crash_undoes_has_its_own_title() {
    assert!(signature("attempt 3; n1 3; crash n1; n1 2").describe().contains("a crash undid"));
    for steps in ["attempt 3; n1 3; n1 2", "write 3; n1 3; crash n1; n1 2"] {
        assert!(!signature(steps).was_undone, "{steps}");
    }
}

#[test]
fn a_deposed_leader_is_a_follower_once_it_has_crashed() {
    let role = |steps| signature(&format!("{steps}; n1 1")).role.unwrap();
    let roles = ["pause n1; elect n2", "crash n1; elect n2", "crash n1"].map(role);
    assert_eq!(roles, ["leader", "follower", "leader"]);
}

#[test]
fn damage_explains_no_stale_read_of_another_key() {
    let mut run = Builder::default();
    for key in [0, 0, 1] {
        run.ok("n1", "read", key, "null", "1");
    }
    let violation = |anomaly, invoked| {
        let evidence =
            OrderEvidence::of(None, evidence_at(&run.history, vec![invoked]), String::new());
        Violation::new("", Signature::new(anomaly, None), evidence)
    };
    let is_explained = |invoked| {
        violation(Anomaly::Lost, 0).explains(&violation(Anomaly::Stale, invoked), &run.history)
    };
    assert_eq!([2, 4].map(is_explained), [true, false]);
}
