//! An order of all events that agrees with what is known and with what was decided, at any time.
//!
//! When a new edge does not agree, the events between its ends are put in another order (Pearce and
//! Kelly, JEA 2006); when it closes a circle, the decided edges on that circle contradict each
//! other. The order itself is never taken back, only edges are.

use super::events::Events;
use super::problem::NONE;
use rustc_hash::FxHashMap;
use std::collections::VecDeque;

/// An edge that was decided, in the lists of both of its ends.
#[derive(Clone, Copy, Debug)]
struct Decided {
    from: u32,
    to: u32,
    /// Who says so.
    by: u32,
    is_dropped: bool,
    next_after: u32,
    next_before: u32,
}

/// What a new edge asks for.
#[derive(Debug)]
pub(super) enum Asks {
    /// Nothing: the order agrees.
    Nothing,
    /// These events have to stand in this order, in the places that they have.
    Move(Vec<u32>),
    /// It closes a circle.
    TheImpossible,
}

#[derive(Debug)]
pub(super) struct Order<'a> {
    events: &'a Events<'a>,
    place: Vec<u32>,
    at: Vec<u32>,
    decided: Vec<Decided>,
    /// By event, the last decided edge out of it, and into it.
    after: Vec<u32>,
    before: Vec<u32>,
    is_seen: Vec<bool>,
    /// Events that were looked at: the work that was done.
    pub(super) looks: u64,
}

impl<'a> Order<'a> {
    pub(super) fn new(events: &'a Events<'a>, first: Vec<u32>) -> Self {
        let count = events.count as usize;
        let mut place = vec![0; count];
        for (at, event) in (0..).zip(&first) {
            place[*event as usize] = at;
        }
        Self {
            events,
            place,
            at: first,
            decided: Vec::new(),
            after: vec![NONE; count],
            before: vec![NONE; count],
            is_seen: vec![false; count],
            looks: 0,
        }
    }

    pub(super) fn place(&self, event: u32) -> u32 {
        self.place[event as usize]
    }

    /// All events in order.
    pub(super) fn all(&self) -> &[u32] {
        &self.at
    }

    /// What has to come after an event, and who says so: nobody where it is known.
    fn followers(&self, event: u32) -> impl Iterator<Item = (u32, u32)> + '_ {
        let known = self.events.after.of(event).iter().map(|after| (*after, NONE));
        let mut next = self.after[event as usize];
        let decided = std::iter::from_fn(move || {
            let edge = self.decided.get(next as usize)?;
            next = edge.next_after;
            Some(edge)
        });
        known.chain(decided.filter(|edge| !edge.is_dropped).map(|edge| (edge.to, edge.by)))
    }

    fn leaders(&self, event: u32) -> impl Iterator<Item = u32> + '_ {
        let known = self.events.before.of(event).iter().copied();
        let mut next = self.before[event as usize];
        let decided = std::iter::from_fn(move || {
            let edge = self.decided.get(next as usize)?;
            next = edge.next_before;
            Some(edge)
        });
        known.chain(decided.filter(|edge| !edge.is_dropped).map(|edge| edge.from))
    }

    /// What it takes that one event comes before another.
    pub(super) fn ask(&mut self, from: u32, to: u32) -> Asks {
        let (low, high) = (self.place(to), self.place(from));
        if low >= high {
            return Asks::Nothing;
        }
        let mut later = vec![to];
        let mut next = 0;
        while let Some(event) = later.get(next).copied() {
            next += 1;
            let start = later.len();
            let mut closes = false;
            later.extend(self.followers(event).map(|(after, _)| after).filter(|after| {
                closes |= *after == from;
                self.place(*after) < high && !self.is_seen[*after as usize]
            }));
            self.keep_new(&mut later, start);
            if closes {
                self.finish(&later);
                return Asks::TheImpossible;
            }
        }
        self.finish(&later);
        let mut sooner = vec![from];
        let mut next = 0;
        while let Some(event) = sooner.get(next).copied() {
            next += 1;
            let start = sooner.len();
            sooner.extend(
                self.leaders(event)
                    .filter(|before| self.place(*before) > low && !self.is_seen[*before as usize]),
            );
            self.keep_new(&mut sooner, start);
        }
        self.finish(&sooner);
        sooner.sort_by_key(|event| self.place(*event));
        later.sort_by_key(|event| self.place(*event));
        sooner.append(&mut later);
        Asks::Move(sooner)
    }

    /// Marks what a search has found from here on, and keeps each event once.
    fn keep_new(&mut self, found: &mut Vec<u32>, start: usize) {
        let mut kept = start;
        for at in start..found.len() {
            let event = found[at];
            if !std::mem::replace(&mut self.is_seen[event as usize], true) {
                found[kept] = event;
                kept += 1;
            }
        }
        found.truncate(kept);
    }

    /// Ends a search: takes its marks away, and counts what it looked at.
    fn finish(&mut self, found: &[u32]) {
        found.iter().for_each(|event| self.is_seen[*event as usize] = false);
        self.looks += found.len() as u64;
    }

    /// Puts events in this order, in the places that they have.
    pub(super) fn arrange(&mut self, events: &[u32]) {
        let mut places: Vec<u32> = events.iter().map(|event| self.place(*event)).collect();
        // Two runs that ascend: what has to come sooner, and what later.
        places.sort();
        for (event, place) in events.iter().zip(places) {
            self.place[*event as usize] = place;
            self.at[place as usize] = *event;
        }
    }

    /// Adds an edge that the order agrees with.
    pub(super) fn add(&mut self, from: u32, to: u32, by: u32) {
        let edge = u32::try_from(self.decided.len()).expect("edges are counted in 32 bits");
        let next_after = std::mem::replace(&mut self.after[from as usize], edge);
        let next_before = std::mem::replace(&mut self.before[to as usize], edge);
        self.decided.push(Decided { from, to, by, is_dropped: false, next_after, next_before });
    }

    /// Takes back the edge that was added last.
    pub(super) fn take_back(&mut self) {
        let edge = self.decided.pop().expect("there is an edge for each that is taken back");
        self.after[edge.from as usize] = edge.next_after;
        self.before[edge.to as usize] = edge.next_before;
    }

    /// Forgets an edge that was added some time ago, if there is one.
    pub(super) fn forget(&mut self, from: u32, by: u32) {
        let mut next = self.after[from as usize];
        while let Some(edge) = self.decided.get_mut(next as usize) {
            edge.is_dropped |= edge.by == by;
            next = edge.next_after;
        }
    }

    /// Who has decided the edges on a way from one event to another: a way with as few of them as
    /// possible.
    pub(super) fn way(&mut self, from: u32, to: u32) -> Vec<u32> {
        let high = self.place(to);
        // By event: how many decided edges lead there, the event before, and who decided the edge.
        let mut best: FxHashMap<u32, (u32, u32, u32)> = FxHashMap::default();
        best.insert(from, (0, NONE, NONE));
        let mut queue = VecDeque::from([(from, 0)]);
        while let Some((event, cost)) = queue.pop_front() {
            if event == to {
                break;
            }
            if best[&event].0 < cost {
                continue;
            }
            for (after, by) in self.followers(event) {
                let cost = cost + u32::from(by != NONE);
                let is_better = |known: &(u32, u32, u32)| known.0 <= cost;
                if self.place(after) > high || best.get(&after).is_some_and(is_better) {
                    continue;
                }
                best.insert(after, (cost, event, by));
                if by == NONE {
                    queue.push_front((after, cost));
                } else {
                    queue.push_back((after, cost));
                }
            }
        }
        self.looks += best.len() as u64;
        let mut deciders = Vec::new();
        let mut event = to;
        while event != from {
            let (_, before, by) = best[&event];
            deciders.extend((by != NONE).then_some(by));
            event = before;
        }
        deciders
    }
}
