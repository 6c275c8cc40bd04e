//! Why no order explains the reads, as few choices as possible, and checked by itself.
//!
//! ```text
//!   choices of the search --> the events that they speak of, and which are known to come first
//!       --> one after another left out, as long as the rest contradicts itself
//!       --> steps: "only one way is open", and in the end "no way is"
//! ```
//!
//! Each way of a choice closes a circle or does not; nothing else is used. What takes several
//! cases is told as cases.

use super::events::{Choice, Events};
use super::problem::NONE;
use rustc_hash::FxHashMap;

/// So many parts of the cases may be looked at before a set of choices is taken for one that can be
/// satisfied.
const CASES_MAX: u32 = 2_000;

/// More events than these are not told: nobody would read it.
const EVENTS_MAX: usize = 2_000;

/// What follows from a choice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Taken {
    /// Only this way is open.
    Only { choice: usize, way: usize },
    /// No way is open.
    Neither { choice: usize },
    /// Both are open, and each leads to a contradiction.
    Cases { choice: usize },
}

/// Choices that contradict each other, and how.
#[derive(Clone, Debug)]
pub(super) struct Refutation {
    pub(super) choices: Vec<Choice>,
    pub(super) taken: Vec<Taken>,
}

/// Which events come before which.
#[derive(Clone, Debug)]
struct Reach {
    words: usize,
    bits: Vec<u64>,
}

impl Reach {
    fn new(events: usize) -> Self {
        let words = events.div_ceil(64);
        Self { words, bits: vec![0; events * words] }
    }

    fn has(&self, from: usize, to: usize) -> bool {
        self.bits[from * self.words + to / 64] >> (to % 64) & 1 == 1
    }

    fn set(&mut self, from: usize, to: usize) {
        self.bits[from * self.words + to / 64] |= 1 << (to % 64);
    }

    fn closes(&self, (from, to): (usize, usize)) -> bool {
        from == to || self.has(to, from)
    }

    /// Adds that one comes before another, and all that follows.
    fn add(&mut self, (from, to): (usize, usize)) {
        let words = self.words;
        let mut later = self.bits[to * words..(to + 1) * words].to_vec();
        later[to / 64] |= 1 << (to % 64);
        for event in 0..self.bits.len() / words {
            if event == from || self.has(event, from) {
                let row = &mut self.bits[event * words..(event + 1) * words];
                row.iter_mut().zip(&later).for_each(|(bits, later)| *bits |= later);
            }
        }
    }
}

type Ways = Vec<(usize, usize)>;

/// The smallest part of these choices that still contradicts itself; nothing if that could not be
/// seen again.
pub(super) fn smallest(events: &Events<'_>, choices: Vec<Choice>) -> Option<Refutation> {
    let mut choices = choices;
    // Most of what a long search has touched goes in large parts.
    let mut part = choices.len().div_ceil(2);
    let order = events.topological();
    let mut known = Known::new(events, &order, &choices)?;
    known.contradiction(&choices)?;
    loop {
        let mut at = 0;
        while at < choices.len() {
            let mut fewer = choices.clone();
            fewer.drain(at..(at + part).min(choices.len()));
            if known.contradiction(&fewer).is_some() {
                choices = fewer;
            } else {
                at += part;
            }
        }
        if part == 1 {
            break;
        }
        part = part.min(choices.len()).div_ceil(2);
        known = Known::new(events, &order, &choices)?;
    }
    let taken = known.contradiction(&choices)?;
    Some(Refutation { choices, taken })
}

/// What is known of the events that some choices speak of.
struct Known<'a> {
    events: &'a Events<'a>,
    places: FxHashMap<u32, usize>,
    reach: Reach,
}

impl<'a> Known<'a> {
    fn new(events: &'a Events<'a>, order: &[u32], choices: &[Choice]) -> Option<Self> {
        let ways = choices.iter().flat_map(|choice| choice.ways(events));
        let mut spoken_of: Vec<u32> = ways.flat_map(|(from, to)| [from, to]).collect();
        spoken_of.sort_unstable();
        spoken_of.dedup();
        if spoken_of.len() > EVENTS_MAX {
            return None;
        }
        let places = spoken_of.iter().copied().zip(0..).collect();
        Some(Self { events, places, reach: reach(events, order, &spoken_of) })
    }

    fn ways(&self, choice: Choice) -> Ways {
        let ways = choice.ways(self.events).into_iter();
        ways.map(|(from, to)| (self.places[&from], self.places[&to])).collect()
    }

    fn contradiction(&self, choices: &[Choice]) -> Option<Vec<Taken>> {
        let ways: Vec<Ways> = choices.iter().map(|choice| self.ways(*choice)).collect();
        let open: Vec<usize> = (0..ways.len()).collect();
        contradiction(self.reach.clone(), &ways, open, &mut CASES_MAX.clone())
    }
}

/// How these choices contradict each other; nothing if they do not, or not soon.
fn contradiction(
    mut reach: Reach,
    ways: &[Ways],
    mut open: Vec<usize>,
    left: &mut u32,
) -> Option<Vec<Taken>> {
    let mut taken = Vec::new();
    loop {
        let before = open.len();
        let mut closed = None;
        open.retain(|choice| {
            let choice = *choice;
            if closed.is_some() || ways[choice].iter().any(|(from, to)| reach.has(*from, *to)) {
                return false;
            }
            let mut possible = (0..).zip(&ways[choice]).filter(|(_, way)| !reach.closes(**way));
            match (possible.next(), possible.next()) {
                (None, _) => closed = Some(choice),
                (Some((way, edge)), None) => {
                    taken.push(Taken::Only { choice, way });
                    reach.add(*edge);
                }
                _ => return true,
            }
            false
        });
        if let Some(choice) = closed {
            taken.push(Taken::Neither { choice });
            return Some(taken);
        }
        if open.len() == before {
            break;
        }
    }
    let choice = open.first().copied()?;
    open.remove(0);
    for way in &ways[choice] {
        *left = left.checked_sub(1)?;
        let mut reach = reach.clone();
        reach.add(*way);
        contradiction(reach, ways, open.clone(), left)?;
    }
    taken.push(Taken::Cases { choice });
    Some(taken)
}

/// Which of some events are known to come before which: 64 at a time, in one pass over all events.
fn reach(events: &Events<'_>, order: &[u32], some: &[u32]) -> Reach {
    let mut reach = Reach::new(some.len());
    let mut sources = vec![0_u64; events.count as usize];
    for (batch, start) in some.chunks(64).zip((0..).step_by(64)) {
        sources.fill(0);
        for (bit, event) in batch.iter().enumerate() {
            sources[*event as usize] = 1 << bit;
        }
        for event in order {
            let bits = sources[*event as usize];
            if bits != 0 {
                events.after.of(*event).iter().for_each(|after| sources[*after as usize] |= bits);
            }
        }
        for (to, event) in some.iter().enumerate() {
            let mut bits = sources[*event as usize];
            while bits != 0 {
                let from = start + bits.trailing_zeros() as usize;
                if from != to {
                    reach.set(from, to);
                }
                bits &= bits - 1;
            }
        }
    }
    reach
}

/// The events on a shortest way from one event to another, over what is known and these edges.
pub(super) fn way(
    events: &Events<'_>,
    edges: &[(u32, u32)],
    from: u32,
    to: u32,
) -> Option<Vec<u32>> {
    let mut before = vec![NONE; events.count as usize];
    before[from as usize] = from;
    let mut queue = std::collections::VecDeque::from([from]);
    while let Some(event) = queue.pop_front() {
        if event == to {
            let mut way = vec![to];
            while let Some(last) = way.last().copied().filter(|last| *last != from) {
                way.push(before[last as usize]);
            }
            way.reverse();
            return Some(way);
        }
        let added = edges.iter().filter(|(start, _)| *start == event).map(|(_, end)| end);
        for after in events.after.of(event).iter().chain(added) {
            if before[*after as usize] == NONE {
                before[*after as usize] = event;
                // To pass from one instant to the next one is no step.
                if events.txn(event).is_none() && events.txn(*after).is_none() {
                    queue.push_front(*after);
                } else {
                    queue.push_back(*after);
                }
            }
        }
    }
    None
}
