//! Laws that every verdict obeys. They iterate over the registries, so a new system, workload,
//! fault or check is covered without being listed. `TRIBUNAL_LAW_SEEDS=FIRST..END` runs more seeds.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

mod sabotage;
mod slow;

use crate::support::tribunal;
use checkers_core::history::{Event, EventType, History, Process};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::{CaseDraft, TestCase};
use harness_config::terminal::progress::Progress;
use harness_run::runner::recorder::Recorder;
use harness_run::runner::simulated::play;
use harness_run::verdict::judge::judge_in_memory;
use nemesis::registry::{FaultType, Hunted};
use sabotage::Sabotage;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use targets_bundled::catalogue::{Interface, TARGETS, Target};
use targets_core::seed::Seed;
use workloads::catalogue::{WORKLOADS, Workload, that_fit};
use workloads::question::Question;

/// A hunt draws no lower rate, and no shorter case.
const SLOWEST_CASE: &str = "--rate 16 --settle 500ms --scenario 'wait 12s; kill n3 for 20ms; wait 20ms; heal; wait 280ms; end'";
const SHORTEST_CASE: &str = "--rate 40 --settle 500ms --scenario 'wait 150ms; kill n3 for 20ms; wait 20ms; heal; wait 280ms; end'";
const ORDINARY_RUN: &str = "--clients 4 --scenario 'wait 4s; kill n3 for 1s; wait 4s; end'";

fn seeds() -> std::ops::Range<u64> {
    let text = std::env::var("TRIBUNAL_LAW_SEEDS").unwrap_or_else(|_| "0..1".to_owned());
    let (first, end) = text.split_once("..").expect("TRIBUNAL_LAW_SEEDS is FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

fn pairs_of<T: Copy>(items: &[T]) -> Vec<[T; 2]> {
    (0..items.len())
        .flat_map(|second| (0..second).map(move |first| [items[first], items[second]]))
        .collect()
}

fn correct_systems() -> impl Iterator<Item = (&'static Target, &'static Workload)> {
    let correct = TARGETS.iter().filter(|target| target.breaks_claim.is_none());
    correct.flat_map(|target| that_fit(target).into_iter().map(move |workload| (target, workload)))
}

/// Nothing if the system or the workload refuses these flags.
fn case(target: &Target, workload: &Workload, seed: u64, flags: &str) -> Option<TestCase> {
    let line =
        format!("{} --workload {} --on sim --seed {seed} {flags}", target.name, workload.name);
    CaseDraft::parse(shlex::split(&line).unwrap()).unwrap().resolve().ok()
}

/// A case for each workload, with the sabotage if that breaks its claim. The workloads of commands
/// need programs, so [`slow`] has them.
fn sabotaged_cases(sabotage: Sabotage, seed: u64, flags: &str) -> Vec<TestCase> {
    let workloads = WORKLOADS.iter().filter(|it| it.interface != Interface::Commands);
    let cases = workloads.filter_map(|workload| {
        let hosts =
            Vec::from_iter(correct_systems().filter(|it| it.1.interface == workload.interface));
        let fitting = hosts.iter().filter(|it| {
            it.1.name == workload.name || workload.has_subscriptions || workload.has_scans
        });
        let (target, host) = fitting
            .clone()
            .find(|it| it.0.name == "raft")
            .or(fitting.clone().next())
            .expect(workload.name);
        sabotage.applies_to(target, workload).then(|| TestCase {
            target: sabotage.around(target, workload),
            workload,
            ..case(target, host, seed, flags).unwrap()
        })
    });
    cases.collect()
}

fn record(case: &TestCase, recorder: Recorder) -> History {
    let mut silent = Progress::new(harness_commands::cli::Progress::None);
    play(case, recorder, None, &|| false, &mut silent).unwrap().recorded.history
}

fn history_of(case: &TestCase) -> History {
    record(case, Recorder::in_memory(case.spec.nodes))
}

fn with_events(history: &History, events: impl Iterator<Item = Event>) -> History {
    let mut edited = History::new();
    edited.symbols.clone_from(&history.symbols);
    events.for_each(|event| _ = edited.push(event));
    edited
}

fn describe(case: &TestCase, judgements: &[Judgement]) -> String {
    let objections = judgements.iter().filter_map(|it| match &it.verdict {
        Verdict::Valid => None,
        Verdict::Unknown { why, .. } => Some(format!("\n  {}: {why:.200}", it.checker)),
        Verdict::Invalid { evidence } => {
            Some(format!("\n  {}: {:.300}", it.checker, evidence.sentence()))
        }
    });
    let words = case.portable_words();
    shlex::try_join(words.iter().map(String::as_str)).unwrap() + &objections.collect::<String>()
}

#[track_caller]
fn assert_none(breaches: &[String]) {
    assert!(breaches.is_empty(), "{} breaches:\n{}", breaches.len(), breaches.join("\n"));
}

#[test]
fn a_correct_system_is_never_invalid_wherever_it_is_stopped() {
    let options = pairs_of(&[
        "--rate 2",
        "--clients 1",
        "--op-timeout 300ms",
        "--claim eventual",
        "--settle 0s",
        "--link-delay 1ms..20ms --sync-delay 1ms..30ms",
        "--scenario 'sluggish-node; wait 2s; audit quiet for 3s; audit restart'",
    ]);
    let faults = nemesis::registry::all().iter().filter(|it| it.hunted != Hunted::Never);
    let faults = Vec::from_iter(faults.map(|fault| fault.name));
    let (mut breaches, mut covered) = (Vec::new(), BTreeSet::new());
    let mut turns = options.iter().cycle();
    for (seed, (target, workload)) in
        seeds().flat_map(|it| correct_systems().map(move |pair| (it, pair)))
    {
        let mut random = Seed(seed).stream(&format!("{} {}", target.name, workload.name));
        let relies_on_clocks =
            target.system.interface_relies_on_clocks(workload.interface, &|_| None);
        for pair in turns.by_ref().take(4) {
            let candidates = faults.iter().cycle().skip(random.below(faults.len() as u64) as usize);
            let mut candidates = candidates
                .take(faults.len())
                .filter(|it| !(relies_on_clocks && it.contains("clock")));
            let with = |fault: &str| {
                case(
                    target,
                    workload,
                    seed,
                    &format!("--time 8s --faults partition-node,{fault} {}", pair.join(" ")),
                )
            };
            // The workload may refuse the options, and the system some of the faults.
            if with("kill").is_none() {
                continue;
            }
            let case = candidates.find_map(|fault| with(fault)).unwrap();
            // Even `eventual` claims more than a system does that may lose writes.
            if case.spec.claim.is_some() && !case.checks().enforces("durability") {
                continue;
            }
            covered.extend(pair);
            let history = history_of(&case);
            let length = history.len() as u64;
            // Most kinds of evidence are collected near the end.
            let stops = [
                length,
                random.below(length),
                random.below(length),
                length - random.spread(1, length),
            ];
            breaches.extend(stops.into_iter().find_map(|stop| {
                let prefix =
                    with_events(&history, history.events().iter().copied().take(stop as usize));
                let mut judgements = judge_in_memory(&case, &prefix).judgements;
                judgements.retain(|it| matches!(it.verdict, Verdict::Invalid { .. }));
                (!judgements.is_empty())
                    .then(|| format!("{stop} of {length} events: {}", describe(&case, &judgements)))
            }));
        }
    }
    assert_none(&breaches);
    assert_eq!(covered, BTreeSet::<&str>::from_iter(options.concat()));
}

/// The faults that a protocol in memory cannot have, which [`slow`] injects into a program.
fn faults_of_programs() -> impl Iterator<Item = &'static FaultType> {
    nemesis::registry::all().iter().filter(|fault| case_with_fault(fault, 0).is_none())
}

fn case_with_fault(fault: &FaultType, seed: u64) -> Option<TestCase> {
    let (target, workload) =
        correct_systems().find(|it| (it.0.name, it.1.name) == ("raft", "register")).unwrap();
    case(target, workload, seed, &format!("--time 30s --rate 30 --faults {}", fault.name))
}

#[test]
fn every_fault_takes_effect_and_leaves_a_correct_protocol_valid() {
    let mut breaches = Vec::new();
    for (seed, fault) in
        seeds().flat_map(|seed| nemesis::registry::all().iter().map(move |it| (seed, it)))
    {
        let Some(case) = case_with_fault(fault, seed) else { continue };
        let history = history_of(&case);
        let judged = judge_in_memory(&case, &history);
        let has_run = history.model().observed_faults().any(|it| it.name == fault.name);
        let destroys_data = fault.may_need_repair && fault.hunted == Hunted::Never;
        if !has_run || !destroys_data && judged.verdict != Verdict::Valid {
            breaches
                .push(format!("took effect: {has_run}: {}", describe(&case, &judged.judgements)));
        }
    }
    assert_none(&breaches);
}

#[test]
fn a_correct_majority_passes_its_audit() {
    let systems = || correct_systems().filter(|(target, _)| target.system.majority_serves());
    let mut verbs = ["kill", "pause", "isolate"].iter().cycle();
    for (seed, (target, workload)) in seeds().flat_map(|it| systems().map(move |pair| (it, pair))) {
        let flags = format!(
            "--scenario 'wait 10s; {} n1, n2; audit quorum; audit quorum; audit restart; end'",
            verbs.next().unwrap()
        );
        let case = case(target, workload, seed, &flags).unwrap();
        let judged = judge_in_memory(&case, &history_of(&case));
        let is_tested =
            judged.judgements.iter().any(|it| it.checker == "majority" && it.word() == "valid");
        assert!(
            is_tested && judged.verdict == Verdict::Valid,
            "{}",
            describe(&case, &judged.judgements)
        );
    }
}

fn count_probes(judgements: &[Judgement]) -> usize {
    let mut figures = judgements.iter().flat_map(|it| &it.figures);
    figures.find(|(name, _)| name == "probes").map_or(0, |(_, count)| count.parse().unwrap())
}

/// Without the operations that it needs, the check of a model may be undecided as well.
fn only_lacks_operations(judgements: &[Judgement]) -> bool {
    judgements.iter().any(|it| it.has_reason(Reason::TooFewOperations))
        && judgements.iter().all(|it| {
            it.verdict == Verdict::Valid
                || matches!(
                    it.verdict.reasons(),
                    [Reason::TooFewOperations]
                        | [Reason::Undecided]
                        | [Reason::TooFewOperations, Reason::Undecided]
                )
        })
}

#[test]
fn a_sabotaged_system_is_never_valid() {
    let mut breaches = Vec::new();
    for (seed, flags) in
        seeds().flat_map(|seed| [ORDINARY_RUN, SLOWEST_CASE, SHORTEST_CASE].map(|it| (seed, it)))
    {
        let (is_shortest, must_strike) = (flags == SHORTEST_CASE, flags == ORDINARY_RUN);
        for sabotage in Sabotage::ALL {
            let flags = match sabotage {
                Sabotage::NeedsEveryNode => format!(
                    "--check recover-within=5s {}",
                    flags
                        .replace("for 1s; wait 4s", "; audit quorum")
                        .replace("wait 20ms", "audit quorum")
                ),
                // It has to serve before the first fault, or else it is a standby.
                Sabotage::StartsLateAndStops => {
                    flags.replace("wait 150ms", "wait 4s") + " --ask random"
                }
                Sabotage::BecomesReadOnly | Sabotage::FailsHalf => {
                    format!("{flags} --ask round-robin")
                }
                _ => flags.to_owned(),
            };
            for case in sabotaged_cases(sabotage, seed, &flags) {
                let judged = judge_in_memory(&case, &history_of(&case));
                let has_struck = sabotage::take_has_struck(count_probes(&judged.judgements));
                // So short a case may lack a function by chance, which is no detection.
                let is_valid = judged.verdict == Verdict::Valid
                    || is_shortest && only_lacks_operations(&judged.judgements);
                let is_right = match sabotage {
                    // The control shows that the other cases fail because of their sabotage.
                    Sabotage::None => is_valid,
                    _ if has_struck => !is_valid,
                    _ => !must_strike,
                };
                breaches.extend((!is_right).then(|| {
                    format!(
                        "{sabotage:?}, struck {has_struck}: {}",
                        describe(&case, &judged.judgements)
                    )
                }));
            }
        }
    }
    assert_none(&breaches);
}

#[test]
fn a_check_without_evidence_does_not_say_that_it_tested_something() {
    // A client may hold a lock for seconds, so a shorter run can lack a release.
    for case in
        seeds().flat_map(|seed| sabotaged_cases(Sabotage::None, seed, "--time 20s --faults none"))
    {
        let history = history_of(&case);
        let judged = judge_in_memory(&case, &history);
        let is_about_faults = |it: &&Judgement| ["majority", "recovery"].contains(&&*it.checker);
        assert!(judged.judgements.iter().filter(is_about_faults).all(|it| it.word() == "skipped"));
        assert_eq!(judged.verdict, Verdict::Valid, "{}", describe(&case, &judged.judgements));

        let events = || history.events().iter().copied();
        let failed = |it: Event| Event {
            kind: if it.kind == EventType::Ok { EventType::Fail } else { it.kind },
            ..it
        };
        let notes = events().filter(|it| it.process == Process::NEMESIS);
        for empty in [with_events(&history, notes), with_events(&history, events().map(failed))] {
            let mut passed = judge_in_memory(&case, &empty).judgements;
            // These two watch the nodes, and need no operations.
            passed.retain(|it| {
                it.word() == "valid" && !["crashes", "elections"].contains(&&*it.checker)
            });
            assert!(passed.is_empty(), "{}: {passed:?}", case.name());
        }
    }
}

/// The flags of `tribunal check` for the first question of a case.
fn model_flags(case: &TestCase) -> [&'static str; 4] {
    let (model, consistency) = match (case.workload.questions)(&case.settings())[0] {
        _ if case.claim == "eventual" => (case.workload.name, case.claim),
        Question::Linearizable(object) => (object.name(), case.claim),
        Question::Invariant(invariant, _) => (invariant.name(), "invariant"),
        _ => (case.workload.name, case.claim),
    };
    ["--model", model, "--consistency", consistency]
}

/// What is wrong if a check of an export of this history has another exit code. The formats take
/// turns, since each check is a process.
fn check_exports(
    directory: &std::path::Path,
    history: &str,
    flags: &[&str],
    verdict: &str,
) -> Option<String> {
    let expected =
        ["valid", "invalid", "unknown"].iter().position(|it| *it == verdict).unwrap() as i32;
    static TURN: AtomicUsize = AtomicUsize::new(0);
    let format = ["jsonl", "edn", "csv"][TURN.fetch_add(1, Ordering::Relaxed) % 3];
    let file = format!("exported.{format}");
    let (code, said) = tribunal(directory, &["export", history, "-f", format, "-o", &file]);
    assert_eq!(code, 0, "{said}");
    let (code, said) = tribunal(directory, &[&["check", &file], flags].concat());
    (code != expected).then(|| format!("{flags:?} of {format} is not {verdict}: {said:.900}"))
}

#[test]
fn an_exported_history_gets_the_verdict_of_its_model() {
    let (directory, mut breaches) = (tempfile::tempdir().unwrap(), Vec::new());
    for (seed, sabotage) in
        seeds().flat_map(|seed| [(seed, Sabotage::None), (seed, Sabotage::Forgets)])
    {
        for case in sabotaged_cases(sabotage, seed, &format!("{ORDINARY_RUN} --rate 30")) {
            let file = std::fs::File::create(directory.path().join("run.jsonl")).unwrap();
            let history = record(&case, Recorder::new(file, case.spec.nodes));
            let verdict = judge_in_memory(&case, &history).judgements[0].verdict.word();
            breaches.extend(check_exports(
                directory.path(),
                "run.jsonl",
                &model_flags(&case),
                verdict,
            ));
        }
    }
    assert_none(&breaches);
}
