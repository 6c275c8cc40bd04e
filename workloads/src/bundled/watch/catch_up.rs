//! The final phase: every key is read, and every watcher continues to its key's last change.

use super::cursors::Cursors;
use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::generator::{Context, Generator, Next, ThreadId, Update};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::watch::GET;
use std::collections::BTreeMap;

const PAUSE_NS: u64 = 50_000_000;

#[derive(Default)]
struct Watcher {
    /// A read first shows that its node has the change, which tells a stall from lag.
    has_read: bool,
    is_running: bool,
    due_ns: u64,
}

pub(super) struct CatchUp {
    reads: FinalReads,
    cursors: Cursors,
    watchers: BTreeMap<ThreadId, Watcher>,
}

fn get(key: i64) -> Op {
    Op { f: GET, key: Some(key), value: Datum::Nil }
}

impl Default for CatchUp {
    fn default() -> Self {
        let reads = FinalReads::new(FinalReadsOptions::default()).looking(get);
        Self { reads, cursors: Cursors::default(), watchers: BTreeMap::new() }
    }
}

impl Generator for CatchUp {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let mut next = Next::Done;
        for (&thread, cursor) in &self.cursors.by_thread {
            if self.cursors.newest.get(&cursor.key) < Some(&cursor.from) {
                continue;
            }
            let watcher = self.watchers.entry(thread).or_default();
            if !context.free.contains(&thread) {
                next = next.sooner(Next::Pending);
            } else if context.now_ns < watcher.due_ns {
                next = next.sooner(Next::WaitUntil { at_ns: watcher.due_ns });
            } else {
                watcher.is_running = true;
                return Next::Op {
                    thread,
                    op: if watcher.has_read { cursor.watch() } else { get(cursor.key) },
                };
            }
        }
        match self.reads.next(context) {
            read @ Next::Op { .. } => read,
            idle => idle.sooner(next),
        }
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        self.reads.update(context, update);
        self.cursors.observe(update);
        if let Update::Completed { thread, op, outcome } = update
            && let Some(watcher) = self.watchers.get_mut(thread).filter(|it| it.is_running)
        {
            // After an error, reads and watches alternate.
            let has_read = op.f == GET || matches!(outcome, Outcome::Ok(_));
            *watcher = Watcher { has_read, is_running: false, due_ns: context.now_ns + PAUSE_NS };
        }
    }
}
