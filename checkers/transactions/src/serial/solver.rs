//! The search for an order that explains every read: one of two ways at a time, with learning.
//!
//! ```text
//!   order  --read that it does not explain-->  a choice with at most two ways
//!     ^                                            |  one is impossible: the other one holds
//!     |                                            |  none is decided: one is tried
//!     '------------- an edge is added -------------'
//!                       |
//!                       '--closes a circle-->  what led there is learnt, and tried never again
//! ```
//!
//! It is a SAT solver (CDCL: Marques-Silva and Sakallah, IEEE Transactions on Computers 1999) whose
//! variables say which of two events comes first. Only choices that the present order gets wrong
//! become clauses, which are few in a history that is nearly in order. Hints are assumptions at the
//! lowest level: they are dropped when a contradiction needs them.

use super::Beside;
use super::events::{Choice, Events};
use super::order::{Asks, Order};
use super::problem::{NONE, count};
use super::successions::Successions;
use checkers_core::budget::Budget;
use rustc_hash::FxHashMap;

/// After so many contradictions the search begins anew with what it learnt: early guesses may have
/// been bad ones. From then on it takes a tenth more each time.
const CONFLICTS_TO_RESTART: u64 = 50;

/// "One event comes before another": a variable, and which way it is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Claim(u32);

impl Claim {
    fn of(variable: u32, is_turned: bool) -> Self {
        Self(2 * variable + u32::from(is_turned))
    }

    fn variable(self) -> usize {
        self.0 as usize / 2
    }

    fn opposite(self) -> Self {
        Self(self.0 ^ 1)
    }

    fn is_turned(self) -> bool {
        self.0 & 1 == 1
    }
}

/// What is known of a variable.
#[derive(Clone, Copy, Debug)]
struct Variable {
    ends: (u32, u32),
    /// 1 if the first of its ends comes first, -1 if the second one does, 0 if that is open.
    value: i8,
    /// What it was last.
    liked: i8,
    is_seen: bool,
    /// How many guesses had been made.
    level: u32,
    /// The clause that it follows from; nothing for a guess or a hint.
    reason: u32,
}

/// At least one of these claims holds.
#[derive(Clone, Debug)]
struct Clause {
    claims: Vec<Claim>,
    /// The choice that says so, or the clauses that it was learnt from.
    source: Source,
}

#[derive(Clone, Debug)]
enum Source {
    Choice(Choice),
    Learnt(Vec<u32>),
}

/// Claims that cannot be false together, and are; and the clause that says so, if it is one.
struct Conflict {
    claims: Vec<Claim>,
    clause: Option<u32>,
}

/// How a search ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ended {
    /// The order explains every read.
    Explained,
    /// No order can: these choices contradict each other.
    Contradicted(Vec<Choice>),
    /// So many contradictions were met that it was given up.
    GivenUp,
    /// The budget is spent.
    Spent,
}

#[derive(Debug)]
pub(super) struct Solver<'a> {
    events: &'a Events<'a>,
    order: Order<'a>,
    successions: Successions<'a>,
    variables: Vec<Variable>,
    of_pair: FxHashMap<(u32, u32), u32>,
    /// By claim, the clauses to be looked at when it turns out false.
    watched_by: Vec<Vec<u32>>,
    clauses: Vec<Clause>,
    of_choice: FxHashMap<[Claim; 2], u32>,
    /// What was decided, in this order; where each guess stands; how far clauses have heard of it,
    /// and how far the order has.
    trail: Vec<Claim>,
    guesses: Vec<usize>,
    told: usize,
    added: usize,
    /// Where the hints end, which come first.
    hints_end: usize,
    /// By transaction, the hints before and after it.
    hints: Vec<[Option<Claim>; 2]>,
    /// What holds whatever is guessed, and those of it that have to be said again.
    facts: Vec<(Claim, u32)>,
    unsaid: Vec<(Claim, u32)>,
    conflicts: u64,
    hint_drops: u64,
    /// When all guesses are taken back next, and how many contradictions later again.
    restart_at: u64,
    restart_after: u64,
}

impl<'a> Solver<'a> {
    pub(super) fn new(events: &'a Events<'a>, first: Vec<u32>) -> Self {
        let order = Order::new(events, first);
        let successions = Successions::new(events, &order);
        let mut solver = Self {
            events,
            order,
            successions,
            variables: Vec::new(),
            of_pair: FxHashMap::default(),
            watched_by: Vec::new(),
            clauses: Vec::new(),
            of_choice: FxHashMap::default(),
            trail: Vec::new(),
            guesses: Vec::new(),
            told: 0,
            added: 0,
            hints_end: 0,
            hints: Vec::with_capacity(events.hints.len()),
            facts: Vec::new(),
            unsaid: Vec::new(),
            conflicts: 0,
            hint_drops: 0,
            restart_at: CONFLICTS_TO_RESTART,
            restart_after: CONFLICTS_TO_RESTART,
        };
        for (txn, [before, after]) in (0..).zip(&events.hints) {
            let before = (*before != NONE).then(|| solver.hint((*before, events.begin(txn))));
            let after = (*after != NONE).then(|| solver.hint((events.commit(txn), *after)));
            solver.hints.push([before, after]);
        }
        solver.hints_end = solver.trail.len();
        solver
    }

    /// The order as it is.
    pub(super) fn order(&self) -> &Order<'a> {
        &self.order
    }

    /// How many conflicts were met so far.
    pub(super) fn conflicts(&self) -> u64 {
        self.conflicts
    }

    /// How many of them were resolved by dropping hints.
    pub(super) fn hint_drops(&self) -> u64 {
        self.hint_drops
    }

    /// How many versions still have to be checked against the order.
    pub(super) fn unchecked_versions(&self) -> usize {
        self.successions.suspects()
    }

    /// Goes on until there is an answer, or so many contradictions were met.
    pub(super) fn run(&mut self, conflicts_max: u64, budget: &Budget<'_>) -> Ended {
        let mut conflict = None;
        loop {
            if budget.stopped() || self.order.looks > budget.configurations_max {
                return Ended::Spent;
            }
            if let Some(conflict) = conflict.take().or_else(|| self.conclude()) {
                self.conflicts += 1;
                if let Some(choices) = self.learn(conflict) {
                    return Ended::Contradicted(choices);
                }
                if self.conflicts >= conflicts_max {
                    return Ended::GivenUp;
                }
                if self.conflicts >= self.restart_at {
                    self.restart_at += self.restart_after;
                    self.restart_after += self.restart_after / 10;
                    self.return_to(0);
                }
                continue;
            }
            if self.guesses.is_empty()
                && let Some((claim, clause)) = self.unsaid.pop()
            {
                match self.value(claim) {
                    0 => self.say(claim, clause),
                    1 => {}
                    // All facts are said again when that contradiction is out of the way.
                    _ => conflict = Some(Conflict { claims: vec![claim], clause: Some(clause) }),
                }
                continue;
            }
            let Some(choice) = self.successions.violated(&self.order) else {
                return Ended::Explained;
            };
            conflict = self.choose(choice);
        }
    }

    fn variable(&mut self, ends: (u32, u32)) -> u32 {
        let variable =
            Variable { ends, value: 0, liked: 0, is_seen: false, level: 0, reason: NONE };
        self.variables.push(variable);
        self.watched_by.extend([Vec::new(), Vec::new()]);
        count(self.variables.len() - 1)
    }

    /// Assumes that one event comes before another.
    fn hint(&mut self, ends: (u32, u32)) -> Claim {
        let claim = Claim::of(self.variable(ends), false);
        self.say(claim, NONE);
        claim
    }

    fn claim(&mut self, (from, to): (u32, u32)) -> Claim {
        let pair = (from.min(to), from.max(to));
        let variable = match self.of_pair.get(&pair) {
            Some(known) => *known,
            None => {
                let variable = self.variable(pair);
                self.of_pair.insert(pair, variable);
                variable
            }
        };
        Claim::of(variable, from > to)
    }

    /// What comes before what, if the claim holds.
    fn edge(&self, claim: Claim) -> (u32, u32) {
        let (one, other) = self.variables[claim.variable()].ends;
        if claim.is_turned() { (other, one) } else { (one, other) }
    }

    /// 1 if it holds, -1 if it does not, 0 if that is open.
    fn value(&self, claim: Claim) -> i8 {
        let value = self.variables[claim.variable()].value;
        if claim.is_turned() { -value } else { value }
    }

    fn level(&self, claim: Claim) -> u32 {
        self.variables[claim.variable()].level
    }

    fn say(&mut self, claim: Claim, reason: u32) {
        let level = count(self.guesses.len());
        let variable = &mut self.variables[claim.variable()];
        let value = if claim.is_turned() { -1 } else { 1 };
        *variable = Variable { value, liked: value, level, reason, ..*variable };
        self.trail.push(claim);
    }

    /// Draws conclusions: from clauses first, then by putting the order right.
    fn conclude(&mut self) -> Option<Conflict> {
        loop {
            if let Some(claim) = self.trail.get(self.told).copied() {
                self.told += 1;
                if let Some(clause) = self.tell(claim.opposite()) {
                    let claims = self.clauses[clause as usize].claims.clone();
                    return Some(Conflict { claims, clause: Some(clause) });
                }
            } else {
                let claim = self.trail.get(self.added).copied()?;
                // A hint that was dropped is no edge.
                if self.value(claim) != 0
                    && let Some(claims) = self.add(claim)
                {
                    return Some(Conflict { claims, clause: None });
                }
                self.added += 1;
            }
        }
    }

    /// Tells the clauses that watch a claim that it is false; gives one that is broken by that.
    fn tell(&mut self, claim: Claim) -> Option<u32> {
        let mut watching = std::mem::take(&mut self.watched_by[claim.0 as usize]);
        let mut broken = None;
        let mut kept = 0;
        for at in 0..watching.len() {
            let clause = watching[at];
            watching[kept] = clause;
            kept += 1;
            if broken.is_some() {
                continue;
            }
            let claims = &mut self.clauses[clause as usize].claims;
            if claims[0] == claim {
                claims.swap(0, 1);
            }
            let claims = &self.clauses[clause as usize].claims;
            let first = claims[0];
            if self.value(first) > 0 {
                continue;
            }
            if let Some(other) = (2..claims.len()).find(|at| self.value(claims[*at]) >= 0) {
                self.clauses[clause as usize].claims.swap(1, other);
                let other = self.clauses[clause as usize].claims[1];
                self.watched_by[other.0 as usize].push(clause);
                kept -= 1;
            } else if self.value(first) < 0 {
                broken = Some(clause);
            } else {
                self.say(first, clause);
            }
        }
        watching.truncate(kept);
        self.watched_by[claim.0 as usize].append(&mut watching);
        broken
    }

    /// Adds the edge of a claim to the order; gives the claims that cannot all be false if that
    /// closes a circle.
    fn add(&mut self, claim: Claim) -> Option<Vec<Claim>> {
        let (from, to) = self.edge(claim);
        if let Some(hints) = self.against_time(from, to) {
            return Some(hints.into_iter().flatten().chain([claim]).map(Claim::opposite).collect());
        }
        match self.order.ask(from, to) {
            Asks::Nothing => {}
            Asks::Move(events) => {
                self.order.arrange(&events);
                self.successions.moved(&self.order, &events);
            }
            Asks::TheImpossible => {
                let way = self.order.way(to, from);
                return Some(
                    way.into_iter().map(Claim).chain([claim]).map(Claim::opposite).collect(),
                );
            }
        }
        self.order.add(from, to, claim.0);
        None
    }

    /// Whether an edge leads from a transaction to one that was over before it began: a circle that
    /// needs no search. Gives the hints that say so.
    fn against_time(&self, from: u32, to: u32) -> Option<[Option<Claim>; 2]> {
        let (later, sooner) = (self.events.txn(from)?, self.events.txn(to)?);
        let spans = &self.events.problem.spans;
        if later == sooner || !spans[sooner as usize].is_before(spans[later as usize]) {
            return None;
        }
        if self.events.isolation.beside == Beside::Realtime {
            return Some([None, None]);
        }
        let hints = [self.hints[later as usize][0], self.hints[sooner as usize][1]];
        let holds = |hint: &Option<Claim>| hint.is_some_and(|hint| self.value(hint) > 0);
        hints.iter().all(holds).then_some(hints)
    }

    /// Takes back everything that was said after so many guesses.
    fn return_to(&mut self, level: usize) {
        if let Some(start) = self.guesses.get(level).copied() {
            self.guesses.truncate(level);
            self.take_back(start);
        }
    }

    fn take_back(&mut self, start: usize) {
        while self.trail.len() > start {
            let claim = self.trail.pop().expect("it is longer");
            self.variables[claim.variable()].value = 0;
            if self.trail.len() < self.added {
                self.order.take_back();
            }
        }
        self.added = self.added.min(start);
        self.told = self.told.min(start);
    }

    /// Learns from a contradiction, and goes back to where that would have made a difference. Gives
    /// the choices behind it if nothing was guessed or assumed.
    fn learn(&mut self, conflict: Conflict) -> Option<Vec<Choice>> {
        let Conflict { mut claims, clause } = conflict;
        let mut parents: Vec<u32> = clause.into_iter().collect();
        let top = claims.iter().map(|claim| self.level(*claim)).max().unwrap_or(0);
        self.return_to(top as usize);
        if top == 0 {
            return self.drop_hints(&claims, parents);
        }
        let mut learnt = Vec::new();
        let mut seen = Vec::new();
        let (mut open, mut at) = (0, self.trail.len());
        let turn = loop {
            for claim in claims.drain(..) {
                let variable = claim.variable();
                let Variable { is_seen, level, reason, .. } = self.variables[variable];
                if is_seen {
                    continue;
                }
                if level == 0
                    && self.clauses.get(reason as usize).is_some_and(|c| c.claims.len() == 1)
                {
                    parents.push(reason);
                    continue;
                }
                self.variables[variable].is_seen = true;
                seen.push(variable);
                if level == top {
                    open += 1;
                } else {
                    learnt.push(claim);
                }
            }
            at = self.trail[..at]
                .iter()
                .rposition(|claim| self.variables[claim.variable()].is_seen)
                .expect("something of this level led here");
            let claim = self.trail[at];
            open -= 1;
            if open == 0 {
                break claim.opposite();
            }
            let reason = self.variables[claim.variable()].reason;
            parents.push(reason);
            let others = self.clauses[reason as usize].claims.iter();
            claims.extend(others.filter(|other| **other != claim));
        };
        seen.into_iter().for_each(|variable| self.variables[variable].is_seen = false);
        // The claim that was given up last has to be watched beside the new one.
        learnt.sort_unstable_by_key(|claim| std::cmp::Reverse(self.level(*claim)));
        let back = learnt.first().map_or(0, |claim| self.level(*claim));
        learnt.insert(0, turn);
        self.return_to(back as usize);
        let is_fact = learnt.len() == 1;
        let clause = self.keep(learnt, Source::Learnt(parents));
        if is_fact {
            self.facts.push((turn, clause));
        }
        self.say(turn, clause);
        None
    }

    fn keep(&mut self, claims: Vec<Claim>, source: Source) -> u32 {
        let clause = count(self.clauses.len());
        if let [one, other, ..] = claims[..] {
            self.watched_by[one.0 as usize].push(clause);
            self.watched_by[other.0 as usize].push(clause);
        }
        self.clauses.push(Clause { claims, source });
        clause
    }

    /// A contradiction without any guess: if hints led to it, some are dropped. If none did, it
    /// stands, and gives the choices behind it.
    fn drop_hints(&mut self, claims: &[Claim], parents: Vec<u32>) -> Option<Vec<Choice>> {
        let mut open: Vec<usize> = claims.iter().map(|claim| claim.variable()).collect();
        let (mut seen, mut hints) = (Vec::new(), Vec::new());
        while let Some(variable) = open.pop() {
            if std::mem::replace(&mut self.variables[variable].is_seen, true) {
                continue;
            }
            seen.push(variable);
            match self.clauses.get(self.variables[variable].reason as usize) {
                Some(clause) => open.extend(clause.claims.iter().map(|claim| claim.variable())),
                None => hints.push(variable),
            }
        }
        seen.iter().for_each(|variable| self.variables[*variable].is_seen = false);
        if hints.is_empty() {
            return Some(self.choices(&seen, parents));
        }
        // To see an old state is more common than to write into the past.
        let only_reads = |variable: &usize| {
            let (one, other) = self.variables[*variable].ends;
            let txn = self.events.txn(one).or_else(|| self.events.txn(other));
            txn.is_some_and(|txn| self.events.problem.writes.of(txn).is_empty())
        };
        if hints.iter().any(only_reads) {
            hints.retain(only_reads);
        }
        self.hint_drops += 1;
        self.take_back(self.hints_end);
        for variable in hints {
            let claim = Claim::of(count(variable), false);
            let (from, _) = self.edge(claim);
            self.order.forget(from, claim.0);
            self.variables[variable].value = 0;
        }
        self.unsaid.clone_from(&self.facts);
        None
    }

    /// The choices that clauses rest on, and the reasons of variables.
    fn choices(&self, variables: &[usize], parents: Vec<u32>) -> Vec<Choice> {
        let reasons = variables.iter().map(|variable| self.variables[*variable].reason);
        let mut open: Vec<u32> = reasons.chain(parents).collect();
        let mut is_seen = vec![false; self.clauses.len()];
        let mut choices = Vec::new();
        while let Some(clause) = open.pop() {
            if std::mem::replace(&mut is_seen[clause as usize], true) {
                continue;
            }
            match &self.clauses[clause as usize].source {
                Source::Choice(choice) => choices.push(*choice),
                Source::Learnt(parents) => open.extend(parents),
            }
        }
        choices
    }

    /// Makes a choice that the order gets wrong: by what is known, or else by a guess.
    fn choose(&mut self, choice: Choice) -> Option<Conflict> {
        let ways = choice.ways(self.events);
        let mut claims: Vec<Claim> = ways.into_iter().map(|way| self.claim(way)).collect();
        // What is open first, then what was given up last.
        claims.sort_by_key(|claim| std::cmp::Reverse((self.value(*claim), self.level(*claim))));
        let mut name = [claims[0], claims[claims.len() - 1]];
        name.sort_unstable();
        let clause = match self.of_choice.get(&name) {
            Some(clause) => *clause,
            None => {
                let clause = self.keep(claims.clone(), Source::Choice(choice));
                self.of_choice.insert(name, clause);
                if claims.len() == 1 {
                    self.facts.push((claims[0], clause));
                }
                clause
            }
        };
        let first = claims[0];
        debug_assert!(self.value(first) <= 0, "the order agrees with all that is decided");
        if self.value(first) < 0 {
            return Some(Conflict { claims, clause: Some(clause) });
        }
        match claims[..] {
            [_, other] if self.value(other) == 0 => {
                let guess = self.guess(first, other);
                self.guesses.push(self.trail.len());
                self.say(guess, NONE);
            }
            [_] => {
                if !self.guesses.is_empty() {
                    self.unsaid.push((first, clause));
                }
                self.say(first, clause);
            }
            _ => self.say(first, clause),
        }
        None
    }

    /// What was right last, or else what moves less.
    fn guess(&self, one: Claim, other: Claim) -> Claim {
        let liked = |claim: Claim| {
            let liked = self.variables[claim.variable()].liked;
            if claim.is_turned() { -liked } else { liked }
        };
        let moves = |claim: Claim| {
            let (from, to) = self.edge(claim);
            i64::from(self.order.place(from)) - i64::from(self.order.place(to))
        };
        let is_better = (liked(other), -moves(other)) > (liked(one), -moves(one));
        if is_better { other } else { one }
    }
}
