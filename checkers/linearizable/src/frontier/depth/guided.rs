//! An order of moves for slow models. It can find an order, but never refutes a history.
//!
//! At a dead end, the plain search tries every subset of the indeterminate operations before it
//! takes a step back. Here, each of them has a cost, and so has the way back. The credit grows
//! until one more operation is placed, as in limited discrepancy search (Harvey and Ginsberg 1995).

use super::{Depth, Frame, Move, Placed};
use crate::engine::{Engine, Found, Limits, Outcome};
use crate::intern::Interner;
use std::cmp::Reverse;
use std::ops::RangeInclusive;

/// The cost of the newest indeterminate operation. It grows with the logarithm of their age.
const NEWEST_COST: u32 = 2;
/// Going back by fewer moves is free. Beyond that, the cost grows with their logarithm.
const FREE_MOVES_BACK: usize = 4;

/// What is likely about an operation. No verdict depends on it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hint {
    /// Its place in the order that the system reports.
    pub(crate) revision: Option<i64>,
    /// If it is indeterminate: the interval of the first operation that seems to show its effect.
    pub(crate) seen_during: Option<RangeInclusive<u32>>,
}

pub(super) struct Guide<'a> {
    /// By position.
    hints: &'a [Hint],
    /// The indeterminate operations that were taken back, and may well be needed again.
    taken_back: Vec<u32>,
    /// Whether more credit would allow more moves.
    lacks_credit: bool,
}

impl<'a> Depth<'a> {
    pub(in super::super) fn search_guided(
        mut self,
        hints: &'a [Hint],
        limits: &Limits<'_>,
    ) -> Found {
        let (mut path, mut configurations, mut credit) = (Vec::new(), 0, 0);
        self.state = self.initial[0];
        let outcome = loop {
            let placed = self.placed_count;
            if placed == self.required.len() {
                break Outcome::Legal;
            }
            self.guide = Some(Guide { hints, taken_back: Vec::new(), lacks_credit: false });
            match self.place_one_more(&mut path, credit, limits, &mut configurations) {
                Outcome::Legal => credit = 0,
                Outcome::Illegal if self.guide().lacks_credit => credit += 1,
                _ => break Outcome::Spent { placed },
            }
        };
        let order = (limits.order && outcome == Outcome::Legal).then(|| self.order(&path));
        Found { outcome, engine: Engine::Search, configurations, order }
    }

    fn guide(&mut self) -> &mut Guide<'a> {
        self.guide.as_mut().expect("the search is guided")
    }

    /// Branches off the path ever earlier. If the credit does not suffice, the path is restored.
    fn place_one_more(
        &mut self,
        path: &mut Vec<Frame>,
        credit: u32,
        limits: &Limits<'_>,
        configurations: &mut u64,
    ) -> Outcome {
        let (goal, mut undone, mut frames) = (self.placed_count + 1, Vec::new(), Vec::new());
        self.seen = Interner::new();
        self.moves.clear();
        while let Some(left) = credit.checked_sub((1 + undone.len() / FREE_MOVES_BACK).ilog2()) {
            let outcome = self.descend(goal, left, &mut frames, limits, configurations);
            if outcome != Outcome::Illegal {
                path.extend(frames.into_iter().skip(1));
                return outcome;
            }
            let Some(frame) = path.pop() else { break };
            if let Some(Placed::Optional(number)) = frame.by {
                self.guide().taken_back.push(number);
            }
            undone.extend(frame.by.map(|placed| (placed, self.state)));
            self.undo(&frame);
        }
        self.guide().lacks_credit |= (1 + undone.len() / FREE_MOVES_BACK).ilog2() > credit;
        path.extend(undone.into_iter().rev().map(|(placed, state)| self.play(placed, state)));
        Outcome::Illegal
    }

    /// Keeps the candidates of the lowest revision, and offers the indeterminate operations that
    /// the credit allows, the cheapest last.
    pub(super) fn offer_guided(&mut self, bound: u32, credit: u32) {
        let Self { guide: Some(guide), required, next, .. } = self else { return };
        let revision = |at: u32| guide.hints[required[at as usize].position as usize].revision;
        let unplaced = std::iter::successors(next.last().copied(), |at| Some(next[*at as usize]));
        let is_open = |at: &u32| required.get(*at as usize).is_some_and(|it| it.invoke < bound);
        let lowest = unplaced.take_while(is_open).filter_map(revision).min();
        self.candidates.retain(|at| revision(*at) <= lowest);

        let mut begun = Vec::new();
        for (number, optional) in (0..).zip(&self.optional) {
            let count = optional.invokes.partition_point(|invoke| *invoke <= bound);
            if count > self.table.spent(self.used, optional.class) as usize {
                begun.push((Reverse(optional.positions[count - 1]), number));
            }
        }
        begun.sort_unstable();
        let first = self.moves.len();
        for (age, (Reverse(position), number)) in (1_u32..).zip(begun) {
            let cost = match &guide.hints[position as usize].seen_during {
                Some(interval) if interval.contains(&bound) => 0,
                _ if guide.taken_back.contains(&number) => 1,
                _ => NEWEST_COST + age.ilog2(),
            };
            guide.lacks_credit |= cost > credit;
            let to_move = |credit| Move { placed: Placed::Optional(number), state: None, credit };
            self.moves.extend(credit.checked_sub(cost).map(to_move));
        }
        self.moves[first..].sort_by_key(|it| it.credit);
    }
}
