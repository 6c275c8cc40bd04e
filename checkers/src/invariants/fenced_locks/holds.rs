//! Who holds a lock for certain, and when.
//!
//! ```text
//!   acquire asked          answered [7, 1000]                         asked + 1000 ms
//!     |-----------------------|=========== held for certain ==============|
//!                             renew 7 asked   |------|=================== asked + 1000 ms
//!                                                      release 7 |        ends it all
//! ```
//!
//! A client knows neither when the system began to count nor whose clock it counted on. So a hold
//! is certain from the moment when its acquire or a renewal was *answered*, until the time that was
//! promised has gone by since that was *asked for*, or until its release begins. A hold whose
//! acquire said no length lasts until somebody ends it.

use super::{Found, Greatest, Lock};
use checkers_core::history::pairing::Operation;
use checkers_core::history::{History, Process};

/// An acquire that was granted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grant {
    pub(super) op: Operation,
    pub(super) token: Option<i64>,
    pub(super) process: Process,
    /// How long it lasts, from when it was asked for; nothing if that was not said.
    pub(super) length_ns: Option<u64>,
    /// The index of the event that ends it at the latest; none if nothing does.
    pub(super) until: Option<usize>,
    /// Its lease ran out.
    pub(super) expired: bool,
}

/// A renewal that was granted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Renewal {
    pub(super) op: Operation,
    pub(super) token: i64,
}

/// A time in which somebody holds the lock for certain, in indices of events.
#[derive(Clone, Copy, Debug)]
struct Hold {
    /// Its place among the grants.
    grant: usize,
    /// The acquire or renewal that it begins with.
    op: Operation,
    from: usize,
    until: usize,
}

/// When events happened.
#[derive(Debug)]
pub(super) struct Clock {
    times_ns: Vec<u64>,
    /// The latest time up to each event: those of a foreign file need not ascend.
    latest_ns: Vec<u64>,
}

impl Clock {
    pub(super) fn of(history: &History) -> Self {
        let times_ns: Vec<u64> = history.events().iter().map(|event| event.time_ns).collect();
        let latest = times_ns.iter().scan(0, |latest: &mut u64, time_ns| {
            *latest = (*latest).max(*time_ns);
            Some(*latest)
        });
        let latest_ns = latest.collect();
        Self { times_ns, latest_ns }
    }

    /// The first event that did not happen before so much time had gone by since another one.
    fn after(&self, event: usize, length_ns: u64) -> usize {
        let end_ns = self.times_ns[event].saturating_add(length_ns);
        self.latest_ns.partition_point(|latest_ns| *latest_ns < end_ns)
    }

    /// How many milliseconds of the length were left when an event happened.
    fn left_ms(&self, since: usize, length_ns: u64, event: usize) -> u64 {
        let end_ns = self.times_ns[since].saturating_add(length_ns);
        end_ns.saturating_sub(self.times_ns[event]) / 1_000_000
    }
}

impl Lock {
    /// Gives each hold its end: goes over grants and releases in the order of the events.
    pub(super) fn end_holds(&mut self) {
        self.grants.sort_by_key(|grant| grant.op.complete_index());
        let mut granted = 0;
        let mut held: Vec<usize> = Vec::new();
        let end = |grant: &mut Grant, index| grant.until = grant.until.or(Some(index));
        let mut meet = |lock: &mut Self, before: Option<usize>, held: &mut Vec<usize>| {
            while let Some(grant) = lock.grants.get(granted)
                && before.is_none_or(|before| grant.op.complete_index() < Some(before))
            {
                if let Some(token) = grant.token {
                    lock.by_token.entry(token).or_insert(granted);
                }
                lock.by_process.insert(grant.process, granted);
                held.push(granted);
                granted += 1;
            }
        };
        for (op, process, token) in std::mem::take(&mut self.releases) {
            let began = op.invoke_index();
            meet(self, Some(began), &mut held);
            let own = self.by_process.get(&process).copied();
            match (token, own) {
                (Some(token), _) => {
                    if let Some(&at) = self.by_token.get(&token) {
                        end(&mut self.grants[at], began);
                    }
                }
                (None, Some(at)) if self.grants[at].until.is_none() => {
                    end(&mut self.grants[at], began);
                }
                (None, _) => {
                    for at in held.drain(..) {
                        end(&mut self.grants[at], began);
                    }
                }
            }
        }
        meet(self, None, &mut held);
        for grant in &mut self.grants {
            grant.expired = grant.token.is_some_and(|token| self.expired.contains(&token));
        }
    }

    /// When the lock was held for certain, by the beginnings.
    fn holds(&self, clock: &Clock) -> Vec<Hold> {
        let hold = |at: usize, op: Operation| {
            let grant = &self.grants[at];
            let over = grant.length_ns.map(|length_ns| clock.after(op.invoke_index(), length_ns));
            let ends = [grant.until, over].into_iter().flatten().min();
            let (from, until) = (op.complete_index()?, ends.unwrap_or(usize::MAX));
            (from < until && !grant.expired).then_some(Hold { grant: at, op, from, until })
        };
        let granted = (0..self.grants.len()).filter_map(|at| hold(at, self.grants[at].op));
        let renewed = self.renewals.iter().filter_map(|renewal| {
            let at = *self.by_token.get(&renewal.token)?;
            // A hold without a length lasts anyway.
            self.grants[at].length_ns?;
            hold(at, renewal.op)
        });
        let mut holds: Vec<Hold> = granted.chain(renewed).collect();
        holds.sort_by_key(|hold| hold.from);
        holds
    }

    pub(super) fn two_holders(&self, clock: &Clock, found: &mut Found<'_, '_>) {
        let mut last: Greatest<usize, Hold> = Greatest::NONE;
        for hold in self.holds(clock) {
            let other = last.of_others(hold.grant).filter(|(_, until, _)| hold.from < *until);
            if let Some((_, _, holder)) = other {
                let grants = [holder, hold].map(|hold| self.grants[hold.grant].op);
                let ops = grants.into_iter().chain([holder.op, hold.op]).collect();
                found.add("two-holders", ops, || self.sentence(clock, &holder, &hold));
            }
            last.meet(hold.grant, hold.until, hold);
        }
    }

    /// What is wrong with a hold that begins within another one.
    fn sentence(&self, clock: &Clock, holder: &Hold, other: &Hold) -> String {
        let [one, two] = [holder, other].map(|hold| &self.grants[hold.grant]);
        let got = if other.op == two.op { "got" } else { "renewed" };
        let [one_text, two_text] = [one, two].map(holder_text);
        let left = one.length_ns.map(|length_ns| {
            let left_ms = clock.left_ms(holder.op.invoke_index(), length_ns, other.from);
            format!(", with {left_ms} ms of its lease remaining")
        });
        let left = left.unwrap_or_default();
        format!("{two_text} {got} the lock while {one_text} held it{left}")
    }
}

fn holder_text(grant: &Grant) -> String {
    match grant.token {
        Some(token) => format!("process {} (token {token})", grant.process),
        None => format!("process {}", grant.process),
    }
}
