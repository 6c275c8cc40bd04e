//! Keeps asking a system that is still down after its faults, until it serves or its deadline has
//! passed. Pure.
//!
//! ```text
//!   main | heal, [bursts of the workload ...] | settle | final reads
//! ```
//!
//! The final reads would otherwise give up on a system that is only slow.

use super::scheduler::Scheduler;
use checkers::recovery::{Expectation, Outage};
use checkers_core::history::History;
use harness_case::TestCase;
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

#[derive(Debug)]
pub(super) struct RecoveryWait<'a> {
    case: &'a TestCase,
    expected: Expectation,
    until_ns: u64,
}

impl<'a> RecoveryWait<'a> {
    /// The wait after the heal, if the main phase has ended in an outage.
    pub(super) fn after_heal(case: &'a TestCase, history: &History) -> Option<Self> {
        let wait = Self::new(case, history)?;
        // A scenario may end during a fault on purpose, so that no write replaces a lost one.
        let is_scripted = case.spec.scenario.as_deref().is_some();
        let length = if is_scripted { Outage::fault_free_time } else { Outage::length };
        wait.expected.outages(history).iter().any(|it| length(it) >= OUTAGE_MIN).then_some(wait)
    }

    fn new(case: &'a TestCase, history: &History) -> Option<Self> {
        let expected = crate::verdict::recovery::expectation(case, history)?;
        let longest_ns = u64::try_from((expected.deadline + SLACK).as_nanos()).unwrap_or(u64::MAX);
        let until_ns = history.events().last()?.time_ns.saturating_add(longest_ns);
        Some(Self { case, expected, until_ns })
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
        let burst = Duration::from_secs(BURST_OPERATIONS.into())
            .checked_div(self.case.rate_per_s())
            .unwrap_or_default();
        !outages.is_empty() && scheduler.extend_main(begin_ns, burst.max(BURST_MIN))
    }
}
