//! Keeps asking a system that is still down after its faults, until it serves or its deadline has
//! passed. Pure.
//!
//! ```text
//!   main | heal, [bursts of the workload ...] | settle | final reads, [the last read again ...]
//! ```
//!
//! Only the workload can show that writes work again, and it has to end before the final reads.

use super::round::Round;
use super::scheduler::Scheduler;
use crate::case::TestCase;
use checkers::history::{History, Op};
use checkers::recovery::{Expectation, Outage};
use std::collections::VecDeque;
use std::time::Duration;

/// The pause before each burst.
const PAUSE: Duration = Duration::from_millis(250);

/// The operations of a burst. More would only leave the checker more indeterminate writes.
const BURST_OPERATIONS: u32 = 10;
const BURST_MIN: Duration = Duration::from_millis(5);

/// A shorter outage at the end of the main phase is not followed up.
const OUTAGE_MIN: Duration = Duration::from_millis(250);

/// Ends the wait so long after the deadline, even if too few operations were attempted.
const SLACK: Duration = Duration::from_secs(30);

/// The waiting of one phase.
#[derive(Debug)]
pub(super) struct RecoveryWait<'a> {
    case: &'a TestCase,
    expected: Expectation,
    repeats_final_read: bool,
    until_ns: u64,
}

impl<'a> RecoveryWait<'a> {
    /// The wait after the heal, if the main phase has ended in an outage.
    pub(super) fn after_heal(case: &'a TestCase, history: &History) -> Option<Self> {
        let wait = Self::new(case, history, false)?;
        // A scenario may end during a fault on purpose, so that no write replaces a lost one.
        let is_scripted = case.spec.scenario.as_deref().is_some();
        let length = if is_scripted { Outage::fault_free_time } else { Outage::length };
        wait.expected.outages(history).iter().any(|it| length(it) >= OUTAGE_MIN).then_some(wait)
    }

    /// The wait after the final reads, which does nothing if one of them succeeded.
    pub(super) fn after_final_reads(case: &'a TestCase, history: &History) -> Option<Self> {
        Self::new(case, history, true)
    }

    fn new(case: &'a TestCase, history: &History, repeats_final_read: bool) -> Option<Self> {
        let expected = crate::verdict::recovery::expectation(case, history)?;
        let longest_ns = u64::try_from((expected.deadline + SLACK).as_nanos()).unwrap_or(u64::MAX);
        let until_ns = history.events().last()?.time_ns.saturating_add(longest_ns);
        Some(Self { case, expected, repeats_final_read, until_ns })
    }

    /// Gives the scheduler the next operations, and says whether there are any.
    pub(super) fn begin_burst(
        &self,
        history: &History,
        now_ns: u64,
        scheduler: &mut Scheduler,
    ) -> bool {
        if scheduler.is_stopped() || now_ns >= self.until_ns {
            return false;
        }
        let mut outages = self.expected.outages(history);
        outages.retain(|outage| outage.is_undecided(self.expected.deadline));
        let begin_ns = now_ns + PAUSE.as_nanos() as u64;
        if self.repeats_final_read {
            let read = outages.iter().find_map(|outage| self.last_read(history, outage));
            let reads = read.map(|read| vec![VecDeque::from([read]); self.expected.nodes]);
            let round = reads.map(|reads| Round::new(reads, begin_ns..u64::MAX, u64::MAX));
            return scheduler.set_round(round);
        }
        let burst = Duration::from_secs(BURST_OPERATIONS.into())
            .checked_div(self.case.rate_per_s())
            .unwrap_or_default();
        !outages.is_empty() && scheduler.extend_main(begin_ns, burst.max(BURST_MIN))
    }

    /// The last failed read, if it was one of the final reads.
    fn last_read(&self, history: &History, outage: &Outage) -> Option<Op> {
        let (workload, settings) = (self.case.workload, self.case.settings());
        let has_final_reads = workloads::catalogue::has_final_reads(workload, &settings, history);
        let index = outage.last_attempt().filter(|_| outage.is_of_reads() && has_final_reads)?;
        let event = &history.events()[index];
        Some(Op {
            f: self.expected.reads.iter().find(|f| **f == history.text(event.f))?,
            key: event.key.and_then(|key| history.text(key).parse().ok()),
            value: history.datum(event.value),
        })
    }
}
