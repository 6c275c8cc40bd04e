//! Lets a thread go on as a new process, and so on another node, while nobody is served. Only an
//! indeterminate outcome would do that otherwise, so all threads could end up on standbys for good.
//! Pure.

use crate::verdict::run_checks::may_rely_on_sessions;
use checkers_core::history::{Op, Outcome};
use harness_case::TestCase;
use std::collections::BTreeMap;
use std::ops::Range;
use workloads::generator::ThreadId;

const FAILURES_PER_NEW_PROCESS: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct Refusals {
    /// The threads that may become new processes.
    movable: Range<ThreadId>,
    /// By function: the failures since its last success or the last move.
    in_a_row: BTreeMap<&'static str, u32>,
}

impl Refusals {
    /// Clients that hold something keep their node.
    pub(super) fn of(case: &TestCase) -> Self {
        let must_stay = case.workload.has_sessions && !case.compares_views();
        let clients = case.spec.clients;
        let movable = if must_stay || case.client_nodes() < 2 {
            0..0
        } else if may_rely_on_sessions(case.claim) && !case.compares_views() {
            // One thread finds the node that serves. The sessions of the others span the outage.
            clients.saturating_sub(1).max(1)..clients
        } else {
            0..clients
        };
        Self { movable, in_a_row: BTreeMap::new() }
    }

    pub(super) fn needs_new_process(
        &mut self,
        thread: ThreadId,
        op: &Op,
        outcome: &Outcome,
    ) -> bool {
        if self.movable.is_empty() {
            return false;
        }
        let count = self.in_a_row.entry(op.f).or_default();
        *count = if matches!(outcome, Outcome::Fail(_)) { count.saturating_add(1) } else { 0 };
        let moves = *count >= FAILURES_PER_NEW_PROCESS && self.movable.contains(&thread);
        if moves {
            *count = 0;
        }
        moves
    }
}
