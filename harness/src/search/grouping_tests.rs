//! Tests of how failing cases are grouped, matched with known findings, and avoided.

use super::PENDING_MAX;
use crate::case::CaseDraft;
use crate::exit::Ending;
use crate::run::executor::outcome::CaseOutcome;
use crate::search::finding::Finding;
use crate::search::journal::{Journal, Subject};
use crate::search::known::{self, KnownStatus};
use crate::search::observation::Observation;
use crate::search::recipe::Rate;
use crate::search::shard::Shard;
use crate::search::symptom::{Cause, Symptom};

fn failing(check: &str, faults: &[&str]) -> Finding {
    let (check, crash) =
        check.split_once(": ").map_or((check, None), |it| (it.0, Some(it.1.to_owned())));
    Finding {
        symptom: Symptom { check: check.to_owned(), crash },
        causes: faults.iter().map(|it| Cause::new(it, it.ends_with("all"))).collect(),
        cases: 1,
        run: Some("runs/x/y".to_owned()),
        scenario: vec!["end".to_owned()],
        ..Finding::default()
    }
}

fn minimized(check: &str, faults: &[&str]) -> Finding {
    Finding { is_minimized: true, rate: Rate { failed: 5, runs: 10 }, ..failing(check, faults) }
}

/// A hunt with ten valid cases, whose file of known findings was saved on Windows.
fn hunt(known: &[Finding]) -> Journal {
    let (system, flags) = Default::default();
    let mut journal =
        Journal::new(Subject { system, flags, checksum: 0, shard: Shard::ALL, build: None }, 1);
    (journal.position, journal.tally.cases, journal.tally.valid) = (10, 10, 10);
    let (file, text) = (
        tempfile::NamedTempFile::new().unwrap(),
        String::from_iter(known.iter().map(known::entry_text)),
    );
    std::fs::write(&file, format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    journal.set_known(&known::read(file.path()).unwrap());
    journal
}

#[test]
fn failing_cases_are_grouped_by_crash_message_or_by_the_faults_that_matter() {
    let mut journal = hunt(&[]);
    for faults in [&["pause-one", "power-all"][..], &["power-all"], &["power-one"]] {
        assert!(journal.add(failing("durability", faults)).is_none());
    }
    assert_eq!(journal.distinct().len(), 1);
    journal.findings[1].is_minimized = true;
    assert!(journal.regroup().is_empty(), "the pause may be a different bug");
    journal.findings[0].is_attributed = true;
    assert_eq!((journal.regroup().len(), journal.findings[0].similar_runs.len()), (1, 1));
    for (check, fault, is_new) in [
        ("crashes: bad index", "power-all", true),
        ("crashes: bad index", "pause-one", false),
        ("crashes: bad term", "pause-one", true),
    ] {
        assert_eq!(journal.add(failing(check, &[fault])).is_none(), is_new, "{check}");
    }
    (0..100).for_each(|_| drop(journal.add(failing("durability", &["kill-one"]))));
    assert_eq!(journal.findings.len(), 3 + PENDING_MAX);
    assert!(journal.kept_stores().len() < 2 * PENDING_MAX);
    assert_eq!(Vec::from_iter(journal.distinct().iter().map(|it| it.cases)), [2, 101, 2, 1]);
}

#[test]
fn a_known_finding_hides_no_other_symptom_and_no_other_cause() {
    let mut at_event = minimized("durability", &["pause"]);
    at_event.causes[0].event = Some((targets::events::Event::Transfer, true));
    let known = [
        minimized("durability", &["kill", "kill"]),
        minimized("crashes: a", &["pause"]),
        at_event.clone(),
        minimized("crashes: did not become ready again after a fault", &["power"]),
        minimized("crashes: signal 11", &["pause"]),
    ];
    for (finding, ending) in [
        (at_event, Ending::Valid),
        (failing("crashes: a", &["kill"]), Ending::Valid),
        (minimized("linearizable", &["kill", "power"]), Ending::Valid),
        (failing("crashes: b", &["pause"]), Ending::Invalid),
        (failing("crashes: did not become ready again after a fault", &["kill"]), Ending::Invalid),
        (minimized("crashes: signal 11", &["pause"]), Ending::Valid),
        (minimized("crashes: signal 11", &["kill"]), Ending::Invalid),
        (failing("durability", &["kill", "kill", "pause"]), Ending::Invalid),
        (minimized("durability", &["kill"]), Ending::Invalid),
        (minimized("durability", &["pause"]), Ending::Invalid),
        (minimized("integrity", &["kill", "kill"]), Ending::Invalid),
        (minimized("recovery", &["kill", "kill"]), Ending::Invalid),
    ] {
        let mut journal = hunt(&known);
        journal.add(finding.clone());
        assert_eq!(journal.ending(), ending, "{finding:?}");
        journal.set_known(&[]);
        assert_eq!(journal.ending(), Ending::Invalid);
    }
}

#[test]
fn a_hunt_does_not_pass_if_known_findings_end_nearly_all_cases() {
    let mut journal = hunt(&[minimized("crashes: a", &[])]);
    journal.add(failing("crashes: a", &[]));
    (journal.tally.valid, journal.tally.findings) = (1, 9);
    assert!(journal.headline().starts_with("known findings ended 9 of 10"));
    journal.otherwise_passed = 9;
    assert_eq!(journal.ending(), Ending::Valid);
}

#[test]
fn a_cause_is_avoided_before_minimization_ends_and_until_its_bug_seems_fixed() {
    let mut journal = hunt(&[minimized("durability", &["power"])]);
    journal.add(failing("integrity", &["pause"]));
    journal.add(failing("recovery", &["kill"; 9]));
    assert_eq!(journal.known_causes(0), ["power", "pause"].map(|it| Cause::new(it, false)));
    for (passes, status) in [(7, KnownStatus::NotSeen), (8, KnownStatus::NoLongerOccurs)] {
        journal.known[0].passes = passes;
        assert_eq!((journal.status(&journal.known[0]), journal.known_causes(0).len()), (status, 1));
    }
}

#[test]
fn a_hunt_does_not_pass_if_a_membership_change_was_given_up() {
    let (mut journal, case) = (hunt(&[]), CaseDraft::parse(["raft"]).unwrap().resolve().unwrap());
    let mut observed = Observation::without_history(case, CaseOutcome::Valid);
    for (is_abandoned, ending) in [(false, Ending::Valid), (true, Ending::Unknown)] {
        observed.has_abandoned_removal = is_abandoned;
        journal.count_case(&mut observed, "".as_ref());
        assert_eq!(journal.ending(), ending);
    }
}

#[test]
fn a_crash_that_rarely_reproduces_is_pursued_until_a_better_case_replaces_it() {
    let mut lucky =
        Finding { rate: Rate { failed: 1, runs: 10 }, ..minimized("crashes: a", &["kill"]) };
    lucky.causes[0].event = Some((targets::events::Event::Transfer, true));
    let mut journal = hunt(&[]);
    journal.add(lucky);
    for (failed, best) in [(0, 1), (8, 8)] {
        assert_eq!((journal.pursued_events().len(), journal.known_causes(0).len()), (1, 0));
        assert!(journal.add(failing("crashes: a", &["kill", "pause"])).is_none());
        assert_eq!((journal.distinct().len(), journal.pursued_events().len()), (1, 0));
        (journal.findings[1].is_minimized, journal.findings[1].rate) =
            (true, Rate { failed, runs: 10 });
        assert_eq!((journal.regroup().len(), journal.findings[0].rate.failed), (1, best));
    }
    assert!(journal.add(failing("crashes: a", &["kill"])).is_some());
}
