//! Tells the engine when the clients were last served. Pure.

use checkers::recovery::Expectation;
use checkers_core::history::{EventType, History, Process};
use harness_case::TestCase;
use nemesis::engine::ServiceReport;
use std::collections::BTreeMap;
use std::time::Duration;

/// An audit waits this much beyond the deadline, so that a check sees attempts that began after it.
const GRACE: Duration = Duration::from_secs(5);

/// An audit step limits its own time, so the main phase gets all that it may need.
pub(super) const AUDIT_OVERTIME: Duration = Duration::from_hours(24);

#[derive(Debug)]
pub(super) struct ServiceWatch {
    expected: Expectation,
    patience: Duration,
    /// The first event that has not been looked at.
    cursor: usize,
    invoked_ns: BTreeMap<Process, u64>,
    /// When the latest successful write and read began. A workload may have only one kind.
    served_ns: [Option<u64>; 2],
    answers: u64,
}

impl ServiceWatch {
    pub(super) fn new(case: &TestCase) -> Self {
        let expected = crate::verdict::recovery::expectation_of_service(case);
        let patience = expected.deadline + case.spec.op_timeout + GRACE;
        Self {
            expected,
            patience,
            cursor: 0,
            invoked_ns: BTreeMap::new(),
            served_ns: [None; 2],
            answers: 0,
        }
    }

    /// `main_ns` is when the main phase began.
    pub(super) fn report(&mut self, history: &History, main_ns: u64) -> ServiceReport {
        for event in history.events()[self.cursor..].iter().filter(|it| it.time_ns >= main_ns) {
            let served_ns = &mut self.served_ns[usize::from(self.expected.is_read(history, event))];
            if event.kind == EventType::Invoke {
                self.invoked_ns.insert(event.process, event.time_ns - main_ns);
                served_ns.get_or_insert(0);
            } else {
                self.answers += u64::from(self.expected.is_answer(event));
                let invoked_ns = self.invoked_ns.remove(&event.process);
                *served_ns = invoked_ns.filter(|_| self.expected.is_answer(event)).max(*served_ns);
            }
        }
        self.cursor = history.len();
        let served_ns = self.served_ns.into_iter().flatten().min().unwrap_or(0);
        ServiceReport {
            served_ms: served_ns / 1_000_000,
            answers: self.answers,
            patience: self.patience,
        }
    }
}
