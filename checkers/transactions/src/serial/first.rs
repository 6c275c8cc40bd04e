//! A first order of the events: it agrees with all that is known, and leaves little to mend.
//!
//! ```text
//!   everything before it is done  -->  in turn, by how soon it has to have happened
//!                                        |  overwrites what others are still to read, or begins
//!                                        |  while another one is writing the same key?
//!                                        |      waits; the first that waits goes on when all do
//!                                        v
//!                                      takes its place
//! ```

use super::events::Events;
use super::problem::NONE;
use rustc_hash::FxHashMap;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

type Queue = BinaryHeap<Reverse<(u32, u32)>>;

struct First<'a> {
    events: &'a Events<'a>,
    /// By event, how soon it has to have happened: before it was acknowledged, and before all that
    /// has to come after it.
    deadline: Vec<u32>,
    /// By version, who is still to read it.
    unread: Vec<u32>,
    /// By key, the version that is there.
    held: Vec<u32>,
    /// By key, whether somebody who began and did not commit writes it.
    is_taken: Vec<bool>,
    ready: Queue,
    waiting: Queue,
    /// Who waits for the readers of a version, and for the writer of a key.
    for_readers: FxHashMap<u32, Vec<u32>>,
    for_writer: FxHashMap<u32, Vec<u32>>,
}

/// The order; nothing if what is known goes round in a circle.
pub(super) fn order(events: &Events<'_>) -> Option<Vec<u32>> {
    let count = events.count as usize;
    let mut open: Vec<u32> =
        (0..events.count).map(|event| events.before.of(event).len() as u32).collect();
    let problem = events.problem;
    let mut first = First {
        events,
        deadline: deadlines(events)?,
        unread: (0..)
            .take(problem.versions.len())
            .map(|v| problem.readers.of(v).len() as u32)
            .collect(),
        held: (0..).take(problem.keys.len()).collect(),
        is_taken: vec![false; problem.keys.len()],
        ready: Queue::new(),
        waiting: Queue::new(),
        for_readers: FxHashMap::default(),
        for_writer: FxHashMap::default(),
    };
    (0..events.count)
        .filter(|event| open[*event as usize] == 0)
        .for_each(|event| first.call(event));
    let mut order = Vec::with_capacity(count);
    let mut done = vec![false; count];
    while order.len() < count {
        let (event, waits) = match first.ready.pop() {
            Some(Reverse((_, event))) => (event, !done[event as usize] && first.has_to_wait(event)),
            None => (first.waiting.pop()?.0.1, false),
        };
        if done[event as usize] {
            continue;
        }
        if waits {
            first.waiting.push(Reverse((first.deadline[event as usize], event)));
            continue;
        }
        first.take_place(event);
        done[event as usize] = true;
        order.push(event);
        for after in events.after.of(event) {
            open[*after as usize] -= 1;
            if open[*after as usize] == 0 {
                first.call(*after);
            }
        }
    }
    Some(order)
}

/// How soon each event has to have happened; nothing if there is a circle.
fn deadlines(events: &Events<'_>) -> Option<Vec<u32>> {
    let problem = events.problem;
    let own = |event| match events.txn(event) {
        Some(txn) if events.isolation.snapshots && events.begins(event) => {
            problem.spans[txn as usize].begin
        }
        Some(txn) => problem.spans[txn as usize].end,
        None => NONE,
    };
    let mut deadline: Vec<u32> = (0..events.count).map(own).collect();
    let order = events.topological();
    for event in order.iter().rev() {
        for before in events.before.of(*event) {
            let soonest = deadline[*event as usize].min(deadline[*before as usize]);
            deadline[*before as usize] = soonest;
        }
    }
    (order.len() == deadline.len()).then_some(deadline)
}

impl First<'_> {
    /// Lets an event be the next, if it is its turn.
    fn call(&mut self, event: u32) {
        self.ready.push(Reverse((self.deadline[event as usize], event)));
    }

    fn call_all(&mut self, events: Option<Vec<u32>>) {
        events.into_iter().flatten().for_each(|event| self.call(event));
    }

    /// Whether an event should not come yet; notes what it waits for.
    fn has_to_wait(&mut self, event: u32) -> bool {
        let (events, problem) = (self.events, self.events.problem);
        let Some(txn) = events.txn(event) else { return false };
        let key = |version: &u32| problem.versions[*version as usize].key;
        if events.isolation.snapshots && events.begins(event) {
            let taken =
                problem.writes.of(txn).iter().map(key).find(|key| self.is_taken[*key as usize]);
            if let Some(key) = taken {
                self.for_writer.entry(key).or_default().push(event);
            }
            return taken.is_some();
        }
        let held = |version: &u32| self.held[key(version) as usize];
        let is_read = |held: &u32| {
            // Who commits at one event with its reads may read what it overwrites.
            let reads =
                !events.isolation.snapshots && problem.reads.of(txn).binary_search(held).is_ok();
            self.unread[*held as usize] > u32::from(reads)
        };
        let unread = problem.writes.of(txn).iter().map(held).find(is_read);
        if let Some(version) = unread {
            self.for_readers.entry(version).or_default().push(event);
        }
        unread.is_some()
    }

    fn take_place(&mut self, event: u32) {
        let (events, problem) = (self.events, self.events.problem);
        let Some(txn) = events.txn(event) else { return };
        if events.begins(event) {
            for version in problem.reads.of(txn) {
                self.unread[*version as usize] -= 1;
                // The last reader may be one of those that wait.
                if self.unread[*version as usize] <= 1 {
                    let freed = self.for_readers.remove(version);
                    self.call_all(freed);
                }
            }
        }
        for version in problem.writes.of(txn) {
            let key = problem.versions[*version as usize].key;
            if events.commits(event) {
                let before = std::mem::replace(&mut self.held[key as usize], *version);
                let freed = self.for_readers.remove(&before);
                self.call_all(freed);
                self.is_taken[key as usize] = false;
                let freed = self.for_writer.remove(&key);
                self.call_all(freed);
            } else {
                self.is_taken[key as usize] = true;
            }
        }
    }
}
