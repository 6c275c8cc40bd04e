//! Shrinks a case that repeats exactly, by editing its operations and the times of its faults.
//!
//! ```text
//!   candidates   c0 c1 c2 ...              what is left of the case after a removal
//!   attempts     0: as it is               1, 2, ...: with slightly different timing
//!   order        c0/0 c1/0 c2/0 ... c0/1 c1/1 c2/1 ...      the first one that fails wins
//! ```
//!
//! A removal shifts what happens afterwards, so one valid run of a candidate says little. Which
//! attempt wins depends on their order alone, so a simulated run shrinks alike on every machine,
//! unless the budget is a time.

mod in_memory;
mod passes;

pub use in_memory::shrink_in_memory;

use super::edit;
use super::found::Found;
use harness_case::TestCase;
use nemesis::scenario::Scenario;
use std::time::Duration;
use targets_core::seed::{Seed, Stream};

/// So much virtual time is spent on the attempts at one candidate, in nanoseconds.
const ATTEMPTS_NS: u64 = 200_000_000_000;
/// But so many attempts at least,
const ATTEMPTS_MIN: u64 = 6;
/// and at most.
const ATTEMPTS_MAX: u64 = 40;

/// A case keeps its seed, unless it is still too large to read at this effort.
const RESEEDING_EFFORT: u64 = 4;

/// Operations are moved by at most one of these, in milliseconds.
const JITTERS_MS: [u64; 4] = [2, 10, 50, 200];

/// Seeds are drawn below this: short ones are easier to say.
const SEEDS: u64 = 1_000_000_000;

/// Makes the candidate with this number from the best case, if there is such a case.
pub(super) type Candidate<'a> = dyn Fn(&Found, u64) -> Option<TestCase> + Sync + 'a;

/// Runs candidates, and keeps the smallest failing case so far.
pub(super) trait Oracle {
    fn best(&self) -> &Found;

    /// Whether its budget is used up.
    fn is_over(&self) -> bool;

    /// Makes the first failing one of so many candidates the best case, and returns its number.
    fn adopt_first_failing(&mut self, count: u64, candidate: &Candidate<'_>) -> Option<u64>;

    /// Lets the last pass use the part of the budget that was kept for it.
    fn release_reserve(&mut self) {}
}

pub(super) struct ExactShrinker<'a> {
    oracle: &'a mut dyn Oracle,
    seed: Seed,
    /// How much harder than at first candidates are tried.
    effort: u64,
    /// How often candidates were offered, which names the random streams.
    rounds: u64,
}

impl<'a> ExactShrinker<'a> {
    /// `seed` is that of the original case.
    pub(super) fn new(oracle: &'a mut dyn Oracle, seed: Seed) -> Self {
        Self { oracle, seed: Seed(seed.stream("shrink").draw()), effort: 1, rounds: 0 }
    }

    fn best(&self) -> &Found {
        self.oracle.best()
    }

    /// Tries edits of a simulated case, several times each. The first that fails becomes the best,
    /// and its number is given. `candidate` gives nothing if there is no such case.
    fn first(
        &mut self,
        count: usize,
        candidate: impl Fn(&Found, usize) -> Option<TestCase> + Sync,
    ) -> Option<usize> {
        if self.oracle.is_over() {
            return None;
        }
        self.rounds += 1;
        let (round, count, is_in_memory) =
            (self.rounds, count as u64, self.best().case.runs_in_memory());
        let seed = self.seed;
        let affordable =
            (ATTEMPTS_NS / self.best().simulated_ns.max(1)).clamp(ATTEMPTS_MIN, ATTEMPTS_MAX);
        let reseeds = is_in_memory && self.effort >= RESEEDING_EFFORT;
        let attempts = if is_in_memory {
            (affordable * self.effort).div_ceil(RESEEDING_EFFORT)
        } else {
            self.effort
        };
        let attempt = |best: &Found, index: u64| {
            let (number, attempt) = (index % count, index / count);
            let mut case = candidate(best, number as usize)?;
            case.origin = Some("a candidate of the shrinker".to_owned());
            let mut stream = seed.stream(&format!("attempt {round} {number} {attempt}"));
            if attempt > 0 && reseeds {
                edit::set_seed(&mut case, Seed(stream.below(SEEDS)));
            }
            if attempt > 0 && (attempt.is_multiple_of(2) || !reseeds) {
                jitter(&mut case, &mut stream);
            }
            // `replay` would refuse a result whose scenario outlasts it.
            let fits = |it: &Scenario| Duration::from_millis(it.shortest_ms()) < case.spec.time;
            (case.spec.scenario.is_none() || case.scenarios().iter().all(fits)).then_some(case)
        };
        let index = self.oracle.adopt_first_failing(count * attempts, &attempt)?;
        Some((index % count) as usize)
    }

    /// Tries candidates that are given as a list.
    fn first_of(&mut self, candidates: &[TestCase]) -> Option<usize> {
        self.first(candidates.len(), |_, number| Some(candidates[number].clone()))
    }
}

/// Changes the delays a little, and moves faults and scripted operations.
fn jitter(case: &mut TestCase, stream: &mut Stream) {
    case.spec.link_delay.1 += stream.below(50) as u32;
    case.spec.sync_delay.1 += stream.below(50) as u32;
    let shift_ms = stream.below(100);
    for planned in &mut case.plan {
        planned.start_ms += shift_ms;
        planned.stop_ms += shift_ms;
    }
    let Some(operations) = &mut case.operations else { return };
    let ms = stream.pick(&JITTERS_MS).copied().expect("there are some");
    for op in operations.iter_mut() {
        let moved = stream.below(2 * ms * edit::MS + 1);
        op.at_ns = (op.at_ns + moved).saturating_sub(ms * edit::MS);
    }
    edit::fit(case);
}
