//! When a run had no fault in force.

use crate::history::History;
use crate::history::notes::{FaultStep, Note, Phase};
use std::collections::BTreeSet;

/// From and until, in nanoseconds since the run began.
pub type Span = (u64, u64);

/// The length of a span.
pub fn length((from_ns, until_ns): Span) -> u64 {
    until_ns.saturating_sub(from_ns)
}

/// The common part of two spans.
pub fn overlap(one: Span, other: Span) -> Span {
    (one.0.max(other.0), one.1.min(other.1))
}

/// The main phase of a run, and its faults.
#[derive(Debug)]
#[doc(hidden)]
pub struct Timeline {
    pub main: Span,
    /// The periods without any fault in force, in order; the last one outlasts the main phase.
    pub fault_free: Vec<Span>,
    pub first_fault_ns: u64,
    /// When the last fault was healed; nothing if one is in force.
    pub healed_ns: Option<u64>,
}

impl Timeline {
    pub fn of(history: &History) -> Self {
        let end_ns = history.events().last().map_or(0, |event| event.time_ns);
        let (mut main, mut fault_free) = ((0, end_ns), Vec::new());
        let (mut in_force, mut free_since_ns) = (BTreeSet::new(), 0);
        let mut first_fault_ns = u64::MAX;
        for event in history.notes().iter().map(|index| &history.events()[*index as usize]) {
            match Note::from_event(history, event) {
                Some(Note::Phase(Phase::Main)) => main.0 = event.time_ns,
                Some(Note::Phase(Phase::Heal)) => main.1 = event.time_ns,
                Some(Note::Fault(note)) => match note.step {
                    FaultStep::Asked => {
                        if in_force.is_empty() {
                            fault_free.push((free_since_ns, event.time_ns));
                        }
                        first_fault_ns = first_fault_ns.min(event.time_ns);
                        in_force.insert(note.id);
                    }
                    FaultStep::Healed | FaultStep::Skipped if in_force.remove(&note.id) => {
                        free_since_ns = event.time_ns;
                    }
                    _ => {}
                },
                _ => {}
            }
        }
        fault_free.extend(in_force.is_empty().then_some((free_since_ns, end_ns)));
        Self {
            main,
            fault_free,
            first_fault_ns,
            healed_ns: in_force.is_empty().then_some(free_since_ns),
        }
    }

    /// When the last fault was healed; nothing if one is in force, or if there was none.
    pub fn last_heal_ns(&self) -> Option<u64> {
        self.healed_ns.filter(|_| self.first_fault_ns < u64::MAX)
    }

    pub fn fault_free_within(&self, span: Span) -> impl Iterator<Item = Span> {
        let first = self.fault_free.partition_point(|free| free.1 < span.0);
        let periods = self.fault_free[first..].iter().take_while(move |free| free.0 <= span.1);
        periods.map(move |free| overlap(*free, span))
    }

    pub fn fault_free_ns(&self, span: Span) -> u64 {
        self.fault_free_within(span).map(length).sum()
    }
}
