//! Which version of each key follows which, as the present order of events has it.

use super::events::{Choice, Events};
use super::order::Order;
use super::problem::{NONE, count};

#[derive(Debug)]
pub(super) struct Successions<'a> {
    events: &'a Events<'a>,
    /// By key, what was written, in order of the commits.
    of_key: Vec<Vec<u32>>,
    /// By version, its place there.
    rank: Vec<u32>,
    /// Versions that were not looked at since something near them moved.
    suspect: Vec<u32>,
    is_suspect: Vec<bool>,
    /// Room for the versions of a move: their keys, and their places among those.
    moving: Vec<(u32, u32)>,
}

impl<'a> Successions<'a> {
    /// Those of an order; every version is suspect.
    pub(super) fn new(events: &'a Events<'a>, order: &Order<'_>) -> Self {
        let problem = events.problem;
        let versions = count(problem.versions.len());
        let mut successions = Self {
            events,
            of_key: vec![Vec::new(); problem.keys.len()],
            rank: vec![0; problem.versions.len()],
            suspect: (0..versions).rev().collect(),
            is_suspect: vec![true; problem.versions.len()],
            moving: Vec::new(),
        };
        for event in order.all() {
            let Some(txn) = events.txn(*event).filter(|_| events.commits(*event)) else { continue };
            for version in problem.writes.of(txn) {
                let key = successions.key(*version);
                let succession = &mut successions.of_key[key];
                successions.rank[*version as usize] = count(succession.len());
                succession.push(*version);
            }
        }
        successions
    }

    /// How many versions are suspect.
    pub(super) fn suspects(&self) -> usize {
        self.suspect.len()
    }

    fn key(&self, version: u32) -> usize {
        self.events.problem.versions[version as usize].key as usize
    }

    fn writer(&self, version: u32) -> u32 {
        self.events.problem.versions[version as usize].writer
    }

    fn suspect(&mut self, version: u32) {
        if !std::mem::replace(&mut self.is_suspect[version as usize], true) {
            self.suspect.push(version);
        }
    }

    /// The version that a written one follows.
    fn suspect_before(&mut self, key: u32, rank: usize) {
        // What was there at first has the number of its key.
        let before = rank.checked_sub(1).map_or(key, |before| self.of_key[key as usize][before]);
        self.suspect(before);
    }

    /// To be told when events have been moved.
    pub(super) fn moved(&mut self, order: &Order<'_>, events: &[u32]) {
        let problem = self.events.problem;
        let mut written = std::mem::take(&mut self.moving);
        for event in events {
            let Some(txn) = self.events.txn(*event) else { continue };
            for version in problem.writes.of(txn) {
                let key = problem.versions[*version as usize].key;
                written.push((key, self.rank[*version as usize]));
            }
        }
        written.sort();
        written.dedup();
        for of_key in written.chunk_by(|(one, _), (other, _)| one == other) {
            self.moved_of_key(order, of_key);
        }
        written.clear();
        self.moving = written;
        for event in events.iter().filter(|event| self.events.begins(**event)) {
            let Some(txn) = self.events.txn(*event) else { continue };
            problem.reads.of(txn).iter().for_each(|version| self.suspect(*version));
        }
    }

    /// Puts the succession of one key right; the versions whose writers moved are given by their
    /// ranks before that, ascending.
    fn moved_of_key(&mut self, order: &Order<'_>, moved: &[(u32, u32)]) {
        let (events, versions) = (self.events, &self.events.problem.versions);
        let place = |version: u32| order.place(events.commit(versions[version as usize].writer));
        let key = moved[0].0;
        // Whom each followed, and whom the next one follows if it goes away.
        for (_, rank) in moved {
            self.suspect_before(key, *rank as usize);
            self.suspect(self.of_key[key as usize][*rank as usize]);
        }
        let succession = &mut self.of_key[key as usize];
        let places = moved.iter().map(|(_, rank)| place(succession[*rank as usize]));
        let (low, high) = places.fold((NONE, 0), |(low, high), at| (low.min(at), high.max(at)));
        let (mut start, mut end) = (moved[0].1 as usize, moved[moved.len() - 1].1 as usize + 1);
        while start > 0 && place(succession[start - 1]) > low {
            start -= 1;
        }
        while end < succession.len() && place(succession[end]) < high {
            end += 1;
        }
        let part = &mut succession[start..end];
        if part.is_sorted_by_key(|version| place(*version)) {
            return;
        }
        part.sort_by_key(|version| place(*version));
        for (rank, version) in (count(start)..).zip(part) {
            self.rank[*version as usize] = rank;
        }
        // Whoever follows another one than before.
        (start..end).for_each(|rank| self.suspect_before(key, rank));
        self.suspect(self.of_key[key as usize][end - 1]);
    }

    /// Something that the order has in none of its ways; nothing if it explains every read.
    pub(super) fn violated(&mut self, order: &Order<'_>) -> Option<Choice> {
        while let Some(version) = self.suspect.last().copied() {
            let found = self.violation(order, version);
            if found.is_some() {
                return found;
            }
            self.suspect.pop();
            self.is_suspect[version as usize] = false;
        }
        None
    }

    /// It is enough to look at the version that comes next: who read this one too late for any
    /// later one did so too late for that one.
    fn violation(&self, order: &Order<'_>, version: u32) -> Option<Choice> {
        let events = self.events;
        let writer = self.writer(version);
        let next = if writer == NONE { 0 } else { self.rank[version as usize] as usize + 1 };
        let other = *self.of_key[self.key(version)].get(next)?;
        let overwriter = self.writer(other);
        if events.isolation.snapshots
            && writer != NONE
            && order.place(events.begin(overwriter)) < order.place(events.commit(writer))
        {
            return Some(Choice::Overlap { version, other });
        }
        let overwritten = order.place(events.commit(overwriter));
        let readers = events.problem.readers.of(version).iter().copied();
        let read = |reader: &u32| order.place(events.begin(*reader));
        let late = readers.filter(|reader| *reader != overwriter && read(reader) > overwritten);
        late.max_by_key(read).map(|reader| Choice::Read { reader, version, other })
    }
}
