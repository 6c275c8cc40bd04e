//! Orders that are found and refuted, against the definitions by brute force, on small histories
//! that differ in how transactions overlap.

use super::{Beside, Decided, Isolation, Serial};
use crate::register::fixture::table;
use checkers_core::budget::Budget;
use proptest::collection::vec;
use proptest::prelude::any;
use proptest::test_runner::Config;
use proptest::{prop_assert, prop_assert_eq, proptest};
use std::collections::HashSet;

use super::events::Events;
use super::problem::{NONE, Problem};

const ALL: [Isolation; 6] = {
    const fn of(snapshots: bool, beside: Beside) -> Isolation {
        Isolation { snapshots, beside }
    }
    [
        of(false, Beside::Nothing),
        of(false, Beside::Sessions),
        of(false, Beside::Realtime),
        of(true, Beside::Nothing),
        of(true, Beside::Sessions),
        of(true, Beside::Realtime),
    ]
};

/// Every order of the events, as far as it explains what was read.
struct Oracle<'a> {
    problem: &'a Problem,
    isolation: Isolation,
    seen: HashSet<(u32, u32, Vec<u32>, Vec<u32>)>,
}

impl Oracle<'_> {
    fn holds(problem: &Problem, isolation: Isolation) -> bool {
        let held: Vec<u32> = (0..).take(problem.keys.len()).collect();
        let writing = vec![NONE; problem.keys.len()];
        Oracle { problem, isolation, seen: HashSet::new() }.goes_on(0, 0, &held, &writing)
    }

    fn may_begin(&self, txn: usize, done: u32) -> bool {
        (0..self.problem.len()).all(|other| {
            let spans = &self.problem.spans;
            let is_before = match self.isolation.beside {
                Beside::Nothing => false,
                Beside::Sessions => self.problem.before[txn] as usize == other,
                Beside::Realtime => spans[other].is_before(spans[txn]),
            };
            !is_before || done >> other & 1 == 1
        })
    }

    fn goes_on(&mut self, begun: u32, done: u32, held: &[u32], writing: &[u32]) -> bool {
        let problem = self.problem;
        if done.count_ones() as usize == problem.len() {
            return true;
        }
        if !self.seen.insert((begun, done, held.to_vec(), writing.to_vec())) {
            return false;
        }
        let key = |version: &u32| problem.versions[*version as usize].key as usize;
        for txn in 0..problem.len() {
            let (id, bit) = (txn as u32, 1 << txn);
            let (reads, writes) = (problem.reads.of(id), problem.writes.of(id));
            let mut writing = writing.to_vec();
            let mut begun = begun;
            if begun & bit == 0 {
                let is_free = |version: &u32| writing[key(version)] == NONE;
                if !self.may_begin(txn, done)
                    || reads.iter().any(|version| held[key(version)] != *version)
                    || self.isolation.snapshots && !writes.iter().all(is_free)
                {
                    continue;
                }
                begun |= bit;
                if self.isolation.snapshots {
                    writes.iter().for_each(|version| writing[key(version)] = id);
                    if self.goes_on(begun, done, held, &writing) {
                        return true;
                    }
                    continue;
                }
            }
            if done & bit == 0 {
                let mut held = held.to_vec();
                for version in writes {
                    held[key(version)] = *version;
                    writing[key(version)] = NONE;
                }
                if self.goes_on(begun, done | bit, &held, &writing) {
                    return true;
                }
            }
        }
        false
    }
}

/// A transaction: process, whether others go on while it runs, outcome, steps of kind, key, pick.
type Draft = (u8, bool, u8, Vec<(bool, u8, u8)>);

/// Lines of a history in which each value is written once, and reads find something that is
/// written somewhere, or nil.
fn lines(drafts: &[Draft]) -> Vec<String> {
    let mut written = vec![vec![String::new()]; 3];
    for (txn, (.., steps)) in drafts.iter().enumerate() {
        for (at, (is_write, key, _)) in steps.iter().enumerate().filter(|(_, step)| step.0) {
            debug_assert!(*is_write);
            written[usize::from(*key % 3)].push(format!("{}", 10 * txn + at + 1));
        }
    }
    let (mut lines, mut open) = (Vec::new(), Vec::new());
    for (txn, (process, stays_open, outcome, steps)) in drafts.iter().enumerate() {
        let steps = steps.iter().enumerate().map(|(at, (is_write, key, pick))| {
            let (name, values) =
                (["x", "y", "z"][usize::from(*key % 3)], &written[usize::from(*key % 3)]);
            match is_write {
                true => format!("{name}={}", 10 * txn + at + 1),
                false => format!("{name}?{}", values[usize::from(*pick) % values.len()]),
            }
        });
        let steps = steps.collect::<Vec<_>>().join(" ");
        let outcome = if *outcome < 30 { "info" } else { "ok" };
        // One process does one thing at a time, and nothing after an `info`.
        let process = match open.iter().any(|(busy, _)| busy == process) || outcome == "info" {
            true => 10 + txn as u8,
            false => *process,
        };
        lines.push(format!("{process} invoke {steps}"));
        open.push((process, format!("{process} {outcome} {steps}")));
        if !stays_open {
            lines.extend(open.drain(..).map(|(_, line)| line));
        }
    }
    lines.extend(open.into_iter().map(|(_, line)| line));
    lines
}

fn draft() -> impl proptest::strategy::Strategy<Value = Draft> {
    (0..3_u8, any::<bool>(), any::<u8>(), vec(any::<(bool, u8, u8)>(), 1..4))
}

proptest! {
    #![proptest_config(Config { cases: 3000, failure_persistence: None, ..Config::default() })]

    #[test]
    fn every_promise_is_decided_as_it_is_defined(drafts in vec(draft(), 2..7)) {
        let lines = lines(&drafts);
        let table = table(&lines);
        let Some(mut serial) = Serial::new(&table) else { return Ok(()) };
        for isolation in ALL {
            let holds = Oracle::holds(&serial.problem, isolation);
            serial.kept.clear();
            match serial.decide(isolation, &Budget::default()) {
                Decided::Kept => prop_assert!(holds, "{isolation:?} is no order of\n{}", lines.join("\n")),
                Decided::Unknown(why) => prop_assert!(false, "{why}"),
                Decided::Broken(refuted) => {
                    prop_assert!(!holds, "{isolation:?} accused\n{}", lines.join("\n"));
                    let is_circle = Events::new(&serial.problem, isolation);
                    let is_circle = super::first::order(&is_circle).is_none();
                    prop_assert_eq!(refuted.choices() == 0, is_circle, "{}", lines.join("\n"));
                }
            }
        }
    }
}

/// A strictly serializable history of eight clients on three keys, with many blind writes.
fn contended_lines(txns: usize) -> Vec<String> {
    let mut state = 1_u64;
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) as usize % bound
    };
    let (mut lines, mut held) = (Vec::new(), [const { String::new() }; 3]);
    // By client: the keys that it uses, with the value if it writes; and its answer, once applied.
    let mut asked: [Vec<(usize, Option<usize>)>; 8] = Default::default();
    let mut answers: [Option<String>; 8] = Default::default();
    let mut written = 0;
    while lines.len() < 2 * txns {
        let client = below(8);
        if let Some(answer) = answers[client].take() {
            lines.push(format!("{client} ok {answer}"));
            asked[client].clear();
            continue;
        }
        let invokes = asked[client].is_empty();
        for _ in (0..=below(3)).filter(|_| invokes) {
            written += 1;
            asked[client].push((below(3), (below(2) == 0).then_some(written)));
        }
        let steps = asked[client].iter().map(|&(key, value)| match value {
            Some(value) if invokes => format!("k{key}={value}"),
            None if invokes => format!("k{key}?"),
            Some(value) => {
                held[key] = value.to_string();
                format!("k{key}={value}")
            }
            None => format!("k{key}?{}", held[key]),
        });
        let steps = steps.collect::<Vec<_>>().join(" ");
        match invokes {
            true => lines.push(format!("{client} invoke {steps}")),
            false => answers[client] = Some(steps),
        }
    }
    lines
}

#[test]
fn conflicts_that_are_spread_over_a_long_history_do_not_stall_the_search() {
    let serial = Serial::new(&table(&contended_lines(40_000))).expect("writes are unique");
    let (strict, order) = super::real_time_order(&serial.problem, ALL[0]).expect("it is timed");
    let mut solver = super::Solver::new(&strict, order);
    assert_eq!(super::run_until_stalled(&mut solver, &Budget::default()), super::Ended::Explained);
    assert!(solver.conflicts() > super::CONFLICTS_FIRST, "{}", solver.conflicts());
}

#[test]
fn the_end_of_a_long_history_decides_its_verdict() {
    let decided = |end: &[&str], budget: &Budget<'_>| {
        let mut lines = contended_lines(40_000);
        lines.extend(end.iter().map(|line| (*line).to_owned()));
        Serial::new(&table(&lines)).expect("writes are unique").decide(ALL[0], budget)
    };
    let stale_read = ["10 ok x=1", "11 ok x=2", "12 ok x?2", "13 ok x?1"];
    assert!(matches!(decided(&stale_read, &Budget::default()), Decided::Kept));
    let write_skew = ["10 ok x=1 y=1", "11 ok x?1 y=2", "12 ok y?1 x=2"];
    assert!(matches!(decided(&write_skew, &Budget::default()), Decided::Broken(_)));
}
