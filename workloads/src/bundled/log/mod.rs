//! The `log` workload: entries are appended to many logs, each used for a while, and polled. In the
//! end each log is read from its beginning to its end.
//!
//! Most polls go on where the last answer ended, as consumers do, and see what is new. The others
//! begin anywhere, and see whether what stood there has changed.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::keyed::Keyed;
use crate::keys::KeyUse;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Datum, Op};
use checkers_linearizable::Object;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "appends to and polls a rotating set of logs; then reads each to its end",
    functions: &["append", "poll"],
    looks: &["poll"],
    checkers: &["linearizable"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| vec![Question::Linearizable(Object::Log)],
    ..Workload::new("log", Interface::Log, build)
};

/// What is remembered of a log.
#[derive(Clone, Debug, Default)]
struct Seen {
    last_value: i64,
    /// The offset behind everything that was seen.
    end: i64,
}

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let operations = Keyed::new((), KeyUse::of(settings), seed.stream("workload log"), op)
        .with_distribution(settings)?;
    let final_reads = FinalReads::new(FinalReadsOptions::default())
        .looking(|key| poll(key, 0))
        .following(targets_core::interfaces::log::next_poll);
    Ok(settings.phases(operations.learning(learn), final_reads, seed))
}

fn op(_: &(), key: i64, seen: &mut Seen, stream: &mut Stream) -> Op {
    match stream.below(8) {
        0..=3 => {
            seen.last_value += 1;
            Op { f: "append", key: Some(key), value: Datum::Int(seen.last_value) }
        }
        4 => poll(key, stream.below(seen.end as u64 + 1) as i64),
        _ => poll(key, seen.end),
    }
}

fn poll(key: i64, from: i64) -> Op {
    Op { f: "poll", key: Some(key), value: Datum::Int(from) }
}

/// The offset of the last entry in the answer to a poll.
fn last_offset(entries: &Datum) -> Option<i64> {
    entries.to_json().as_array()?.last()?.get(0)?.as_i64()
}

fn learn(seen: &mut Seen, op: &Op, result: &Datum) {
    let offset = if op.f == "poll" { last_offset(result) } else { result.to_json().as_i64() };
    // What a wrong system says must not lead away from what the log can hold.
    let offset = offset.filter(|offset| (0..seen.last_value).contains(offset));
    seen.end = seen.end.max(offset.map_or(0, |offset| offset + 1));
}
