//! No two hold a lock at once, its tokens grow, and what it guards loses no update.
//!
//! | operation | argument | answer |
//! |---|---|---|
//! | `acquire`, `lock` | not looked at | the token, or `[token, milliseconds]` |
//! | `renew` | the token | not looked at |
//! | `release`, `unlock` | the token or nil | not looked at |
//! | `write` | `[token, value]`, or a map with the token | not looked at |
//! | `read` | not looked at | not looked at |
//! | `expired` (a note of the nemesis) | the token | |
//!
//! A token is a number, or `{"token": n}`, `{"fence": n}`.
//!
//! ```text
//!   acquire -> 7 |----|  held for certain  |----| release 7
//!               acquire -> 8 |----|                             two-holders
//! ```
//!
//! * `two-holders`: two hold it for certain, see [`holds`].
//! * `token-reused`: two acquires were answered with one token. One that is good for no time at all
//!   is a version, and may be given to several.
//! * `token-not-growing`: an acquire began after another had completed, and got a lesser token.
//! * `unknown-token`: a release, a renewal or a write succeeded with a token that nobody was given.
//! * `stale-write`: a write with an older token was accepted after one with a newer one was
//!   (Kleppmann 2016, "How to do distributed locking": what tokens are for).
//! * `lost-update`: a holder wrote over what another had written since it last looked, see
//!   [`guard`]. Only of locks whose holds have lengths.
//!
//! A key names a lock and what it guards. The vocabulary is that of the linearizable `fenced-lock`,
//! which demands more: that every grant and every release have their place in one order.
//!
//! **What it assumes.** A hold ends with the first release that names its token, whoever asked for
//! it and whatever became of it, or with the first release of its holder that names none; a release
//! without token of somebody who holds nothing ends all. A lock whose token was noted as `expired`
//! is held by nobody for certain. A hold that nobody ends lasts, unless its acquire said for how
//! long: a lease has to be noted or to have a length, else who gets the lock after it looks like a
//! second holder. An acquire of unknown result may have got the lock, or not: it is no holder, but
//! the tokens that nobody was given may be its.

mod guard;
mod holds;
#[cfg(test)]
mod tests;

use super::Complaints;
use super::reading::{Done, Doubts, operations};
use crate::invariants::Invariant;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History, Process, Symbol, Value};
use checkers_core::verdict::Judgement;
use holds::{Clock, Grant, Renewal};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// A release, a renewal or a write that succeeded, with the token that it named.
#[derive(Clone, Copy, Debug)]
struct Use {
    op: Operation,
    token: i64,
    process: Process,
    is_write: bool,
}

/// A lock, and what it guards.
#[derive(Debug, Default)]
struct Lock {
    grants: Vec<Grant>,
    /// Grants by token, and the holds of each process, by their place among the grants.
    by_token: FxHashMap<i64, usize>,
    by_process: FxHashMap<Process, usize>,
    uses: Vec<Use>,
    renewals: Vec<Renewal>,
    reads: Vec<(Operation, Process)>,
    releases: Vec<(Operation, Process, Option<i64>)>,
    expired: FxHashSet<i64>,
    /// Acquires of unknown result or token.
    unknown: u64,
    /// Writes that were turned down.
    rejected: u64,
}

pub(super) fn check(claim: &str, history: &History, options: &super::Options) -> Judgement {
    let mut doubts = Doubts::default();
    let mut locks = read(history, &mut doubts);
    let clock = Clock::of(history);
    let mut complaints = Complaints::new(history);
    for (key, lock) in &mut locks {
        let key = key.map(|key| history.text(key).to_owned());
        lock.end_holds();
        let mut found = Found { key, complaints: &mut complaints };
        lock.two_holders(&clock, &mut found);
        if options.exclusion_only {
            continue;
        }
        lock.tokens(&mut found);
        lock.unknown_tokens(&mut found);
        lock.stale_writes(&mut found);
        lock.lost_updates(&mut found);
        lock.version_conflicts(&mut found);
    }
    let sum = |count: &dyn Fn(&Lock) -> u64| locks.values().map(count).sum::<u64>();
    let granted = sum(&|lock| lock.grants.len() as u64);
    if granted == 0 {
        doubts.vacuous("no lock was granted");
    }
    let expired = sum(&|lock| lock.grants.iter().filter(|grant| grant.expired).count() as u64);
    let mut figures = vec![
        ("locks", locks.len() as u64),
        ("granted", granted),
        ("acquires of unknown result or token", sum(&|lock| lock.unknown)),
        ("expired", expired),
        ("writes rejected", sum(&|lock| lock.rejected)),
    ];
    let renewed = sum(&|lock| lock.renewals.len() as u64);
    if renewed > 0 {
        figures.push(("renewed", renewed));
    }
    let figures = figures.into_iter().map(|(name, count)| (name.to_owned(), count.to_string()));
    complaints.judgement(Invariant::FencedLocks, claim, figures.collect(), doubts.verdict())
}

/// What is read of each function.
type Reader = fn(&mut Lock, &History, &Done<'_>, &mut Doubts);

fn read(history: &History, doubts: &mut Doubts) -> BTreeMap<Option<Symbol>, Lock> {
    let mut locks: BTreeMap<Option<Symbol>, Lock> = BTreeMap::new();
    let named = |names: &[&str]| names.iter().map(|name| history.symbols.get(name)).collect();
    let functions: [(Vec<Option<Symbol>>, Reader); 5] = [
        (named(&["acquire", "lock"]), Lock::acquire),
        (named(&["release", "unlock"]), Lock::release),
        (named(&["write"]), Lock::write),
        (named(&["renew"]), Lock::renew),
        (named(&["read"]), Lock::look),
    ];
    for done in operations(history) {
        let known = functions.iter().find(|(names, _)| names.contains(&Some(done.invoke.f)));
        let Some((_, take)) = known else { continue };
        take(locks.entry(done.key()).or_default(), history, &done, doubts);
    }
    let note = history.symbols.get("expired");
    for (index, event) in history.events().iter().enumerate() {
        if event.process != Process::NEMESIS || Some(event.f) != note {
            continue;
        }
        match token(history, event.value) {
            Some(Some(token)) => {
                locks.entry(event.key).or_default().expired.insert(token);
            }
            _ => doubts.misfit(history, index, "the token that expired"),
        }
    }
    locks
}

/// A token, where it is said; nothing if it has another shape.
fn token(history: &History, value: Value) -> Option<Option<i64>> {
    match value {
        Value::Nil => Some(None),
        Value::Int(token) => Some(Some(token)),
        Value::Pair(..) => None,
        Value::Interned(_) => match history.datum(value) {
            Datum::Json(json) => {
                let token = json.get("token").or_else(|| json.get("fence"));
                token.and_then(serde_json::Value::as_i64).map(Some)
            }
            _ => None,
        },
    }
}

/// Two numbers.
fn pair(history: &History, value: Value) -> Option<(i64, i64)> {
    match value {
        Value::Pair(one, other) => Some((one.into(), other.into())),
        // Of numbers that are too great for the small form.
        Value::Interned(_) => match history.datum(value) {
            Datum::Pair(one, other) => Some((one, other)),
            _ => None,
        },
        _ => None,
    }
}

const TOKEN: &str = "a token: an integer, or a map that contains one";

impl Lock {
    fn acquire(&mut self, history: &History, done: &Done<'_>, doubts: &mut Doubts) {
        let Some(answer) = done.answer() else {
            self.unknown += u64::from(done.outcome() == EventType::Info);
            return;
        };
        let timed = pair(history, answer).and_then(|(token, ms)| {
            let length_ns = u64::try_from(ms).ok()?.saturating_mul(1_000_000);
            Some((Some(token), Some(length_ns)))
        });
        let untimed = || token(history, answer).map(|token| (token, None));
        let Some((token, length_ns)) = timed.or_else(untimed) else {
            self.unknown += 1;
            return doubts.misfit(history, done.last_index(), TOKEN);
        };
        self.unknown += u64::from(token.is_none());
        let process = done.invoke.process;
        let (until, expired) = (None, false);
        self.grants.push(Grant { op: done.op, token, process, length_ns, until, expired });
    }

    fn release(&mut self, history: &History, done: &Done<'_>, doubts: &mut Doubts) {
        let Some(token) = token(history, done.invoke.value) else {
            return doubts.misfit(history, done.op.invoke_index(), TOKEN);
        };
        self.releases.push((done.op, done.invoke.process, token));
        if let Some(token) = token.filter(|_| done.outcome() == EventType::Ok) {
            self.used(done, token, false);
        }
    }

    fn write(&mut self, history: &History, done: &Done<'_>, doubts: &mut Doubts) {
        let token = match done.invoke.value {
            Value::Pair(token, _) => Some(Some(token.into())),
            Value::Interned(_) => match history.datum(done.invoke.value) {
                // The number of a pair that is too great for the small form, or before a text.
                Datum::Pair(token, _) => Some(Some(token)),
                Datum::Json(json) if json.as_array().is_some_and(|list| list.len() == 2) => {
                    json.get(0).and_then(serde_json::Value::as_i64).map(Some)
                }
                _ => token(history, done.invoke.value),
            },
            _ => None,
        };
        let Some(Some(token)) = token else {
            let expected = "[token, value], or a map with the token";
            return doubts.misfit(history, done.op.invoke_index(), expected);
        };
        match done.outcome() {
            EventType::Ok => self.used(done, token, true),
            EventType::Fail => self.rejected += 1,
            _ => {}
        }
    }

    fn renew(&mut self, history: &History, done: &Done<'_>, doubts: &mut Doubts) {
        let Some(Some(token)) = token(history, done.invoke.value) else {
            return doubts.misfit(history, done.op.invoke_index(), TOKEN);
        };
        if done.outcome() == EventType::Ok {
            self.renewals.push(Renewal { op: done.op, token });
            self.used(done, token, false);
        }
    }

    fn look(&mut self, _: &History, done: &Done<'_>, _: &mut Doubts) {
        if done.outcome() == EventType::Ok {
            self.reads.push((done.op, done.invoke.process));
        }
    }

    fn used(&mut self, done: &Done<'_>, token: i64, is_write: bool) {
        self.uses.push(Use { op: done.op, token, process: done.invoke.process, is_write });
    }

    /// In real time tokens grow, and no two are alike.
    fn tokens(&self, found: &mut Found<'_, '_>) {
        let mut began: Vec<(&Grant, i64)> =
            self.grants.iter().filter_map(|grant| Some((grant, grant.token?))).collect();
        let completed = began.clone();
        began.sort_by_key(|(grant, _)| grant.op.invoke_index());
        let mut completed = completed.into_iter().peekable();
        let mut greatest: Option<(&Grant, i64)> = None;
        let mut given: FxHashMap<i64, &Grant> = FxHashMap::default();
        for (grant, token) in began {
            let invoked = grant.op.invoke_index();
            while let Some(earlier) =
                completed.next_if(|(grant, _)| grant.op.complete_index() < Some(invoked))
            {
                if greatest.is_none_or(|(_, known)| known < earlier.1) {
                    greatest = Some(earlier);
                }
            }
            if let Some((earlier, known)) = greatest.filter(|(_, known)| token < *known) {
                found.add("token-not-growing", vec![earlier.op, grant.op], || {
                    format!("token {token} was issued after token {known}")
                });
            }
            // Who holds it for no time at all was told a version, which others may know, too.
            if grant.length_ns == Some(0) {
                continue;
            }
            if let Some(other) = given.insert(token, grant) {
                found.add("token-reused", vec![other.op, grant.op], || {
                    format!("token {token} was issued twice")
                });
            }
        }
    }

    fn unknown_tokens(&self, found: &mut Found<'_, '_>) {
        if self.unknown > 0 {
            return;
        }
        let given: FxHashSet<Option<i64>> = self.grants.iter().map(|grant| grant.token).collect();
        for used in self.uses.iter().filter(|used| !given.contains(&Some(used.token))) {
            found.add("unknown-token", vec![used.op], || {
                let Use { token, .. } = used;
                format!("token {token} was accepted, but never issued")
            });
        }
    }
}

/// Complaints about one lock.
struct Found<'a, 'h> {
    key: Option<String>,
    complaints: &'a mut Complaints<'h>,
}

impl Found<'_, '_> {
    fn add(&mut self, kind: &'static str, ops: Vec<Operation>, sentence: impl FnOnce() -> String) {
        self.complaints.add(kind, self.key.clone(), ops, sentence);
    }
}

/// The greatest number that was met, and the greatest of whoever is not behind that one: what is
/// asked for is always the greatest of the others.
#[derive(Clone, Copy, Debug)]
struct Greatest<W, T> {
    best: Option<(W, usize, T)>,
    second: Option<(W, usize, T)>,
}

impl<W: Copy + Eq, T: Copy> Greatest<W, T> {
    const NONE: Self = Self { best: None, second: None };

    /// Somebody has this number, for this reason.
    fn meet(&mut self, who: W, number: usize, why: T) {
        let met = Some((who, number, why));
        let exceeds = |known: Option<(W, usize, T)>| known.is_none_or(|(_, most, _)| most < number);
        let is_best = self.best.is_some_and(|(best, ..)| best == who);
        match is_best {
            true if exceeds(self.best) => self.best = met,
            true => {}
            _ if exceeds(self.best) => (self.second, self.best) = (self.best, met),
            _ if exceeds(self.second) => self.second = met,
            _ => {}
        }
    }

    /// The greatest number of anybody else.
    fn of_others(&self, who: W) -> Option<(W, usize, T)> {
        self.best.filter(|(best, ..)| *best != who).or(self.second.filter(|(w, ..)| *w != who))
    }
}
