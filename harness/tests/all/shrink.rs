//! Shrinking: a failing run becomes one that a person can read, still breaks the same claim, and is
//! the same whoever shrinks it.

use crate::support::cases::{case_of, played};
use crate::support::tribunal;
use checkers_core::verdict::Verdict;
use harness_case::{CaseDraft, RunPart, TestCase};
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_run::runner::script::script_of;
use harness_run::verdict::judge::judge_in_memory;
use harness_search::shrink::{ShrinkBudget, Shrunk, shrink_in_memory};

fn case(words: &str) -> TestCase {
    case_of(&format!("raft --on sim --clients 5 {words}"))
}

fn shrink(case: &TestCase, checker: &str, runs: u64) -> Result<Shrunk, Failure> {
    shrink_in_memory(case.clone(), Some(checker), ShrinkBudget::runs(runs), &|| false, &mut |_| {})
}

/// The checker whose claim the case breaks.
fn broken(case: &TestCase) -> Option<String> {
    let judgements = judge_in_memory(case, &played(case).recorded.history).judgements;
    let invalid = |verdict: &Verdict| matches!(verdict, Verdict::Invalid { .. });
    judgements.into_iter().find(|judged| invalid(&judged.verdict)).map(|judged| judged.checker)
}

/// The first case of these words and some seed that breaks a claim, and which checker says so.
fn failing(words: &str) -> (TestCase, String) {
    let cases = (1..60).map(|seed| case(&format!("{words} --seed {seed}")));
    let mut failing = cases.filter_map(|case| Some((broken(&case)?, case)));
    let (checker, case) = failing.next().expect("one of the seeds shows the bug");
    (case, checker)
}

#[test]
fn a_planted_bug_is_shrunk_to_a_few_operations_and_faults() {
    for (words, faults_max) in [
        ("--bug stale-read --faults mixed --time 10s", 0),
        ("--bug no-fsync --faults kill-all,slow-node --time 12s", 3),
        ("--bug snapshot-forgets-last --faults kill --set snapshot-every=5 --time 10s", 3),
    ] {
        let (case, checker) = failing(words);
        let Shrunk { best, before, after, .. } = shrink(&case, &checker, 1200).expect("it fails");
        assert!(before.operations > 500, "{words}: {before:?}");
        assert!(after.operations <= 10, "{words}: {after:?}");
        assert!(after.faults <= faults_max, "{words}: {after:?}");
        assert!(best.case.spec.nodes <= 3, "{words}: {after:?}");
        assert!(after.runs <= 1200, "{words}: {} runs", after.runs);
        // Stored and read again it is the same run.
        let words = best.case.words();
        let spec =
            PartialSpec::parse(words[2..].iter().map(String::as_str)).expect("they are valid");
        let parsed = CaseDraft::load(spec).and_then(CaseDraft::resolve_unplanned).expect("a case");
        let again = TestCase { plan: best.case.plan, operations: best.case.operations, ..parsed };
        assert_eq!(broken(&again), Some(checker), "{words:?}");
        assert_eq!(played(&again).simulated_ns, after.simulated_ns);
    }
}

#[test]
fn steps_are_shrunk_like_the_faults_of_a_plan() {
    for (bug, flag, faults) in [
        ("no-fsync", "--scenario", "wait 1s; restart n1; pause n2 for 1s; wait 2s; kill all; heal"),
        ("snapshot-forgets-last --set snapshot-every=5", "--faults", "restart"),
        // A branch keeps the scenario as it is, so the run has to stay long enough for it.
        ("no-fsync --branch 1ms:7", "--scenario", "wait 1s; kill all; heal; wait 5s"),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let fails = |seed| {
            let words = format!("run raft --on sim --time 10s --seed {seed} --bug {bug} {flag}");
            tribunal(folder.path(), &Vec::from_iter(words.split(' ').chain([faults]))).0 == 1
        };
        assert!((1..100).any(fails), "{bug}");
        let (_, text) = tribunal(folder.path(), &["shrink", "latest", "--runs", "400"]);
        let (_, steps) = tribunal(folder.path(), &["scenario", "latest"]);
        let words = steps.lines().filter(|it| !it.starts_with('#')).flat_map(str::split_whitespace);
        let faults = words.filter(|it| ["kill", "pause", "restart"].contains(it));
        assert_eq!(faults.count(), 1, "{text}{steps}");
        let (code, text) = tribunal(folder.path(), &["replay", "latest"]);
        assert_eq!((code, text.contains("is identical to that of")), (1, true), "{text}");
    }
}

#[test]
fn the_same_budget_of_runs_gives_the_same_result_on_one_core_and_on_two() {
    let (case, checker) = failing("--bug early-ack --faults partition-leader,kill-one --time 10s");
    let on = |threads: usize| {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().expect("threads");
        let Shrunk { best, changes, after, .. } =
            pool.install(|| shrink(&case, &checker, 250)).expect("it fails");
        (
            best.case.words(),
            best.case.plan,
            best.case.operations,
            changes,
            after.runs,
            after.simulated_ns,
        )
    };
    assert_eq!(on(1), on(2));
}

#[test]
fn a_case_that_keeps_its_promise_cannot_be_shrunk() {
    let case = case("--faults none --time 2s --seed 1");
    let refused = shrink(&case, "linearizable", 100);
    assert!(matches!(&refused, Err(Failure::Nothing(why)) if why.contains("nothing to shrink")));
}

#[test]
fn a_run_that_is_written_down_as_a_script_is_the_same_run() {
    let drawn = case("--faults mixed --time 8s --seed 5");
    let recorded = played(&drawn).recorded.history;
    let script = script_of(&recorded, drawn.spec.clients);
    assert!(script.iter().any(|op| op.part == RunPart::FinalReads));
    let written = TestCase { operations: Some(script.clone()), ..drawn };
    let again = played(&written).recorded.history;
    // A script ends its main phase earlier, which changes when each thread's final reads begin.
    let repeated = script_of(&again, written.spec.clients);
    let [repeated, script] = [repeated, script].map(|mut ops| {
        ops.iter_mut().filter(|op| op.part == RunPart::FinalReads).for_each(|op| op.at_ns = 0);
        ops.sort_by_key(|op| (op.part == RunPart::FinalReads).then_some(op.thread));
        ops
    });
    assert_eq!(repeated, script);
    // How the operations went, too, as long as both are in their main phase.
    let main = |history: &checkers_core::history::History| -> Vec<_> {
        let events = history.events().iter().filter(|event| event.time_ns < 7_900_000_000);
        events.map(|event| (event.time_ns, event.process, event.kind, event.value)).collect()
    };
    let (first, second) = (main(&recorded), main(&again));
    assert!(first.len() > 1000 && first == second);
}

#[test]
fn the_command_stores_what_is_left_as_a_run_of_its_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let bug = ["--bug", "stale-read", "--faults", "none", "--seed", "1", "--time", "10s"];
    let (code, text) =
        tribunal(folder.path(), &[&["run", "raft", "--on", "sim"], &bug[..]].concat());
    assert_eq!(code, 1, "{text}");
    let (code, text) = tribunal(folder.path(), &["shrink", "latest", "--runs", "400"]);
    assert_eq!(code, 1, "{text}");
    for part in ["before", "after", "tribunal replay raft-register/", "--trace", "linearizable"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let record = std::fs::read_to_string(folder.path().join("store/latest/run.json"));
    assert!(record.expect("a record").contains("shrunk from raft-register/"));
    let (code, text) = tribunal(folder.path(), &["replay", "latest"]);
    assert_eq!((code, text.contains("is identical to that of")), (1, true), "{text}");
}

#[test]
fn what_cannot_be_shrunk_is_refused_with_the_reason() {
    let folder = tempfile::tempdir().expect("a folder");
    let words = ["run", "raft", "--on", "sim", "--faults", "none", "--seed", "1", "--time", "3s"];
    assert_eq!(tribunal(folder.path(), &words).0, 0);
    let record = folder.path().join("store/latest/run.json");
    let text = std::fs::read_to_string(&record).expect("a record");
    let edited = |from: &str, to: &str| {
        assert!(text.contains(from), "{text}");
        text.replace(from, to)
    };
    let invalid = "\"verdict\": \"invalid\"";
    let valid = "\"verdict\": \"valid\"";
    let local = edited(valid, invalid).replace("\"simulated\": true", "\"simulated\": false");
    let (release, commit) = (env!("CARGO_PKG_VERSION"), env!("TRIBUNAL_BUILD_COMMIT"));
    let version = format!("\"version\": \"{release}+{commit}\"");
    let older = edited(valid, invalid).replace(&version, "\"version\": \"0.0.1\"");
    for (record_text, code, parts) in [
        (text.clone(), 3, &["nothing to shrink", "was valid"][..]),
        (edited(valid, "\"verdict\": null"), 3, &["never checked", "violates no claim"]),
        (local, 3, &["nothing to shrink", "is not invalid"]),
        (older, 3, &["version 0.0.1", "violates no claim"]),
    ] {
        std::fs::write(&record, record_text).expect("it can be written");
        let (ended, said) = tribunal(folder.path(), &["shrink", "latest"]);
        assert_eq!(ended, code, "{said}");
        assert!(parts.iter().all(|part| said.contains(part)), "{said}");
    }
    assert_eq!(tribunal(folder.path(), &["shrink", "nowhere"]).0, 64);
    assert_eq!(tribunal(folder.path(), &["shrink", "latest", "--budget", "0s"]).0, 64);
}
