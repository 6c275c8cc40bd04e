//! What the clients of locks do, in a world that gives locks away at random.

use super::{Locks, WORKLOAD};
use crate::generator::{Generator, GeneratorExt};
use crate::simulate::{End, Schedule, Step, World, simulate};
use crate::workload::{Phases, Settings};
use checkers_core::history::{Datum, Op, Outcome};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets_core::seed::Seed;

const LENGTH_MS: i64 = 40;

/// Every acquire that is granted gets a new token; the rest is drawn.
fn world(seed: u64, ops_max: usize, lost_ppm: u32) -> World<'static> {
    let mut stream = Seed(seed).stream("world");
    let mut token = 0;
    let answer = move |_, op: &Op| {
        let latency = Duration::from_micros(stream.between(1, 5_000));
        let outcome = match (stream.chance_ppm(lost_ppm), op.f) {
            (true, _) => Outcome::Info("lost".into()),
            (_, "acquire") if stream.below(3) == 0 => Outcome::Fail("held".into()),
            (_, "acquire") => {
                token += 1;
                Outcome::Ok(Datum::Pair(token, LENGTH_MS))
            }
            _ if stream.below(5) == 0 => Outcome::Fail("refused".into()),
            _ => Outcome::Ok(op.value.clone()),
        };
        (latency, outcome)
    };
    World { threads: 6, ops_max, time_max: Duration::from_secs(600), answer: Box::new(answer) }
}

fn begun(schedule: &Schedule) -> impl Iterator<Item = &Step> {
    schedule.steps.iter().filter(|step| step.outcome.is_none())
}

/// Whether everybody names only the token that was given to him last.
fn uses_its_own_token(schedule: &Schedule) -> bool {
    let mut given = BTreeMap::new();
    schedule.steps.iter().all(|step| match (&step.outcome, &step.op.value) {
        (Some(Outcome::Ok(Datum::Pair(token, _))), _) if step.op.f == "acquire" => {
            given.insert(step.thread, *token);
            true
        }
        (None, Datum::Int(token)) if step.op.f != "acquire" => {
            given.get(&step.thread) == Some(token)
        }
        (None, Datum::Pair(token, _)) => given.get(&step.thread) == Some(token),
        _ => true,
    })
}

/// Whether nobody asks twice under one number, unless he got no answer.
fn asks_again_only_without_an_answer(schedule: &Schedule) -> bool {
    let mut answered = BTreeSet::new();
    let mut acquires = schedule.steps.iter().filter(|step| step.op.f == "acquire");
    acquires.all(|step| {
        let Datum::Int(owner) = step.op.value else { return false };
        match &step.outcome {
            None => !answered.contains(&owner),
            Some(Outcome::Info(_)) => true,
            Some(_) => answered.insert(owner),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn clients_do_with_locks_what_they_may(seed in 0..1000_u64, lost_ppm in 0..300_000_u32) {
        let run = || {
            let mut locks = Locks::new(2, 6, Seed(seed).stream("locks"));
            simulate(&mut locks, world(seed, 600, lost_ppm))
        };
        let schedule = run();
        prop_assert_eq!(&schedule, &run());
        prop_assert!(uses_its_own_token(&schedule));
        prop_assert!(asks_again_only_without_an_answer(&schedule));
        let written = begun(&schedule).filter(|step| step.op.f == "write");
        let values: Vec<&Datum> = written.map(|step| &step.op.value).collect();
        let different: BTreeSet<String> = values.iter().map(ToString::to_string).collect();
        prop_assert_eq!(values.len(), different.len());
    }
}

#[test]
fn every_function_is_used_and_some_write_when_their_time_is_over() {
    let mut locks = Locks::new(2, 6, Seed(7).stream("locks"));
    let schedule = simulate(&mut locks, world(7, 3000, 0));
    let used: BTreeSet<&str> = begun(&schedule).map(|step| step.op.f).collect();
    assert_eq!(used, WORKLOAD.functions.iter().copied().collect());
    let mut asked = BTreeMap::new();
    let late = begun(&schedule).filter(|step| {
        if matches!(step.op.f, "acquire" | "renew") {
            asked.insert(step.thread, step.time_ns);
        }
        let since_ms = (step.time_ns - asked[&step.thread]) / 1_000_000;
        step.op.f == "write" && since_ms >= LENGTH_MS as u64
    });
    assert!(late.count() > 20);
}

#[test]
fn in_the_end_every_lock_is_acquired_and_then_read() {
    let settings = Settings { threads: 6, main_phase_ms: 500, ..Settings::default() };
    let mut phases: Phases = (WORKLOAD.build)(&settings, Seed(3)).expect("the settings are good");
    let main = simulate(&mut phases, world(3, usize::MAX, 100_000));
    let locks: BTreeSet<_> = begun(&main).map(|step| step.op.key).collect();
    phases.begin_final_reads();
    let last = simulate(&mut phases, world(4, usize::MAX, 0));
    assert_eq!(last.end, End::Done);
    let done = |f| {
        let done = last.steps.iter().enumerate().filter(move |(_, step)| {
            step.op.f == f && matches!(step.outcome, Some(Outcome::Ok(_)))
        });
        done.map(|(at, step)| (step.op.key, at)).collect::<BTreeMap<_, _>>()
    };
    let (acquired, read) = (done("acquire"), done("read"));
    assert!(locks.iter().all(|lock| acquired[lock] < read[lock]), "{last:?}");
}

#[test]
fn a_client_that_has_nothing_to_do_is_waited_for() {
    let mut locks = Locks::new(1, 6, Seed(1).stream("locks")).limit(3);
    let schedule = simulate(&mut locks, world(1, 10, 1_000_000));
    assert_eq!(begun(&schedule).count(), 3);
    let context = crate::generator::Threads::new(1);
    assert!(!matches!(locks.next(&context.context(0)), crate::generator::Next::Pending));
}
