//! Each planted defect breaks exactly the claims that forbid it.

use super::super::reading::tests::history;
use super::DeliveryClaim;
use checkers_core::client_error::MAY_HAVE_RECEIVED;
use checkers_core::history::History;
use checkers_core::verdict::{Judgement, Verdict};
use proptest::prelude::*;

type Check = fn(DeliveryClaim, &str, &History) -> Judgement;

/// One letter for each claim, the strongest first: valid, invalid or unknown.
fn verdicts(check: Check, text: &str) -> String {
    let history = history(text);
    let claims = DeliveryClaim::names().filter_map(DeliveryClaim::from_name);
    let letters =
        Vec::from_iter(claims.map(|claim| &check(claim, "", &history).verdict.word()[..1]));
    Vec::from_iter(letters.chunks(3).map(<[&str]>::concat)).join(" ")
}

/// Operations one after the other, as in `1 enqueue 7 ok 7`, separated by semicolons.
fn sequential(operations: &str) -> String {
    let events = operations.split("; ").map(|operation| {
        let [process, f, argument, outcome, result] = Vec::from_iter(operation.split(' '))[..]
        else {
            panic!("{operation} does not have five parts");
        };
        format!("{process} invoke {f} {argument}\n{process} {outcome} {f} {result}\n")
    });
    events.collect()
}

/// One producer enqueues 1 and 2, and another one 3. Then a consumer gets these responses.
fn queue(responses: &[&str]) -> String {
    let dequeues = responses.iter().zip(10..).map(|(response, process)| match *response {
        "info" => format!("; {process} dequeue null info null"),
        value => format!("; {process} dequeue null ok {value}"),
    });
    let enqueues = "1 enqueue 1 ok 1; 1 enqueue 2 ok 2; 2 enqueue 3 ok 3";
    verdicts(
        DeliveryClaim::check_queues,
        &sequential(&(enqueues.to_owned() + &String::from_iter(dequeues))),
    )
}

#[test]
fn a_queue_breaks_exactly_the_claims_that_forbid_its_defect() {
    for (responses, expected) in [
        (&["1", "2", "3", "null"][..], "vvv vvv vvv"),
        (&["1", "2", "1", "3", "null"], "iii vvv iii"),
        (&["1", "3", "null"], "iii iii vvv"),
        (&["3", "1", "2", "null"], "ivv ivv ivv"),
        (&["2", "1", "3", "null"], "iiv iiv iiv"),
        (&["1", "2", "3", "4"], "iii iii iii"),
        (&["1", "2"], "uuu uuu vvv"),
        (&["null"], "iii iii uuu"),
    ] {
        assert_eq!(queue(responses), expected, "{responses:?}");
    }
}

#[test]
fn an_indeterminate_dequeue_excuses_one_message() {
    assert_eq!(queue(&["info", "2", "3", "null"]), "vvv vvv vvv");
    let text = "1 enqueue 1 ok 1; 1 enqueue 2 ok 2; 2 dequeue null info null; 3 drain null ok [2]";
    let claim = DeliveryClaim::from_name("at-least-once").unwrap();
    let figures = claim.check_queues("", &history(&sequential(text))).figures;
    assert!(figures.contains(&(DeliveryClaim::EXCUSED.to_owned(), "1".to_owned())), "{figures:?}");
    assert_eq!(queue(&["info", "3", "null"]), "iii iii vvv");
    assert_eq!(queue(&["info", "2", "1", "3", "null"]), "iiv vvv iiv");
    assert_eq!(queue(&["info", "3", "2", "1", "null"]), "iiv ivv iiv");
}

#[test]
fn a_message_that_was_received_and_not_acknowledged_may_be_late_but_not_lost() {
    for (error, later, expected) in [
        (format!("timeout{MAY_HAVE_RECEIVED}"), "[2,1]", "valid"),
        (format!("timeout{MAY_HAVE_RECEIVED}"), "[2]", "invalid"),
        ("connection refused".to_owned(), "[2,1]", "invalid"),
    ] {
        // The error follows the value in the event's JSON.
        let history = history(&format!(
            "{}3 invoke dequeue null\n3 fail dequeue null,\"error\":\"{error}\"\n{}",
            sequential("1 enqueue 1 ok 1; 1 enqueue 2 ok 2"),
            sequential(&format!("2 drain null ok {later}"))
        ));
        let claim = DeliveryClaim::from_name("exactly-once+total-order").unwrap();
        assert_eq!(claim.check_queues("", &history).verdict.word(), expected, "{error} {later}");
    }
}

#[test]
fn a_drain_has_an_order_of_its_own() {
    let text = sequential("1 enqueue 1 ok 1; 1 enqueue 2 ok 2; 2 drain null ok [2,1]");
    assert_eq!(verdicts(DeliveryClaim::check_queues, &text), "iiv iiv iiv");
}

#[test]
fn a_log_breaks_exactly_the_claims_that_forbid_its_defect() {
    for (from, [first, second, third], entries, expected) in [
        (0, [0, 1, 2], "[[0,1],[1,2],[2,3]]", "vvv vvv vvv"),
        (0, [0, 1, 3], "[[0,1],[1,2],[2,1],[3,3]]", "iii vvv iii"),
        (0, [2, 1, 3], "[[0,1],[1,2],[2,1],[3,3]]", "iii vvv iii"),
        (0, [0, 1, 2], "[[0,1],[2,3]]", "iii iii vvv"),
        (0, [1, 2, 0], "[[0,3],[1,1],[2,2]]", "ivv ivv ivv"),
        (0, [1, 0, 2], "[[0,2],[1,1],[2,3]]", "iiv iiv iiv"),
        (1, [0, 1, 2], "[[1,2],[2,3]]", "uuu uuu vvv"),
        // The appends return wrong offsets, which are taken or beyond the end.
        (0, [0, 0, 0], "[[0,1],[1,2],[2,3]]", "iii iii iii"),
        (0, [0, 1, 9], "[[0,1],[1,2],[2,3]]", "iii iii iii"),
        // A copy of the entry may be in the part that was not read.
        (1, [1, 0, 3], "[[1,1],[2,2],[3,3]]", "vvv vvv vvv"),
    ] {
        let last = entries.trim_end_matches(']').rsplit('[').next().unwrap();
        let end = last.split(',').next().unwrap().parse::<u32>().unwrap() + 1;
        // A second poll of the same offsets is no duplicate.
        let text = sequential(&format!(
            "1 append 1 ok {first}; 1 append 2 ok {second}; 2 append 3 ok {third}; \
             3 poll {from} ok {entries}; 4 poll {from} ok {entries}; 4 poll {end} ok []"
        ));
        assert_eq!(verdicts(DeliveryClaim::check_logs, &text), expected, "{entries}");
    }
}

#[test]
fn an_entry_that_was_polled_has_to_stay_in_its_log() {
    for (later, expected) in [
        ("3 poll 0 ok []", "iii iii vvv"),
        ("1 append 3 ok 1; 3 poll 0 ok [[0,1],[1,3]]; 3 poll 2 ok []", "iii iii vvv"),
        // Only the last poll shows where a log ends, since an earlier one may be stale.
        ("3 poll 0 ok []; 2 poll 2 ok []", "vvv vvv vvv"),
        ("3 poll 0 ok [[1,2],[0,1]]", "uuu uuu uuu"),
    ] {
        let text = format!("1 append 1 ok 0; 1 append 2 ok 1; 2 poll 0 ok [[0,1],[1,2]]; {later}");
        assert_eq!(verdicts(DeliveryClaim::check_logs, &sequential(&text)), expected, "{later}");
    }
}

proptest! {
    /// Random intervals, against a comparison of all pairs.
    #[test]
    fn an_order_is_violated_if_and_only_if_a_pair_shows_it(
        turns in prop::collection::vec(0_usize..5, 0..50),
    ) {
        // Each value goes through four events: its enqueue begins and ends, and then its dequeue.
        let (mut lines, mut indices) = (Vec::new(), [const { Vec::<usize>::new() }; 5]);
        for value in turns.into_iter().chain((0..20).map(|it| it / 4)) {
            let line = match indices[value].len() {
                0 => format!("{value} invoke enqueue {value}"),
                1 => format!("{value} ok enqueue {value}"),
                2 => format!("1{value} invoke dequeue null"),
                3 => format!("1{value} ok dequeue {value}"),
                _ => continue,
            };
            indices[value].push(lines.len());
            lines.push(line);
        }
        let is_overtaken = |a: &Vec<usize>| indices.iter().any(|b| a[1] < b[0] && b[3] < a[2]);
        let claim = DeliveryClaim::from_name("exactly-once+total-order").unwrap();
        let verdict = claim.check_queues("", &history(&lines.join("\n"))).verdict;
        prop_assert_eq!(verdict == Verdict::Valid, !indices.iter().any(is_overtaken));
    }
}
