//! When a run had no fault in force.

use crate::history::History;
use crate::history::model::Moment;
use crate::history::notes::Phase;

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
        let (model, end_ns) = (history.model(), history.events().last().map_or(0, |it| it.time_ns));
        let start_ns = |phase| model.phase_start(phase).map(|at| at.time_ns);
        let mut faults = model.faults.iter().filter(|fault| fault.is_requested).peekable();
        let first_fault_ns = faults.peek().map_or(u64::MAX, |fault| fault.began.time_ns);
        let (mut fault_free, mut healed) = (Vec::new(), Some(Moment::default()));
        for fault in faults {
            let free_since = healed.filter(|at| at.index <= fault.began.index);
            fault_free.extend(free_since.map(|at| (at.time_ns, fault.began.time_ns)));
            healed = healed.zip(fault.ended).map(|(earlier, own)| earlier.max(own));
        }
        let healed_ns = healed.map(|at| at.time_ns);
        fault_free.extend(healed_ns.map(|ns| (ns, end_ns)));
        let main = (start_ns(Phase::Main).unwrap_or(0), start_ns(Phase::Heal).unwrap_or(end_ns));
        Self { main, fault_free, first_fault_ns, healed_ns }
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
