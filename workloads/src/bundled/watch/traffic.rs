//! The main phase. The mix of operations has options, since frequent compactions or
//! restarted watches hide what happens to an old watch.

use super::cursors::{Cursor, Cursors};
use super::{COMPACTIONS, DELETES, RESTARTS};
use crate::distribution::KeyDistribution;
use crate::generator::{Context, Generator, Next, Rotation, ThreadId, Update};
use crate::keys::KeyUse;
use crate::workload::{Settings, SettingsError, WorkloadOption};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::watch::{COMPACT, DELETE, GET, GRANT, KEEP_ALIVE, PUT, REVISION};
use std::collections::{BTreeSet, VecDeque};
use targets_core::seed::Stream;

/// Watches restart, and compactions happen, at one of so many recent changes.
const RECENT_MAX: usize = 32;
/// A watch may begin so many revisions in the future.
const AHEAD_MAX: u64 = 512;
/// Longer than a usual election, and shorter than a long fault.
const LEASE_SECONDS: i64 = 3;
/// Watchers get a quarter of the operations, since each returns many events.
const WATCH_PPM: u32 = 250_000;

pub(super) struct Traffic {
    stream: Stream,
    keys: KeyDistribution,
    /// The functions of writers, each as often as its weight.
    functions: Vec<&'static str>,
    /// Those that were never acknowledged, which a short run must not leave out.
    untested: BTreeSet<&'static str>,
    restart_ppm: u32,
    keeps_evidence: bool,
    watchers: u32,
    /// Of the watchers and of the writers.
    turns: [Rotation; 2],
    cursors: Cursors,
    recent: VecDeque<Cursor>,
    lease: Option<i64>,
    last_value: i64,
}

impl Traffic {
    pub(super) fn new(settings: &Settings, stream: Stream) -> Result<Self, SettingsError> {
        let level = |option: WorkloadOption, [few, some, many]: [usize; 3]| match settings
            .option(option.name)
            .unwrap_or(option.default)
        {
            "few" => Ok(few),
            "some" => Ok(some),
            "many" => Ok(many),
            _ => Err(SettingsError::Option { name: option.name, expected: option.takes }),
        };
        let mut weights = vec![
            (PUT, 100),
            (GET, 25),
            (REVISION, 10),
            (DELETE, level(DELETES, [5, 30, 80])?),
            (COMPACT, level(COMPACTIONS, [0, 2, 15])?),
            (GRANT, 0),
            (KEEP_ALIVE, 25),
        ];
        weights.retain(|(f, _)| !settings.unserved.contains(f));
        Ok(Self {
            keys: KeyDistribution::of(settings, KeyUse::of(settings).active)?,
            functions: weights.iter().flat_map(|(f, weight)| vec![*f; *weight]).collect(),
            untested: weights.iter().map(|(f, _)| *f).collect(),
            restart_ppm: level(RESTARTS, [0, 20_000, 200_000])? as u32,
            // By default every other thread stays with one node, so this covers each node.
            watchers: settings.threads.div_ceil(2).min(2 * u32::from(settings.nodes)),
            keeps_evidence: settings.keeps_evidence(),
            stream,
            turns: Default::default(),
            cursors: Cursors::default(),
            recent: VecDeque::new(),
            lease: None,
            last_value: 0,
        })
    }

    fn recent_change(&mut self) -> Option<Cursor> {
        let age = self.stream.below(2) * self.stream.below(self.recent.len().max(1) as u64);
        self.recent.get(age as usize).copied()
    }

    /// The first compaction discards little, so that with few of them a watch can grow old.
    fn compaction_point(&mut self) -> Option<i64> {
        let change = match self.cursors.compacted {
            0 => self.recent.back().copied(),
            _ => self.recent_change(),
        };
        change.map(|it| it.from).filter(|revision| *revision > self.cursors.compacted)
    }

    fn watch(&mut self, thread: ThreadId) -> Option<Op> {
        let current = self.cursors.by_thread.get(&thread).copied();
        // A restart would repair a subscription that has died. Even threads stay with their node.
        let is_kept =
            self.keeps_evidence && (thread.is_multiple_of(2) || self.cursors.is_waiting(thread));
        let cursor = current
            .filter(|_| is_kept || !self.stream.chance_ppm(self.restart_ppm))
            .or_else(|| {
                let Cursor { key, from } = self.recent_change()?;
                let is_ahead = current.is_some() && self.stream.below(4) == 0;
                let ahead = if is_ahead { self.stream.spread(1, AHEAD_MAX) } else { 0 };
                Some(Cursor { key, from: from.saturating_add_unsigned(ahead) })
            });
        cursor.map(Cursor::watch)
    }

    fn request(&mut self) -> Op {
        let untested = Vec::from_iter(self.untested.iter().copied());
        let is_overdue = !untested.is_empty() && self.stream.below(2) == 0;
        let f = self
            .stream
            .pick(if is_overdue { &untested } else { &self.functions })
            .map_or(PUT, |f| *f);
        let key = Some(self.keys.draw(&mut self.stream) as i64);
        match f {
            GET | DELETE => Op { f, key, value: Datum::Nil },
            REVISION => Op { f, key: None, value: Datum::Nil },
            COMPACT if let Some(revision) = self.compaction_point() => {
                Op { f, key: None, value: Datum::Int(revision) }
            }
            KEEP_ALIVE if let Some(id) = self.lease => Op { f, key: None, value: Datum::Int(id) },
            GRANT | KEEP_ALIVE => Op { f: GRANT, key: None, value: Datum::Int(LEASE_SECONDS) },
            _ => {
                self.last_value += 1;
                Op { f: PUT, key, value: Datum::Int(self.last_value) }
            }
        }
    }
}

impl Generator for Traffic {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let (watchers, writers) = match context.threads {
            [_] => (context.free, context.free),
            _ => context.free.split_at(context.free.partition_point(|it| *it < self.watchers)),
        };
        let can_watch = !watchers.is_empty() && !self.recent.is_empty();
        if can_watch
            && (writers.is_empty() || self.stream.chance_ppm(WATCH_PPM))
            && let Some(thread) = self.turns[0].take(watchers)
            && let Some(op) = self.watch(thread)
        {
            return Next::Op { thread, op };
        }
        self.turns[1]
            .take(writers)
            .map_or(Next::Pending, |thread| Next::Op { thread, op: self.request() })
    }

    fn update(&mut self, _: &Context<'_>, update: &Update<'_>) {
        if let Some(change) = self.cursors.observe(update) {
            self.recent.push_front(change);
            self.recent.truncate(RECENT_MAX);
        }
        let Update::Completed { op, outcome: Outcome::Ok(result), .. } = update else { return };
        self.untested.remove(op.f);
        match (op.f, result) {
            (GRANT, Datum::Int(id)) => self.lease = Some(*id),
            (KEEP_ALIVE, Datum::Int(0)) => self.lease = None,
            _ => {}
        }
    }
}
