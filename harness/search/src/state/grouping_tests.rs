//! Tests of how failing cases are grouped, matched with known findings, and avoided.

use super::PENDING_MAX;
use crate::analysis::observation::Observation;
use crate::analysis::symptom::{Cause, Symptom};
use crate::findings::finding::Finding;
use crate::findings::known::{KnownFinding, KnownStatus};
use crate::findings::known_file;
use crate::findings::rate::Rate;
use crate::output::reported::Reported;
use crate::state::corpus_directory::CorpusDirectory;
use crate::state::journal::{Journal, Subject};
use checkers::signature::{Anomaly, Signature};
use harness_case::CaseDraft;
use harness_config::exit::Ending;
use harness_config::shard::Shard;
use harness_run::executor::outcome::CaseOutcome;

fn failing(check: &str, faults: &[&str]) -> Finding {
    let (check, crash) =
        check.split_once(": ").map_or((check, None), |it| (it.0, Some(it.1.to_owned())));
    let (exit, name) = match crash.clone() {
        Some(status) if status.starts_with("signal") => (Some(status), None),
        message => (message.as_ref().map(|_| "exit code 2".to_owned()), message),
    };
    let anomaly = if check == "linearizable" { Anomaly::Stale } else { Anomaly::of_check(check) };
    let signature = Some(Signature { anomaly, name, exit, ..Signature::default() });
    Finding {
        symptom: Symptom { check: check.to_owned(), crash, signature },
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

fn changed(mut finding: Finding, change: fn(&mut Signature)) -> Finding {
    finding.symptom.signature.iter_mut().for_each(change);
    finding
}

/// Reads a file of known findings that was saved on Windows.
fn read(text: &str) -> Vec<KnownFinding> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    known_file::read(file.path(), "", &[]).unwrap()
}

/// A hunt with ten valid cases.
fn hunt(known: &[Finding]) -> Journal {
    let (system, flags) = Default::default();
    let mut journal =
        Journal::new(Subject { system, flags, checksum: 0, shard: Shard::ALL, build: None }, 1);
    (journal.position, journal.tally.cases, journal.tally.valid) = (10, 10, 10);
    journal.set_known(&read(&String::from_iter(
        known.iter().map(|it| KnownFinding::of(it, "").to_toml()),
    )));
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
        ("crashes: bad index", "pause-one", true),
        ("crashes: bad index", "partition-node", false),
        ("crashes: bad term", "pause-one", true),
    ] {
        assert_eq!(journal.add(failing(check, &[fault])).is_none(), is_new, "{check}");
    }
    (0..100).for_each(|_| drop(journal.add(failing("durability", &["kill-one"]))));
    assert_eq!(journal.findings.len(), 4 + PENDING_MAX);
    assert!(journal.kept_stores().len() < 2 * PENDING_MAX);
    assert_eq!(Vec::from_iter(journal.reported().iter().map(|it| it.finding.cases)), [103, 3, 1]);
}

#[test]
fn a_known_finding_hides_no_other_symptom_and_no_other_cause() {
    let mut at_event = minimized("durability", &["pause"]);
    at_event.causes[0].event = Some((targets_core::events::Event::Transfer, true));
    let mut stronger_at_event = at_event.clone();
    "power".clone_into(&mut stronger_at_event.causes[0].class);
    let known = [
        minimized("durability", &["kill", "kill"]),
        minimized("crashes: a", &["pause"]),
        at_event.clone(),
        minimized("crashes: c", &["kill"]),
        minimized("linearizable", &["kill"]),
        minimized("crashes: signal 11", &["pause"]),
        minimized("crashes: checksum", &["flip-bit"]),
        minimized("convergence", &[]),
    ];
    for (finding, ending) in [
        (at_event, Ending::Valid),
        (failing("crashes: checksum", &["pause", "flip-bit"]), Ending::Valid),
        (failing("crashes: checksum", &["pause"]), Ending::Invalid),
        (failing("crashes: checksum", &["kill"]), Ending::Invalid),
        (minimized("convergence", &[]), Ending::Valid),
        (minimized("convergence", &["power"]), Ending::Invalid),
        (stronger_at_event, Ending::Invalid),
        (failing("crashes: a", &["kill"]), Ending::Valid),
        (failing("crashes: a", &[]), Ending::Invalid),
        (changed(failing("crashes: a", &["pause"]), |it| it.stays_down = true), Ending::Invalid),
        (
            changed(failing("crashes: a", &["pause"]), |it| it.frames.push("f".into())),
            Ending::Invalid,
        ),
        (changed(failing("crashes: a", &["pause"]), |it| it.exit = None), Ending::Invalid),
        (failing("linearizable", &["kill"]), Ending::Valid),
        (failing("linearizable", &["restart"]), Ending::Valid),
        (minimized("linearizable", &["power"]), Ending::Invalid),
        (minimized("linearizable", &["kill-all"]), Ending::Invalid),
        (minimized("durability", &["restart", "restart"]), Ending::Invalid),
        (minimized("verify", &["kill", "kill"]), Ending::Invalid),
        (failing("crashes: b", &["pause"]), Ending::Invalid),
        (failing("crashes: c", &["power"]), Ending::Invalid),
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
    journal.add(failing("crashes: b", &["slow-code"]));
    assert_eq!(journal.known_causes(0), ["power", "pause"].map(|it| Cause::new(it, false)));
    for (passes, status) in [(9, KnownStatus::NotSeen), (10, KnownStatus::NoLongerOccurs)] {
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
fn a_crash_that_rarely_reproduces_is_not_avoided_until_a_better_case_replaces_it() {
    let mut lucky =
        Finding { rate: Rate { failed: 1, runs: 10 }, ..minimized("crashes: a", &["kill"]) };
    lucky.causes[0].event = Some((targets_core::events::Event::Transfer, true));
    let mut journal = hunt(&[]);
    journal.add(lucky);
    for (failed, best) in [(0, 1), (8, 8)] {
        assert_eq!(journal.known_causes(0), []);
        assert!(journal.add(failing("crashes: a", &["kill", "pause"])).is_none());
        assert_eq!(journal.distinct().len(), 1);
        (journal.findings[1].is_minimized, journal.findings[1].rate) =
            (true, Rate { failed, runs: 10 });
        assert_eq!((journal.regroup().len(), journal.findings[0].rate.failed), (1, best));
    }
    assert!(journal.add(failing("crashes: a", &["kill"])).is_some());
}

#[test]
fn a_released_entry_excuses_no_more_than_it_names_and_gets_a_replacement() {
    let entry = |check: &str| {
        format!("[[finding]]\nname = 'a'\ncauses = [{{ fault = 'kill' }}]\ncheck = {check}")
    };
    let crash = || failing("crashes: a", &["kill"]);
    for (check, finding, is_excused) in [
        ("'linearizable'", failing("linearizable", &["kill"]), true),
        ("'linearizable'", failing("durability", &["kill"]), false),
        ("'durability'", failing("durability", &["kill"]), true),
        (
            "'effects'",
            changed(failing("effects", &["kill"]), |it| it.anomaly = Anomaly::Lost),
            false,
        ),
        ("'crashes'\nmessage = 'a'", crash(), true),
        ("'crashes'\nmessage = 'a'", changed(crash(), |it| it.stays_down = true), false),
    ] {
        let mut journal = hunt(&[]);
        journal.set_known(&read(&entry(check)));
        journal.add(finding);
        assert_eq!(journal.ending() == Ending::Valid, is_excused, "{check}");
        if is_excused {
            let advice = journal.known_lines().last().unwrap();
            let line = advice.split_once("add this line to it: ").unwrap().1;
            journal.set_known(&read(&format!("{}\n{line}", entry(check))));
            assert_eq!((journal.ending(), journal.known_lines().count()), (Ending::Valid, 1));
        }
    }
}

#[test]
fn the_entries_that_a_hunt_writes_accept_each_of_its_cases() {
    let checks = ["durability", "linearizable", "crashes: a", "crashes: signal 11"];
    let faults = ["kill", "kill-all", "power", "restart", "pause", "delay", "flip-bit"];
    for seed in 0..300 {
        let (mut random, mut journal) =
            (targets_core::seed::Seed(seed).stream("findings"), hunt(&[]));
        let cases = Vec::from_iter((0..8).map(|_| {
            let causes =
                Vec::from_iter((0..random.below(4)).map(|_| *random.pick(&faults).unwrap()));
            random.pick(&[failing, minimized]).unwrap()(random.pick(&checks).unwrap(), &causes)
        }));
        for case in cases.clone() {
            journal.add(case);
        }
        let entries = read(&String::from_iter(journal.reported().iter().map(Reported::to_toml)));
        assert!(entries.iter().all(|it| !it.scenario.is_empty()), "`verify` has to run each");
        for case in cases {
            assert!(
                entries.iter().any(|it| it.excuses(&case)),
                "seed {seed}: {case:?}\n{entries:?}"
            );
        }
    }
}

#[test]
fn a_finding_is_new_then_ongoing_then_fixed_and_may_return() {
    let directory = tempfile::tempdir().unwrap();
    let corpus = CorpusDirectory::open(directory.path(), &hunt(&[]).subject).unwrap();
    let night = |day: u64, passes: Option<usize>| {
        let mut journal = hunt(&[]);
        journal.started_ms = day * 86_400_000;
        journal.origin.insert("commit".to_owned(), format!("c{day}"));
        let notes = corpus.read_findings(&mut journal);
        match passes {
            Some(passes) => journal.rechecked(0).passes = passes,
            None => drop(journal.add(minimized("durability", &["power"]))),
        }
        corpus.write_findings(&journal).unwrap();
        assert_eq!(journal.ending() == Ending::Valid, passes.is_some());
        notes.concat() + &journal.results("".as_ref())
    };
    for (day, (passes, expected)) in (1..).zip([
        (None, "Acknowledged write lost after a power failure [new]"),
        (None, "[ongoing]"),
        (Some(9), "[ongoing]: not seen"),
        (Some(10), "[fixed]"),
        (None, "[returned]"),
        (None, "commit c1; last seen on 1970-01-06 00:00 UTC, commit c5."),
    ]) {
        let text = night(day, passes);
        assert!(text.contains(expected), "{expected}: {text}");
    }
    let file = std::fs::read_dir(&directory).unwrap().next().unwrap().unwrap().path();
    std::fs::write(&file, "{").unwrap();
    let text = night(7, None);
    assert!(text.contains("set aside") && text.contains("[new]"), "{text}");
    assert!(file.with_extension("json.unreadable").exists());
}

#[test]
fn a_known_finding_does_not_keep_the_search_from_worse_bugs() {
    for (check, fault, is_always_avoided) in [
        ("linearizable", "power", false),
        ("durability", "kill", false),
        ("durability", "power", true),
    ] {
        let mut journal = hunt(&[minimized(check, &[fault])]);
        journal.knowledge.profile.get_or_insert_default().faults =
            ["kill-one", "power-one", "pause-one"].map(String::from).into();
        assert_eq!(
            journal.known_causes(1).len(),
            usize::from(is_always_avoided),
            "{check} {fault}"
        );
    }
}
