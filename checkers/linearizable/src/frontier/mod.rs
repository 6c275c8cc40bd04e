//! Search over any [`Model`]: depth-first and breadth-first over the events, in turns.
//!
//! ```text
//!   Part --> depth   Wing & Gong's search with a cache: nearly linear on most legal histories
//!            |   ^
//!            v   | not decided within its share: the other one, with four times as much
//!            front   every explanation of the events so far, side by side: what refutes a
//!                    history, and what a stream of events needs
//!   both stand on: table (which step leads where), set (dominance); the model is behind numbers
//! ```
//!
//! Both are exact: they say *illegal* only when nothing was left out. Both count configurations,
//! so the same part and limits give the same answer on every machine.

mod depth;
mod front;
mod set;
mod table;
#[cfg(test)]
mod tests;

use super::engine::{Engine, Found, Limits, Outcome};
use super::model::{Model, Part, Timed};
use super::numbers::{self, Numbered, Numbers};
use checkers_core::nearly_sorted::NearlySorted;
use depth::Depth;
pub(super) use depth::Hint;
pub(super) use front::{Exhausted, Frontier};

/// What the depth-first search may look at in its first turn: a legal history that it is lucky with
/// takes one or two configurations per operation.
const CONFIGURATIONS_MIN: u64 = 20_000;
const CONFIGURATIONS_PER_OP: u64 = 20;

/// Each turn may look at so many times more than the one before. What a turn found out is lost, so
/// that all turns together cost a third more than the last one.
const GROWTH: u64 = 4;

/// A guided turn gets half a share more for each indeterminate operation, up to so many.
const WEIGHED_OPERATIONS_MAX: usize = 30;

/// Decides whether there is an order that begins in one of these states.
pub(super) fn search<M: Model>(
    model: &M,
    part: &Part<M::Op>,
    initial: &[M::State],
    limits: &Limits<'_>,
) -> Found {
    take_turns(&mut Numbered::new(model, part, initial), &numbers::times(part), &[], limits)
}

/// The same from the initial state, with a hint for each operation.
pub(super) fn search_with_hints<M: Model>(
    model: &M,
    part: &Part<M::Op>,
    hints: &[Hint],
    limits: &Limits<'_>,
) -> Found {
    let initial = [model.initial()];
    take_turns(&mut Numbered::new(model, part, &initial), &numbers::times(part), hints, limits)
}

/// The two searches take turns: neither is always the better one, and nobody can tell beforehand.
fn take_turns(
    numbers: &mut dyn Numbers,
    ops: &[Timed<()>],
    hints: &[Hint],
    limits: &Limits<'_>,
) -> Found {
    let mut share = CONFIGURATIONS_MIN + CONFIGURATIONS_PER_OP * ops.len() as u64;
    let mut configurations = 0;
    let mut placed_max = 0;
    // Each indeterminate operation makes the exact searches less likely to finish.
    let weight = 1 + ops.iter().filter(|it| it.is_optional()).take(WEIGHED_OPERATIONS_MAX).count()
        as u64
        / 2;
    // The revisions may be misleading.
    let unordered = Vec::from_iter(hints.iter().map(|it| Hint { revision: None, ..it.clone() }));
    let has_revisions = hints.iter().any(|it| it.revision.is_some());
    loop {
        let guides = [
            has_revisions.then_some((hints, 1)),
            (weight > 1 && !hints.is_empty()).then_some((&unordered[..], weight)),
        ];
        for (hints, weight) in guides.into_iter().flatten() {
            let left = limits.configurations_max - configurations;
            let turn_max = share.saturating_mul(weight).min(left / GROWTH);
            let turn = Limits { configurations_max: turn_max, ..*limits };
            let found = Depth::new(numbers, ops).search_guided(hints, &turn);
            configurations += found.configurations;
            let Outcome::Spent { placed } = found.outcome else {
                return Found { configurations, ..found };
            };
            placed_max = placed_max.max(placed);
        }
        let mut starved = true;
        for engine in [Engine::Search, Engine::Frontier] {
            let left = limits.configurations_max - configurations;
            let turn_max = match engine {
                Engine::Search => share.min(left / GROWTH),
                // There would be nothing left for two more turns.
                _ if left / GROWTH.pow(2) < share => left,
                _ => share,
            };
            let turn = Limits { configurations_max: turn_max, ..*limits };
            let mut found = match engine {
                Engine::Search => Depth::new(numbers, ops).search(&turn),
                _ => breadth_first(numbers, ops, &turn),
            };
            starved &= found.configurations < turn_max;
            configurations += found.configurations;
            found.configurations = configurations;
            let Outcome::Spent { placed } = &mut found.outcome else { return found };
            placed_max = placed_max.max(*placed);
            *placed = placed_max;
            let last = engine == Engine::Frontier;
            if last && (starved || configurations >= limits.configurations_max) {
                return found;
            }
            share = share.saturating_mul(GROWTH);
        }
    }
}

/// An event of a part, by the position of its operation.
#[derive(Clone, Copy, Debug)]
enum Step {
    Invoke(u32),
    Complete(u32),
}

fn breadth_first(numbers: &mut dyn Numbers, ops: &[Timed<()>], limits: &Limits<'_>) -> Found {
    let mut frontier = Frontier::new(&numbers.begin(), limits.order);
    let mut slots = vec![0; ops.len()];
    let mut completed = 0;
    let mut outcome = if frontier.is_dead() { Outcome::Illegal } else { Outcome::Legal };
    for step in steps(ops) {
        match step {
            Step::Invoke(at) => {
                let timed = &ops[at as usize];
                if timed.is_optional() {
                    frontier.optional(numbers, at);
                } else {
                    slots[at as usize] = frontier.invoke(numbers, at, timed.ret);
                }
                continue;
            }
            Step::Complete(at) => {
                if frontier.complete(numbers, slots[at as usize], limits) == Err(Exhausted) {
                    outcome = Outcome::Spent { placed: completed };
                } else if frontier.is_dead() {
                    outcome = Outcome::Illegal;
                }
            }
        }
        if outcome != Outcome::Legal {
            break;
        }
        completed += 1;
    }
    let order = if outcome == Outcome::Legal { frontier.order() } else { None };
    let configurations = frontier.configurations();
    Found { outcome, engine: Engine::Frontier, configurations, order }
}

/// The events of a part in their order.
fn steps(ops: &[Timed<()>]) -> Vec<Step> {
    let mut steps: Vec<(u32, Step)> = Vec::with_capacity(2 * ops.len());
    for (at, timed) in (0..).zip(ops) {
        steps.push((timed.invoke, Step::Invoke(at)));
        if !timed.is_optional() {
            steps.push((timed.ret, Step::Complete(at)));
        }
    }
    steps.sort_nearly_sorted_by_key(|(index, _)| *index);
    steps.into_iter().map(|(_, step)| step).collect()
}
