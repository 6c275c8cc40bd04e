//! Searches for a schedule that satisfies some rules.
//!
//! A broken rule names pairs of operations, one of which has to be reversed. That is a clause, so
//! the search is conflict-driven clause learning (Marques-Silva and Sakallah 1996), with clauses
//! that are generated only when the schedule breaks them.

use super::schedule::{Pair, Position, Schedule};
use std::cmp::Reverse;
use std::collections::BTreeSet;

const LEARNED_BYTES_MAX: usize = 256 << 20;

/// Every order that satisfies the rules has one of these pairs.
#[derive(Clone)]
pub(super) struct Clause {
    pub(super) pairs: Vec<Pair>,
    /// Those from which that follows.
    pub(super) operations: Vec<usize>,
}

/// One rule for each operation.
pub(super) trait Rules {
    /// If the rule is broken: a clause that the schedule does not satisfy.
    fn check(&self, op: usize, schedule: &Schedule) -> Option<Clause>;

    /// Adds the operations whose rules this move may have broken.
    fn note_move(&mut self, from: Position, to: Position, affected: &mut BTreeSet<usize>);
}

#[derive(Debug)]
pub(super) enum NoOrder {
    Contradiction(Vec<usize>),
    Stopped,
}

/// Why the schedule has a constraint.
struct Reason {
    rule: usize,
    premises: Vec<usize>,
    /// The latest guess on which it depends, which may be itself.
    guess: Option<usize>,
    operations: Vec<usize>,
}

/// Rules are numbered: those of the operations come first, and then the clauses.
pub(super) struct Search<'a> {
    schedule: Schedule,
    rules: &'a mut dyn Rules,
    /// Those that `rules` knows of.
    positions: Vec<Position>,
    reasons: Vec<Reason>,
    clauses: Vec<Clause>,
    learned_bytes: usize,
    /// For each operation, the clauses that are satisfied by a pair with it.
    watchers: Vec<BTreeSet<usize>>,
    unchecked: BTreeSet<usize>,
    /// For each rule, the number of the last conflict that involved it.
    last_conflicts: Vec<usize>,
    /// The broken rules that need a guess, those of the latest conflict first.
    undecided: BTreeSet<(Reverse<usize>, usize)>,
}

impl<'a> Search<'a> {
    pub(super) fn new(schedule: Schedule, operations: usize, rules: &'a mut dyn Rules) -> Self {
        Self {
            positions: (0..operations).map(|op| schedule.position(op)).collect(),
            schedule,
            rules,
            reasons: Vec::new(),
            clauses: Vec::new(),
            learned_bytes: 0,
            watchers: vec![BTreeSet::new(); operations],
            unchecked: (0..operations).collect(),
            last_conflicts: vec![0; operations],
            undecided: BTreeSet::new(),
        }
    }

    /// Each of `known` is a pair that the order has to have.
    pub(super) fn run(
        mut self,
        known: Vec<Pair>,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<(), NoOrder> {
        for pair in known {
            self.satisfy(pair.1, Clause { pairs: vec![pair], operations: vec![pair.0, pair.1] })?;
        }
        while let Some(rule) = self.next_rule() {
            let Some(clause) = self.check(rule) else { continue };
            if is_stopped() || self.learned_bytes > LEARNED_BYTES_MAX {
                return Err(NoOrder::Stopped);
            }
            self.satisfy(rule, clause)?;
        }
        Ok(())
    }

    fn next_rule(&mut self) -> Option<usize> {
        while let Some(op) = self.schedule.next_moved() {
            let from = std::mem::replace(&mut self.positions[op], self.schedule.position(op));
            if from != self.positions[op] {
                self.rules.note_move(from, self.positions[op], &mut self.unchecked);
                self.unchecked.extend(std::mem::take(&mut self.watchers[op]));
            }
        }
        self.unchecked.pop_last().or_else(|| Some(self.undecided.pop_first()?.1))
    }

    fn check(&mut self, rule: usize) -> Option<Clause> {
        let Some(clause) = rule.checked_sub(self.positions.len()).map(|it| &self.clauses[it])
        else {
            return self.rules.check(rule, &self.schedule);
        };
        let Some((first, second)) = clause.pairs.iter().find(|it| self.schedule.has(**it)) else {
            return Some(clause.clone());
        };
        self.watchers[*first].insert(rule);
        self.watchers[*second].insert(rule);
        None
    }

    /// Adds the pair that moves an operation least. A guess waits for everything that is forced.
    fn satisfy(&mut self, rule: usize, clause: Clause) -> Result<(), NoOrder> {
        let Clause { mut pairs, operations } = clause;
        let instant = |op| self.schedule.position(op).0;
        pairs.sort_unstable_by_key(|it| instant(it.0).saturating_sub(instant(it.1)));
        let mut premises = BTreeSet::new();
        let mut allowed = pairs.into_iter().filter(|it| self.schedule.allows(*it, &mut premises));
        let rank = (Reverse(self.last_conflicts[rule]), rule);
        let (pair, guess) = match (allowed.next(), allowed.next()) {
            (None, _) => return self.learn(rule, premises, operations),
            (Some(only), None) => (only, self.latest_guess(&premises)),
            _ if !self.unchecked.is_empty()
                || self.undecided.first().is_some_and(|it| *it < rank) =>
            {
                self.undecided.insert(rank);
                return Ok(());
            }
            (Some(best), _) => (best, Some(self.reasons.len())),
        };
        self.schedule.add(pair);
        self.reasons.push(Reason { rule, premises: Vec::from_iter(premises), guess, operations });
        self.unchecked.insert(rule);
        Ok(())
    }

    fn latest_guess(&self, constraints: &BTreeSet<usize>) -> Option<usize> {
        constraints.iter().filter_map(|it| self.reasons[*it].guess).max()
    }

    /// Replaces constraints by their premises until only one depends on the latest guess, forbids
    /// the rest together, and undoes that guess.
    fn learn(
        &mut self,
        rule: usize,
        mut conflict: BTreeSet<usize>,
        mut operations: Vec<usize>,
    ) -> Result<(), NoOrder> {
        let (guess, learned) = (self.latest_guess(&conflict), self.last_conflicts.len());
        let mut pairs = Vec::new();
        while let Some(number) = conflict.pop_last() {
            let (reason, (first, second)) =
                (&self.reasons[number], self.schedule.constraint(number));
            self.last_conflicts[reason.rule] = learned;
            // The others have to outlast the guess, or the clause would not force anything.
            let is_last = reason.guess == guess && self.latest_guess(&conflict) != guess;
            if reason.guess.is_none() || Some(number) > guess && !is_last {
                conflict.extend(&reason.premises);
                operations.extend(reason.operations.iter().chain([&first, &second]));
            } else {
                pairs.push((second, first));
            }
        }
        operations.sort_unstable();
        operations.dedup();
        let Some(guess) = guess else { return Err(NoOrder::Contradiction(operations)) };
        self.schedule.truncate(guess);
        self.reasons.truncate(guess);
        self.learned_bytes += size_of_val(&pairs[..]) + size_of_val(&operations[..]);
        let clause = Clause { pairs, operations };
        self.clauses.push(clause.clone());
        self.last_conflicts[rule] = learned;
        self.last_conflicts.push(learned);
        self.unchecked.extend([rule, learned]);
        self.satisfy(learned, clause)
    }
}
