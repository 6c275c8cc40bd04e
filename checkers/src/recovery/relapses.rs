//! Finds the nodes that went out of service by themselves. Such a node may be up and down in cycles
//! whose good phases outlast its windows.

use super::{Expectation, Probes};
use checkers_core::client_error::ErrorCode;
use checkers_core::history::{EventType, History, Process};
use checkers_core::service::Record;
use checkers_core::timeline::Timeline;
use std::collections::{BTreeMap, BTreeSet};

/// Failures for this long are more than a stale connection or a busy machine.
pub const LASTING_FAILURE_NS: u64 = 1_000_000_000;

impl Expectation {
    /// The nodes that served after a fault and then failed before the next, and those that passed
    /// their probes only after lasting failures.
    pub fn relapsed_nodes(&self, history: &History) -> BTreeSet<String> {
        let timeline = Timeline::of(history);
        let mut relapsed =
            BTreeSet::from_iter(Probes::all_in(history).flat_map(|it| it.1.unsteady));
        // For the reads or the writes that a node has served in a period: since when they fail.
        let mut failing_since_ns = BTreeMap::new();
        for event in history.events() {
            let period = timeline.fault_free.partition_point(|(_, end_ns)| *end_ns < event.time_ns);
            let follows_fault = timeline.fault_free.get(period).is_some_and(|(start_ns, _)| {
                (timeline.first_fault_ns..=event.time_ns).contains(start_ns)
            });
            let is_response = event.process != Process::NEMESIS && event.kind != EventType::Invoke;
            let Some(node) = event.node.filter(|_| follows_fault && is_response) else { continue };
            let subject = (period, node, self.is_read(history, event));
            let error = event.error.map(|it| ErrorCode::of(history.text(it)));
            if self.is_answer(event) {
                failing_since_ns.insert(subject, None);
            } else if let Some(since_ns) = failing_since_ns.get_mut(&subject)
                && error.is_none_or(|kind| !kind.is_refusal() && !kind.is_rejection())
                && event.time_ns >= *since_ns.get_or_insert(event.time_ns) + LASTING_FAILURE_NS
            {
                relapsed.insert(history.text(node).to_owned());
            }
        }
        relapsed
    }
}

#[cfg(test)]
mod tests {
    use super::Expectation;
    use checkers_core::history::notes::FaultStep;
    use test_support::test_history::Builder;

    #[test]
    fn a_relapse_is_a_lasting_failure_after_a_success_without_a_fault_between_them() {
        // A fault lasts from second 5 to second 10.
        for (outage, expected) in [(14..17, 1), (14..15, 0), (5..17, 0), (1..4, 0), (7..9, 0)] {
            let mut run = Builder::default();
            for second in 0..20 {
                run.at_ms(second * 1000);
                match second {
                    5 => run.fault(1, FaultStep::Asked),
                    10 => run.fault(1, FaultStep::Healed),
                    _ if outage.contains(&second) => run.fail("n1", "write", 0, "1"),
                    _ => run.ok("n1", "write", 0, "1", "1"),
                }
            }
            let relapsed = Expectation::default().relapsed_nodes(&run.history);
            assert_eq!(relapsed.len(), expected, "{outage:?}");
        }
    }
}
