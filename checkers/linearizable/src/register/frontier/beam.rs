//! A beam search: the frontier with only its most promising configurations.
//!
//! A busy register with few values has very many orders, and one is enough. Where the beam dies, it
//! goes back and tries again, each time wider and from further back.
//!
//! Every configuration of the beam is reachable, so a beam that survives proves that there is an
//! order. One that dies proves nothing.

use super::{Config, End, Frontier};
use crate::engine::Limits;
use crate::register::view::View;
use std::collections::VecDeque;

/// The distance between checkpoints. Each retry goes back twice as many of them.
const CHECKPOINT_EVENTS: usize = 4;

/// A place that needs more retries is left to the exact engines.
const RETRIES_MAX: u32 = 9;

/// So is a place that costs more than this.
const OBSTACLE_CONFIGURATIONS_MAX: u64 = 100_000;

/// So is a history that costs more than this on average.
const CONFIGURATIONS_PER_EVENT_MAX: u64 = 32;

/// What a beam search found, and what it cost.
#[derive(Clone, Copy, Debug)]
pub(in crate::register) struct Probe {
    /// Whether it found that there is an order.
    pub(in crate::register) is_legal: bool,
    /// The event that it could not pass, where a contradiction is likely.
    pub(in crate::register) stuck_at: Option<u32>,
    pub(in crate::register) configurations: u64,
}

struct Checkpoint {
    cursor: usize,
    configs: Vec<Config>,
}

/// Looks for an order.
pub(in crate::register) fn probe(view: View, limits: &Limits<'_>) -> Probe {
    let mut frontier = Frontier::new(view);
    let mut checkpoints = VecDeque::new();
    // The furthest position at which the beam has died.
    let (mut obstacle, mut retries) = (0, 0);
    let mut allowed = *limits;
    let end = loop {
        if frontier.cursor.is_multiple_of(CHECKPOINT_EVENTS) {
            if frontier.cursor > obstacle {
                retries = 0;
                let earned = frontier.cursor as u64 * CONFIGURATIONS_PER_EVENT_MAX;
                let allowance = frontier.configurations.min(earned) + OBSTACLE_CONFIGURATIONS_MAX;
                allowed.configurations_max = allowance.min(limits.configurations_max);
            }
            if checkpoints.len() > 1 << RETRIES_MAX {
                checkpoints.pop_front();
            }
            let configs = frontier.configs.clone();
            checkpoints.push_back(Checkpoint { cursor: frontier.cursor, configs });
        }
        match frontier.pass_event(&allowed) {
            None => frontier.narrow(1 << retries),
            Some(End::Dead { .. }) if retries < RETRIES_MAX => {
                obstacle = obstacle.max(frontier.cursor - 1);
                retries += 1;
                checkpoints.truncate(checkpoints.len().saturating_sub(1 << retries) + 1);
                frontier.rewind(checkpoints.pop_back().expect("each attempt begins with one"));
            }
            Some(end) => break end,
        }
    };
    let is_legal = end == End::Alive;
    let stuck_at = (!is_legal && retries > 0).then(|| frontier.events[obstacle].0);
    Probe { is_legal, stuck_at, configurations: frontier.configurations }
}

impl Frontier {
    /// Keeps the configurations that owe the least and have the most writes left.
    fn narrow(&mut self, width: usize) {
        if self.configs.len() <= width {
            return;
        }
        let writes = self.open.all_writes;
        self.configs.sort_by_key(|config| {
            config.settled.count_zeros() + 2 * (config.spent & writes).count_ones()
        });
        self.configs.truncate(width);
    }

    /// Undoes the events since a checkpoint.
    fn rewind(&mut self, Checkpoint { cursor, configs }: Checkpoint) {
        for &(event, at) in self.events[cursor..self.cursor].iter().rev() {
            let (op, slot) = (&self.ops[at as usize], self.slots[at as usize]);
            if event == op.invoke {
                self.open.complete(slot);
            } else {
                self.open.occupy(slot.into(), op);
            }
        }
        (self.cursor, self.configs) = (cursor, configs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Timed;
    use crate::register::op::{Effect, INITIAL, KeyOp};
    use crate::register::tests::{VALUES, histories, oracle};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const LIMITS: Limits<'_> =
        Limits { configurations_max: 1 << 22, bytes_max: 1 << 30, stop: None, order: false };

    fn view(ops: &[KeyOp]) -> View {
        View { ops: ops.to_vec(), values: VALUES, starts: vec![INITIAL] }
    }

    /// A busy register that now and then changes its value by itself.
    fn long_histories() -> impl Strategy<Value = Vec<KeyOp>> {
        let value = || 0..VALUES as u32;
        let after = prop::option::weighted(0.98, 0..40_u32);
        let step = (0..3, value(), value(), 0..40_u32, after, prop::bool::weighted(0.04));
        prop::collection::vec(step, 150).prop_map(|steps| {
            let (mut state, mut points) = (INITIAL, Vec::new());
            for (function, from, to, before, after, is_corrupted) in steps {
                state = if is_corrupted { from } else { state };
                let (effect, after) = match function {
                    0 => (Effect::Read(state), after.or(Some(0))),
                    1 => (Effect::Write(to), after),
                    _ if from == state => (Effect::Cas(from, to), after),
                    _ => (Effect::Miss(from), after.or(Some(0))),
                };
                state = effect.produces().unwrap_or(state);
                points.push((effect, before, after));
            }
            let ops = crate::oracle::around(points).ops.into_iter();
            ops.map(|Timed { op, invoke, ret, info }| KeyOp { effect: op, invoke, ret, info })
                .collect()
        })
    }

    // The last retry is exhaustive on histories of these sizes.
    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            ..ProptestConfig::with_cases(500)
        })]

        #[test]
        fn the_beam_agrees_with_brute_force(ops in histories(8)) {
            prop_assert_eq!(probe(view(&ops), &LIMITS).is_legal, oracle(&ops, INITIAL));
        }

        #[test]
        fn the_beam_ends_where_the_whole_frontier_does(ops in long_histories()) {
            let Probe { is_legal, stuck_at, .. } = probe(view(&ops), &LIMITS);
            let end = Frontier::new(view(&ops)).run(&LIMITS);
            prop_assert_eq!(is_legal, end == End::Alive);
            prop_assert_eq!(stuck_at.map_or(End::Alive, |event| End::Dead { event }), end);
        }

        #[test]
        fn the_beam_keeps_its_limit(ops in long_histories(), configurations_max in 1..200_u64) {
            let probe = probe(view(&ops), &Limits { configurations_max, ..LIMITS });
            prop_assert!(probe.configurations <= configurations_max);
        }
    }
}
