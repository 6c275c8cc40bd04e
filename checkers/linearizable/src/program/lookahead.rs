//! Asks for the steps that a search will probably need next, many in one request.
//!
//! A round trip to the program costs more than most steps, and most operations take effect in the
//! order in which they return. The answers only fill the cache, so no verdict depends on that.

use super::adapter::{Adapter, Op, TextId};
use crate::model::{Call, Misfit, Model, Part};
use parking_lot::Mutex;
use rustc_hash::FxHashSet;

/// The number of operations in a request is twice that of the last answer, within these limits.
const STEPS_MIN: usize = 8;
const STEPS_MAX: usize = 256;

/// The model during the search of one part.
pub(super) struct Lookahead<'a> {
    adapter: &'a Adapter<'a>,
    /// The completed operations, in the order of their returns.
    by_return: Vec<Op>,
    progress: Mutex<Progress>,
}

struct Progress {
    tried: FxHashSet<TextId>,
    /// The position of the first operation that was never tried.
    next: usize,
    steps: usize,
}

impl<'a> Lookahead<'a> {
    pub(super) fn new(adapter: &'a Adapter<'a>, part: &Part<Op>) -> Self {
        let mut completed = Vec::from_iter(part.ops.iter().filter(|it| !it.is_optional()));
        completed.sort_by_key(|timed| timed.ret);
        let by_return = completed.into_iter().map(|timed| timed.op).collect();
        let progress = Progress { tried: FxHashSet::default(), next: 0, steps: 4 * STEPS_MIN };
        Self { adapter, by_return, progress: Mutex::new(progress) }
    }

    /// Any other operation than the next untried one means that the search is at a conflict.
    fn look_ahead(&self, state: TextId, op: Op) {
        let progress = &mut *self.progress.lock();
        let rest = &self.by_return[progress.next..];
        if rest.first() == Some(&op) && !self.adapter.is_cached(state, op) {
            let answered = self.adapter.prefetch(state, &rest[..rest.len().min(progress.steps)]);
            progress.tried.extend(rest[..answered].iter().map(|it| it.id));
            progress.steps = (2 * answered).clamp(STEPS_MIN, STEPS_MAX);
        }
        progress.tried.insert(op.id);
        progress.next += rest.iter().take_while(|it| progress.tried.contains(&it.id)).count();
    }
}

impl Model for Lookahead<'_> {
    type Op = Op;
    type State = TextId;

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, Misfit> {
        self.adapter.read(call)
    }

    fn initial(&self) -> TextId {
        self.adapter.initial()
    }

    fn step(&self, state: &TextId, op: &Op, next: &mut Vec<TextId>) {
        if self.adapter.greeting.steps {
            self.look_ahead(*state, *op);
        }
        self.adapter.step(state, op, next);
    }

    fn observes_only(&self, op: &Op) -> bool {
        self.adapter.observes_only(op)
    }
}
