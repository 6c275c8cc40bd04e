//! Views of systems whose answers are functions of the node and the time.

use super::agreement::{Answer, Expected, Knowledge, Progress, Reply, View};
use super::answers::{Exclusions, Variation};
use crate::history::{Datum, Op};
use serde_json::{Value, json};

const MS: u64 = 1_000_000;

/// The answer of a node to the second read, at a time in milliseconds.
type System = fn(usize, u64) -> Answer;

fn value(json: Value) -> Answer {
    Answer::Value(json)
}

/// Takes a view of two nodes within ten seconds. Its first read always has the same answer.
fn take(system: System, earlier: Option<&View>, known: &mut Knowledge) -> (Progress, View) {
    take_with(|_, _| value(json!(0)), system, earlier, known)
}

fn take_with(
    first: System,
    system: System,
    earlier: Option<&View>,
    known: &mut Knowledge,
) -> (Progress, View) {
    let reads = ["control", "read"].map(|f| Op { f, key: None, value: Datum::Nil });
    let (mut view, mut now_ns) = (View::new(reads.into(), vec![0, 1], 0, (0, 10_000 * MS)), 0);
    loop {
        let (reads, pause_ns) =
            match view.next(now_ns, Expected { replicas_agree: true, earlier }, known) {
                Progress::Read { reads, pause_ns } => (reads, pause_ns),
                end => return (end, view),
            };
        now_ns += pause_ns + MS;
        for (read, node) in reads.into_iter().flat_map(|read| [(read, 0), (read, 1)]) {
            let answer = [first, system][read](node, now_ns / MS);
            view.observe((read, node), Reply { index: 0, answer }, now_ns, known);
        }
    }
}

#[test]
fn only_a_lasting_difference_between_steady_answers_is_one() {
    let cases: [(&str, System); 13] = [
        ("Agreed", |_, _| value(json!([1]))),
        ("Agreed", |node, _| Answer::Error(format!("no such key on {node}"))),
        // A replica that lags, and one that is still catching up at the deadline.
        ("Agreed", |node, ms| value(json!(node == 0 || ms > 9000))),
        ("StillChanging", |node, ms| value(json!(if node == 0 { 100 } else { ms / 1000 }))),
        ("Different", |node, _| value(json!({ "a": node }))),
        (
            "Different",
            |node, _| if node == 0 { value(json!(1)) } else { Answer::Error("no".into()) },
        ),
        // A field that varies is left out, but hides no other.
        ("Agreed", |node, ms| value(json!({ "ttl": 2 * ms + node as u64 }))),
        ("Different", |node, ms| value(json!({ "ttl": ms, "a": node }))),
        ("Agreed", |node, ms| {
            value(if (ms / 300) % 2 == node as u64 { json!([1, 2]) } else { json!([2, 1]) })
        }),
        ("Different", |node, ms| value(json!([{ "a": ms }, { "a": node }]))),
        ("Agreed", |node, ms| value(json!([{ "a": ms }, { "a": 2 * ms + node as u64 }]))),
        ("StillChanging", |_, ms| value(json!(vec![0; ms as usize]))),
        ("TimedOut", |node, _| if node == 0 { value(json!(1)) } else { Answer::Timeout }),
    ];
    for (number, (expected, system)) in cases.into_iter().enumerate() {
        let end = format!("{:?}", take(system, None, &mut Knowledge::default()).0);
        assert!(end.starts_with(expected), "case {number}: {end}");
    }
}

#[test]
fn replicas_that_agree_may_still_differ_from_an_earlier_view() {
    let known = &mut Knowledge::default();
    let (_, earlier) = take(|_, _| value(json!(1)), None, known);
    let (recovered, _) = take(|_, ms| value(json!(u8::from(ms > 3000))), Some(&earlier), known);
    assert!(matches!(recovered, Progress::Agreed));
    let (lost, _) = take(|_, _| value(json!(0)), Some(&earlier), known);
    assert!(matches!(lost, Progress::Different { read: 1, sides: [(0, _), (0, _)] }));
}

#[test]
fn the_baseline_excuses_the_fields_of_nodes_but_not_their_data() {
    let known = &mut Knowledge::default();
    let system: System = |node, _| value(json!({ "node": node, "rows": [{ "id": node }] }));
    take(system, None, known).1.learn_from_baseline(known);
    assert_eq!(Vec::from_iter(&known.left_out), ["/node of read"]);
    assert!(matches!(take(system, None, known).0, Progress::Different { .. }));
    let are_equal = |one, other| {
        known.are_equal("other", &value(json!({ "node": one })), &value(json!({ "node": other })))
    };
    assert!(are_equal(0, 1) && !are_equal(7, 8), "the field may hold data in another operation");
}

#[test]
fn exclusions_apply_to_their_operation_only() {
    let mut exclusions = Exclusions::default();
    for field in ["at", "/rows/*/1"] {
        exclusions.add("list", Variation::Field(field.to_owned()));
    }
    exclusions.add("list", Variation::Order);
    let one = json!({ "rows": [["a", 1], ["b", 2]], "meta": { "at": 1, "count": 2 } });
    let other = json!({ "rows": [["b", 3], ["a", 4]], "meta": { "count": 2 } });
    assert_eq!(exclusions.apply("list", &one), exclusions.apply("list", &other));
    assert_eq!(exclusions.apply("get", &one), one);
    let wrong = json!({ "rows": [["b", 3], ["c", 4]], "meta": { "count": 2 } });
    assert_ne!(exclusions.apply("list", &one), exclusions.apply("list", &wrong));
}

#[test]
fn a_steady_difference_does_not_count_while_its_node_catches_up() {
    let replay: System =
        |node, ms| value(json!(vec![0; if node == 0 { 99 } else { ms as usize / 500 }]));
    let (end, _) = take_with(replay, |node, _| value(json!(node)), None, &mut Knowledge::default());
    assert!(matches!(end, Progress::StillChanging { read: 0, node: 1 }), "{end:?}");
}
