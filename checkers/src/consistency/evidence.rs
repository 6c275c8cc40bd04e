//! From a broken promise to the fewest operations that still break it.
//!
//! Operations are taken out, half of them, a quarter, ... one, as long as the promise stays broken
//! (Zeller & Hildebrandt 2002, delta debugging). To take out a write takes out who found its value:
//! what is left breaks no promise that the whole keeps.

use super::ops::Reading;
use super::problem::{Op, Problem};
use super::words::Words;
use super::{Question, causal, explain, sequential, witness};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::provenance;
use checkers_core::verdict::OrderEvidence;

/// Histories of this many operations, or of the whole, may be asked about in all: so many times.
const REDUCE_WORK_MAX: usize = 300;
const REDUCE_OPS_MIN: usize = 20_000;

/// More operations than this are not shown.
pub(crate) const OPS_SHOWN_MAX: usize = 200;

/// Whether the promise is broken by these operations alone.
pub(super) fn broken(problem: &Problem, question: Question, budget: &Budget<'_>) -> bool {
    match question {
        Question::View(rule, session) => witness::against(problem, rule, session).is_some(),
        Question::Causal => causal::broken(problem),
        Question::Order => sequential::circular(problem, budget),
        Question::AnyOrder => sequential::no_order(problem, budget),
    }
}

/// The evidence of a broken promise.
pub(super) fn find(
    history: &History,
    reading: &Reading,
    question: Question,
    budget: &Budget<'_>,
) -> OrderEvidence {
    let words = Words { history, keys: &reading.keys };
    let mut problem = reduce(&reading.problem, |problem| broken(problem, question, budget));
    // A cas that stays may still have found an old value, which says nothing here.
    if let Question::View(rule, session) = question {
        problem = witness::against(&problem, rule, session).unwrap_or(problem);
    }
    let mut sentence = explain::sentence(&words, &problem, question);
    let total = problem.ops.len();
    if total > OPS_SHOWN_MAX {
        sentence.push_str(&format!(" (the first {OPS_SHOWN_MAX} of {total} operations are shown)"));
    }
    let ops = problem.ops.iter().take(OPS_SHOWN_MAX).map(|op| words.evidence_op(op)).collect();
    let key = words.one_key(&problem);
    OrderEvidence::of(key, ops, sentence)
}

/// Takes out operations as long as the promise stays broken.
pub(super) fn reduce(whole: &Problem, broken: impl Fn(&Problem) -> bool) -> Problem {
    let mut problem = whole.clone();
    let mut left = REDUCE_WORK_MAX * problem.ops.len().max(REDUCE_OPS_MIN);
    let mut chunk = problem.ops.len().div_ceil(2);
    loop {
        let mut smaller = false;
        let mut from = 0;
        while from < problem.ops.len() {
            let count = problem.ops.len();
            if left < count {
                return problem;
            }
            left -= count;
            let keep: Vec<u32> = (0..count)
                .filter(|at| !(from..from + chunk).contains(at))
                .map(|at| at as u32)
                .collect();
            let candidate = problem.restrict(&keep);
            if broken(&candidate) {
                problem = candidate;
                smaller = true;
            } else {
                from += chunk;
            }
        }
        match chunk {
            1 if !smaller => return problem,
            1 => {}
            _ => chunk = chunk.div_ceil(2),
        }
    }
}

/// A value out of thin air needs no order.
pub(super) fn thin_air(history: &History, reading: &Reading, op: &Op) -> OrderEvidence {
    let words = Words { history, keys: &reading.keys };
    let one = Problem { ops: vec![*op], ..reading.problem };
    let events = history.events();
    let key = events[op.invoke as usize].key;
    let failed = match op.sets {
        true => None,
        false => {
            let found = history.datum(events[op.ret as usize].value);
            provenance::failed_write_before(history, key, &found, op.ret as usize)
        }
    };
    let why = failed.map_or("the value it read was never written".to_owned(), |write| {
        provenance::failed_in_words(history, write)
    });
    let (process, text) = (words.process(op), words.text(op));
    let sentence = format!("{process} executed `{text}`, but {why}");
    let (key, ops) = (words.one_key(&one), vec![words.evidence_op(op)]);
    OrderEvidence::of(key, ops, sentence)
}
