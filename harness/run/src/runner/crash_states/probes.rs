//! The operations that test a recovery. They come from the recorded run, so they suit its workload:
//! its final reads, and the writes that it began only after the crash.

use crate::verdict::user_model::UserModel;
use checkers::final_state::EVERY_NODE_NOTE;
use checkers_core::history::notes::Phase;
use checkers_core::history::{Datum, EventType, History, Op};
use harness_case::TestCase;
use harness_config::exit::Failure;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;
use workloads::user_operations::UserOperations;

pub(super) struct Probes<'a> {
    pub(super) case: &'a TestCase,
    pub(super) model: RefCell<Option<UserModel>>,
    pub(super) user_operations: Option<UserOperations>,
    pub(super) reads: Vec<Op>,
    /// Those that succeeded, with the times of their invocations.
    pub(super) writes: Vec<(u64, Op)>,
    /// When the first operation of the main phase succeeded.
    pub(super) first_response_ns: u64,
    pub(super) client_nodes: u8,
    /// How long the node may take to serve again.
    pub(super) deadline: Duration,
    /// Whether a crash before the first acknowledgment may interrupt what is set up only once.
    pub(super) has_setup: bool,
    pub(super) has_teardown: bool,
}

impl<'a> Probes<'a> {
    /// Adapts probes to a branch, in which the results that they refer to may not exist.
    pub(super) fn adapter(&self, branch: &History) -> impl FnMut(&Op) -> Option<Op> + use<> {
        let mut operations = self.user_operations.as_ref().map(|it| it.continuing(branch));
        let mut stream = self.case.seed.stream("arguments after a crash");
        move |op| match &mut operations {
            Some(operations) => operations.with_own_saved_values(op, &mut stream),
            None => Some(op.clone()),
        }
    }

    pub(super) fn of(case: &'a TestCase, history: &History) -> Result<Self, Failure> {
        let (mut reads, mut writes, mut open) = (Vec::new(), Vec::new(), BTreeMap::new());
        let mut first_response_ns = u64::MAX;
        let events = history.events().iter().take_while(|it| history.text(it.f) != EVERY_NODE_NOTE);
        for (index, event) in events.enumerate() {
            match (event.kind, history.model().phase_at(index)) {
                (EventType::Invoke, _) => _ = open.insert(event.process, event),
                (EventType::Ok, Some(Phase::FinalReads)) => {
                    reads.extend(
                        open.get(&event.process)
                            .and_then(|it| case.workload.operation(history, it)),
                    );
                }
                (EventType::Ok, Some(Phase::Main)) => {
                    first_response_ns = first_response_ns.min(event.time_ns);
                    let invoked = open.get(&event.process);
                    writes.extend(
                        invoked.and_then(|it| {
                            Some((it.time_ns, case.workload.operation(history, it)?))
                        }),
                    );
                }
                _ => {}
            }
        }
        if case.modelled_workload().is_none() {
            // After a crash a log is shorter, so its later polls begin elsewhere.
            reads.retain(|op| op.f != "poll" || op.value == Datum::Int(0));
            // A compare-and-set would expect a value that the crash has lost.
            writes.retain(|(_, op)| op.f != "cas");
        }
        writes.retain(|(_, op)| op.f == "txn" || !case.workload.looks.contains(&op.f));
        writes.sort_by_key(|(time_ns, _)| *time_ns);
        let file = case.system.configuration.map(|config| &config.description);
        let expected = crate::verdict::recovery::expectation(case, history);
        Ok(Self {
            case,
            model: RefCell::new(UserModel::of(case)),
            user_operations: UserOperations::of(&case.settings()).ok(),
            reads,
            writes,
            first_response_ns,
            client_nodes: case.client_nodes(),
            deadline: expected.map_or(crate::verdict::recovery::SUSPECTED_AFTER, |it| it.deadline),
            has_setup: case.phases()?.are_prepared()
                || file.is_some_and(|it| it.has_setup() || it.client.has("program")),
            has_teardown: file.is_some_and(|it| !it.cluster.teardown.is_empty()),
        })
    }
}
