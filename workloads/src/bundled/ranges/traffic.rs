//! The main phase. Groups of neighboring keys rotate as the keys of other workloads do.

use super::REVERSED_SCANS;
use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::keys::{KeyUse, Keys};
use crate::workload::{Settings, SettingsError};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::ranges::{BATCH, DELETE, RangeRequest, SCAN};
use std::collections::BTreeSet;
use targets_core::seed::Stream;

/// All keys have seven digits, so they sort as text as they do as numbers.
pub(super) const FIRST_KEY: i64 = 1_000_000;
const GROUPS_MAX: i64 = 800_000;
const GROUP_SIZE: u32 = 10;
/// Each written key needs a final read.
const OPS_PER_GROUP_MIN: u32 = 20;
const KEYS_PER_BATCH_MAX: u64 = 4;
/// The S3 client takes a smaller value for the creation of its object, which a delete would undo.
const FIRST_VALUE: i64 = 10;
const WEIGHTS: [(&str, usize); 6] =
    [("read", 2), ("write", 3), ("cas", 1), (DELETE, 2), (SCAN, 2), (BATCH, 2)];

pub(super) struct Traffic {
    /// Each remembers the last value of its first key. That key is never deleted, because a
    /// compare-and-set may rely on a version, which a delete resets.
    groups: Keys<Option<i64>>,
    /// Keys that were written once. One delete, much later, may be their only other update.
    old_keys: Vec<i64>,
    functions: Vec<&'static str>,
    /// Functions are drawn without replacement, so that even a short run has each.
    undrawn: Vec<&'static str>,
    /// The most keys of one request.
    width: u64,
    reverses_scans: bool,
    /// Until a compare-and-set has matched, they are frequent: a run without one is vacuous.
    awaits_swap: bool,
    next_value: i64,
    stream: Stream,
    turn: Rotation,
}

fn first_key(group: i64) -> i64 {
    FIRST_KEY + group % GROUPS_MAX * i64::from(GROUP_SIZE)
}

fn take_any<T>(items: &mut Vec<T>, stream: &mut Stream) -> T {
    items.swap_remove(stream.below(items.len() as u64) as usize)
}

impl Traffic {
    pub(super) fn new(
        settings: &Settings,
        width: u64,
        mut stream: Stream,
    ) -> Result<Self, SettingsError> {
        let KeyUse { active, ops_min, ops_max } = KeyUse::of(settings);
        let usage = KeyUse {
            active: active.div_ceil(GROUP_SIZE).max(active.min(2)),
            ops_min: ops_min.max(OPS_PER_GROUP_MIN),
            ops_max: ops_max.max(OPS_PER_GROUP_MIN),
        };
        let served = WEIGHTS.into_iter().filter(|(f, _)| !settings.unserved.contains(f));
        let reverses_scans = settings.option(REVERSED_SCANS.name).map_or(Ok(false), str::parse);
        let refusal =
            SettingsError::Option { name: REVERSED_SCANS.name, expected: REVERSED_SCANS.takes };
        Ok(Self {
            groups: Keys::new(usage, &mut stream)
                .with_distribution(settings)?
                .with_write_once_keys(settings),
            old_keys: Vec::new(),
            functions: served.flat_map(|(f, weight)| std::iter::repeat_n(f, weight)).collect(),
            undrawn: Vec::new(),
            width,
            reverses_scans: reverses_scans.or(Err(refusal))?,
            awaits_swap: !settings.unserved.contains(&"cas"),
            next_value: FIRST_VALUE,
            stream,
            turn: Rotation::default(),
        })
    }

    fn fresh_value(&mut self) -> i64 {
        self.next_value += 1;
        self.next_value - 1
    }

    fn write(&mut self, key: i64) -> Op {
        Op { f: "write", key: Some(key), value: Datum::Int(self.fresh_value()) }
    }

    /// Any key of a group but its first.
    fn deletable_key(&mut self, group: i64) -> i64 {
        first_key(group) + self.stream.between(1, u64::from(GROUP_SIZE) - 1) as i64
    }

    fn draw(&mut self) -> Op {
        if let Some(group) = self.groups.next_write_once_key() {
            let key = self.deletable_key(group);
            self.old_keys.extend((self.stream.below(2) == 0).then_some(key));
            return self.write(key);
        }
        if self.undrawn.is_empty() {
            self.undrawn.clone_from(&self.functions);
            self.undrawn.extend(["cas"; 6].iter().filter(|_| self.awaits_swap));
        }
        let f = take_any(&mut self.undrawn, &mut self.stream);
        let (mut group, held) = self.groups.with_any(&mut self.stream, |group, held, _| {
            (group, if f == "cas" { held.replace(self.next_value) } else { None })
        });
        // Older groups have left the caches, and have been compacted.
        if matches!(f, "read" | SCAN) && self.stream.below(4) == 0 {
            group = self.stream.below(group as u64 + 1) as i64;
        }
        let (first, key) = (first_key(group), self.deletable_key(group));
        match (f, held) {
            // The chance grows with their number, so that most have been flushed by then.
            (DELETE, _) if self.stream.below(64) < self.old_keys.len() as u64 => {
                RangeRequest::Delete(take_any(&mut self.old_keys, &mut self.stream)).op()
            }
            (DELETE, _) => RangeRequest::Delete(key).op(),
            (SCAN, _) => self.scan(key).op(),
            (BATCH, _) => self.batch(group).op(),
            // After a mismatch, only a write makes the value known again.
            ("cas", Some(from)) if self.stream.below(4) > 0 => {
                Op { f, key: Some(first), value: Datum::Pair(from, self.fresh_value()) }
            }
            ("cas", _) => self.write(first),
            ("write", _) => self.write(key),
            _ => {
                let key = first + self.stream.below(GROUP_SIZE.into()) as i64;
                Op { f, key: Some(key), value: Datum::Nil }
            }
        }
    }

    /// A range around a key.
    fn scan(&mut self, key: i64) -> RangeRequest {
        let length = self.stream.between(1, self.width);
        let from = FIRST_KEY.max(key - self.stream.below(length) as i64);
        match self.reverses_scans && self.stream.below(8) == 0 {
            true => RangeRequest::Scan(from + length as i64, from),
            false => RangeRequest::Scan(from, from + length as i64),
        }
    }

    fn batch(&mut self, group: i64) -> RangeRequest {
        let count = self.stream.between(2, KEYS_PER_BATCH_MAX).min(self.width);
        let keys = BTreeSet::from_iter((0..count).map(|_| self.deletable_key(group)));
        let to_entry = |key| {
            let deletes = self.functions.contains(&DELETE) && self.stream.below(5) == 0;
            (key, (!deletes).then(|| self.fresh_value()))
        };
        RangeRequest::Batch(keys.into_iter().map(to_entry).collect())
    }
}

impl Generator for Traffic {
    fn next(&mut self, context: &Context<'_>) -> Next {
        self.turn
            .take(context.free)
            .map_or(Next::Pending, |thread| Next::Op { thread, op: self.draw() })
    }

    fn update(&mut self, _: &Context<'_>, update: &Update<'_>) {
        if let Update::Completed { op: Op { f: "cas", .. }, outcome: Outcome::Ok(_), .. } = update {
            self.awaits_swap = false;
        }
        // A crash may have torn an indeterminate batch, which further writes would hide.
        if let Update::Completed { op, outcome: Outcome::Info(_), .. } = update
            && let Some(RangeRequest::Batch(entries)) = RangeRequest::of(op)
        {
            self.groups
                .retire((entries[0].0 - FIRST_KEY) / i64::from(GROUP_SIZE), &mut self.stream);
        }
    }
}
