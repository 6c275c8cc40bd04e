//! Where a history stops being legal, and which states were possible shortly before.
//!
//! ```text
//!   events    i1  i2  r1  i3  r3  r2 ...
//!   set       {(state, which of the open operations were done)}     empty behind a return:
//!                                                                    no order goes so far
//! ```
//!
//! At the return of x, whoever has not done x does some open operations and then x (just-in-time
//! linearization, Lowe 2017). So behind every event the states of the set are those right after the
//! last operation of an order that returned by then: the states a window may begin in.
//! At most 64 operations are open at once, those that never return included.

use super::super::engine::NEVER;
use super::super::model::Timed;
use super::super::numbers::{Renumbered, StateId};
use super::case::INITIAL;
use super::subject::Subject;
use rustc_hash::FxHashSet;
use std::collections::VecDeque;

/// Configurations that one set may hold.
const CONFIGURATIONS_MAX: usize = 10_000;

/// Operations that may be open at once.
const OPEN_MAX: usize = 64;

/// Events behind which the possible states are remembered.
const CUTS_MAX: usize = 256;

/// More states than this are not worth a window.
const STATES_MAX: usize = 64;

/// The states that nobody is in any more are forgotten when there are so many more than needed.
const STATES_FORGOTTEN_MIN: usize = 4 * CONFIGURATIONS_MAX;

/// Events, the latest first, and the states possible behind each.
pub(super) type Cuts = VecDeque<(u32, Vec<StateId>)>;

/// The end of the shortest prefix that has no order.
#[derive(Clone, Debug)]
pub(super) struct DeadEnd {
    /// The event behind which nothing is possible.
    pub(super) event: u32,
    /// Events shortly before.
    pub(super) cuts: Cuts,
}

struct Sweep<'a> {
    subject: &'a mut dyn Subject,
    /// The operation in each slot.
    open: Vec<Option<usize>>,
    /// States, and the slots whose operation was done.
    configurations: Vec<(StateId, u64)>,
    cuts: Cuts,
    /// How many states there were when the others had been forgotten.
    states_kept: usize,
    /// What may still be spent.
    left: &'a mut u64,
}

/// Where the operations stop having an order. Nothing if they do not, or if that costs too much.
/// The numbers of all states but the initial one change.
pub(super) fn dead_end(subject: &mut dyn Subject, left: &mut u64) -> Option<DeadEnd> {
    let (event, cuts) = sweep(subject, left, CUTS_MAX);
    Some(DeadEnd { event: event?, cuts })
}

/// The event behind which nothing is possible, and the last cuts before.
fn sweep(subject: &mut dyn Subject, left: &mut u64, cuts_max: usize) -> (Option<u32>, Cuts) {
    let mut events: Vec<(u32, usize, bool)> = Vec::with_capacity(2 * subject.ops());
    for at in 0..subject.ops() {
        let Timed { invoke, ret, .. } = subject.time(at);
        events.push((invoke, at, false));
        if ret != NEVER {
            events.push((ret, at, true));
        }
    }
    events.sort();
    let mut sweep = Sweep {
        subject,
        open: Vec::new(),
        configurations: vec![(INITIAL, 0)],
        cuts: Cuts::new(),
        states_kept: 0,
        left,
    };
    for (event, at, returns) in events {
        if !(if returns { sweep.complete(at) } else { sweep.invoke(at) }) {
            return (None, sweep.cuts);
        }
        if sweep.configurations.is_empty() {
            return (Some(event), sweep.cuts);
        }
        sweep.cuts.truncate(cuts_max - 1);
        sweep.cuts.push_front((event, sweep.states()));
        sweep.forget();
    }
    (None, sweep.cuts)
}

impl Sweep<'_> {
    /// False if too many are open.
    fn invoke(&mut self, at: usize) -> bool {
        let free = self.open.iter().position(Option::is_none);
        let slot = free.unwrap_or_else(|| {
            self.open.push(None);
            self.open.len() - 1
        });
        self.open[slot] = Some(at);
        slot < OPEN_MAX
    }

    /// False if it costs too much.
    fn complete(&mut self, at: usize) -> bool {
        let slot = self.open.iter().position(|open| *open == Some(at)).expect("it is open");
        let mut seen: FxHashSet<(StateId, u64)> = FxHashSet::default();
        let mut done: Vec<(StateId, u64)> = Vec::new();
        let mut stack: Vec<(StateId, u64)> = std::mem::take(&mut self.configurations);
        stack.reverse();
        let mut after = Vec::new();
        while let Some((state, bits)) = stack.pop() {
            if !seen.insert((state, bits)) {
                continue;
            }
            if seen.len() > CONFIGURATIONS_MAX || *self.left == 0 {
                return false;
            }
            *self.left -= 1;
            if bits >> slot & 1 == 1 {
                done.push((state, bits & !(1 << slot)));
                continue;
            }
            for (other, open) in self.open.iter().enumerate() {
                let Some(op) = open.filter(|_| bits >> other & 1 == 0) else { continue };
                self.subject.step(state, op, &mut after);
                let bits = bits | 1 << other;
                // What only observes may be done as soon as it can be.
                if !after.is_empty() && self.subject.observes_only(op) {
                    after.clear();
                    stack.push((state, bits));
                    break;
                }
                stack.extend(after.drain(..).map(|state| (state, bits)));
            }
        }
        self.open[slot] = None;
        self.configurations = done;
        true
    }

    /// The states of the set, in the order in which they were met; none if they are too many.
    fn states(&self) -> Vec<StateId> {
        let mut states: Vec<StateId> = Vec::new();
        for (state, _) in &self.configurations {
            if !states.contains(state) {
                states.push(*state);
            }
            if states.len() > STATES_MAX {
                return Vec::new();
            }
        }
        states
    }

    /// Forgets the states that nobody is in, once they are many.
    fn forget(&mut self) {
        if self.subject.states() < 2 * self.states_kept + STATES_FORGOTTEN_MIN {
            return;
        }
        let mut kept = Renumbered::default();
        kept.number(INITIAL);
        let current = self.configurations.iter_mut().map(|(state, _)| state);
        let remembered = self.cuts.iter_mut().flat_map(|(_, states)| states);
        for state in current.chain(remembered) {
            *state = kept.number(*state);
        }
        self.subject.keep_states(&kept.old);
        self.states_kept = kept.old.len();
    }
}

/// The states possible behind every event of a legal history.
#[cfg(test)]
pub(super) fn cuts_of(subject: &mut dyn Subject) -> Vec<(u32, Vec<StateId>)> {
    let (_, cuts) = sweep(subject, &mut u64::MAX.clone(), usize::MAX);
    cuts.into_iter().rev().collect()
}
