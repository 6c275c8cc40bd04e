//! Each guarantee against a listing that keeps it, and one that breaks it.

use super::effects::{self, Submissions};
use super::listing::Guarantee::{self, AtLeastOnce, AtMostOnce, InOrder};
use super::listing::Listing;
use super::*;
use crate::budget::Budget;
use proptest::prelude::*;

/// 1 and 2 are acknowledged in that order, 3 is indeterminate, and 4 is rejected.
fn verdict(expect: &[Guarantee], output: &str, stalled_ms: Option<u64>) -> &'static str {
    let mut history = History::new();
    for (number, outcome) in
        (1..).zip([EventType::Ok, EventType::Ok, EventType::Info, EventType::Fail])
    {
        for kind in [EventType::Invoke, outcome] {
            let (value, f) =
                (history.compact(&Datum::Int(number.into())), history.symbols.intern("submit"));
            history.push(Event {
                time_ns: 0,
                value,
                process: Process::client(number),
                f,
                key: None,
                node: None,
                error: None,
                kind,
            });
        }
    }
    let mut listing = Listing { expect: expect.to_vec(), stalled_ms, ..Listing::default() };
    for output in output.split(';') {
        listing.add_output(output, |value| Submissions::of(&history).contains(value));
    }
    let event = listing.to_event(0, &mut history.symbols);
    history.push(event);
    effects::check("", &history, &Budget::default()).verdict.word()
}

#[test]
fn each_guarantee_allows_only_its_own_anomaly() {
    let guarantees: [&[Guarantee]; 5] =
        [&[], &[AtLeastOnce], &[AtMostOnce], &[InOrder], &[AtLeastOnce, InOrder]];
    for (output, initials) in [
        ("[1,2]", "vvvvv"),
        ("[1,2,3,77,77]", "vvvvv"),
        ("[2,1]", "vvvii"),
        ("[1,2,1]", "iviiv"),
        ("[1,2,3,3]", "iviiv"),
        ("[1]", "iivii"),
        ("[1,2,4]", "iiiii"),
        ("", "iiuii"),
    ] {
        assert_eq!(
            guarantees.map(|it| &verdict(it, output, Some(1))[..1]).concat(),
            initials,
            "{output}"
        );
    }
}

#[test]
fn a_doubtful_listing_is_no_loss_and_no_pass() {
    for output in ["1\nERROR: connection lost", "LOADING", "77\n78", "1|2\n2|1", "1\n2\n2,x"] {
        assert_eq!(verdict(&[], output, Some(1)), "unknown", "{output}");
    }
    assert_eq!(verdict(&[], "1", None), "unknown");
    assert_eq!(verdict(&[], "1\n1", None), "invalid");
}

#[test]
fn listings_are_read_as_tools_print_them() {
    for output in ["\u{feff}1\r\n2\r\n", " key\n-----\n  1\n  2\n", "[\n \"1\",\n \"2\"\n]"] {
        assert_eq!(verdict(&[], output, None), "valid", "{output}");
    }
}

#[test]
fn nodes_that_may_share_a_database_prove_no_duplicate() {
    for (outputs, word) in [
        ("[1];[2]", "valid"),
        ("[1,2];[1,2,3]", "unknown"),
        ("[1,2];[2,3]", "invalid"),
        ("[1,1];[1,1]", "invalid"),
    ] {
        assert_eq!(verdict(&[], outputs, Some(1)), word, "{outputs}");
    }
}

proptest! {
    #[test]
    fn no_output_passes_without_every_value(output in "[13\\[\\],\" \né-]{0,40}") {
        prop_assert_ne!(verdict(&[], &output, Some(1)), "valid");
    }
}
