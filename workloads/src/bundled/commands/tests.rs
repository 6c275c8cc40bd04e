//! Which commands run side by side, in which order, and what their answers mean.

use super::WORKLOAD;
use crate::simulate::{End, Schedule, Step, World, simulate};
use crate::workload::Settings;
use checkers_core::budget::Budget;
use checkers_core::history::{Datum, Event, EventType, History, Op, Outcome, Process};
use checkers_core::verdict::Verdict;
use std::collections::BTreeSet;
use std::time::Duration;
use targets_core::interfaces::commands::When;
use targets_core::seed::Seed;

const COMMANDS: &[&str] = &[
    "main/first_a",
    "main/first_b",
    "main/parallel_driver_write",
    "main/parallel_driver_read",
    "main/serial_driver_move",
    "main/singleton_driver_suite",
    "main/anytime_check",
    "main/eventually_same",
    "main/finally_count",
    "other/anytime_watch",
];

fn settings(commands: &[&str], options: &[(&'static str, &str)]) -> Settings {
    let listed = serde_json::to_string(commands).unwrap();
    let others = options.iter().map(|(name, value)| (*name, (*value).to_owned()));
    let options = std::iter::once(("commands", listed)).chain(others).collect();
    Settings { main_phase_ms: 2_000, options, ..Settings::default() }
}

/// What ran before, during and after the faults. Every command takes up to 50 ms, and one of so
/// many is cut off.
fn play(settings: &Settings, seed: u64, cut_off_every: u64) -> [Schedule; 3] {
    let mut phases = (WORKLOAD.build)(settings, Seed(seed)).expect("sound settings");
    let mut stream = Seed(seed).stream("world");
    let mut part = |phases: &mut _| {
        let answer = |_, _: &Op| {
            let outcome = match stream.below(cut_off_every) {
                0 if cut_off_every < u64::MAX => Outcome::Info("timeout".into()),
                _ => Outcome::Ok(Datum::Int(0)),
            };
            (Duration::from_nanos(stream.between(1, 50_000_000)), outcome)
        };
        let time_max = Duration::from_secs(60);
        simulate(phases, World { threads: 4, ops_max: 10_000, time_max, answer: Box::new(answer) })
    };
    let first = if phases.are_prepared() {
        part(&mut phases)
    } else {
        Schedule { steps: Vec::new(), end: End::Done, end_ns: 0 }
    };
    phases.begin_main();
    let main = part(&mut phases);
    phases.begin_final_reads();
    [first, main, part(&mut phases)]
}

fn begun(schedule: &Schedule) -> Vec<String> {
    let begun = schedule.steps.iter().filter(|step| step.outcome.is_none());
    begun.map(|step| step.op.value.to_json().as_str().unwrap().to_owned()).collect()
}

/// Whether the two may run at the same time, as the page that is named in the interface says.
fn may_meet(a: When, b: When) -> bool {
    use When::{Anytime, Parallel};
    let driver = |when: When| when.is_driver();
    match (a, b) {
        (Parallel, Parallel) => true,
        (Anytime, other) | (other, Anytime) => driver(other) || other == Anytime,
        _ => false,
    }
}

#[test]
fn commands_meet_only_those_that_their_names_allow() {
    let mut seen = BTreeSet::new();
    for seed in 0..200 {
        let [first, main, last] = play(&settings(COMMANDS, &[]), seed, u64::MAX);
        let template = |name: &String| name.split('/').next().unwrap().to_owned();
        let all: Vec<String> = [&first, &main, &last].into_iter().flat_map(begun).collect();
        assert_eq!(all.iter().map(template).collect::<BTreeSet<_>>().len(), 1, "one template");
        assert!(begun(&first).len() <= 1 && begun(&last).len() <= 1);
        assert!(!begun(&main).is_empty());
        let mut running: Vec<(u32, When)> = Vec::new();
        for Step { thread, op, outcome, .. } in &main.steps {
            if outcome.is_some() {
                running.retain(|(other, _)| other != thread);
                continue;
            }
            let when = When::of(op.value.to_json().as_str().unwrap()).unwrap();
            assert!(
                running.iter().all(|(_, other)| may_meet(when, *other)),
                "{when:?} {running:?}"
            );
            seen.extend(running.iter().map(|(_, other)| (when, *other)));
            running.push((*thread, when));
        }
        let singletons = begun(&main).iter().filter(|name| name.contains("singleton")).count();
        let drivers = begun(&main).iter().filter(|name| name.contains("driver")).count();
        assert!(singletons == 0 || drivers == 1, "a singleton is the only driver of its run");
    }
    // Neither of them waits for ever.
    for pair in [(When::Parallel, When::Parallel), (When::Serial, When::Anytime)] {
        assert!(seen.contains(&pair) || seen.contains(&(pair.1, pair.0)), "{pair:?} never met");
    }
}

#[test]
fn every_command_has_its_turn() {
    let mut ran = BTreeSet::new();
    for seed in 0..100 {
        let parts = play(&settings(COMMANDS, &[]), seed, u64::MAX);
        ran.extend(parts.iter().flat_map(begun));
    }
    assert_eq!(ran, COMMANDS.iter().map(|name| (*name).to_owned()).collect());
}

#[test]
fn after_a_command_that_was_cut_off_nothing_is_counted() {
    let wanted = settings(COMMANDS, &[("template", "main"), ("last", "finally_count")]);
    let [.., last] = play(&wanted, 1, u64::MAX);
    assert_eq!(begun(&last), ["main/finally_count"]);
    let [_, main, last] = play(&wanted, 1, 2);
    assert!(main.steps.iter().any(|step| matches!(step.outcome, Some(Outcome::Info(_)))));
    assert_eq!((begun(&last).len(), last.end), (0, End::Done));
}

#[test]
fn after_a_command_that_was_cut_off_an_eventually_command_checks_the_end() {
    let commands = ["main/parallel_driver_write", "main/eventually_same", "main/finally_count"];
    for seed in 0..20 {
        let [.., last] = play(&settings(&commands, &[]), seed, 2);
        assert_eq!(begun(&last), ["main/eventually_same"]);
    }
}

#[test]
fn only_a_template_with_a_last_command_has_to_run_one() {
    let history = history(&[(EventType::Ok, Datum::Int(0))]);
    let has = |other| {
        let settings = settings(&["main/parallel_driver_write", other], &[]);
        crate::catalogue::has_final_reads(&WORKLOAD, &settings, &history)
    };
    assert!(has("main/finally_count") && has("main/eventually_same"));
    assert!(!has("main/anytime_check") && !has("other/finally_count"));
}

#[test]
fn settings_that_no_run_can_follow_are_refused() {
    for (commands, options, wanted) in [
        (&["main/first_a"][..], &[][..], "at least one driver or anytime_ command"),
        (COMMANDS, &[("template", "mian")], "a template with a driver"),
        (COMMANDS, &[("template", "main"), ("last", "first_a")], "an eventually_ or finally_"),
    ] {
        let refused = (WORKLOAD.build)(&settings(commands, options), Seed(1)).unwrap_err();
        assert!(refused.to_string().contains(wanted), "{refused}");
    }
}

fn history(answers: &[(EventType, Datum)]) -> History {
    let mut history = History::new();
    for (process, (kind, value)) in answers.iter().enumerate() {
        let command = Datum::Json(Box::new("main/parallel_driver_write".into()));
        for (kind, value) in [(EventType::Invoke, &command), (*kind, value)] {
            let event = Event {
                time_ns: history.events().len() as u64,
                value: history.compact(value),
                process: Process::client(process as u32),
                f: history.symbols.intern("run"),
                key: None,
                node: None,
                error: None,
                kind,
            };
            history.push(event);
        }
    }
    history
}

fn judged(answers: &[(EventType, Datum)]) -> Verdict {
    super::judge::judge("as-tested", &history(answers), &Budget::default()).verdict
}

#[test]
fn what_a_command_has_found_is_a_violation_and_silence_is_none() {
    let fine = (EventType::Ok, Datum::Int(0));
    let cut_off = (EventType::Info, Datum::Nil);
    assert_eq!(judged(&[fine.clone(), cut_off.clone()]), Verdict::Valid);
    let found = serde_json::json!({ "exit": 1, "broken": ["no row is lost"], "said": "2 missing" });
    let Verdict::Invalid { evidence } =
        judged(&[fine, cut_off, (EventType::Ok, Datum::from_json(found))])
    else {
        panic!("a command has found something")
    };
    let text = format!("{evidence:?}");
    assert!(text.contains("exit code 1: broken: no row is lost; 2 missing"), "{text}");
}
